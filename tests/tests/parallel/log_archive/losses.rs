//! Restores and a standby on a damaged archive.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::load::journal::now_ms;
use postino_tests::program::run;
use postino_tests::wait::seconds;
use postino_tests::{BOB, Cluster, smtp};
use serde_json::Value;

use super::bases::{files, until_status};

const SENDER: &str = "x@example.net";
/// The size of a message. Only the files with bodies have half of it.
const SIZE: usize = 40_000;

#[tokio::test]
async fn an_older_base_replaces_a_damaged_one_and_a_hole_is_counted() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [live, root] = ["live", "copy"].map(|name| directory.path().join(name));
    let cluster = &Cluster::builder()
        .stores(1)
        .set("store.shards", 2)
        .set("archive.url", live.display())
        .set("archive.interval", "500ms")
        .set("archive.base_interval", "3s")
        .start()
        .await?;
    let status = until_status(cluster, |status| status["state"] == "archiving").await?;
    let history = root.join(status["history"].as_str().context("a history")?);
    until_later(cluster, "reach_ms").await?;
    let ids = [fresh_id(), fresh_id()];
    for id in &ids {
        let message = letter(id, SENDER, BOB, SIZE);
        smtp::send(cluster.smtp()?, SENDER, &[BOB], &message).await?;
        cluster.until_queue_is_empty(seconds(60)).await?;
        until_later(cluster, "reach_ms").await?;
    }
    let sent_ms = until_later(cluster, "base_ms").await?;
    until_later(cluster, "reach_ms").await?;
    cluster.down().await?;
    run("cp", &["-r", text(&live)?, text(&root)?])
        .await?
        .success()?;
    cluster.up(&[]).await?;

    // Only the first base stays intact, and it has neither message.
    let bases = fs::read_dir(history.join("base"))?.flatten();
    let mut bases: Vec<PathBuf> = bases.map(|entry| entry.path()).collect();
    bases.retain(|path| path.is_dir());
    bases.sort();
    let chunks = bases[1..].iter().flat_map(|it| files(&it.join("chunks")));
    let chunks: Vec<PathBuf> = chunks.collect();
    for path in &chunks {
        let mut content = fs::read(path)?;
        if let Some(byte) = content.get_mut(SIZE / 2) {
            *byte ^= 1;
            fs::write(path, content)?;
        }
    }
    let (code, report) = restore(cluster, &root, "--into Back").await?;
    assert!(code == 0 && report["restored"] == 2, "{report}");
    assert!(has_fallen_back(&report), "{report}");
    for path in &chunks {
        fs::write(path, "short")?;
    }
    let (code, report) = restore(cluster, &root, "--dry-run").await?;
    assert!(code == 0 && report["present"] == 2, "{report}");
    assert!(has_fallen_back(&report), "{report}");
    let standby = Cluster::builder().stores(1).set("store.shards", 2);
    let standby = standby.standby(&root).start().await?;
    standby.await_standby(sent_ms).await?;
    standby.down().await?;

    for path in files(&history.join("log")) {
        let content = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
        if content.contains(&ids[0]) && !content.contains(&ids[1]) {
            fs::remove_file(path)?;
        }
    }
    // The damaged base now has more mail than the log, so nothing replaces it.
    let (code, report) = restore(cluster, &root, "--dry-run").await?;
    let error = report["error"].to_string();
    assert!(code == 1 && error.contains("is damaged"), "{report}");
    for base in &bases[1..] {
        fs::remove_dir_all(base)?;
    }
    for (more, expected) in [("--dry-run", 1), ("--dry-run --accept-loss", 0)] {
        let (code, report) = restore(cluster, &root, more).await?;
        assert!(code == expected && report["present"] == 0, "{report}");
        let messages = report["archive"]["left_behind"]["messages"].as_u64();
        assert!(messages >= Some(1), "{report}");
    }
    Ok(())
}

/// Waits until a time in the archive's status is later than now, and returns now.
async fn until_later(cluster: &Cluster, time: &str) -> Result<u64> {
    let now_ms = now_ms();
    until_status(cluster, |status| status[time].as_u64() > Some(now_ms)).await?;
    Ok(now_ms)
}

fn has_fallen_back(report: &Value) -> bool {
    let warnings = report["archive"]["warnings"].to_string();
    warnings.contains("is damaged, so that of")
}

/// The exit code and the result of a restore of Bob's account, with `more` flags.
async fn restore(cluster: &Cluster, root: &Path, more: &str) -> Result<(i32, Value)> {
    let mut arguments = vec!["restore", text(root)?, "--at", "latest", "--json"];
    arguments.extend(["--account", BOB]);
    arguments.extend(more.split(' '));
    let output = cluster.command(&arguments).await?;
    let report: Value = serde_json::from_slice(&output.stdout).context(output.stderr)?;
    Ok((output.code, report))
}

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("a path in UTF-8")
}
