//! `postino discovery remove` and `restore`, on three stores with mutual TLS.

use anyhow::{Context, Result};
use postino_tests::dns::Dns;
use postino_tests::imap::{self, Imap};
use postino_tests::jmap::{Jmap, basic};
use postino_tests::replicas::agree;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};
use serde_json::{Value, json};

use super::quarantine::{settle, start};
use crate::spam_commands::{command, refused, result};

const SHARED: &str = "desk@example.org";
const GROUP: &str = "team@example.org";
const PHISHING: &str = "From: it@far.test\r\nSubject: Your password\r\n\r\nGo to evil.test now\r\n";
const WANTED: &str = "From: it@far.test\r\nSubject: Lunch\r\n\r\nAt noon\r\n";
const QUERY: &str = "--all-accounts --from it@far.test --text evil.test";

/// The matches of a command, each as `user state mailbox flags`, sorted.
async fn found(cluster: &Cluster, line: &str) -> Result<Vec<String>> {
    let row = |row: &Value| {
        let cells = ["account", "state", "mailbox"].map(|key| row[key].as_str().unwrap_or("?"));
        format!(
            "{} {}",
            cells.join(" ").replace("@example.org", ""),
            row["flags"]
        )
    };
    let rows = result(cluster, line).await?;
    let mut rows = Vec::from_iter(rows.as_array().context("rows")?.iter().map(row));
    rows.sort();
    Ok(rows)
}

async fn recoverable(jmap: &Jmap) -> Result<Vec<Value>> {
    let deleted = jmap.call("DeletedEmail/list", json!({})).await?;
    Ok(serde_json::from_value(deleted["list"].clone())?)
}

#[tokio::test]
async fn a_removal_hides_every_copy_until_it_is_undone() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    let cluster = &start(&dns, "14d").await?;
    let mut alice = spread(cluster).await?;
    let search = format!("discovery search {QUERY}");
    let before = found(cluster, &search).await?;
    let expected = [
        "alice present INBOX []",
        r#"alice present Work ["\\Flagged","todo"]"#,
        "bob deleted INBOX []",
        "desk present INBOX []",
    ];
    assert_eq!(before, expected);
    let web = cluster.address("access-1", "web")?;
    let bob = Jmap::connect(web, basic(BOB, PASSWORD)).await?;
    let deleted = recoverable(&bob).await?[0]["id"].clone();
    let jmap = Jmap::connect(web, basic(ALICE, PASSWORD)).await?;
    let state = jmap.call("Email/get", json!({"ids": []})).await?["state"].clone();
    cluster.stop("queue-1").await?;
    // Mail for a group always passes the queue.
    result(
        cluster,
        &format!("group add {GROUP} {BOB} --senders anyone"),
    )
    .await?;
    smtp::send(
        cluster.smtp()?,
        "it@far.test",
        &[GROUP],
        PHISHING.as_bytes(),
    )
    .await?;

    refused(
        cluster,
        "discovery remove --all-accounts --since 1h",
        1,
        "--subject",
    )
    .await?;
    let remove = format!("discovery remove {QUERY}");
    assert_eq!(
        found(cluster, &format!("{remove} --dry-run")).await?,
        before
    );
    let done = result(cluster, &remove).await?;
    assert_eq!(json!([done["messages"], done["queued"]]), json!([4, 1]));
    let again = result(cluster, &remove).await?;
    assert_eq!(json!([again["messages"], again["queued"]]), json!([0, 0]));
    cluster.start("queue-1").await?;

    let told = alice.ok("NOOP").await?;
    assert!(told.find("1 EXPUNGE").is_some(), "{told:?}");
    assert_eq!(alice.messages("INBOX").await?.len(), 1);
    let changes = jmap
        .call("Email/changes", json!({"sinceState": state}))
        .await?;
    assert_eq!(
        changes["destroyed"].as_array().map(Vec::len),
        Some(1),
        "{changes}"
    );
    bob.call("DeletedEmail/restore", json!({"ids": [deleted]}))
        .await?;
    assert!(recoverable(&bob).await?.is_empty() && recoverable(&jmap).await?.is_empty());
    assert_eq!(
        result(cluster, &format!("account recover {ALICE}")).await?["messages"],
        0
    );
    let hidden = found(cluster, &search).await?;
    assert!(
        hidden.len() == 4 && hidden.iter().all(|it| it.contains(" removed ")),
        "{hidden:?}"
    );

    move_and_fail_over(cluster).await?;
    // Alice has no free space for it.
    result(cluster, &format!("account quota {ALICE} 10B")).await?;
    let restore = format!("discovery restore {}", done["removal"]);
    let undone = result(cluster, &restore).await?;
    assert_eq!(json!([undone["messages"], undone["queued"]]), json!([3, 1]));
    assert_eq!(result(cluster, &restore).await?["messages"], 0);
    imap::inbox(cluster.imap()?, BOB, PASSWORD, 2).await?;
    let mut after = found(cluster, &search).await?;
    assert_eq!(after.remove(3), "bob present INBOX []");
    assert_eq!(after, before);

    let log = result(cluster, "audit list").await?;
    let removal = done["removal"].to_string();
    for method in ["BeginRemoval", "RemoveMail", "RestoreRemovedMail"] {
        let method = format!("Discovery/{method}");
        let is_it = |it: &Value| it["method"] == method && it["arguments"]["removal"] == removal;
        assert!(
            log.as_array().context("records")?.iter().any(is_it),
            "{method}: {log}"
        );
    }
    an_address_matches_exactly(cluster).await?;
    the_event_of_an_invitation_is_listed(cluster).await?;
    agree(cluster, "store-2").await.map(drop)
}

