//! Which backups a series builds on, and which it prunes.

use std::fs;

use anyhow::{Context, Result};
use postino_tests::bucket::S3;
use postino_tests::process::binary;
use postino_tests::program::run;
use postino_tests::{ALICE, Cluster, copies};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::series::{column, location};
use super::{append, backup, check_restore, messages, refused};

fn name(result: &Value) -> Result<&str> {
    location(result)?.rsplit('/').next().context("a name")
}

#[tokio::test]
async fn another_cluster_prunes_only_after_a_confirmation() -> Result<()> {
    let directory = TempDir::with_prefix("postino-backup-")?;
    let root = directory.path().display().to_string();
    let next = format!("create {root} --series --keep 2");
    let lost = Cluster::builder().stores(1).start().await?;
    let old = [backup(&lost, &next).await?, backup(&lost, &next).await?];
    let id = old[0]["cluster"].as_str().context("the cluster")?;
    let minutes = lost
        .command(&["backup", "prune", &root, "--keep-for", "1m"])
        .await?;
    assert!(
        minutes.code != 0 && minutes.stderr.contains("30d for months"),
        "{minutes:?}"
    );
    let two_days = lost
        .command(&["backup", "prune", &root, "--keep-for", "2880m"])
        .await?;
    assert!(
        two_days.code == 0 && two_days.stderr.contains("2880 minutes, not months"),
        "{two_days:?}"
    );
    let endpoint = format!("http://{}", lost.address("store-1", "admin")?);
    lost.down().await?;
    let prune = format!("prune {root} --keep 1");
    let program = binary()?.display().to_string();
    let arguments = [
        "backup",
        "prune",
        &root,
        "--keep",
        "1",
        "--endpoint",
        &endpoint,
    ];
    let down = run(&program, &arguments).await?;
    assert!(
        down.code == 1 && down.stderr.contains("--cluster ID"),
        "{down:?}"
    );

    let empty = Cluster::builder().stores(1).start().await?;
    let mut new = Vec::new();
    for _ in 0..3 {
        new.push(backup(&empty, &next).await?);
    }
    assert_eq!(new[1]["pruned"], json!([]));
    assert_eq!(new[2]["pruned"], json!([name(&new[0])?]));
    let own = new[0]["cluster"].as_str().context("the cluster")?;
    assert_eq!(
        column(&empty, &root, "cluster").await?,
        [id, id, own, own].join(" ")
    );
    let table = empty.command(&["backup", "list", &root]).await?.success()?;
    assert!(table.contains(id), "{table}");

    let offline = run(&program, &arguments[..5]).await?;
    assert!(
        offline.code == 1 && offline.stderr.contains("several clusters"),
        "{offline:?}"
    );
    assert_eq!(
        backup(&empty, &prune).await?["pruned"],
        json!([name(&new[1])?])
    );
    refused(
        &empty,
        &format!("{prune} --cluster 0123"),
        "no backup of cluster",
    )
    .await?;
    let confirmed = backup(&empty, &format!("{prune} --cluster {id}")).await?;
    assert_eq!(confirmed["pruned"], json!([name(&old[0])?, name(&old[1])?]));
    assert_eq!(fs::read_dir(&root)?.count(), 1);
    Ok(())
}

