//! Deleted mail leaves the bucket, and other mail stays.

use anyhow::{Context, Result};
use postino_tests::bucket::{Fault, Request, S3, Share};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::replicas::agree;
use postino_tests::status::number;
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, imap, smtp};

use super::site::{PREFIX, Site, slices};

#[tokio::test]
async fn only_deleted_mail_leaves() -> Result<()> {
    let s3 = S3::start().await?;
    let site = Site::start(&s3, Cluster::builder(), 1, "1s").await?;
    // Uploads whose outcome the store never learns must leave no object behind.
    let is_upload = |request: &Request| request.method == "PUT";
    s3.proxy
        .inject_where(Fault::LostResponse, Share::OneIn(2), is_upload);
    let shared = letter(&fresh_id(), ALICE, BOB, 20_000);
    smtp::send(
        site.cluster.smtp()?,
        "far@remote.test",
        &[ALICE, BOB],
        &shared,
    )
    .await?;
    for user in [ALICE, BOB] {
        imap::inbox(site.cluster.imap()?, user, PASSWORD, 1).await?;
    }
    site.until_moved(&[&shared]).await?;
    let first = site.objects().await?;
    let own = [3000, 600_000, 5000].map(|size| letter(&fresh_id(), ALICE, BOB, size));
    let own = slices(&own);
    site.append_old(ALICE, "Sent", &own).await?;
    site.until_moved(&[&shared, own[0], own[1], own[2]]).await?;
    let mut second = site.objects().await?;
    second.retain(|name| !first.contains(name));

    // The first stray object looks like a pack of this cluster. The others are not its own.
    let (directory, _) = first[0].rsplit_once('/').context("a directory")?;
    let (_, name) = second[0].rsplit_once('/').context("a directory")?;
    let (id, checksum) = name.split_once('-').context("ID-CHECKSUM")?;
    let stray = format!("{directory}/{id}-{}", "0".repeat(checksum.len()));
    let foreign = [format!("{PREFIX}/0123/1/{name}"), format!("{PREFIX}/notes")];
    for name in foreign.iter().chain([&stray]) {
        s3.write(name, b"stray".to_vec()).await?;
    }
    site.expunge(ALICE, "INBOX", "1").await?;
    site.expunge(ALICE, "Sent", "2").await?;
    site.until_objects("the partly deleted pack is rewritten", |names| {
        !names.contains(&stray) && !second.iter().all(|old| names.contains(old))
    })
    .await?;
    let status = site.until_moved(&[&shared, own[0], own[2]]).await?;
    assert!(status["bytes"].as_u64() < Some(30_000), "{status}");
    rebuild_from_the_log(&site).await?;
    site.restart().await?;
    site.holds(BOB, "INBOX", &[&shared]).await?;
    site.holds(ALICE, "Sent", &[own[0], own[2]]).await?;

    // A hold keeps deleted mail in the bucket, and sends it there if it was still local.
    site.done(&["hold", "add", BOB, "--reason", "audit"])
        .await?;
    let late = letter(&fresh_id(), ALICE, BOB, 4000);
    site.imap(BOB).await?.append("INBOX", &late).await?;
    site.expunge(BOB, "INBOX", "1:2").await?;
    site.until_moved(&[&shared, own[0], own[2], &late]).await?;
    site.done(&["account", "recover", BOB]).await?;
    site.holds(BOB, "INBOX", &[&shared, &late]).await?;
    site.expunge(BOB, "INBOX", "1:2").await?;
    site.done(&["hold", "lift", BOB, "--yes"]).await?;
    site.done(&["account", "remove", ALICE, "--yes"]).await?;
    site.until_objects("only foreign objects are left", |names| names == foreign)
        .await?;
    site.until_moved(&[]).await?;
    site.cluster.down().await
}

/// The leader's log has entries whose bodies are no longer on its disk.
async fn rebuild_from_the_log(site: &Site<'_>) -> Result<()> {
    let status = site.cluster.status_at("store-1").await?;
    let node = number(&site.cluster, &status, "store-2")?;
    site.done(&["cluster", "repair", "1", &node]).await?;
    site.settle().await?;
    agree(&site.cluster, "store-1").await
}
