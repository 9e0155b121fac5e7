//! Encryption at rest on three stores: conversion, snapshots, rotation, and unusable keys.

mod markers;
mod volume;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_tests::load::cost::{get, metric};
use postino_tests::load::letters::Letters;
use postino_tests::load::mailboxes::verify;
use postino_tests::replicas::agree;
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Cluster, PASSWORD};
use tempfile::TempDir;

use markers::{Markers, files, index_in_pool, read_and_index};

const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];
const NOTHING: [&str; 0] = [];

fn data(cluster: &Cluster, store: &str) -> PathBuf {
    cluster.path().join(store).join("store")
}

fn new_key(directory: &Path, name: &str) -> Result<String> {
    let (path, mut key) = (directory.join(name), [0; 32]);
    aws_lc_rs::rand::fill(&mut key)?;
    fs::write(&path, STANDARD.encode(key) + "\n")?;
    Ok(path.display().to_string())
}

/// Replaces the settings of the processes that start from now on, where they concern these tests.
fn configure(cluster: &Cluster, settings: &[&str]) -> Result<()> {
    let path = cluster.path().join("flags");
    let flags = fs::read_to_string(&path)?;
    let is_kept = |it: &&str| !it.starts_with("encryption.") && !it.contains("snapshot_rate");
    let kept = flags.lines().filter(|it| *it != "--set").filter(is_kept);
    let all = kept.chain(settings.iter().copied());
    let flags: String = all.map(|it| format!("--set\n{it}\n")).collect();
    Ok(fs::write(path, flags)?)
}

/// Whether a store is encrypted, and whether it converts.
async fn state(cluster: &Cluster, store: &str) -> Result<(bool, bool)> {
    let (_, page) = get(cluster.address(store, "http")?, "/metrics").await?;
    let names = [
        "postino_store_encrypted",
        "postino_store_encryption_pending",
    ];
    let [Some(encrypted), Some(pending)] = names.map(|name| metric(&page, name)) else {
        anyhow::bail!("{store} lacks one of {names:?}");
    };
    Ok((encrypted > 0.0, pending > 0.0))
}

async fn until_encrypted(cluster: &Cluster, store: &str) -> Result<()> {
    let is_done = async || (state(cluster, store).await.ok()? == (true, false)).then_some(());
    until(&format!("{store} is encrypted"), seconds(120), is_done).await
}

#[tokio::test]
async fn stores_convert_one_by_one_under_mail_flow_and_keep_no_plaintext() -> Result<()> {
    let cluster = Cluster::builder()
        .set("store.shards", 2)
        .set("store.database.ballast", "0B")
        .start()
        .await?;
    let markers = Markers::plant(&cluster).await?;
    let index = read_and_index(&cluster, "search").await?;
    assert_eq!(markers.found_in(&index)?, ["body", "subject"]);
    index_in_pool(&cluster).await?;
    agree(&cluster, "store-1").await?;
    let key = format!("encryption.key_file={}", new_key(cluster.path(), "key")?);
    let letters = Letters::start(&cluster).await?;

    for store in STORES {
        assert_eq!(state(&cluster, store).await?, (false, false));
        cluster.stop(store).await?;
        // The control: without a key, the search finds everything.
        assert_eq!(markers.found_in(&data(&cluster, store))?, markers.all());
        if store == "store-1" {
            configure(&cluster, &[&key, "store.raft.snapshot_rate=64KiB"])?;
            cluster.start(store).await?;
            letters.grow(20).await?;
            assert_eq!(state(&cluster, store).await?, (false, true));
            cluster.kill(store).await?;
            ensure!(!cluster.log(store).contains("no plaintext is left"));
        }
        configure(&cluster, &[&key])?;
        cluster.start(store).await?;
        until_encrypted(&cluster, store).await?;
        letters.grow(20).await?;
        if store == "store-1" {
            // One store has a key, and two have none.
            agree(&cluster, store).await?;
            // The metric is right at once, and needs no orderly stop.
            cluster.kill(store).await?;
            assert_eq!(markers.found_in(&data(&cluster, store))?, NOTHING);
            cluster.start(store).await?;
        }
    }

    let (_, sent) = letters.stop().await?;
    cluster.until_queue_is_empty(seconds(60)).await?;
    let wanted = [(BOB.to_owned(), sent)].into();
    verify(cluster.imap()?, PASSWORD, &wanted).await?.check()?;
    read_and_index(&cluster, "search/encrypted").await?;
    index_in_pool(&cluster).await?;
    agree(&cluster, "store-1").await?;
    cluster.down().await?;
    for store in STORES {
        assert_eq!(markers.found_in(&cluster.path().join(store))?, NOTHING);
    }
    Ok(())
}

