//! A log archive in a bucket: what `postino archive verify` and the primary find.

use anyhow::{Context, Result};
use postino_tests::bucket::{Fault, S3, Share};
use postino_tests::letter::named_letter;
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Cluster, smtp};
use serde_json::Value;

use super::site::PREFIX;

const SENDER: &str = "x@example.net";
const ARCHIVE: &str = "archive";
/// The size of the message. No other segment is that large.
const SIZE: usize = 100_000;

#[tokio::test]
async fn a_changed_pack_and_a_lost_segment_before_the_last_base_are_found() -> Result<()> {
    let s3 = S3::start().await?;
    let url = s3.url(ARCHIVE);
    let builder = s3.with_settings(Cluster::builder().stores(1), PREFIX);
    let cluster = &s3
        .with_environment(builder)
        .set("store.shards", 1)
        .set("object_storage.age", "1s")
        .set("object_storage.delete_within", "4s")
        .set("recovery.period", "1s")
        .set("archive.url", &url)
        .set("archive.interval", "200ms")
        .set("archive.base_interval", "3650d")
        .start()
        .await?;
    let (status, verify) = (["archive", "status"], ["archive", "verify", &*url]);
    until_json(cluster, &status, |it| it["checked_ms"].is_u64()).await?;
    let (_, message) = named_letter(SENDER, BOB, SIZE);
    smtp::send(cluster.smtp()?, SENDER, &[BOB], &message).await?;
    let is_packed = |it: &Value| it["live_bodies"].as_u64() > Some(0);
    until_json(cluster, &["bucket", "status"], is_packed).await?;
    until_json(cluster, &["archive", "base"], |it| it["name"].is_string()).await?;

    // The client repeats the request that fails.
    s3.proxy
        .inject_where(Fault::Unavailable, Share::Next(1), |it| {
            it.method == "GET" && it.key.contains("/log/")
        });
    until_json(cluster, &verify, |it| it["intact"] == true).await?;
    let clean = until_json(cluster, &status, |it| it["verified_ms"].is_u64()).await?;
    assert!(list(&clean, "damage").is_empty(), "{clean:#}");

    // Its size stays the same.
    let packs = s3.list(PREFIX).await?;
    let pack = &packs.first().context("a pack")?.name;
    let original = s3.damage(pack, |content| content[0] ^= 1).await?;
    let found = until_json(cluster, &verify, |it| it["intact"] == false).await?;
    assert_eq!(found["missing_objects"][0]["state"], "damaged", "{found:#}");
    s3.write(pack, original).await?;

    let large_segments = async || {
        let mut files = s3.list(ARCHIVE).await.ok()?;
        files.retain(|it| it.name.contains("/log/") && it.size > SIZE as u64 / 2);
        (!files.is_empty()).then_some(files)
    };
    let segments = until("the message is archived", seconds(60), large_segments).await?;
    for segment in segments {
        s3.delete(&segment.name).await?;
    }
    let damaged = until_json(cluster, &status, |it| !list(it, "damage").is_empty()).await?;
    assert_eq!(list(&damaged, "intervals").len(), 2, "{damaged:#}");
    assert_eq!(damaged["state"], "archiving", "{damaged:#}");
    assert_eq!(cluster.command(&verify).await?.code, 1);
    cluster.down().await
}

/// Repeats a command until its output with `--json` meets a condition, whatever its exit code.
pub(super) async fn until_json(
    cluster: &Cluster,
    arguments: &[&str],
    holds: impl Fn(&Value) -> bool,
) -> Result<Value> {
    let (arguments, mut last) = ([arguments, &["--json"]].concat(), Value::Null);
    let what = arguments.join(" ");
    let found = until(&what, seconds(120), async || {
        last = serde_json::from_slice(&cluster.command(&arguments).await.ok()?.stdout).ok()?;
        holds(&last).then(|| last.clone())
    });
    let found = found.await;
    found.with_context(|| format!("{last:#}{}", cluster.logs()))
}
