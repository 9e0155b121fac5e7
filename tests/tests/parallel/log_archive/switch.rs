//! A failover while the primary still takes mail, its merge, and the way back.

mod settle;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use postino_tests::cluster::Builder;
use postino_tests::imap::Imap;
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::smtp::{self, Smtp};
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::Value;

use super::outage::point;

const SENDER: &str = "x@example.net";
const REMOTE: &str = "y@far.test";
const CAROL: &str = "carol@example.org";
const RENAMED: &str = "caroline@example.org";
const DAVE: &str = "dave@example.org";

/// The archive, its disk, a file that stands for a lost disk, the link to one of these two, and a backup.
fn paths(directory: &Path) -> Result<[PathBuf; 5]> {
    let paths = ["disk/archive", "disk", "broken", "mount", "backup"].map(|it| directory.join(it));
    let [root, disk, broken, mount, _] = &paths;
    fs::create_dir_all(root)?;
    fs::write(broken, "no directory")?;
    point(mount, disk)?;
    Ok(paths)
}

#[tokio::test]
async fn a_failover_is_merged_once_and_the_way_back_loses_nothing() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [root, disk, broken, mount, backup] = paths(directory.path())?;
    let hop = &NextHop::start(Mode::Accept).await?;
    let old = site(hop).stores(1);
    let old = old.set("archive.url", mount.join("archive").display());
    let old = &old.start().await?;
    add_account(old, CAROL).await?;
    let early = directory.path().join("early").display().to_string();
    // The archive's first base backup may be running.
    let is_saved = async || json(old, &["backup", "create", &early]).await.ok();
    until("an early backup is taken", seconds(60), is_saved).await?;
    let mut alice = Imap::login(old.imap()?, ALICE, PASSWORD).await?;
    alice.ok("CREATE Work").await?;
    send(old, "before", &[ALICE, BOB]).await?;
    old.until_queue_is_empty(seconds(60)).await?;
    // Alice and Bob are on different shards, so both clusters deliver one copy of this.
    old.stop("queue-1").await?;
    send(old, "straddling", &[ALICE, BOB]).await?;
    let queue = json(old, &["queue", "list"]).await?;
    assert_eq!(queue.as_array().map(Vec::len), Some(1), "{queue}");
    let new = &site(hop).tls().standby(&root).start().await?;
    new.await_standby(now_ms()?).await?;

    // The primary is cut off from the archive, and does not learn of the promotion.
    point(&mount, &broken)?;
    let status = old.status_at("store-1").await?;
    let id = status["identity"]["cluster"].as_str().context("an id")?;
    new.promote(&["--fence", id]).await?;
    old.start("queue-1").await?;
    add_account(old, DAVE).await?;
    send(old, "late", &[ALICE, BOB, CAROL, DAVE]).await?;
    alice.append("Work", &message("appended", 700_000)).await?;
    old.until_queue_is_empty(seconds(60)).await?;
    old.stop("queue-1").await?;
    let (submission, queued) = (
        old.address("ingress-1", "submission")?,
        message("queued", 700_000),
    );
    smtp::submit(submission, ALICE, PASSWORD, &[ALICE, BOB, REMOTE], &queued).await?;

    point(&mount, &disk)?;
    let is_fenced = async || (old.status_at("store-1").await.ok()?["fenced_by"] == 2).then_some(());
    until("the old primary is fenced", seconds(60), is_fenced).await?;
    let refusal = old.command(&["cluster", "demote", "--cancel"]).await?;
    assert!(
        refusal.code == 1 && refusal.stderr.contains("does not own"),
        "{refusal:?}"
    );
    point(&mount, &broken)?;
    old.kill("store-1").await?;
    old.start("store-1").await?;
    old.start("queue-1").await?;
    is_deferred(old).await?;
    let status = old.command(&["cluster", "status"]).await?.success()?;
    assert!(status.contains("this cluster is fenced"), "{status}");
    json(old, &["backup", "create", &backup.to_string_lossy()]).await?;
    old.down().await?;

    let stale = new.command(&["cluster", "merge", &early]).await?;
    let is_named = stale.stderr.contains("shard 1 is not merged: it is behind");
    assert!(stale.code == 1 && is_named, "{stale:?}");
    let empty = tempfile::tempdir()?;
    let path = empty.path().to_string_lossy();
    let refusal = new.command(&["cluster", "merge", &path]).await?;
    let is_named = refusal.stderr.contains("nor a restorable archive");
    assert!(refusal.code != 0 && is_named, "{refusal:?}");
    merge(new, &backup, hop).await?;

    let back = &site(hop).stores(1).standby(&root).start().await?;
    back.await_standby(now_ms()?).await?;
    json(new, &["cluster", "demote"]).await?;
    assert_eq!(
        json(new, &["cluster", "demote", "--cancel"]).await?["reopened"],
        true
    );
    send(new, "last", &[ALICE, BOB]).await?;
    for _ in 0..2 {
        let demoted = json(new, &["cluster", "demote"]).await?;
        assert!(list(&demoted, "undrained").is_empty(), "{demoted}");
    }
    assert_eq!(back.promote(&[]).await?["planned"], true);
    send(back, "home", &[BOB]).await?;
    back.until_queue_is_empty(seconds(60)).await?;
    assert_eq!(subjects(back, ALICE, "INBOX").await?, "before last queued");
    assert_eq!(
        subjects(back, BOB, "INBOX").await?,
        "before home last late queued"
    );
    assert_eq!(back.status_at("store-1").await?["awaits_merge"], false);
    assert_eq!(hop.accepted(), 1);
    // Neither fork is a hole.
    json(back, &["archive", "verify", &root.to_string_lossy()]).await?;
    Ok(())
}

