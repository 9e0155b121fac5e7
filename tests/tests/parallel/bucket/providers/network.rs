//! Certificates, and the server that issues credentials.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use postino_bucket::Bucket;
use postino_tests::bucket::{KEY_ID, S3, SECRET};
use postino_tests::certificate;
use postino_tests::program::run;
use postino_types::Secret;

use super::list_backups;
use super::servers::Server;

/// Replaces the directory's certificate by one with the same key, and these options of `openssl x509`.
async fn sign_again(directory: &Path, options: &[&str]) -> Result<()> {
    let file = |name| directory.join(name).display().to_string();
    let (certificate, key) = (file("certificate.pem"), file("key.pem"));
    let mut arguments = vec!["x509", "-in", &certificate, "-signkey", &key];
    arguments.extend(options);
    let signed = run("openssl", &arguments).await?.success()?;
    Ok(fs::write(&certificate, signed)?)
}

pub(super) async fn a_self_signed_certificate_is_accepted(s3: &S3) -> Result<()> {
    let (own, other) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let (own, other) = (own.path(), other.path());
    certificate::make(own, "tls.test").await?;
    certificate::make(other, "tls.test").await?;
    // Returns the error, if there is one.
    let upload = async |host: &str, trusted: Option<&Path>| -> Result<String> {
        let server = Server::tls(own, s3.proxy.address()).await?;
        let tunnel = Server::tunnel(server.address).await?;
        let mut access = s3.access();
        access.endpoint = Some(format!("https://{host}"));
        access.proxy = Some(Secret::new(tunnel.url()));
        access.ca_file = trusted.map(|directory| directory.join("certificate.pem"));
        let bucket = Bucket::open(&s3.url("tls").parse()?, &access)?;
        let put = bucket.put("a", "content".into()).await;
        assert_eq!(server.take_log().len(), 1, "{put:?}");
        Ok(put.err().map(|it| it.to_string()).unwrap_or_default())
    };
    assert_eq!(upload("tls.test", Some(own)).await?, "");
    for trusted in [None, Some(other)] {
        let said = upload("tls.test", trusted).await?;
        assert!(said.contains("AWS_CA_BUNDLE"), "{said}");
    }
    let said = upload("other.test", Some(own)).await?;
    assert!(said.contains("not valid for name"), "{said}");

    // An alternative name replaces the common name.
    let extensions = own.join("extensions");
    fs::write(&extensions, "subjectAltName=DNS:other.test\n")?;
    sign_again(own, &["-extfile", &extensions.to_string_lossy()]).await?;
    assert_eq!(upload("other.test", Some(own)).await?, "");
    let said = upload("tls.test", Some(own)).await?;
    assert!(said.contains("not valid for name"), "{said}");

    sign_again(own, &["-days", "-1"]).await?;
    let said = upload("other.test", Some(own)).await?;
    assert!(said.contains("Expired"), "{said}");
    Ok(())
}

/// Both servers are reached through a tunnel, so a wrong host cannot leave this machine.
pub(super) async fn the_token_goes_to_the_named_sts(s3: &S3) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let token = directory.path().join("token");
    fs::write(&token, "the.web.token")?;
    let list = async |sts: &Server| {
        let (sts, bucket) = (sts.address, s3.proxy.address());
        let route = move |head: &str| match head.starts_with("CONNECT sts.test:9000 ") {
            true => sts,
            false => bucket,
        };
        let tunnel = Server::tunnel_by(route).await?;
        let variables = [
            ("AWS_ACCESS_KEY_ID", ""),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", &token.to_string_lossy()),
            ("AWS_ROLE_ARN", "arn:minio:iam:::role/mail"),
            ("AWS_ENDPOINT_URL_STS", "http://sts.test:9000"),
            ("AWS_PROXY_URL", &tunnel.url()),
        ];
        list_backups(s3, "sts", &variables).await
    };
    let credentials = format!(
        "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>\
         <AccessKeyId>{KEY_ID}</AccessKeyId><SecretAccessKey>{SECRET}</SecretAccessKey>\
         <SessionToken></SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>\
         </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
    );
    let sts = Server::answering(200, &credentials).await?;
    list(&sts).await?.success()?;
    let request = sts.take_log().pop().context("a request to STS")?;
    assert!(request.contains("WebIdentityToken=the.web.token"));

    let expired =
        "<ErrorResponse><Error><Code>ExpiredTokenException</Code></Error></ErrorResponse>";
    let said = list(&Server::answering(400, expired).await?).await?.stderr;
    let is_clear = said.contains("sts.test answered 400 ExpiredTokenException");
    assert!(is_clear && !said.contains("the.web.token"), "{said}");
    Ok(())
}
