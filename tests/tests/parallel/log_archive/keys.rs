//! Stores whose keys for the archive differ.

use std::fs;

use anyhow::{Context, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::load::cost::{get, metric};
use postino_tests::load::journal::now_ms;
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, smtp};
use serde_json::Value;

use super::bases::{files, json, until_status};

const SENDER: &str = "x@example.net";
const KEY_FILE: &str = "POSTINO__ARCHIVE__KEY_FILE";

#[tokio::test]
async fn a_store_without_the_key_uploads_nothing_and_another_key_is_named() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [root, key] = ["archive", "key"].map(|name| directory.path().join(name));
    fs::write(&key, STANDARD.encode([7; 32]))?;
    let cluster = &Cluster::builder()
        .set("store.shards", 2)
        .set("archive.url", root.display())
        .set("archive.interval", "500ms")
        .environment(KEY_FILE, &key.to_string_lossy())
        .start()
        .await?;
    until_status(cluster, |status| status["state"] == "archiving").await?;

    cluster.stop("store-3").await?;
    cluster.start_without("store-3", KEY_FILE).await?;
    let status = until_status(cluster, |status| has_error(status, "it has no key")).await?;
    assert_eq!(status["healthy"], false, "{status}");
    let id = fresh_id();
    let message = letter(&id, SENDER, BOB, 1000);
    smtp::send(cluster.smtp()?, SENDER, &[ALICE, BOB], &message).await?;
    let sent_ms = now_ms();
    until_status(cluster, |it| it["reach_ms"].as_u64() > Some(sent_ms)).await?;
    assert_eq!(gauge(cluster, "key_mismatch").await, Some(1.0));
    assert_eq!(gauge(cluster, "segments_total").await, Some(0.0));
    cluster.stop("store-3").await?;
    for path in files(&root) {
        // A file that was being written has another name by now.
        let content = fs::read(&path).unwrap_or_default();
        let text = String::from_utf8_lossy(&content);
        assert!(!text.contains(&id), "{}", path.display());
    }

    // The others have read the file at their start.
    fs::write(&key, STANDARD.encode([8; 32]))?;
    cluster.start("store-3").await?;
    until_status(cluster, |it| has_error(it, "the same archive.key_file")).await?;
    let is_alerting = async || (gauge(cluster, "key_mismatch").await? == 1.0).then_some(());
    until("the metric names the store", seconds(60), is_alerting).await?;
    let url = root.to_str().context("a path")?;
    let are_listed = async || {
        let rows = json(cluster, &["backup", "list", url]).await?;
        let keys = rows.as_array()?.iter().filter(|it| it["state"] == "key");
        (keys.count() == 2).then_some(())
    };
    until("both keys are listed", seconds(60), are_listed).await
}

fn has_error(status: &Value, part: &str) -> bool {
    let mut errors = list(status, "errors").iter().filter_map(Value::as_str);
    errors.any(|error| error.contains(part))
}

/// One of the archive's metrics on the store whose key differs.
async fn gauge(cluster: &Cluster, name: &str) -> Option<f64> {
    let address = cluster.address("store-3", "http").ok()?;
    let (_, page) = get(address, "/metrics").await.ok()?;
    metric(&page, &format!("postino_store_archive_{name}"))
}
