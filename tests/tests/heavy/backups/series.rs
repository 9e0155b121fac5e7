//! Incremental backups, series and pruning, in a directory and in a bucket.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use postino_tests::bucket::{Fault, S3, Share};
use postino_tests::{ALICE, BOB, Cluster};
use serde_json::Value;
use tempfile::TempDir;

use super::{append, backup, check_restore, files, messages, refused};

/// The size of the files that no other backup shares.
fn own_bytes(backup: &Path) -> Result<u64> {
    let files = files(backup)?.into_iter().flat_map(|path| path.metadata());
    Ok(files
        .filter(|file| file.nlink() == 1)
        .map(|file| file.len())
        .sum())
}

/// One field of each listed backup, separated by spaces.
pub(super) async fn column(cluster: &Cluster, root: &str, field: &str) -> Result<String> {
    let listed = backup(cluster, &format!("list {root}")).await?;
    let cells = listed
        .as_array()
        .context("a list")?
        .iter()
        .map(|row| row[field].to_string());
    Ok(cells.collect::<Vec<_>>().join(" ").replace('"', ""))
}

pub(super) fn location(result: &Value) -> Result<&str> {
    result["directory"].as_str().context("the location")
}

#[tokio::test]
async fn an_unchanged_cluster_costs_under_five_percent_and_a_series_keeps_its_rule() -> Result<()> {
    // Each shard adds to the size of an increment.
    let cluster = Cluster::builder().with_product_defaults().start().await?;
    let directory = TempDir::with_prefix("postino-backup-")?;
    for (count, size) in [(250, 400), (15, 75_000)] {
        append(&cluster, ALICE, &messages(count, size)).await?;
        append(&cluster, BOB, &messages(count, size)).await?;
        let [full, later] =
            ["full", "later"].map(|name| directory.path().join(format!("{name}-{size}")));
        backup(&cluster, &format!("create {}", full.display())).await?;
        let full_bytes = own_bytes(&full)?;
        backup(
            &cluster,
            &format!(
                "create {} --incremental {}",
                later.display(),
                full.display()
            ),
        )
        .await?;
        let later_bytes = own_bytes(&later)?;
        println!("messages of {size} bytes: {full_bytes} bytes, then {later_bytes}");
        ensure!(
            later_bytes * 20 < full_bytes,
            "{later_bytes} of {full_bytes} bytes"
        );
    }

    let root = directory.path().join("series").display().to_string();
    refused(
        &cluster,
        &format!("create {root} --keep 2"),
        "need --series",
    )
    .await?;
    let next = format!("create {root} --series --keep 3 --full-every 3");
    let mut newest = Value::Null;
    for _ in 0..4 {
        newest = backup(&cluster, &next).await?;
    }
    ensure!(
        newest["pruned"]
            .as_array()
            .is_some_and(|names| names.len() == 1),
        "{newest}"
    );
    ensure!(column(&cluster, &root, "incremental").await? == "true true false");

    // The check finds damage that the new backup has inherited, and nothing is pruned for it.
    let chunks = files(Path::new(location(&newest)?))?;
    let largest = chunks
        .iter()
        .max_by_key(|it| it.metadata().map_or(0, |file| file.len()));
    let largest = largest.context("a chunk")?;
    fs::write(largest, vec![0; fs::read(largest)?.len()])?;
    refused(&cluster, &next, "is damaged").await?;
    ensure!(column(&cluster, &root, "state").await? == "complete complete complete damaged");
    ensure!(backup(&cluster, &next).await?["incremental"] == false);
    ensure!(column(&cluster, &root, "state").await? == "complete complete complete");

    // As if the newest had been killed during its check.
    let listed = column(&cluster, &root, "name").await?;
    let unchecked = Path::new(&root).join(listed.rsplit(' ').next().context("a name")?);
    fs::rename(unchecked.join("checked"), unchecked.join("unverified"))?;
    let careful = backup(&cluster, &format!("prune {root} --keep 1 --dry-run")).await?;
    ensure!(
        careful["pruned"].as_array().map(Vec::len) == Some(1),
        "{careful}"
    );
    fs::remove_file(unchecked.join("unverified"))?;

    let preview = backup(&cluster, &format!("prune {root} --keep 1 --dry-run")).await?;
    let kept = backup(&cluster, &format!("prune {root} --keep 1 --keep-for 1h")).await?;
    ensure!(kept["pruned"] == serde_json::json!([]), "{kept}");
    let pruned = backup(&cluster, &format!("prune {root} --keep 0")).await?;
    ensure!(
        pruned["pruned"] == preview["pruned"] && fs::read_dir(&root)?.count() == 1,
        "{pruned}"
    );
    Ok(())
}

