//! Reports that we send, received by Postfix.

use anyhow::{Context, Result};
use postino_tests::dns::Dns;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::pki::Ca;
use postino_tests::postfix::Postfix;
use postino_tests::program::run;
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, PASSWORD, Postino};
use serde_json::{Value, json};

/// `agrees.test` takes reports about `far.test`, and `victim.test` does not.
const ZONE: &[&str] = &[
    "mx.far.test. A 127.0.0.1",
    "far.test. MX 1 mx.far.test.",
    "strict.test. MX 1 mx.far.test.",
    "agrees.test. MX 1 mx.far.test.",
    "victim.test. MX 1 mx.far.test.",
    r#"far.test. TXT "v=spf1 ip4:127.0.0.1 -all""#,
    r#"_dmarc.far.test. TXT "v=DMARC1; p=reject; adkim=s; rua=mailto:d@far.test,mailto:x@victim.test,mailto:y@agrees.test,mailto:small@far.test!9""#,
    r#"far.test._report._dmarc.agrees.test. TXT "v=DMARC1""#,
    r#"_smtp._tls.far.test. TXT "v=TLSRPTv1; rua=mailto:t@far.test""#,
    r#"_smtp._tls.strict.test. TXT "v=TLSRPTv1; rua=mailto:t@far.test""#,
];

async fn receive(postino: &Postino, sender: &str, subject: &str) -> Result<u16> {
    let message = format!("From: a@news.far.test\r\nSubject: {subject}\r\n\r\nHello.\r\n");
    let mut smtp = Smtp::greet(postino.smtp()).await?;
    let reply = smtp
        .transaction(sender, &[ALICE], message.as_bytes())
        .await?;
    Ok(reply.code)
}

/// The sums of all reports that Postfix has, as Python reads them.
async fn counts(postfix: &Postfix, dkim_record: &str) -> Result<Value> {
    let messages = postfix.letters().into_iter().map(String::from_utf8);
    let messages = messages.collect::<Result<Vec<_>, _>>()?;
    let mut arguments = vec!["-c", include_str!("read.py"), dkim_record];
    arguments.extend(messages.iter().map(String::as_str));
    // Debian's interpreter has Debian's dkimpy.
    let output = run("/usr/bin/python3", &arguments).await?;
    Ok(serde_json::from_str(&output.success()?)?)
}

#[tokio::test]
async fn signed_reports_go_to_verified_destinations() -> Result<()> {
    let ca = Ca::new().await?;
    let certificate = ca.issue(&["other.test"]).await?;
    let settings = format!(
        "smtpd_tls_security_level = may\nsmtpd_tls_cert_file = {}\nsmtpd_tls_key_file = {}\n\
         virtual_mailbox_domains = static:all\n",
        certificate.chain.display(),
        certificate.key.display(),
    );
    let postfix = Postfix::start_with(&settings, &[]).await?;
    let dns = Dns::start(ZONE).await?;
    let file = tempfile::Builder::new().suffix(".toml").tempfile()?;
    std::fs::write(
        &file,
        "[outbound.tls_policy]\n\"strict.test\" = \"verify\"\n",
    )?;
    let mut postino = Postino::builder()
        .arguments(["--dns", &dns.address().to_string()])
        .arguments(["--config", &file.path().to_string_lossy()])
        .set("routing.smtp_port", postfix.address().port())
        .set("outbound.ca_file", ca.file().display())
        .set("ingress.authentication.exempt", "192.0.2.0/24")
        .set("reports.send_dmarc", true)
        .set("reports.send_tls", true)
        .set("reports.from", "reports@example.org")
        .set("reports.interval", "2s")
        .start()
        .await?;
    postino.until_risen().await?;
    let keys = ["domain", "dkim", "list", "example.org", "--json"];
    let keys: Value = serde_json::from_str(&postino.done(&keys).await?)?;
    let record = keys[0]["value"].as_str().context("a DKIM record")?;

    // Counts survive a restart, and those of two processes add up.
    assert_eq!(receive(&postino, "a@far.test", "one").await?, 250);
    postino.stop().await?;
    postino.start_again().await?;
    assert_eq!(
        receive(&postino, "a@far.test", "Report Domain: a.test").await?,
        250
    );
    assert_eq!(receive(&postino, "a@far.test", "two").await?, 250);
    assert_eq!(
        receive(&postino, "a@victim.test", "Report Domain: a.test").await?,
        550
    );
    for to in ["a@far.test", "a@strict.test"] {
        let message = letter(&fresh_id(), ALICE, to, 500);
        smtp::submit(
            postino.address("submission"),
            ALICE,
            PASSWORD,
            &[to],
            &message,
        )
        .await?;
    }

    let dmarc = |row| format!("d@far.test, y@agrees.test far.test reject s 127.0.0.1 {row}");
    // Postfix keeps a copy for each of the two destinations.
    let expected = json!({
        dmarc("news.far.test none fail pass far.test pass"): 4,
        dmarc("news.far.test reject fail fail victim.test none"): 2,
        "t@far.test far.test no-policy-found successful": 1,
        "t@far.test strict.test no-policy-found certificate-host-mismatch mx.far.test": 1,
    });
    let arrived = async || (counts(&postfix, record).await.ok()? == expected).then_some(());
    let arrived = until("the reports arrive", seconds(30), arrived).await;
    assert_eq!(
        counts(&postfix, record).await?,
        expected,
        "{}",
        postino.output()
    );
    arrived
}
