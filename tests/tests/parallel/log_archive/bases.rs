//! The stores take base backups and prune them, and another cluster adopts the archive only on purpose.

use std::path::Path;

use anyhow::{Context, Result};
use postino_tests::Cluster;
use postino_tests::cluster::Builder;
use postino_tests::jmap::text;
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use serde_json::Value;

#[tokio::test]
async fn bases_come_and_go_and_a_second_cluster_takes_over() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let root = directory.path().join("archive");
    let url = root.to_string_lossy();
    let first = archiving(Cluster::builder().tls(), &url).start().await?;
    let status = until_status(&first, |status| status["state"] == "archiving").await?;
    let (history, owner) = (text(&status["history"])?, text(&status["owner"])?);
    let first_ms = status["base_ms"].as_u64().context("a base")?;
    let segments = files(&root.join(&history).join("log"));
    assert!(!segments.is_empty());
    let summary = first.status_at("store-2").await?;
    assert_eq!(summary["identity"]["cluster"], *owner);
    assert_eq!(summary["archive"]["url"], *url);

    let bases = format!("{url}/{history}/base");
    for place in [&*url, &*bases] {
        let prune = ["backup", "prune", place, "--keep", "0"];
        let series = ["backup", "create", place, "--series"];
        for command in [&prune[..], &series[..]] {
            let refused = first.command(command).await?;
            assert!(
                refused.code == 1 && refused.stderr.contains("log archive"),
                "{}",
                refused.stderr
            );
        }
    }

    // The window moves on: the first base, its log and its pin go.
    let has_moved = |status: &Value| {
        let start = list(status, "intervals").first().map(|it| &it["from_ms"]);
        start.and_then(Value::as_u64) > Some(first_ms) && !segments.iter().any(|it| it.exists())
    };
    until_status(&first, has_moved).await?;
    let agreeing = until(
        "each base has a pin, and no other is left",
        seconds(90),
        async || {
            let rows = json(&first, &["backup", "list", &url]).await?;
            let bucket = json(&first, &["bucket", "status"]).await?;
            let ids = rows.as_array()?.iter().filter_map(|it| it["id"].as_str());
            let pins = list(&bucket, "pins").iter();
            let (mut ids, mut pins): (Vec<_>, Vec<_>) = (
                ids.collect(),
                pins.filter_map(|it| it["backup"].as_str()).collect(),
            );
            ids.sort_unstable();
            pins.sort_unstable();
            let rows = rows.as_array()?;
            (ids == pins && rows.iter().any(|it| it["incremental"] == true)).then(|| rows.clone())
        },
    );
    let rows = agreeing.await?;
    let states = |state: &str| rows.iter().filter(|it| it["state"] == state).count();
    assert_eq!((states("restorable"), states("gap")), (1, 0), "{rows:#?}");
    // What is pruned meanwhile is no damage.
    let verify = ["archive", "verify", &*url];
    first.command(&verify).await?.success()?;

    let second = archiving(Cluster::builder().stores(1), &url)
        .start()
        .await?;
    let status = until_status(&second, |status| status["state"] == "foreign").await?;
    assert!(
        status["owner"] == *owner && status["healthy"] == false,
        "{status:#}"
    );
    for command in [
        &["archive", "adopt"][..],
        &["archive", "adopt", "--fence", "1234"],
    ] {
        let refused = second.command(command).await?;
        assert!(
            refused.code == 1 && refused.stderr.contains(&owner),
            "{}",
            refused.stderr
        );
    }
    let adopt = ["archive", "adopt", "--fence", &owner];
    let claim = json(&second, &adopt).await.context("an answer")?;
    assert!(
        claim["epoch"] == 2 && claim["previous_owner"] == *owner,
        "{claim}"
    );
    let again = json(&second, &adopt).await.context("an answer")?;
    assert!(again["epoch"] == 2 && again["claimed"] == false, "{again}");
    let audit = second.command(&["audit", "list"]).await?.success()?;
    assert!(audit.contains("AdoptArchive"), "{audit}");
    until_status(&first, |status| status["state"] == "fenced").await?;
    first.down().await?;

    let is_alone = |status: &Value| {
        let intervals = list(status, "intervals");
        intervals.len() == 1
            && intervals[0]["history"] == claim["history"]
            && files(&root.join(&history)).is_empty()
    };
    let status = until_status(&second, is_alone).await?;
    assert!(list(&status, "damage").is_empty(), "{status:#}");
    second.command(&verify).await?.success()?;
    second.down().await
}

fn archiving(builder: Builder, url: &str) -> Builder {
    builder
        .set("store.shards", 2)
        .set("archive.url", url)
        .set("archive.interval", "500ms")
        .set("archive.base_interval", "4s")
        .set("archive.keep_for", "4s")
}

/// What a command prints with `--json`, whatever its exit code.
pub(super) async fn json(cluster: &Cluster, arguments: &[&str]) -> Option<Value> {
    let output = cluster.command(&[arguments, &["--json"]].concat()).await;
    serde_json::from_slice(&output.ok()?.stdout).ok()
}

pub(super) async fn until_status(
    cluster: &Cluster,
    holds: impl Fn(&Value) -> bool,
) -> Result<Value> {
    let mut last = Value::Null;
    let found = until("the archive's status", seconds(120), async || {
        last = json(cluster, &["archive", "status"]).await?;
        holds(&last).then(|| last.clone())
    });
    let found = found.await;
    found.with_context(|| format!("{last:#}{}", cluster.logs()))
}

/// The files below a directory, which may change meanwhile.
pub(super) fn files(directory: &Path) -> Vec<std::path::PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let below = entries.flat_map(|entry| match entry.path() {
        path if path.is_dir() => files(&path),
        path => vec![path],
    });
    below.collect()
}
