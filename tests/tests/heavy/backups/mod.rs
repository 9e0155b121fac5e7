//! Taking, listing and pruning backups of three stores.

mod interrupted;
mod owners;
mod sealed;
mod series;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::{ALICE, Cluster, PASSWORD};
use serde_json::Value;

/// The files below a directory.
pub(crate) fn files(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        match entry?.path() {
            path if path.is_dir() => found.extend(files(&path)?),
            path => found.push(path),
        }
    }
    Ok(found)
}

/// Runs `postino backup` with arguments that are separated by spaces, and returns its JSON.
async fn backup(cluster: &Cluster, arguments: &str) -> Result<Value> {
    let line = format!("backup {arguments} --json");
    let output = cluster
        .command(&line.split(' ').collect::<Vec<_>>())
        .await?;
    Ok(serde_json::from_str(&output.success()?)?)
}

/// The same for a command that must fail with this text.
async fn refused(cluster: &Cluster, arguments: &str, text: &str) -> Result<()> {
    let line = format!("backup {arguments}");
    let output = cluster
        .command(&line.split(' ').collect::<Vec<_>>())
        .await?;
    ensure!(
        output.code == 1 && output.stderr.contains(text),
        "{line}: {output:?}"
    );
    Ok(())
}

fn messages(count: usize, size: usize) -> Vec<Vec<u8>> {
    (0..count)
        .map(|_| letter(&fresh_id(), ALICE, ALICE, size))
        .collect()
}

async fn append(cluster: &Cluster, account: &str, messages: &[Vec<u8>]) -> Result<()> {
    let mut imap = Imap::login(cluster.imap()?, account, PASSWORD).await?;
    for message in messages {
        let response = imap.append("INBOX", message).await?;
        ensure!(response.tagged.contains("OK"), "{}", response.tagged);
    }
    Ok(())
}

/// Restores a backup onto one store, and compares Alice's INBOX.
async fn check_restore(backup: &Path, expected: &[Vec<u8>]) -> Result<()> {
    let cluster = Cluster::builder().stores(1).restore(backup).start().await?;
    let mut imap = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    ensure!(
        imap.messages("INBOX").await? == expected,
        "the messages differ"
    );
    Ok(())
}