async fn an_address_matches_exactly(cluster: &Cluster) -> Result<()> {
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    for sender in ["it", "credit", "audit", "audit"] {
        let message = format!("From: Desk <{sender}@bad.test>\r\n\r\nText\r\n");
        bob.append("INBOX", message.as_bytes()).await?;
    }
    let remove = format!("discovery remove --account {BOB}");
    let exact = result(cluster, &format!("{remove} --from-address IT@bad.test")).await?;
    assert_eq!(exact["senders"], json!({"it@bad.test": 1}));
    let text = command(cluster, &format!("{remove} --from it@bad.test")).await?;
    let printed = text.success()?;
    let counts = "\n  2 from audit@bad.test\n  1 from credit@bad.test";
    assert!(printed.contains(counts), "{printed}");
    Ok(())
}

/// The calendar part lies beyond the bytes that a search reads first. The attachment ends beyond those that a
/// removal reads.
async fn the_event_of_an_invitation_is_listed(cluster: &Cluster) -> Result<()> {
    let filler = format!("{}\r\n", "filler ".repeat(10)).repeat(500);
    let attachment = filler.repeat(8);
    let message = format!(
        "From: {ALICE}\r\nTo: {BOB}\r\nSubject: Webinar\r\nMIME-Version: 1.0\r\n\
         Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n{filler}--b\r\n\
         Content-Type: text/calendar; method=REQUEST\r\n\
         Content-Transfer-Encoding: quoted-printable\r\n\r\n\
         BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:test\r\nMETHOD:REQUEST\r\nBEGIN:VEVENT\r\n\
         UID:prize=2D1\r\nDTSTAMP:20260101T000000Z\r\nDTSTART:20400101T100000Z\r\nDURATION:PT1H\r\n\
         SUMMARY:Claim it\r\nORGANIZER:mailto:{ALICE}\r\nATTENDEE:mailto:{BOB}\r\n\
         END:VEVENT\r\nEND:VCALENDAR\r\n--b\r\n\r\n{attachment}--b--\r\n"
    );
    result(cluster, &format!("account quota {ALICE} none")).await?;
    let port = cluster.address("ingress-1", "submission")?;
    smtp::submit(port, ALICE, PASSWORD, &[BOB], message.as_bytes()).await?;
    let remove = format!("discovery remove --account {BOB} --subject Webinar");
    let dry_run = format!("{remove} --dry-run");
    let is_listed = async || {
        let printed = command(cluster, &dry_run).await.ok()?.stderr;
        printed.contains("stays in the calendar").then_some(())
    };
    until("the event is listed", seconds(60), is_listed).await?;
    let event = json!({"account": BOB, "uid": "prize-1", "title": "Claim it"});
    assert_eq!(result(cluster, &remove).await?["events"], json!([event]));
    Ok(())
}

/// Delivers both messages. Alice copies the phishing, and Bob deletes it. Returns her session on INBOX.
async fn spread(cluster: &Cluster) -> Result<Imap> {
    result(cluster, &format!("account add {SHARED} --shared")).await?;
    for message in [PHISHING, WANTED] {
        smtp::send(
            cluster.smtp()?,
            "it@far.test",
            &[ALICE, BOB, SHARED],
            message.as_bytes(),
        )
        .await?;
        cluster.until_queue_is_empty(seconds(60)).await?;
    }
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    for line in ["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"] {
        bob.ok(line).await?;
    }
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    for line in [
        "CREATE Work",
        "SELECT INBOX",
        "COPY 1 Work",
        "SELECT Work",
        "STORE 1 +FLAGS (\\Flagged todo)",
        "SELECT INBOX",
    ] {
        alice.ok(line).await?;
    }
    Ok(alice)
}

async fn move_and_fail_over(cluster: &Cluster) -> Result<()> {
    let shown = result(cluster, &format!("account show {ALICE}")).await?;
    let to = if shown["shard"] == 1 { 2 } else { 1 };
    result(cluster, &format!("account move {ALICE} --to {to} --wait")).await?;
    let leader = cluster.leader(to).await?;
    cluster.kill(&leader).await?;
    cluster.start(&leader).await?;
    settle(cluster).await
}