#[tokio::test]
async fn a_clone_and_a_rollback_neither_use_nor_prune_the_other_history() -> Result<()> {
    let directory = TempDir::with_prefix("postino-backup-")?;
    let root = directory.path().display().to_string();
    let next = format!("create {root} --series --keep 1");
    let cluster = Cluster::builder().stores(1).start().await?;
    let mail = messages(30, 2000);
    append(&cluster, ALICE, &mail[..2]).await?;
    let shared = backup(&cluster, &next).await?;
    cluster.down().await?;
    copies::keep(&cluster, "clone").await?;
    copies::keep(&cluster, "snapshot").await?;

    cluster.up(&[]).await?;
    append(&cluster, ALICE, &messages(5, 2000)).await?;
    let later = backup(&cluster, &format!("create {root} --series")).await?;
    assert_eq!(later["incremental"], true);
    cluster.down().await?;

    // The new messages have the log indexes and the sizes of the lost ones.
    copies::roll_back(&cluster, "snapshot")?;
    cluster.up(&[]).await?;
    append(&cluster, ALICE, &mail[2..]).await?;
    let elsewhere = TempDir::with_prefix("postino-backup-")?;
    let named = elsewhere.path().join("named");
    let create = format!(
        "create {} --incremental {}",
        named.display(),
        location(&later)?
    );
    assert_eq!(backup(&cluster, &create).await?["incremental"], false);
    let rolled_back = backup(&cluster, &next).await?;
    assert_eq!(rolled_back["pruned"], json!([]));
    cluster.down().await?;

    copies::switch(&cluster, "clone", "original")?;
    cluster.up(&[]).await?;
    let unfinished = directory.path().join("unfinished");
    let draft = json!({
        "id": "1", "cluster": shared["cluster"], "volumes": ["original"], "run": "1",
        "started_ms": rolled_back["taken_ms"].as_u64().map(|ms| ms + 1), "is_series": true,
        "increments": 0, "bases": [], "endpoints": [], "key": [],
    });
    fs::create_dir(&unfinished)?;
    fs::write(unfinished.join("unfinished.json"), draft.to_string())?;
    refused(
        &cluster,
        &format!("create {}", unfinished.display()),
        "another copy",
    )
    .await?;
    let first = backup(&cluster, &next).await?;
    assert!(
        first["incremental"] == false && first["pruned"] == json!([]),
        "{first}"
    );
    assert_eq!(
        backup(&cluster, &next).await?["pruned"],
        json!([name(&first)?])
    );
    let states = column(&cluster, &root, "state").await?;
    assert_eq!(states, "complete complete complete unfinished complete");
    assert_eq!(column(&cluster, &root, "history").await?, "1 1 1 2 3");
    let own = column(&cluster, &root, "own").await?;
    assert_eq!(own, "false false false false true");

    // The clone is warned in the hint, and again when it confirms.
    fs::remove_dir_all(&unfinished)?;
    let id = shared["cluster"].as_str().context("the cluster")?;
    let prune = [
        "backup",
        "prune",
        &root,
        "--keep",
        "1",
        "--dry-run",
        "--cluster",
        id,
    ];
    for arguments in [&prune[..6], &prune[..]] {
        let output = cluster.command(arguments).await?;
        let is_warned = output.stderr.contains("deletes backups of another copy");
        assert!(output.code == 0 && is_warned, "{output:?}");
    }
    let endpoint = format!("http://{}", cluster.address("store-1", "admin")?);
    cluster.down().await?;

    // While no cluster answers, each history keeps its newest backup.
    let program = binary()?.display().to_string();
    let arguments = [&prune[..], &["--endpoint", endpoint.as_str()]].concat();
    let offline = run(&program, &arguments).await?.success()?;
    let expected = format!("would delete {}, {}", name(&shared)?, name(&later)?);
    assert_eq!(offline.trim(), expected);

    // The clone's backup is the newest, and still does not displace the original's.
    copies::switch(&cluster, "original", "clone")?;
    cluster.up(&[]).await?;
    backup(&cluster, &format!("prune {root} --keep 1 --cluster {id}")).await?;
    assert_eq!(column(&cluster, &root, "name").await?, name(&rolled_back)?);
    drop(cluster);
    check_restore(&named, &mail).await?;
    check_restore(location(&rolled_back)?.as_ref(), &mail).await
}

#[tokio::test]
async fn a_series_in_a_bucket_goes_on_without_deletes_and_beside_an_archived_backup() -> Result<()>
{
    let s3 = S3::start().await?;
    let cluster = s3
        .with_environment(Cluster::builder().stores(1))
        .start()
        .await?;
    append(&cluster, ALICE, &messages(3, 2000)).await?;
    let root = s3.url("backups");
    let next = format!("create {root} --series");

    s3.proxy.deny_deletes();
    let first = backup(&cluster, &next).await?;
    let second = backup(&cluster, &next).await?;
    refused(&cluster, &format!("prune {root} --keep 1"), "denied").await?;
    assert_eq!(column(&cluster, &root, "state").await?, "complete complete");
    s3.proxy.heal()?;
    let pruned = backup(&cluster, &format!("prune {root} --keep 1")).await?;
    assert_eq!(pruned["pruned"], json!([name(&first)?]));

    // The archived backup needs chunks of the deleted one.
    s3.proxy.archive(&format!("backups/{}/", name(&second)?));
    let next = format!("{next} --keep 1 --full-every 1");
    let third = backup(&cluster, &next).await?;
    assert_eq!(
        backup(&cluster, &next).await?["pruned"],
        json!([name(&third)?])
    );
    assert_eq!(
        column(&cluster, &root, "state").await?,
        "deleted archived complete"
    );
    s3.proxy.heal()?;
    backup(&cluster, &format!("verify {}", location(&second)?)).await?;
    backup(&cluster, &format!("prune {root} --keep 1")).await?;
    assert_eq!(column(&cluster, &root, "state").await?, "complete");
    Ok(())
}
