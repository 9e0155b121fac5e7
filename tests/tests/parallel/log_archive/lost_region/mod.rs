//! All stores are destroyed under load, while one clock is a day ahead and one shard has no quorum.
//!
//! The archive may lack the last six `archive.interval`s: 30 s by default. `POSTINO_OUTAGE_SECONDS=400` runs the
//! test with that default, and leaves the shard without quorum for that long.

mod office;

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use postino_tests::Cluster;
use postino_tests::cluster::Builder;
use postino_tests::faults::clock::Clocks;
use postino_tests::load::journal::{Fate, Sent, now_ms};
use postino_tests::port::Port;
use postino_tests::process::signal;
use postino_tests::replicas;
use postino_tests::status::{is_settled, list, number, until_status};
use postino_tests::wait::{seconds, until};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::time::sleep;

use office::Office;

/// The shard that loses its quorum. It is the last one.
const STALLED: usize = 3;
/// The store whose clock is wrong. It keeps the stalled shard's last replica.
const AHEAD: &str = "store-2";
const DAY: i64 = 86_400;

#[tokio::test]
async fn old_mail_exists_once_after_a_restore_and_after_a_promotion() -> Result<()> {
    let (interval, outage) = match std::env::var("POSTINO_OUTAGE_SECONDS") {
        Ok(outage) => (seconds(5), seconds(outage.parse()?)),
        // A shard counts as stalled once it is over 30 s behind.
        Err(_) => (seconds(2), seconds(38)),
    };
    let directory = tempfile::tempdir()?;
    let [root, key] = ["archive", "key"].map(|name| directory.path().join(name));
    fs::create_dir(&root)?;
    fs::write(&key, BASE64_STANDARD.encode([7; 32]))?;
    let site = || site(&root, &key, interval);

    let (clocks, port) = (Clocks::new()?, Port::reserve()?);
    let (host, faked) = (port.private_host(), clocks.command(AHEAD)?);
    clocks.set(AHEAD, DAY)?;
    let hosts = format!("store-1 {host}\n{AHEAD} {host} {faked}\nstore-3 {host}\n");
    let primary = site().set("store.placement.automatic", false);
    let primary = primary.hosts(&hosts).start().await?;
    let id = prepare(&primary).await?;
    let standby = site().standby(&root).start().await?;
    standby.await_standby(1).await?;

    let office = Office::new(&primary, &directory.path().join("journal"))?;
    let failing = async {
        let has_moved = async || (office.moves() >= 2).then_some(());
        until("accounts move", seconds(120), has_moved).await?;
        primary.kill("store-3").await?;
        let stalled_ms = now_ms();
        // The duration of the fault, not a wait for its effect.
        sleep(outage).await;
        until_busy(&office, stalled_ms, interval * 6).await?;
        anyhow::Ok(stalled_ms)
    };
    let stalled_ms = tokio::select! {
        failed = failing => failed.with_context(|| primary.logs())?,
        worked = office.work(&primary) => return worked,
    };
    let log = primary.log(AHEAD);
    let lost_ms = destroy(primary)?;
    assert!(
        log.contains("time differed from that of the other"),
        "{log}"
    );
    let safe_ms = lost_ms - interval.as_millis() as u64 * 6;

    let restored = site().restore(&root).restore_key(&key).restore_at("latest");
    let restored = restored.start().await?;
    let report = restored.restore_report()?;
    println!("stalled at {stalled_ms}, destroyed at {lost_ms}: {report}");
    assert_eq!([&report["losses"], &report["lost"]], [&json!([]); 2]);
    let reached = report["archive"]["reached_ms"].as_u64();
    assert!((safe_ms..=now_ms()).contains(&reached.context("a time")?));
    assert_eq!(report["archive"]["shards"][STALLED]["stalled"], true);
    let checked = office.check(&restored, safe_ms).await;
    checked.with_context(|| format!("after the restore{}", restored.logs()))?;
    drop(restored);

    let report = standby.promote(&["--fence", &id]).await?;
    println!("{report}");
    assert_eq!(report["losses"], json!([]));
    let checked = office.check(&standby, safe_ms).await;
    checked.with_context(|| format!("after the promotion{}", standby.logs()))?;
    replicas::agree(&standby, "store-1").await
}

/// The settings of all three clusters.
fn site(root: &Path, key: &Path, interval: Duration) -> Builder {
    Cluster::builder()
        .tls()
        .set("store.shards", STALLED)
        .set("store.placement.accounts_at_once", 4)
        .set("listen.web", "127.0.0.1:0")
        .set("encryption.key_file", key.display())
        .set("archive.url", root.display())
        .set("archive.interval", format!("{}s", interval.as_secs()))
}

/// Runs a command whose words have no spaces.
async fn done(cluster: &Cluster, line: &str) -> Result<String> {
    let words: Vec<&str> = line.split(' ').collect();
    let output = cluster.command(&words).await?;
    output.success().with_context(|| line.to_owned())
}

/// Leaves one shard with two replicas, so that the failure of store-3 costs only its quorum. Returns the cluster's id.
async fn prepare(cluster: &Cluster) -> Result<String> {
    done(cluster, "cluster rebalance --wait").await?;
    let is_whole = |status: &Value| is_settled(status, STALLED + 1, 3);
    let status = until_status(cluster, "store-1", "three replicas", is_whole).await?;
    office::create(cluster).await?;
    let node = number(cluster, &status, "store-1")?;
    done(cluster, &format!("cluster move {STALLED} {node} 0 --wait")).await?;
    let archives = |status: &Value| {
        let replicas = list(&status["shards"][STALLED], "replicas");
        replicas.len() == 2 && status["archive"]["state"] == "archiving"
    };
    let status = until_status(cluster, "store-1", "the first base backup", archives).await?;
    let id = status["identity"]["cluster"].as_str();
    Ok(id.context("the cluster's id")?.to_owned())
}

/// Waits until every kind of message has been acknowledged during the outage, and more than `margin` ago.
async fn until_busy(office: &Office, stalled_ms: u64, margin: Duration) -> Result<()> {
    let counts = |sent: &Sent| {
        let is_old = sent.ended_ms + (margin.as_millis() as u64) < now_ms();
        sent.fate == Fate::Acknowledged && sent.began_ms > stalled_ms && is_old
    };
    let is_busy = async || {
        let journal = office.journal().ok()?;
        let has = |to: &&str| journal.iter().any(|it| it.recipient == *to && counts(it));
        office::RECIPIENTS.iter().all(has).then_some(())
    };
    until("mail is accepted in the outage", seconds(120), is_busy).await
}

/// Kills all processes and deletes their data. Returns the time.
fn destroy(cluster: Cluster) -> Result<u64> {
    let (faked, path) = (cluster.node(AHEAD)?.pid, cluster.path().to_owned());
    let lost_ms = now_ms();
    for store in ["store-1", AHEAD] {
        signal(cluster.node(store)?.pid, Signal::KILL)?;
    }
    drop(cluster);
    // libfaketime leaves these behind, and a later process with the same id would fail on them.
    for name in ["faketime_shm", "sem.faketime_sem"] {
        let _ = fs::remove_file(format!("/dev/shm/{name}_{faked}"));
    }
    // A dying process may have created a file meanwhile.
    let _ = fs::remove_dir_all(&path);
    ensure!(!path.exists(), "{} is still there", path.display());
    Ok(lost_ms)
}
