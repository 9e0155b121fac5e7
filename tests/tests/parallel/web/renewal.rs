//! Early renewal: on the CA's advice, and by `postino acme renew`. Debian's Pebble has no ARI, so a
//! static server supplies the directory and the renewal information.

use anyhow::{Context, Result};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use postino_tests::Postino;
use postino_tests::cluster::Cluster;
use postino_tests::dns::Dns;
use postino_tests::pebble::Pebble;
use postino_tests::program::run_with;
use postino_tests::wait::{seconds, until};
use serde_json::json;

const HOST: &str = "mail.example.org";
const DAY: u64 = 86_400;
const ZONE: [&str; 4] = [
    "mail.example.org. A 127.0.0.1",
    "mta-sts.example.org. A 127.0.0.1",
    "autoconfig.example.org. A 127.0.0.1",
    "autodiscover.example.org. A 127.0.0.1",
];
const LAST_NAME: &str = "autodiscover.example.org";

/// The identifier of RFC 9773 section 4.1, from what OpenSSL reads in the certificate.
async fn identifier(base64: &str) -> Result<String> {
    let pem = format!("-----BEGIN CERTIFICATE-----{base64}-----END CERTIFICATE-----\n");
    let field = async |flags: &[&str]| -> Result<Vec<u8>> {
        let arguments = [&["x509", "-noout"], flags].concat();
        let printed = run_with("openssl", &arguments, pem.as_bytes()).await?;
        let printed = printed.success()?.replace(':', "");
        let hex = printed.trim().rsplit([' ', '=']).next().context("hex")?;
        let bytes = data_encoding::HEXUPPER_PERMISSIVE.decode(hex.as_bytes());
        bytes.map_err(anyhow::Error::msg)
    };
    let key = field(&["-ext", "authorityKeyIdentifier"]).await?;
    let mut serial = field(&["-serial"]).await?;
    if serial[0] >= 0x80 {
        serial.insert(0, 0);
    }
    Ok([key, serial].map(|it| URL_SAFE_NO_PAD.encode(it)).join("."))
}

#[tokio::test]
async fn a_window_in_the_past_replaces_the_certificate() -> Result<()> {
    let dns = Dns::start(&ZONE).await?;
    let pebble = Pebble::start(&dns, DAY).await?;
    let (front, directory) = pebble.with_renewal_info().await?;
    let postino = Postino::builder()
        .arguments(pebble.flags())
        .set("acme.directory", directory)
        .set("listen.web", pebble.web)
        .start()
        .await?;
    let imaps = postino.address("imaps");
    let first = pebble.certificate(imaps, LAST_NAME).await?;
    let rsa = pebble.rsa_certificate(imaps, LAST_NAME, None).await?;
    let path = format!("ari/{}", identifier(&first).await?);
    let advise = |path: &str, start: &str, end: &str| {
        let body = json!({ "suggestedWindow": { "start": start, "end": end } });
        let head = "200 OK\r\nRetry-After: 0\r\nConnection: close";
        front.serve(path, head, &body.to_string())
    };
    let issued = pebble.issued();
    advise(&path, "2020-01-02T00:00:00Z", "2020-01-01T00:00:00Z")?;
    let ignored = async || postino.output().find("ends before it starts");
    until("the invalid window is logged", seconds(90), ignored).await?;
    assert_eq!(pebble.issued(), issued);

    advise(&path, "2020-01-01T00:00:00Z", "2020-01-02T00:00:00Z")?;
    let renewed = async || pebble.verify(imaps, HOST).await.filter(|now| *now != first);
    until("the certificate is replaced", seconds(90), renewed).await?;
    let rsa = pebble.rsa_certificate(imaps, HOST, Some(&rsa)).await?;
    assert_eq!(pebble.issued(), issued + 2);

    // The CA may revoke the RSA certificate alone.
    let path = format!("ari/{}", identifier(&rsa).await?);
    advise(&path, "2020-01-01T00:00:00Z", "2020-01-02T00:00:00Z")?;
    pebble.rsa_certificate(imaps, HOST, Some(&rsa)).await?;
    assert_eq!(pebble.issued(), issued + 3);
    Ok(())
}

#[tokio::test]
async fn the_command_renews_once_from_any_store_despite_the_backoff() -> Result<()> {
    let dns = Dns::start(&ZONE).await?;
    let pebble = Pebble::start(&dns, DAY).await?;
    let cluster = Cluster::builder().stores(3).tls().arguments(pebble.flags());
    let cluster = cluster
        .set("listen.web", pebble.web)
        .set("acme.retry", "1h");
    let cluster = cluster.start().await?;
    let imaps = cluster.address("access-1", "imaps")?;
    let mut current = pebble.certificate(imaps, HOST).await?;
    let mut rsa = pebble.rsa_certificate(imaps, HOST, None).await?;
    for store in ["store-1", "store-2", "store-3"] {
        let requested = cluster.command_at(store, &["acme", "renew"]).await?;
        requested.success()?;
        let renewed = async || pebble.verify(imaps, HOST).await.filter(|it| *it != current);
        current = until("the certificate is replaced", seconds(90), renewed).await?;
        rsa = pebble.rsa_certificate(imaps, HOST, Some(&rsa)).await?;
    }
    let audit = cluster.command(&["audit", "list"]).await?.success()?;
    assert!(audit.contains("RenewCertificate"), "{audit}");
    assert_eq!(pebble.issued(), 8, "four of each key type");
    Ok(())
}

#[tokio::test]
async fn without_a_certificate_the_command_says_so() -> Result<()> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    let refused = postino.done(&["acme", "renew"]).await.unwrap_err();
    assert!(format!("{refused:#}").contains("no ACME certificate"));
    Ok(())
}