#[tokio::test]
async fn a_series_in_a_bucket_shares_objects_and_prunes_only_unneeded_ones() -> Result<()> {
    let s3 = S3::start().await?;
    let builder = Cluster::builder().with_product_defaults();
    let cluster = s3.with_environment(builder).start().await?;
    let mail = messages(30, 50_000);
    append(&cluster, ALICE, &mail[..20]).await?;
    let root = s3.url("backups");
    let next = format!("create {root} --series --keep 1 --full-every 4");
    let size =
        async || Ok::<u64, anyhow::Error>(s3.list("backups").await?.iter().map(|it| it.size).sum());

    s3.proxy.inject(Fault::Unavailable, Share::OneIn(7));
    let first = backup(&cluster, &next).await?;
    let full_bytes = size().await?;
    backup(&cluster, &format!("create {root} --series")).await?;
    let written = size().await? - full_bytes;
    ensure!(written * 20 < full_bytes, "{written} of {full_bytes} bytes");
    append(&cluster, ALICE, &mail[20..]).await?;
    let third = backup(&cluster, &next).await?;
    s3.proxy.heal()?;
    let states = column(&cluster, &root, "state").await?;
    ensure!(
        states.starts_with("deleted") && states.matches("complete").count() == 1,
        "{states}"
    );
    refused(
        &cluster,
        &format!("verify {}", location(&first)?),
        "no manifest",
    )
    .await?;
    refused(
        &cluster,
        &format!("create {}", location(&first)?),
        "not empty",
    )
    .await?;
    backup(&cluster, &format!("verify {}", location(&third)?)).await?;

    // Two commands for one destination leave one whole backup.
    let contested = s3.url("contested");
    let create = format!("create {contested}");
    let (one, other) = tokio::join!(backup(&cluster, &create), backup(&cluster, &create));
    ensure!(one.is_ok() != other.is_ok(), "{one:?} {other:?}");
    backup(&cluster, &format!("verify {contested}")).await?;

    // A backup elsewhere gets copies.
    let directory = TempDir::with_prefix("postino-backup-")?;
    let copy = directory.path().join("copy");
    let copied = format!(
        "create {} --incremental {}",
        copy.display(),
        location(&third)?
    );
    ensure!(backup(&cluster, &copied).await?["incremental"] == true);

    // After the next full backup, nothing of the first chain is needed.
    backup(&cluster, &next).await?;
    let full = backup(&cluster, &next).await?;
    ensure!(full["incremental"] == false && column(&cluster, &root, "state").await? == "complete");
    let name = location(&full)?.rsplit('/').next().context("a name")?;
    let objects = s3.list("backups").await?;
    ensure!(
        objects.iter().all(|object| object.name.contains(name)),
        "{objects:?}"
    );
    let largest = objects
        .iter()
        .max_by_key(|object| object.size)
        .context("an object")?;
    s3.delete(&largest.name).await?;
    refused(
        &cluster,
        &format!("verify {}", location(&full)?),
        "is missing",
    )
    .await?;
    drop(cluster);
    check_restore(&copy, &mail).await
}