/// A stopped store must refuse to start with these settings, and must change none of its files.
async fn is_refused(cluster: &Cluster, store: &str, settings: &[&str], why: &str) -> Result<()> {
    let (before, logged) = (files(&data(cluster, store))?, cluster.log(store).len());
    configure(cluster, settings)?;
    ensure!(cluster.start(store).await.is_err(), "{store} has started");
    let log = cluster.log(store).split_off(logged);
    ensure!(log.contains(why) && !log.contains("damaged"), "{log}");
    ensure!(
        files(&data(cluster, store))? == before,
        "files have changed"
    );
    Ok(())
}

#[tokio::test]
async fn an_encrypted_cluster_heals_by_snapshot_rotates_and_refuses_other_keys() -> Result<()> {
    let keys = TempDir::new()?;
    let (old_file, new_file) = (new_key(keys.path(), "old")?, new_key(keys.path(), "new")?);
    let cluster = Cluster::builder()
        .set("store.shards", 2)
        .set("store.database.ballast", "0B")
        .set("store.raft.log_entries", 8)
        .set("encryption.key_file", &old_file)
        .start()
        .await?;
    cluster.kill("store-3").await?;
    let markers = Markers::plant(&cluster).await?;

    let [old, new] = [&old_file, &new_file].map(|file| format!("encryption.key_file={file}"));
    let absent = format!("{new}.absent");
    // Not even a database that is marked as damaged is set aside without its key.
    let mark = data(&cluster, "store-3").join("db/damaged");
    fs::write(&mark, "a block does not fit\n")?;
    is_refused(&cluster, "store-3", &[], "key_file is not set").await?;
    is_refused(&cluster, "store-3", &[&new], "key_file holds key").await?;
    is_refused(&cluster, "store-3", &[&absent], "new.absent: No such file").await?;
    fs::remove_file(mark)?;

    configure(&cluster, &[&old])?;
    cluster.start("store-3").await?;
    agree(&cluster, "store-3").await?;
    ensure!(cluster.log("store-3").contains("a snapshot is installed"));

    let previous = format!("encryption.previous_key_files=['{old_file}']");
    configure(&cluster, &[&new, &previous])?;
    for store in STORES {
        cluster.stop(store).await?;
        cluster.start(store).await?;
        until_encrypted(&cluster, store).await?;
        ensure!(!cluster.log(store).contains("encrypting the existing data"));
    }
    cluster.stop("store-1").await?;
    is_refused(&cluster, "store-1", &[&old], "key_file holds key").await?;
    configure(&cluster, &[&new])?;
    cluster.start("store-1").await?;

    read_and_index(&cluster, "search/encrypted").await?;
    agree(&cluster, "store-1").await?;
    let processes = cluster.nodes()?;
    cluster.down().await?;
    for process in processes {
        let directory = cluster.path().join(process.name);
        assert_eq!(markers.found_in(&directory)?, NOTHING);
        for (path, file) in files(&directory)? {
            let has_key = memchr::memmem::find(&file, b"PRIVATE KEY").is_some();
            ensure!(!has_key, "{} has a private key", path.display());
        }
    }
    ensure!(cluster.path().join("access-1/tls/key.sealed").exists());
    Ok(())
}
