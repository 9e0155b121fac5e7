//! Mail flows while the archive is unavailable, and a drill leaves the archive alone.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use postino_tests::cluster::Builder;
use postino_tests::imap::inbox;
use postino_tests::letter::named_letter;
use postino_tests::load::cost::{get, metric};
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Cluster, PASSWORD, smtp};
use serde_json::Value;

const SENDER: &str = "x@example.net";
const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];

#[tokio::test]
async fn an_outage_is_made_up_for_until_the_budget_ends_and_a_drill_writes_nothing() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [disk, broken, mount] = ["disk", "broken", "mount"].map(|it| directory.path().join(it));
    fs::create_dir_all(disk.join("archive"))?;
    fs::write(&broken, "no directory")?;
    point(&mount, &disk)?;
    let root = mount.join("archive");
    let cluster = &archiving(&root).start().await?;
    until_restorable(cluster, 0).await?;

    // Many times the log's limit, so only the archive keeps it from being purged.
    point(&mount, &broken)?;
    until_total(cluster, "available", |stores| stores == 0.0).await?;
    send(cluster, 25, 1000).await?;
    until_total(cluster, "backlog_bytes", |bytes| bytes > 25_000.0).await?;
    point(&mount, &disk)?;
    until_total(cluster, "available", |stores| stores == 3.0).await?;
    until_total(cluster, "backlog_bytes", |bytes| bytes == 0.0).await?;
    assert_eq!(total(cluster, "gaps_total").await, Some(0.0));

    point(&mount, &broken)?;
    until_total(cluster, "available", |stores| stores == 0.0).await?;
    send(cluster, 4, 300_000).await?;
    until_total(cluster, "gaps_total", |gaps| gaps > 0.0).await?;
    let budget = total(cluster, "backlog_limit_bytes")
        .await
        .context("a limit")?;
    until_total(cluster, "backlog_bytes", |bytes| bytes <= budget).await?;
    point(&mount, &disk)?;
    until_restorable(cluster, 1).await?;
    // Neither an outage nor given-up entries are damage.
    assert_eq!(total(cluster, "damage_total").await, Some(0.0));

    // Nothing waits for this message to be archived, but the stores do when they stop.
    send(cluster, 1, 1000).await?;
    cluster.down().await?;
    let before = files(&disk)?;
    let drill = archiving(&root).restore(&root).restore_at("latest");
    let drill = &drill.start().await?;
    let foreign = r#"standing{standing="foreign"}"#;
    until_total(drill, foreign, |stores| stores == 3.0).await?;
    send(drill, 1, 1000).await?;
    let messages = inbox(drill.imap()?, BOB, PASSWORD, 31).await?;
    assert_eq!(messages.len(), 31);
    assert_eq!(total(drill, "backlog_bytes").await, Some(0.0));
    drill.down().await?;
    assert!(files(&disk)? == before, "the drill has changed the archive");
    Ok(())
}

fn archiving(root: &Path) -> Builder {
    Cluster::builder()
        .set("store.shards", 2)
        .set("store.raft.log_entries", 8)
        .set("archive.url", root.display())
        .set("archive.interval", "1s")
        .set("archive.backlog", "1MiB")
}

/// Replaces a symbolic link in one step.
pub(super) fn point(link: &Path, target: &Path) -> Result<()> {
    let next = link.with_extension("next");
    symlink(target, &next)?;
    Ok(fs::rename(next, link)?)
}

/// Sends Bob messages of a size, and waits for their delivery.
pub(super) async fn send(cluster: &Cluster, count: usize, size: usize) -> Result<()> {
    for _ in 0..count {
        let (_, message) = named_letter(SENDER, BOB, size);
        smtp::send(cluster.smtp()?, SENDER, &[BOB], &message).await?;
    }
    cluster.until_queue_is_empty(seconds(60)).await
}

/// The sum of one of the archive's metrics over all stores.
pub(super) async fn total(cluster: &Cluster, name: &str) -> Option<f64> {
    let mut sum = 0.0;
    for store in STORES {
        let (_, page) = get(cluster.address(store, "http").ok()?, "/metrics")
            .await
            .ok()?;
        sum += metric(&page, &format!("postino_store_archive_{name}"))?;
    }
    Some(sum)
}

async fn until_total(cluster: &Cluster, name: &str, holds: impl Fn(f64) -> bool) -> Result<()> {
    let mut last = None;
    let probe = async || {
        last = total(cluster, name).await;
        last.filter(|sum| holds(*sum)).map(drop)
    };
    let held = until(name, seconds(60), probe).await;
    held.with_context(|| format!("{name} is {last:?}{}", cluster.logs()))
}

/// Waits until the present can be restored, and the window has this many gaps.
async fn until_restorable(cluster: &Cluster, gaps: usize) -> Result<()> {
    let mut last = Value::Null;
    let probe = async || {
        let output = cluster.command(&["archive", "status", "--json"]).await;
        last = serde_json::from_slice(&output.ok()?.stdout).ok()?;
        let intervals = list(&last, "intervals").len();
        (last["state"] == "archiving" && intervals == gaps + 1).then_some(())
    };
    let held = until("a base backup", seconds(120), probe).await;
    held.with_context(|| format!("{last:#}{}", cluster.logs()))
}

/// The files below a directory, with their contents.
fn files(directory: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        match path.is_dir() {
            true => found.extend(files(&path)?),
            false => drop(found.insert(path.clone(), fs::read(path)?)),
        }
    }
    Ok(found)
}
