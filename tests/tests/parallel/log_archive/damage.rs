//! The primary notices what its archive has lost, and takes a new base backup.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::Result;
use postino_tests::Cluster;
use postino_tests::jmap::text;
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use serde_json::Value;

use super::bases::{files, json, until_status};
use super::outage::{send, total};

/// The size of a message. No other segment is that large.
const SIZE: usize = 100_000;

#[tokio::test]
async fn lost_segments_and_bases_are_recorded_and_a_new_base_follows() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let url = directory.path().to_string_lossy();
    let cluster = &Cluster::builder()
        .set("store.shards", 1)
        .set("archive.url", &*url)
        .set("archive.interval", "200ms")
        .set("archive.base_interval", "3650d")
        .start()
        .await?;
    let status = until_status(cluster, |it| it["checked_ms"].is_u64()).await?;
    let history = directory.path().join(text(&status["history"])?);
    let verify = ["archive", "verify", &*url];
    cluster.command(&verify).await?.success()?;
    let refused = cluster.command(&["backup", "verify", &*url]).await?;
    assert!(refused.stderr.contains("archive verify"), "{refused:?}");

    // Only a reader of the content sees a changed checksum.
    send(cluster, 1, SIZE).await?;
    let recorded = async || {
        for (path, size) in large_segments(&history) {
            let file = fs::File::options().write(true).open(path).ok()?;
            file.write_all_at(&[0; 16], size - 16).ok()?;
        }
        let result = json(cluster, &verify).await;
        result.filter(|it| it["recorded"] == true)
    };
    until("verify reports the damage", seconds(90), recorded).await?;
    assert_eq!(cluster.command(&verify).await?.code, 1);
    let before = until_status(cluster, |it| has_later_base(it, &status)).await?;
    assert!(list(&before, "intervals").len() > 1, "{before:#}");

    send(cluster, 1, SIZE).await?;
    let is_noticed = |status: &Value| {
        for (path, _) in large_segments(&history) {
            fs::remove_file(path).expect("nothing else deletes it");
        }
        list(status, "damage").len() > list(&before, "damage").len()
            && has_later_base(status, &before)
    };
    let before = until_status(cluster, is_noticed).await?;
    assert!(total(cluster, "damage_total").await >= Some(2.0));

    let take = async || {
        json(cluster, &["archive", "base"])
            .await
            .filter(|it| it["name"].is_string())
    };
    let taken = until("a base on request", seconds(90), take).await?;
    assert!(taken["base_ms"].as_u64() > before["base_ms"].as_u64());

    fs::rename(history.join("base"), directory.path().join("removed"))?;
    let status = until_status(cluster, |it| has_later_base(it, &taken)).await?;
    assert_eq!(list(&status, "intervals").len(), 1, "{status:#}");
    cluster.command(&verify).await?.success()?;
    cluster.down().await
}

/// The segments with a message's body, and their sizes. Another replica may upload the body again.
fn large_segments(history: &Path) -> Vec<(PathBuf, u64)> {
    let sized = |path: PathBuf| {
        let size = path.metadata().ok()?.len();
        (path.extension().is_none() && size > SIZE as u64 / 2).then_some((path, size))
    };
    files(&history.join("log"))
        .into_iter()
        .filter_map(sized)
        .collect()
}

/// Whether all is well, with a later base backup than before.
fn has_later_base(status: &Value, before: &Value) -> bool {
    status["base_ms"].as_u64() > before["base_ms"].as_u64()
        && status["state"] == "archiving"
        && status["healthy"] == true
}
