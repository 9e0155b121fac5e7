//! A merge settles the queued, scheduled and quarantined recipients as the former primary did.

use anyhow::{Context, Result};
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, basic, text};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::smtp;
use postino_tests::status::{HIGHEST, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::Value;

use super::{REMOTE, SENDER, json, message, now_ms, paths, point, site, subjects};

const STAFF: &str = "staff@example.org";

#[tokio::test]
async fn a_merge_settles_what_the_former_primary_sent_canceled_or_released() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [root, _, broken, mount, backup] = paths(directory.path())?;
    let hop = &NextHop::start(Mode::Defer).await?;
    let old = site(hop).stores(1).set("listen.web", "127.0.0.1:0");
    let old = old.set("archive.url", mount.join("archive").display());
    let old = &old.start().await?;
    let is_new = |shard: &Value| shard["level"].as_u64() >= Some(HIGHEST);
    let is_ready = |status: &Value| list(status, "shards").iter().all(is_new);
    let status = until_status(old, "store-1", "the level rises", is_ready).await?;
    let rule = [
        "rule",
        "add",
        "programs",
        "--attachment",
        "exe",
        "--quarantine",
    ];
    json(old, &rule).await?;
    json(old, &["group", "add", STAFF, BOB, "--senders", "anyone"]).await?;
    let both = quarantined(old, BOB, "both").await?;
    let group = quarantined(old, STAFF, "group").await?;
    let once = quarantined(old, BOB, "once").await?;
    let deleted = quarantined(old, BOB, "deleted").await?;
    let (jmap, scheduled) = schedule(old).await?;
    let submission = old.address("ingress-1", "submission")?;
    let deferred = message("deferred", 200);
    smtp::submit(submission, ALICE, PASSWORD, &[REMOTE], &deferred).await?;
    let new = &site(hop).stores(1).standby(&root).start().await?;
    new.await_standby(now_ms()?).await?;

    point(&mount, &broken)?;
    let id = status["identity"]["cluster"].as_str().context("an id")?;
    new.promote(&["--fence", id]).await?;
    json(old, &["quarantine", "release", &both, &group, &once]).await?;
    json(old, &["quarantine", "delete", &deleted]).await?;
    let cancel = serde_json::json!({"update": {&scheduled: {"undoStatus": "canceled"}}});
    jmap.call("EmailSubmission/set", cancel).await?;
    hop.set(Mode::Accept);
    let is_sent = async || {
        old.command(&["queue", "retry"]).await.ok()?;
        (hop.accepted() > 0).then_some(())
    };
    until("the old primary sends", seconds(60), is_sent).await?;
    old.until_queue_is_empty(seconds(60)).await?;
    let backup = backup.to_string_lossy();
    json(old, &["backup", "create", &backup]).await?;
    old.down().await?;

    json(new, &["quarantine", "release", &both, &group]).await?;
    let has_it = async || (subjects(new, BOB, "INBOX").await.ok()? == "both group").then_some(());
    until("the release is delivered", seconds(60), has_it).await?;
    let report = json(new, &["cluster", "merge", &backup, "--dry-run"]).await?;
    assert_eq!(report["settled"], 4, "{report:#}");
    for settled in [4, 0] {
        let report = json(new, &["cluster", "merge", &backup]).await?;
        assert_eq!(report["settled"], settled, "{report:#}");
        assert!(list(&report, "queue_warnings").is_empty(), "{report:#}");
        // Without `queue release`, so nothing has left this cluster.
        new.until_queue_is_empty(seconds(60)).await?;
        let quarantine = json(new, &["quarantine", "list"]).await?;
        assert_eq!(quarantine.as_array().map(Vec::len), Some(0), "{quarantine}");
        assert_eq!(subjects(new, BOB, "INBOX").await?, "both group once");
    }
    Ok(())
}

/// Sends a program. Returns the queue id.
async fn quarantined(cluster: &Cluster, to: &str, subject: &str) -> Result<String> {
    let program = format!(
        "From: {SENDER}\r\nSubject: {subject}\r\nMIME-Version: 1.0\r\n\
         Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\ntext\r\n--b\r\n\
         Content-Type: application/octet-stream; name=\"bill.exe\"\r\n\r\nMZ\r\n--b--\r\n"
    );
    smtp::send(cluster.smtp()?, SENDER, &[to], program.as_bytes()).await
}

/// Schedules a message from Alice to Bob. Returns her session, and the id of the submission.
async fn schedule(cluster: &Cluster) -> Result<(Jmap, String)> {
    let mut imap = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    imap.append("Drafts", &message("scheduled", 200)).await?;
    let web = cluster.address("access-1", "web")?;
    let jmap = Jmap::connect(web, basic(ALICE, PASSWORD)).await?;
    let identities = jmap.call("Identity/get", serde_json::json!({})).await?;
    let emails = jmap.call("Email/query", serde_json::json!({})).await?;
    let create = serde_json::json!({"create": {"later": {
        "identityId": identities["list"][0]["id"],
        "emailId": emails["ids"][0],
        "envelope": {
            "mailFrom": {"email": ALICE, "parameters": {"HOLDFOR": "3600"}},
            "rcptTo": [{"email": BOB}],
        },
    }}});
    let set = jmap.call("EmailSubmission/set", create).await?;
    let id = text(&set["created"]["later"]["id"])?;
    Ok((jmap, id))
}
