//! Backups pin objects, and a restored cluster shares them with the original.

use anyhow::{Context, Result};
use postino_tests::bucket::S3;
use postino_tests::jmap::text;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::status::list;
use postino_tests::{ALICE, BOB, Cluster};
use serde_json::Value;

use super::site::{Site, slices};

#[tokio::test]
async fn objects_stay_for_backups_and_for_the_original_cluster() -> Result<()> {
    let s3 = S3::start().await?;
    let original = Site::start(&s3, Cluster::builder(), 1, "1h").await?;
    let old = [3000, 600_000, 5000].map(|size| letter(&fresh_id(), ALICE, BOB, size));
    let old = slices(&old);
    original.append_old(BOB, "INBOX", &old).await?;
    original.until_moved(&old).await?;
    let pinned = original.objects().await?;
    let directory = tempfile::tempdir()?;
    let backup = directory.path().join("backup");
    let path = backup.to_string_lossy();
    original.done(&["backup", "create", &path]).await?;

    original.expunge(BOB, "INBOX", "1:*").await?;
    a_later_pack_comes_and_goes(&original, &pinned).await?;
    let is_pinned = |status: &Value| status["pinned_bytes"].as_u64() > Some(400_000);
    let status = original.until_status("a pack is pinned", is_pinned).await?;
    let pin = list(&status, "pins").first().context("a pin")?;
    assert_eq!(pin["location"], *path);

    let restored = Site::start(&s3, Cluster::builder().restore(&backup), 1, "1h").await?;
    restored.holds(BOB, "INBOX", &old).await?;
    restored.done(&["cluster", "verify"]).await?;
    let is_foreign = |status: &Value| status["foreign_bytes"].as_u64() > Some(400_000);
    restored
        .until_status("a pack is foreign", is_foreign)
        .await?;
    restored.done(&["retention", "resume"]).await?;
    restored.expunge(BOB, "INBOX", "1:*").await?;
    a_later_pack_comes_and_goes(&restored, &pinned).await?;

    // Releasing a later backup frees its own pack, and not the one that the first backup pins.
    original.append_old(BOB, "INBOX", &old[..1]).await?;
    let has_one = |status: &Value| status["live_bodies"] == 1;
    original.until_status("a body has moved", has_one).await?;
    let second = directory.path().join("second");
    original
        .done(&["backup", "create", &second.to_string_lossy()])
        .await?;
    original.expunge(BOB, "INBOX", "1").await?;
    let has_two = |status: &Value| list(status, "pins").len() == 2;
    let status = original.until_status("two pins", has_two).await?;
    let mut pins = list(&status, "pins").iter();
    let newer = pins.find(|other| other["backup"] != pin["backup"]);
    let newer = text(&newer.context("a second pin")?["backup"])?;
    prune_a_copy(&original, directory.path()).await?;
    let status = original.until_status("a status", |_| true).await?;
    assert!(has_two(&status), "a copy has released the pin: {status}");
    original.done(&["bucket", "unpin", &newer]).await?;
    original
        .until_objects("the unpinned pack is deleted", |names| names == pinned)
        .await?;
    original.cluster.down().await?;

    restored.done(&["bucket", "adopt"]).await?;
    let status = restored.until_status("a status", |_| true).await?;
    for pin in list(&status, "pins") {
        restored
            .done(&["bucket", "unpin", &text(&pin["backup"])?])
            .await?;
    }
    restored
        .until_objects("the adopted pack is deleted", <[_]>::is_empty)
        .await?;
    restored.cluster.down().await
}

/// Deletes the older backup in a copy of `root`.
async fn prune_a_copy(site: &Site<'_>, root: &std::path::Path) -> Result<()> {
    let elsewhere = tempfile::tempdir()?;
    let copy = elsewhere.path().join("copy");
    let (from, to) = (root.to_string_lossy(), copy.to_string_lossy());
    postino_tests::program::run("cp", &["-a", &from, &to])
        .await?
        .success()?;
    site.done(&["backup", "prune", &to, "--keep", "1"]).await?;
    assert!(!copy.join("backup").exists() && copy.join("second").exists());
    Ok(())
}

/// Proves that the leader has deleted what it may, and that `kept` is still there.
async fn a_later_pack_comes_and_goes(site: &Site<'_>, kept: &[String]) -> Result<()> {
    let message = letter(&fresh_id(), BOB, ALICE, 3000);
    site.append_old(ALICE, "INBOX", &[&message]).await?;
    let has_one = |status: &Value| status["live_bodies"] == 1;
    site.until_status("a body has moved", has_one).await?;
    site.expunge(ALICE, "INBOX", "1").await?;
    site.until_objects("only the later pack is deleted", |names| names == kept)
        .await
        .map(drop)
}
