//! What restores leave: an epoch, a lost message, a held message, and paused erasure.

use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::Builder;
use crate::letter::letter;
use crate::postfix::Postfix;
use crate::release::system::{find, message};
use crate::release::{FAR, System, arrived};
use crate::status::list;
use crate::wait::seconds;
use crate::{ALICE, Cluster, PASSWORD, smtp};

/// Returns a backup with a queued message, of a cluster that has lost the body of Alice's only message.
pub(in crate::release) async fn backup(builder: impl Fn() -> Builder) -> Result<TempDir> {
    let original = builder().set("store.shards", 2).start().await?;
    let system = System::Cluster(&original);
    system.until_risen().await?;
    let lost = letter("lost@kept.test", FAR, ALICE, 2000);
    system.imap(ALICE).await?.append("INBOX", &lost).await?;
    let damaged = create(original).await?;
    // The largest chunk of Alice's shard has the bodies.
    let chunks = fs::read_dir(damaged.path().join("chunks/0001"))?.flatten();
    let bodies = chunks.max_by_key(|it| it.metadata().ok().map(|it| it.len()));
    fs::write(bodies.context("a chunk")?.path(), "")?;

    let restored = builder().restore(damaged.path()).skipping_damage();
    let restored = restored.start().await?;
    let submission = restored.address("ingress-1", "submission")?;
    smtp::submit(submission, ALICE, PASSWORD, &[FAR], held().as_bytes()).await?;
    create(restored).await
}

pub(super) async fn check(cluster: &Cluster, postfix: &Postfix) -> Result<()> {
    let system = System::Cluster(cluster);
    let verified = cluster.command(&["cluster", "verify", "--json"]).await?;
    let report: Value = serde_json::from_slice(&verified.stdout).context(verified.stderr)?;
    let is_lost =
        matches!(list(&report, "lost"), [it] if it["account"] == ALICE && it["state"] == "lost");
    ensure!(is_lost, "{report}");
    system.run("cluster discard-lost").await?;
    assert_eq!(system.imap(ALICE).await?.count("INBOX").await?, 0);

    let status = system.json("cluster status").await?;
    let is_paused = list(&status, "groups")
        .iter()
        .any(|it| it["erasure_paused"] == true);
    ensure!(is_paused, "{status}");
    ensure!(find(postfix, &held()).is_none(), "a held message was sent");
    system.run("queue release").await?;
    system.run("queue retry").await?;
    arrived(postfix, &held(), seconds(60)).await.map(drop)
}

fn held() -> String {
    message(ALICE, FAR, "held-by-restore")
}

/// Backs a cluster up, and ends it.
async fn create(cluster: Cluster) -> Result<TempDir> {
    let backup = TempDir::with_prefix("postino-backup-")?;
    let create = format!("backup create {}", backup.path().display());
    System::Cluster(&cluster).run(&create).await?;
    Ok(backup)
}