/// Users change their mail on the promoted cluster, before and between two merges.
async fn merge(new: &Cluster, backup: &Path, hop: &NextHop) -> Result<()> {
    new.until_queue_is_empty(seconds(60)).await?;
    let mut alice = Imap::login(new.imap()?, ALICE, PASSWORD).await?;
    let mut bob = Imap::login(new.imap()?, BOB, PASSWORD).await?;
    delete(&mut alice, "INBOX", "straddling").await?;
    delete(&mut bob, "INBOX", "straddling").await?;
    alice.ok("RENAME Work Job").await?;
    json(new, &["account", "rename", CAROL, RENAMED]).await?;
    json(new, &["alias", "remove", CAROL]).await?;
    add_account(new, CAROL).await?;
    assert_eq!(new.status_at("store-2").await?["awaits_merge"], true);

    let backup = backup.to_string_lossy();
    let run = async |more: &[&str]| -> Result<(Value, Value)> {
        let arguments = [&["cluster", "merge", &*backup, "--json"][..], more].concat();
        let output = new.command(&arguments).await?;
        let report: Value =
            serde_json::from_slice(&output.stdout).context(output.stderr.clone())?;
        // Dave was added after the promotion.
        let unplaced = list(&report, "unplaced");
        let is_listed = unplaced.len() == 1 && unplaced[0]["account"] == DAVE;
        ensure!(
            output.code == 1 && is_listed && report["error"].is_null(),
            "{report:#}"
        );
        let reason = unplaced[0]["reason"].as_str().context("a reason")?;
        let command = format!("postino restore {backup} --account {DAVE}");
        ensure!(reason.ends_with(&command), "{reason}");
        Ok((report["merged"].clone(), report["queue"]["merged"].clone()))
    };
    assert_eq!(run(&["--dry-run"]).await?, (5.into(), 1.into()));
    assert_eq!(subjects(new, ALICE, "INBOX").await?, "before");
    assert_eq!(run(&[]).await?, (5.into(), 1.into()));
    let has_all = async || {
        let (alice, bob) = (
            subjects(new, ALICE, "INBOX").await,
            subjects(new, BOB, "INBOX").await,
        );
        (alice.ok()? == "before late queued" && bob.ok()? == "before late queued").then_some(())
    };
    until("the queued message is delivered", seconds(60), has_all).await?;
    assert_eq!(alice.messages("Job").await?, [message("appended", 700_000)]);
    for (address, messages) in [(RENAMED, 1), (CAROL, 0)] {
        let shown = json(new, &["account", "show", address]).await?;
        assert_eq!(shown["used_messages"], messages, "{shown:#}");
    }

    delete(&mut alice, "INBOX", "late").await?;
    delete(&mut alice, "Job", "appended").await?;
    alice.ok("RENAME Job Office").await?;
    assert_eq!(run(&[]).await?, (0.into(), 0.into()));
    assert_eq!(subjects(new, ALICE, "Office").await?, "");
    assert_eq!(hop.accepted(), 0, "the remote recipient is held");
    json(new, &["queue", "release"]).await?;
    hop.until_accepted(1).await?;

    let finished = json(new, &["cluster", "merge", "--finish"]).await?;
    assert_eq!(finished["finished"], true);
    let warning = finished["warning"].as_str().context("a warning")?;
    assert!(warning.contains("1 message as not merged"), "{warning}");
    assert!(warning.contains("restore BACKUP --account"), "{warning}");
    let refusal = new.command(&["cluster", "merge", &backup]).await?;
    assert!(refusal.stderr.contains("nothing to merge"), "{refusal:?}");
    Ok(())
}

