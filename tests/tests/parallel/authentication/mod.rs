//! SPF, DKIM, DMARC and ARC on incoming mail, with unbound as the name server and dkimpy as the
//! signer.

mod outages;
mod policies;
mod records;
mod signatures;

use std::collections::HashMap;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use postino_tests::dns::Dns;
use postino_tests::imap::Imap;
use postino_tests::program::run;
use postino_tests::single::Builder;
use postino_tests::smtp::{Reply, Smtp};
use postino_tests::wait::seconds;
use postino_tests::{ALICE, PASSWORD, Postino};
use serde::Deserialize;

/// Only `allowed.reject.test` and `other.test` permit mail from loopback.
const ZONE: &[&str] = &[
    r#"reject.test. TXT "v=spf1 ip4:192.0.2.1 -all""#,
    r#"allowed.reject.test. TXT "v=spf1 ip4:127.0.0.1 -all""#,
    r#"other.test. TXT "v=spf1 ip4:127.0.0.1 -all""#,
    r#"_dmarc.reject.test. TXT "v=DMARC1; p=reject""#,
    r#"_dmarc.quarantine.test. TXT "v=DMARC1; p=quarantine""#,
    r#"_dmarc.sampled.test. TXT "v=DMARC1; p=reject; pct=0""#,
    r#"_dmarc.none.test. TXT "v=DMARC1; p=none""#,
];
/// A sender that passes SPF and aligns with no DMARC record.
const OTHER: &str = "mallory@other.test";

/// The output of `sign.py`.
#[derive(Deserialize)]
struct Signed {
    records: Vec<String>,
    generated: Vec<String>,
    named: HashMap<String, String>,
}

impl Signed {
    async fn new() -> Result<Self> {
        // Debian's interpreter has Debian's dkimpy.
        let output = run("/usr/bin/python3", &["-c", include_str!("sign.py")]).await?;
        Ok(serde_json::from_str(&output.success()?)?)
    }

    async fn name_server(&self) -> Result<Dns> {
        let keys = self.records.iter().map(String::as_str);
        Dns::start(&keys.chain(ZONE.iter().copied()).collect::<Vec<_>>()).await
    }
}

/// A server that verifies mail from loopback.
fn verifying(dns: SocketAddr) -> Builder {
    Postino::builder()
        .arguments(["--dns", &dns.to_string()])
        .set("ingress.authentication.exempt", "192.0.2.0/24")
}

fn from(author: &str) -> String {
    format!("From: {author}\r\nSubject: hello\r\n\r\nHello.\r\n")
}

async fn send(postino: &Postino, sender: &str, message: &str) -> Result<Reply> {
    let mut smtp = Smtp::connect(postino.smtp()).await?;
    smtp.expect("EHLO other.test", 250).await?;
    smtp.transaction(sender, &[ALICE], message.as_bytes()).await
}

async fn assert_refused(postino: &Postino, sender: &str, message: &str) -> Result<()> {
    let reply = send(postino, sender, message).await?;
    let refused = reply.code == 550 && reply.text().contains("DMARC");
    ensure!(refused, "{reply:?} for {message:.2000}");
    Ok(())
}

/// A message in Alice's account.
#[derive(Debug)]
struct Delivered {
    mailbox: &'static str,
    text: String,
}

impl Delivered {
    /// Checks the mailbox and our `Authentication-Results`, which is above our `Received`.
    #[track_caller]
    fn assert(&self, mailbox: &str, results: &[&str]) {
        let (ours, _) = self.text.split_once("\r\nReceived:").expect("a trace");
        assert_eq!(self.mailbox, mailbox, "{ours}");
        for result in results {
            assert!(ours.contains(&format!("\t{result}")), "{result}: {ours}");
        }
    }
}

/// Alice's account on a server.
struct Account<'a> {
    postino: &'a Postino,
    imap: Imap,
}

impl<'a> Account<'a> {
    async fn open(postino: &'a Postino) -> Result<Self> {
        let imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
        Ok(Self { postino, imap })
    }

    /// Sends a message that must be accepted, and fetches it.
    async fn deliver(&mut self, sender: &str, message: &str) -> Result<Delivered> {
        let reply = send(self.postino, sender, message).await?;
        let id = reply.queue_id().filter(|_| reply.code == 250);
        let id = id.with_context(|| format!("{reply:?} for {message:.2000}"))?;
        let deadline = tokio::time::Instant::now() + seconds(30);
        while tokio::time::Instant::now() < deadline {
            for mailbox in ["INBOX", "Junk"] {
                if self.imap.count(mailbox).await? == 0 {
                    continue;
                }
                self.imap.ok(&format!("EXAMINE {mailbox}")).await?;
                let newest = self
                    .imap
                    .ok("UID FETCH * BODY.PEEK[]")
                    .await?
                    .literals()
                    .pop();
                let text = String::from_utf8(newest.unwrap_or_default())?;
                if text.contains(id) {
                    return Ok(Delivered { mailbox, text });
                }
            }
        }
        anyhow::bail!("{id} was not delivered")
    }
}
