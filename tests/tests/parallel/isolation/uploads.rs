//! The disk space of JMAP uploads returns without a restart.

use std::path::Path;

use anyhow::{Result, ensure};
use postino_tests::faults::disk::Disk;
use postino_tests::jmap::{Jmap, basic};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::is_alive;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, seed, smtp};
use tempfile::TempDir;

const MIB: u64 = 1 << 20;
const UPLOADED: u64 = 96 * MIB;
const RESERVE: u64 = 192 * MIB;

/// Bytes of the table files under a directory.
fn table_bytes(directory: &Path) -> Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            bytes += table_bytes(&path)?;
        } else if path.extension().is_some_and(|it| it == "sst") {
            bytes += path.metadata()?.len();
        }
    }
    Ok(bytes)
}

#[tokio::test]
async fn a_store_full_of_uploads_accepts_mail_again_after_a_purge() -> Result<()> {
    let directory = TempDir::with_prefix("postino-cluster-")?;
    let volume = directory.path().join("store-1");
    let disk = Disk::mount(&volume, 1024 * MIB)?;
    let cluster = Cluster::builder()
        .stores(1)
        .directory(directory)
        .set("listen.web", "127.0.0.1:0")
        .set("store.reap_interval", "1s")
        .set("store.database.reserve", format!("{RESERVE}B"))
        .set("store.database.ballast", format!("{MIB}B"))
        .set("store.database.write_buffer", format!("{}B", 32 * MIB))
        .set("store.database.deleted_size", format!("{}B", 8 * MIB))
        .start()
        .await?;
    let pid = cluster.node("store-1")?.pid;
    let web = cluster.address("access-1", "web")?;
    let alice = Jmap::connect(web, basic(ALICE, PASSWORD)).await?;
    let mut file = vec![0; 8 << 20];
    seed::fork().fill(&mut file);
    for _ in 0..UPLOADED / file.len() as u64 {
        alice.upload("application/octet-stream", &file).await?;
    }

    let message = letter(&fresh_id(), BOB, BOB, 3000);
    let send = async || {
        let mut smtp = smtp::Smtp::greet(cluster.smtp()?).await?;
        smtp.transaction(BOB, &[BOB], &message).await
    };
    let refused = async || {
        // Less than the reserve plus the space for compacting the uploads.
        disk.fill(RESERVE + 56 * MIB).ok()?;
        send().await.ok().filter(|reply| reply.code == 452)
    };
    until("mail is deferred", seconds(60), refused).await?;

    let purge = ["account", "remove", ALICE, "--purge", "--yes"];
    cluster.command(&purge).await?.success()?;
    let shrunk = async || table_bytes(&volume).ok().filter(|it| *it < UPLOADED / 2);
    until("the uploads leave the disk", seconds(180), shrunk).await?;
    let accepted = async || send().await.ok().filter(|reply| reply.code == 250);
    until("mail is accepted again", seconds(120), accepted).await?;
    ensure!(is_alive(pid), "the store has ended");
    Ok(())
}
