//! A standby follows the archive, and takes over from its primary.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use postino_tests::cluster::Builder;
use postino_tests::imap::{Imap, inbox};
use postino_tests::letter::named_letter;
use postino_tests::load::cost::{get, metric};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, replicas, smtp};

const SENDER: &str = "x@example.net";
const REMOTE: &str = "y@far.test";

#[tokio::test]
async fn three_stores_follow_and_take_over_without_new_uid_validities() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    let (old_hop, hop) = (
        NextHop::start(Mode::Defer).await?,
        NextHop::start(Mode::Accept).await?,
    );
    let primary = site(&old_hop).stores(1).set("archive.url", root.display());
    let primary = &primary.start().await?;
    send(primary).await?;
    let standby = &site(&hop).tls().standby(root).start().await?;
    standby.await_standby(1).await?;
    let refusal = standby.command(&["cluster", "init"]).await?;
    assert!(refusal.stderr.contains("is a standby"), "{refusal:?}");

    standby.kill("store-2").await?;
    send(primary).await?;
    let queued = submit(primary).await?;
    let mail = inbox(primary.imap()?, BOB, PASSWORD, 2).await?;
    let [validity, next_uid, mod_seq] = counters(primary).await?;
    let sent = SystemTime::now().duration_since(UNIX_EPOCH)?;
    standby.start("store-2").await?;
    standby
        .await_standby(u64::try_from(sent.as_millis())?)
        .await?;
    let (_, page) = get(standby.address("store-2", "http")?, "/metrics").await?;
    let reach = metric(&page, "postino_store_standby_reach_timestamp_seconds");
    assert!(reach >= Some(sent.as_secs() as f64), "{reach:?}");

    // The primary still runs.
    let refusal = standby.try_promote(&[]).await?;
    let status = primary.status_at("store-1").await?;
    let id = status["identity"]["cluster"].as_str().context("an id")?;
    assert!(
        refusal.stderr.contains(&format!("--fence {id}")),
        "{refusal:?}"
    );
    assert_eq!(
        standby.status_at("store-3").await?["standby"]["phase"],
        "following"
    );

    let report = standby.promote(&["--fence", id]).await?;
    assert_eq!(
        (&report["parent_cluster"], &report["planned"]),
        (&id.into(), &false.into())
    );
    assert_eq!(
        standby.promote(&["--fence", id]).await?["cluster"],
        report["cluster"]
    );
    assert_eq!(inbox(standby.imap()?, BOB, PASSWORD, 2).await?, mail);
    let [new_validity, new_uid, new_mod_seq] = counters(standby).await?;
    assert_eq!(new_validity, validity);
    assert!(new_uid > next_uid + 1000 && new_mod_seq > mod_seq + 1000);

    // A client that has seen a message of the lost seconds learns that it is gone.
    let mut imap = Imap::login(standby.imap()?, BOB, PASSWORD).await?;
    imap.ok("ENABLE QRESYNC").await?;
    let known = format!("{validity} {} 1:{next_uid}", mod_seq + 1);
    let selected = imap
        .ok(&format!("SELECT INBOX (QRESYNC ({known}))"))
        .await?;
    let vanished = selected.find("VANISHED (EARLIER)").context("VANISHED")?;
    assert!(
        vanished.text.trim_end().ends_with(&format!(" {next_uid}")),
        "{vanished:?}"
    );

    // The setting is still there.
    standby.kill("store-2").await?;
    standby.start("store-2").await?;
    send(standby).await?;
    inbox(standby.imap()?, BOB, PASSWORD, 3).await?;
    submit(standby).await?;
    hop.until_accepted(1).await?;
    let queue = standby
        .command(&["queue", "list", "--json"])
        .await?
        .success()?;
    assert!(queue.contains(&queued) && hop.accepted() == 1, "{queue}");
    replicas::agree(standby, "store-1").await?;
    let audit = standby
        .command(&["audit", "list", "--json"])
        .await?
        .success()?;
    assert!(audit.contains("Standby/Promote"), "{audit}");
    let archives = async || {
        let output = standby
            .command(&["archive", "status", "--json"])
            .await
            .ok()?;
        let status: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
        (status["state"] == "archiving" && status["history"] == report["history"]).then_some(())
    };
    until("the new cluster archives", seconds(60), archives).await
}

fn site(hop: &NextHop) -> Builder {
    Cluster::builder()
        .set("store.shards", 2)
        .set("archive.interval", "500ms")
        .arguments(["--route", &format!("far.test={}", hop.address())])
}

/// Sends Bob a message that is large enough for an upload in chunks.
async fn send(cluster: &Cluster) -> Result<String> {
    let (_, message) = named_letter(SENDER, BOB, 300_000);
    smtp::send(cluster.smtp()?, SENDER, &[BOB], &message).await
}

async fn submit(cluster: &Cluster) -> Result<String> {
    let (_, message) = named_letter(ALICE, REMOTE, 1000);
    let submission = cluster.address("ingress-1", "submission")?;
    smtp::submit(submission, ALICE, PASSWORD, &[REMOTE], &message).await
}

/// The UIDVALIDITY, UIDNEXT and HIGHESTMODSEQ of Bob's INBOX.
async fn counters(cluster: &Cluster) -> Result<[u64; 3]> {
    let mut imap = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    let status = imap
        .ok("STATUS INBOX (UIDVALIDITY UIDNEXT HIGHESTMODSEQ)")
        .await?;
    let line = &status.find("STATUS").context("STATUS")?.text;
    let value = |name: &str| -> Result<u64> {
        let (_, rest) = line.split_once(name).context("an item")?;
        let digits = rest.trim_start().split([' ', ')']).next();
        Ok(digits.context("a value")?.parse()?)
    };
    Ok([
        value("UIDVALIDITY")?,
        value("UIDNEXT")?,
        value("HIGHESTMODSEQ")?,
    ])
}
