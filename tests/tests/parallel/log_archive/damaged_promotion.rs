//! Promotions while the archive is unreachable, or has a hole.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use postino_tests::cluster::Builder;
use postino_tests::imap::inbox;
use postino_tests::load::cost::{get, metric};
use postino_tests::process::{binary, is_alive};
use postino_tests::program::run;
use postino_tests::status::{list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Cluster, PASSWORD};
use serde_json::Value;

use super::outage::point;
use super::switch::{is_deferred, json, now_ms, send, subjects};

#[tokio::test]
async fn a_standby_takes_over_without_its_archive_and_claims_it_later() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [disk, broken, mount, salvaged] =
        ["disk", "broken", "mount", "salvaged"].map(|it| directory.path().join(it));
    fs::create_dir_all(disk.join("archive"))?;
    fs::write(&broken, "no directory")?;
    point(&mount, &disk)?;
    let root = mount.join("archive");
    let old = site().stores(1).set("archive.url", root.display());
    let old = &old.start().await?;
    let id = cluster_id(old).await?;
    let new = &site().standby(&root).start().await?;
    // Each store has one message more than the one before it.
    for (store, subject) in [("store-2", "a"), ("store-1", "b"), ("store-3", "c")] {
        let sent_ms = deliver(old, subject).await?;
        let has_it = |status: &Value| status["standby"]["reach_ms"].as_u64() >= Some(sent_ms);
        until_status(new, store, "it follows", has_it).await?;
        new.stop(store).await?;
    }
    old.kill("store-1").await?;
    point(&mount, &broken)?;
    new.start("store-1").await?;
    new.start("store-2").await?;

    let second = format!("http://{}", new.address("store-2", "admin")?);
    let promote = ["cluster", "promote", second.as_str()];
    let refusal = new.command(&promote).await?;
    let advice = format!("--without-archive {id}");
    assert!(refusal.stderr.contains(&advice), "{refusal:?}");
    let wrong = [&promote[..], &["--without-archive", "00"]].concat();
    let refusal = new.command(&wrong).await?;
    assert!(refusal.stderr.contains("follow cluster"), "{refusal:?}");
    let right = [&promote[..], &["--without-archive", id.as_str()]].concat();
    let report = json(new, &right).await?;
    assert_eq!(list(&report, "left_out"), [second.as_str()]);
    assert_eq!(json(new, &right).await?["cluster"], report["cluster"]);
    let has_joined = |status: &Value| status["identity"]["cluster"] == report["cluster"];
    until_status(new, "store-2", "it joins", has_joined).await?;
    until_subjects(new, "a b").await?;
    let http = new.address("store-1", "http")?;
    let alerts = async || {
        let (_, page) = get(http, "/metrics").await.ok()?;
        let name = "postino_store_archive_standing{standing=\"unclaimed\"}";
        (metric(&page, name)? > 0.0).then_some(())
    };
    until("the archive is unclaimed", seconds(60), alerts).await?;

    // This store has the only reachable copy of the last message.
    new.start("store-3").await?;
    let keeps_it = |status: &Value| status["standby"]["problem"].to_string().contains("salvage");
    until_status(new, "store-3", "it keeps its data", keeps_it).await?;
    new.stop("store-3").await?;
    let data = new.path().join("store-3");
    let (salvaged, data) = (salvaged.to_string_lossy(), data.to_string_lossy());
    let salvage = ["backup", "salvage", &salvaged, "--data", &data, "--json"];
    let output = run(&binary()?.to_string_lossy(), &salvage).await?;
    let found: Value = serde_json::from_str(&output.success()?)?;
    let shards = list(&found, "shards");
    assert!(shards.len() == 3 && shards.iter().all(|it| it["complete"] == false));
    let merge = async || json(new, &["cluster", "merge", &salvaged]).await.ok();
    until("the salvage is merged", seconds(120), merge).await?;
    until_subjects(new, "a b c").await?;

    point(&mount, &disk)?;
    let archives = |status: &Value| {
        status["archive"]["state"] == "archiving" && status["archive"]["epoch"] == 2
    };
    until_status(new, "store-1", "it archives", archives).await?;
    old.start("store-1").await?;
    until_status(old, "store-1", "it is fenced", |status| {
        status["fenced_by"] == 2
    })
    .await?;
    let defers = async || is_deferred(old).await.ok();
    until("the old primary defers mail", seconds(60), defers).await?;

    // Without an answer from a peer, only the archive tells the store that it is ahead.
    new.stop("store-1").await?;
    new.stop("store-2").await?;
    new.start("store-3").await?;
    let cancel = ["cluster", "promote", "--cancel"];
    let thaws = async || {
        new.command_at("store-3", &cancel)
            .await
            .ok()?
            .success()
            .ok()
    };
    until("the store follows again", seconds(60), thaws).await?;
    until_status(new, "store-3", "it still keeps its data", keeps_it).await?;
    let status = new.status_at("store-3").await?;
    assert_eq!(status["standby"]["primary"], id.as_str(), "{status}");
    Ok(())
}

