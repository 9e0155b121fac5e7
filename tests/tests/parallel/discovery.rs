//! Legal holds, `postino discovery` and `postino account recover`, on three stores.

use std::fs;

use anyhow::{Context, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_tests::dns::Dns;
use postino_tests::imap::Imap;
use postino_tests::program::run;
use postino_tests::wait::seconds;
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};
use serde_json::{Value, json};

use crate::spam_commands::{command, refused, result, start};

fn message(from: &str, subject: &str, body: &str) -> String {
    format!("From: {from}\r\nTo: list@a.test\r\nSubject: {subject}\r\n\r\n{body}\r\n")
}

/// A message over 1 MiB, whose subject follows 40 KB of other fields, and whose last part is encoded.
fn large() -> String {
    format!(
        "{}From: Ann <ann@a.test>\r\nSubject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=\r\nMIME-Version: 1.0\r\n\
         Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n{}--b\r\n\
         Content-Type: text/html; charset=utf-8\r\nContent-Transfer-Encoding: base64\r\n\r\n{}\r\n--b--\r\n",
        format!("Comments: {}\r\n", "x".repeat(388)).repeat(100),
        format!("{}\r\n", "filler ".repeat(10)).repeat(16_000),
        STANDARD.encode("<p>The mer<b>ger</b> in Zürich</p>"),
    )
}

/// The matches of a search, each as `user state subject`, sorted.
async fn search(cluster: &Cluster, query: &str) -> Result<String> {
    let found = result(cluster, &format!("discovery search {query}")).await?;
    let row = |row: &Value| {
        let cells = ["account", "state", "subject"].map(|key| row[key].as_str().unwrap_or("?"));
        cells.join(" ").replace("@example.org", "")
    };
    let mut rows = Vec::from_iter(found.as_array().context("rows")?.iter().map(row));
    rows.sort();
    Ok(rows.join(", "))
}

#[tokio::test]
async fn held_and_deleted_mail_is_found_exported_recovered_and_audited() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    let cluster = start(&dns).await?;
    result(&cluster, &format!("hold add {ALICE} --reason case-17")).await?;
    let holds = result(&cluster, "hold list").await?;
    assert_eq!(
        [&holds[0]["address"], &holds[0]["reason"]],
        [ALICE, "case-17"]
    );
    use_the_accounts(&cluster).await?;
    searches_find_all_of_it(&cluster).await?;
    an_export_is_exact(&cluster).await?;
    deleted_mail_comes_back(&cluster).await?;

    let purge = format!("account purge {ALICE} --deleted-mail");
    refused(&cluster, &purge, 1, "hold").await?;
    result(&cluster, &format!("hold lift {ALICE}")).await?;
    assert_eq!(search(&cluster, "--held").await?, "");
    result(&cluster, &purge).await?;
    let left = search(&cluster, &format!("--account {ALICE}")).await?;
    assert_eq!(left, "alice present Grüße, alice present Plan");
    the_audit_log_has_the_queries(&cluster).await
}

async fn use_the_accounts(cluster: &Cluster) -> Result<()> {
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    alice.ok("CREATE Deals").await?;
    let plan = message("cy@b.test", "Plan", "the merger");
    alice.append("Deals (\\Flagged)", plan.as_bytes()).await?;
    alice.ok("DELETE Deals").await?;
    alice
        .append("INBOX \"15-Mar-2020 12:00:00 +0000\"", large().as_bytes())
        .await?;

    fs::write(cluster.path().join("drop.sieve"), "discard;")?;
    result(cluster, &format!("sieve put {ALICE} ~/drop.sieve")).await?;
    result(cluster, &format!("sieve activate {ALICE} drop")).await?;
    let discarded = message("ann@a.test", "=1+1", "lunch");
    smtp::send(
        cluster.smtp()?,
        "ann@a.test",
        &[ALICE],
        discarded.as_bytes(),
    )
    .await?;
    // Bob is in the envelope only.
    let (submission, tip) = (
        cluster.address("ingress-1", "submission")?,
        message(ALICE, "Tip", "a MERGER"),
    );
    smtp::submit(submission, ALICE, PASSWORD, &[BOB], tip.as_bytes()).await?;
    cluster.until_queue_is_empty(seconds(60)).await
}

