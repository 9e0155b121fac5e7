//! `backup salvage`, `cluster renew` and `restore --skip-damaged`.

mod damaged;
mod renew;
mod stores;

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use postino_tests::PASSWORD;
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::binary;
use postino_tests::program::{Output, run};
use serde_json::Value;

/// Runs a command that needs no running system.
async fn postino(line: &str) -> Result<Output> {
    let words: Vec<&str> = line.split(' ').collect();
    run(&binary()?.to_string_lossy(), &words).await
}

async fn json(line: &str) -> Result<Value> {
    let output = postino(&format!("{line} --json")).await?;
    Ok(serde_json::from_str(&output.success()?)?)
}

async fn refused(line: &str, why: &str) -> Result<()> {
    let output = postino(line).await?;
    let is_refused = output.code == 1 && output.stderr.contains(why);
    ensure!(is_refused, "{line}: {}{}", output.text(), output.stderr);
    Ok(())
}

/// Appends a new message to INBOX, and returns it.
async fn append(imap: SocketAddr, address: &str) -> Result<Vec<u8>> {
    let message = letter(&fresh_id(), "x@example.net", address, 2000);
    let mut client = Imap::login(imap, address, PASSWORD).await?;
    let appended = client.append("INBOX", &message).await?;
    ensure!(appended.tagged.contains("OK"), "{}", appended.tagged);
    Ok(message)
}

async fn mail(imap: SocketAddr, address: &str, mailbox: &str) -> Result<Vec<Vec<u8>>> {
    let mut client = Imap::login(imap, address, PASSWORD).await?;
    client.messages(mailbox).await
}

async fn uid_validity(imap: SocketAddr, address: &str) -> Result<String> {
    let mut client = Imap::login(imap, address, PASSWORD).await?;
    let status = client.ok("STATUS INBOX (UIDVALIDITY)").await?;
    Ok(status.find("UIDVALIDITY").context("a status")?.text.clone())
}

/// The content of every file below a directory.
fn files(directory: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        match path.is_dir() {
            true => all.append(&mut files(&path)?),
            false => drop(all.insert(path.clone(), fs::read(path)?)),
        }
    }
    Ok(all)
}

async fn copy(from: &Path, to: &Path) -> Result<()> {
    let (from, to) = (from.to_string_lossy(), to.to_string_lossy());
    run("cp", &["-a", &from, &to]).await?.success().map(drop)
}
