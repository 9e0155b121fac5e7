//! Reports that arrive at the address in the printed DNS records.

use std::collections::BTreeMap;

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::program::python;
use postino_tests::wait::seconds;
use postino_tests::{ALICE, PASSWORD, Postino, smtp};
use serde_json::json;

use crate::reports::reports;

const ADDRESS: &str = "postmaster@example.org";

#[tokio::test]
async fn reports_count_once_and_their_messages_are_delivered() -> Result<()> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    let records = postino.done(&["domain", "dns", "example.org"]).await?;
    assert_eq!(records.matches(&format!("rua=mailto:{ADDRESS}")).count(), 2);
    let samples = python(include_str!("samples.py"), &[]).await?;
    let samples: BTreeMap<String, String> = serde_json::from_str(&samples)?;
    let mut ids = BTreeMap::new();
    for (name, message) in &samples {
        let sent = smtp::send(postino.smtp(), "a@far.test", &[ADDRESS], message.as_bytes());
        ids.insert(name.as_str(), sent.await?);
    }

    let summary = reports(&postino, &[]).await?;
    let dmarc = json!([
        { "domain": "example.org", "source": "192.0.2.1", "pass": 15, "fail": 0, "dkim": 15,
          "spf": 0, "reporters": ["gzip", "xml", "zip"] },
        { "domain": "example.org", "source": "2001:db8::1", "pass": 0, "fail": 3, "dkim": 0,
          "spf": 0, "reporters": ["zip"] },
    ]);
    assert_eq!(summary["dmarc"], dmarc);
    let tls = json!([{ "domain": "example.org", "reporter": "far [2J", "pass": 40, "fail": 2,
                       "failures": ["certificate-expired"] }]);
    assert_eq!(summary["tls"], tls);
    let unreadable = &summary["unreadable"];
    assert_eq!(unreadable.as_array().map(Vec::len), Some(1), "{unreadable}");
    assert_eq!(unreadable[0]["queue_id"], ids["bomb"]);
    let why = "cannot decompress: the content exceeds 16 MiB";
    assert_eq!(unreadable[0]["error"], why);

    // A large report keeps its totals, and one that is too old is not stored.
    let older = ["example.org", "--since", "200d", "--until", "7d"];
    let details = reports(&postino, &[&older[..], &["--details"]].concat()).await?;
    assert_eq!(details.as_array().map(Vec::len), Some(1));
    assert_eq!(details[0]["pass"], 2000);
    assert_eq!(details[0]["policy"], "p=none; pct=100");
    let first = &reports(&postino, &older).await?["dmarc"][0];
    assert_eq!(
        (&first["source"], &first["pass"]),
        (&json!("(others)"), &json!(1500))
    );

    let text = postino.done(&["reports", "--details"]).await?;
    assert!(
        text.contains("example.org/s1=pass") && !text.contains('\u{1b}'),
        "{text}"
    );
    let unknown = postino.command(&["reports", "other.test"]).await?;
    assert!(unknown.code != 0 && unknown.stderr.contains("no such domain"));

    postino.until_queue_is_empty(seconds(30)).await?;
    let mut imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    assert_eq!(imap.count("INBOX").await?, samples.len());
    Ok(())
}
