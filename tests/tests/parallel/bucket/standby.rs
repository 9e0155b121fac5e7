//! A standby whose bucket lacks the objects from before its base backup.

use std::fs;

use anyhow::Result;
use postino_tests::bucket::S3;
use postino_tests::imap::inbox;
use postino_tests::letter::named_letter;
use postino_tests::load::cost::{get, metric};
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Cluster, PASSWORD, smtp};
use serde_json::Value;

use super::site::PREFIX;

const SENDER: &str = "x@example.net";
const REPLICA: &str = "replica";

#[tokio::test]
async fn a_switchover_refuses_until_the_standby_has_the_old_packs() -> Result<()> {
    let (s3, directory) = (S3::start().await?, tempfile::tempdir()?);
    // While this is a file, the primary cannot take its first base backup.
    let mount = directory.path().join("mount");
    fs::write(&mount, "no directory")?;
    let root = mount.join("archive");
    let site = |prefix: &str| {
        let builder = s3.with_settings(Cluster::builder().stores(1), prefix);
        builder
            .set("store.shards", 1)
            .set("object_storage.age", "1s")
            .set("object_storage.delete_within", "4s")
            .set("recovery.period", "1s")
            .set("archive.interval", "500ms")
    };
    let primary = site(PREFIX).set("archive.url", root.display());
    let primary = primary.start().await?;
    let (_, message) = named_letter(SENDER, BOB, 100_000);
    smtp::send(primary.smtp()?, SENDER, &[BOB], &message).await?;
    let mail = inbox(primary.imap()?, BOB, PASSWORD, 1).await?;
    let is_packed = async || {
        let output = primary.command(&["bucket", "status", "--json"]).await;
        let status: Value = serde_json::from_slice(&output.ok()?.stdout).ok()?;
        (status["live_bodies"].as_u64()? > 0).then_some(())
    };
    until("the message is in a pack", seconds(90), is_packed).await?;
    fs::remove_file(&mount)?;
    fs::create_dir_all(&root)?;

    let standby = site(REPLICA).standby(&root).start().await?;
    let has_noticed = async || {
        let status = standby.status_at("store-1").await.ok()?;
        let problem = status["standby"]["problem"].as_str()?;
        problem.contains("lacks 1 of 1 packs").then_some(())
    };
    until("the standby names the pack", seconds(120), has_noticed).await?;
    let (_, page) = get(standby.address("store-1", "http")?, "/metrics").await?;
    let unreadable = metric(&page, "postino_store_standby_unreadable_packs");
    assert_eq!(unreadable, Some(1.0));
    primary.command(&["cluster", "demote"]).await?.success()?;
    let refusal = standby.try_promote(&[]).await?;
    assert!(
        refusal.code == 1 && refusal.stderr.contains("--accept-loss"),
        "{refusal:?}"
    );

    for entry in s3.list(PREFIX).await? {
        let copy = entry.name.replacen(PREFIX, REPLICA, 1);
        s3.write(&copy, s3.read(&entry.name).await?).await?;
    }
    assert_eq!(standby.promote(&[]).await?["planned"], true);
    assert_eq!(inbox(standby.imap()?, BOB, PASSWORD, 1).await?, mail);
    Ok(())
}