fn site(hop: &NextHop) -> Builder {
    Cluster::builder()
        .set("store.shards", 2)
        .set("archive.interval", "500ms")
        .arguments(["--route", &format!("far.test={}", hop.address())])
}

pub(super) fn now_ms() -> Result<u64> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
    Ok(u64::try_from(now.as_millis())?)
}

pub(super) async fn json(cluster: &Cluster, arguments: &[&str]) -> Result<Value> {
    let output = cluster.command(&[arguments, &["--json"]].concat()).await?;
    Ok(serde_json::from_str(&output.success()?)?)
}

async fn add_account(cluster: &Cluster, address: &str) -> Result<()> {
    let add = ["account", "add", address, "--external"];
    json(cluster, &add).await.map(drop)
}

fn message(subject: &str, size: usize) -> Vec<u8> {
    let line = format!("{}\r\n", "x".repeat(98));
    let body = line.repeat(size / line.len());
    format!("From: {ALICE}\r\nSubject: {subject}\r\n\r\n{body}").into_bytes()
}

pub(super) async fn send(cluster: &Cluster, subject: &str, to: &[&str]) -> Result<String> {
    smtp::send(cluster.smtp()?, SENDER, to, &message(subject, 200)).await
}

pub(super) async fn is_deferred(cluster: &Cluster) -> Result<()> {
    let mut client = Smtp::greet(cluster.smtp()?).await?;
    let refused = message("refused", 200);
    let reply = client.transaction(SENDER, &[BOB], &refused).await?;
    ensure!(reply.code / 100 == 4, "{}", reply.text());
    Ok(())
}

/// The subjects in a mailbox, sorted and joined.
pub(super) async fn subjects(cluster: &Cluster, user: &str, mailbox: &str) -> Result<String> {
    let mut imap = Imap::login(cluster.imap()?, user, PASSWORD).await?;
    let mut subjects = Vec::new();
    for message in imap.messages(mailbox).await? {
        let text = String::from_utf8(message)?;
        let subject = text.lines().find_map(|it| it.strip_prefix("Subject: "));
        subjects.push(subject.context("a subject")?.to_owned());
    }
    subjects.sort();
    Ok(subjects.join(" "))
}

/// Deletes the only message with this subject.
async fn delete(imap: &mut Imap, mailbox: &str, subject: &str) -> Result<()> {
    imap.ok(&format!("SELECT {mailbox}")).await?;
    imap.ok(&format!("SEARCH RETURN (SAVE) SUBJECT {subject}"))
        .await?;
    imap.ok("STORE $ +FLAGS.SILENT (\\Deleted)").await?;
    let expunged = imap.ok("EXPUNGE").await?;
    ensure!(expunged.find("EXPUNGE").is_some(), "no message {subject}");
    imap.ok("UNSELECT").await.map(drop)
}