#[tokio::test]
async fn a_hole_is_named_and_the_roles_of_a_drill_exit() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    let old = site().stores(1).set("archive.url", root.display());
    let old = &old.start().await?;
    let id = cluster_id(old).await?;
    let new = &site().stores(1).standby(root).start().await?;
    new.await_standby(deliver(old, "a").await?).await?;
    new.promote(&["--drill"]).await?;
    new.stop("store-1").await?;
    fs::remove_dir_all(new.path().join("store-1/store"))?;

    let earlier = segments(root)?;
    deliver(old, "b").await?;
    json(old, &["cluster", "demote"]).await?;
    // Only now, because an open primary would find the hole and take a new base backup.
    for segment in segments(root)?.difference(&earlier) {
        // The temporary file of an upload may be gone.
        let _ = fs::remove_file(segment);
    }
    let refusal = old.command(&["cluster", "demote"]).await?;
    assert!(refusal.stderr.contains("new base backup"), "{refusal:?}");

    new.start("store-1").await?;
    new.await_standby(1).await?;
    let refusal = new.try_promote(&[]).await?;
    assert!(refusal.stderr.contains("demote --cancel"), "{refusal:?}");
    let forced = new.try_promote(&["--fence", &id]).await?;
    let report: Value = serde_json::from_slice(&forced.stdout).context(forced.stderr.clone())?;
    let is_named = report["omissions"].to_string().contains("has a hole");
    assert!(forced.code == 1 && is_named, "{forced:?}");
    let accepted = new.try_promote(&["--fence", &id, "--accept-loss"]).await?;
    accepted.success()?;

    for node in new.nodes()?.iter().filter(|node| !node.is_store()) {
        let has_ended = async || (!is_alive(node.pid)).then_some(());
        until(&format!("{} exits", node.name), seconds(180), has_ended).await?;
        assert!(new.log(&node.name).contains("all stores now belong to"));
        new.start(&node.name).await?;
    }
    let accepts = async || send(new, "c", &[BOB]).await.ok();
    until("the new cluster accepts mail", seconds(60), accepts).await?;
    inbox(new.imap()?, BOB, PASSWORD, 2).await.map(drop)
}

fn site() -> Builder {
    Cluster::builder()
        .set("store.shards", 2)
        .set("archive.interval", "500ms")
        .set("archive.base_interval", "3650d")
}

async fn cluster_id(cluster: &Cluster) -> Result<String> {
    let status = cluster.status_at("store-1").await?;
    let id = status["identity"]["cluster"].as_str();
    Ok(id.context("the cluster's id")?.to_owned())
}

/// Delivers a message to Bob, and returns a time after that.
async fn deliver(cluster: &Cluster, subject: &str) -> Result<u64> {
    send(cluster, subject, &[BOB]).await?;
    cluster.until_queue_is_empty(seconds(60)).await?;
    now_ms()
}

async fn until_subjects(cluster: &Cluster, expected: &str) -> Result<()> {
    let has_them = async || (subjects(cluster, BOB, "INBOX").await.ok()? == expected).then_some(());
    until(&format!("Bob has {expected}"), seconds(120), has_them).await
}

/// The files in the log directories of an archive.
fn segments(root: &Path) -> Result<BTreeSet<PathBuf>> {
    let (mut files, mut open) = (BTreeSet::new(), Vec::new());
    for history in fs::read_dir(root)? {
        open.extend(Some(history?.path().join("log")).filter(|log| log.is_dir()));
    }
    while let Some(path) = open.pop() {
        if path.is_dir() {
            for entry in fs::read_dir(&path)? {
                open.push(entry?.path());
            }
        } else {
            files.insert(path);
        }
    }
    Ok(files)
}