async fn searches_find_all_of_it(cluster: &Cluster) -> Result<()> {
    for (query, expected) in [
        (
            "--held",
            "alice deleted Plan, alice present Grüße, alice received =1+1, alice sent Tip",
        ),
        (
            "--all-accounts --text merger",
            "alice deleted Plan, alice present Grüße, alice sent Tip, bob present Tip",
        ),
        (
            "--domain example.org --text merger --text ZÜRICH",
            "alice present Grüße",
        ),
        ("--domain example.org --held --to bob@", "alice sent Tip"),
        (
            "--held --subject grüße --until 2020-03-16",
            "alice present Grüße",
        ),
        (
            "--held --from ann@a.test --since 2020-03-17",
            "alice received =1+1",
        ),
        ("--account bob@example.org --text lunch", ""),
    ] {
        assert_eq!(search(cluster, query).await?, expected, "{query}");
    }
    for (query, code, text) in [
        ("--text merger", 2, "--all-accounts"),
        ("--held --text=", 2, "empty"),
        ("--account nobody@example.org", 1, "no such account"),
        ("--held --since 1h --until 2h", 1, "later than"),
    ] {
        refused(cluster, &format!("discovery search {query}"), code, text).await?;
    }
    Ok(())
}

async fn an_export_is_exact(cluster: &Cluster) -> Result<()> {
    let export = "discovery export ~/case --held";
    assert_eq!(result(cluster, export).await?["messages"], 4);
    refused(cluster, export, 1, "not empty").await?;
    let directory = cluster.path().join("case");
    let manifest = fs::read_to_string(directory.join("manifest.csv"))?;
    assert!(manifest.contains(",'=1+1\n"), "{manifest}");
    let mut messages = Vec::new();
    for line in manifest.lines().skip(1) {
        let cells: Vec<&str> = line.split(',').collect();
        let file = directory.join(cells[0]);
        let sum = run("sha256sum", &[&file.to_string_lossy()])
            .await?
            .success()?;
        assert_eq!(sum.split(' ').next(), Some(cells[1]));
        messages.push(fs::read_to_string(file)?);
    }
    assert_eq!(messages.len(), 4);
    assert!(messages.contains(&large()));
    assert!(messages.contains(&message("cy@b.test", "Plan", "the merger")));
    Ok(())
}

async fn deleted_mail_comes_back(cluster: &Cluster) -> Result<()> {
    let recover = format!("account recover {ALICE} --since 1h");
    let listed = result(cluster, &format!("{recover} --dry-run")).await?;
    assert_eq!(
        [&listed[0]["mailbox"], &listed[0]["subject"]],
        ["Deals", "Plan"]
    );
    assert_eq!(listed[1], Value::Null);
    assert_eq!(
        result(cluster, &format!("{recover} --mailbox INBOX")).await?["messages"],
        0
    );
    result(cluster, &format!("account quota {ALICE} 1MiB")).await?;
    refused(cluster, &recover, 1, "1 message does not fit the quota").await?;
    result(cluster, &format!("account quota {ALICE} none")).await?;
    command(cluster, &recover).await?.success()?;
    assert_eq!(result(cluster, &recover).await?["messages"], 0);
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    assert_eq!(alice.messages("Deals").await?.len(), 1);
    assert!(alice.ok("FETCH 1 FLAGS").await?.find("\\Flagged").is_some());

    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    for line in ["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "CLOSE"] {
        bob.ok(line).await?;
    }
    result(cluster, &format!("account recover {BOB} --into Found")).await?;
    assert_eq!(
        [bob.count("INBOX").await?, bob.count("Found").await?],
        [0, 1]
    );
    Ok(())
}

async fn the_audit_log_has_the_queries(cluster: &Cluster) -> Result<()> {
    let log = result(cluster, "audit list").await?;
    let directory = cluster.path().join("case").canonicalize()?;
    for (method, arguments) in [
        (
            "LegalHolds/AddHold",
            json!({ "address": ALICE, "reason": "case-17" }),
        ),
        ("LegalHolds/LiftHold", json!({ "address": ALICE })),
        (
            "Discovery/BeginSearch",
            json!({ "domain": "example.org", "text": "merger, ZÜRICH" }),
        ),
        (
            "Discovery/BeginExport",
            json!({ "held": "true", "directory": directory }),
        ),
    ] {
        let records = log.as_array().context("records")?.iter();
        let found =
            Vec::from_iter(records.filter(|it| it["method"] == method && it["parties"] == "admin"));
        assert!(
            found.iter().any(|it| it["arguments"] == arguments),
            "{method}: {found:#?}"
        );
    }
    Ok(())
}
