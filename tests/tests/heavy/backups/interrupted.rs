//! Stores and the command are killed while a backup runs.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use postino_tests::process::{Process, binary};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster};
use serde_json::Value;
use tempfile::TempDir;

use super::{append, backup, check_restore, files, messages, refused};

/// A `postino backup create` in the background.
struct Running(Process);

impl Running {
    fn start(cluster: &Cluster, store: &str, destination: &Path, more: &[&str]) -> Result<Self> {
        let endpoint = format!("http://{}", cluster.address(store, "admin")?);
        let mut command = Command::new(binary()?);
        command
            .args(["backup", "create", "--endpoint", &endpoint])
            .arg(destination)
            .args(more);
        Ok(Self(Process::start(
            &mut command,
            &destination.with_extension("log"),
        )?))
    }

    async fn prints(&self, text: &str) -> Result<()> {
        let has_printed = async || self.0.output().contains(text).then_some(());
        until(text, seconds(60), has_printed)
            .await
            .with_context(|| self.0.output())
    }

    /// Returns its output.
    async fn succeeds(mut self) -> Result<String> {
        let status = until("the backup ends", seconds(150), async || self.0.ended()).await;
        let output = self.0.output();
        println!("{output}");
        ensure!(status?.success(), "{output}");
        Ok(output)
    }
}

/// A cluster that needs seconds for Alice's bodies, and seconds for her rows. Also returns her shard
/// and her messages.
async fn slow_cluster() -> Result<(Cluster, u32, Vec<Vec<u8>>)> {
    let cluster = Cluster::builder()
        .set("store.backup.rate", "512KiB")
        .start()
        .await?;
    let copies = (0..600).map(|n| format!("<a-long-name-for-recipient-{n}@example.net>"));
    let header = format!("Cc: {}\r\n", copies.collect::<Vec<_>>().join(",\r\n "));
    let mut mail = messages(70, 10_000);
    for message in &mut mail {
        message.splice(..0, header.bytes());
    }
    append(&cluster, ALICE, &mail).await?;
    append(&cluster, BOB, &messages(1, 1000)).await?;
    let accounts = cluster.command(&["account", "list", "--json"]).await?;
    let accounts: Vec<Value> = serde_json::from_str(&accounts.success()?)?;
    let alice = accounts.iter().find(|row| row["address"] == ALICE);
    let shard = alice
        .and_then(|row| row["shard"].as_u64())
        .context("Alice's shard")?;
    Ok((cluster, shard.try_into()?, mail))
}

#[tokio::test]
async fn a_backup_survives_the_restart_and_the_loss_of_the_store_at_its_endpoint() -> Result<()> {
    let (cluster, shard, mail) = slow_cluster().await?;
    let root = TempDir::with_prefix("postino-backup-")?;
    let [full, later] = ["full", "later"].map(|name| root.path().join(name));

    // While the bodies are copied.
    let store = cluster.leader(shard).await?;
    let running = Running::start(&cluster, &store, &full, &[])?;
    running.prints("has the bodies").await?;
    cluster.kill(&store).await?;
    cluster.start(&store).await?;
    let output = running.succeeds().await?;
    ensure!(output.contains("retrying"), "{output}");
    backup(&cluster, &format!("verify {}", full.display())).await?;

    // While the snapshots are read: no new ones are needed.
    let store = cluster.leader(shard).await?;
    let running = Running::start(
        &cluster,
        &store,
        &later,
        &["--incremental", &full.to_string_lossy()],
    )?;
    running.prints("are snapshotted").await?;
    cluster.kill(&store).await?;
    let output = running.succeeds().await?;
    ensure!(output.matches("are snapshotted").count() == 1, "{output}");
    drop(cluster);
    check_restore(&later, &mail).await
}

#[tokio::test]
async fn a_killed_backup_resumes_even_without_its_endpoint() -> Result<()> {
    let (cluster, shard, mail) = slow_cluster().await?;
    let root = TempDir::with_prefix("postino-backup-")?;
    let destination = root.path().join("backup");
    let path = destination.display();

    let mut running = Running::start(&cluster, "store-2", &destination, &[])?;
    running
        .prints(&format!("shard {shard}: has the bodies"))
        .await?;
    refused(&cluster, &format!("create {path}"), "being written").await?;
    running.0.kill()?;
    refused(&cluster, &format!("verify {path}"), "not finished").await?;
    let listed = backup(&cluster, &format!("list {}", root.path().display())).await?;
    ensure!(listed[0]["state"] == "unfinished", "{listed}");
    let chunks = files(&destination.join(format!("chunks/{shard:04}")))?;
    let largest = chunks
        .iter()
        .max_by_key(|it| it.metadata().map_or(0, |file| file.len()));
    let largest = largest.context("a chunk")?;
    let inode = largest.metadata()?.ino();

    cluster.kill("store-2").await?;
    let output = Running::start(&cluster, "store-2", &destination, &[])?
        .succeeds()
        .await?;
    ensure!(output.contains("resuming"), "{output}");
    ensure!(
        largest.metadata()?.ino() == inode,
        "the bodies were written again"
    );
    let finished = backup(&cluster, &format!("list {}", root.path().display())).await?;
    ensure!(
        finished[0]["state"] == "complete" && finished[0]["id"] == listed[0]["id"],
        "{finished}"
    );
    drop(cluster);
    check_restore(&destination, &mail).await
}
