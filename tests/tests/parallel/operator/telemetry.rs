//! `postino telemetry`, in the cluster of `pods::processes`.

use anyhow::{Result, ensure};
use postino_tests::Cluster;
use postino_tests::status::{list, until_status};
use postino_tests::wait::{seconds, until};
use serde_json::Value;

async fn run(cluster: &Cluster, line: &str) -> Result<Value> {
    let words = Vec::from_iter(line.split(' ').chain(["--json"]));
    let printed = cluster.command(&words).await?.success()?;
    Ok(serde_json::from_str(&printed)?)
}

/// Waits until the process has changed its settings, and its filter has exactly these of the test's targets.
async fn until_filter(cluster: &Cluster, name: &str, targets: &[&str]) -> Result<()> {
    let has_them = async || {
        let log = cluster.log(name);
        let mut lines = log.lines();
        let last = lines.rfind(|line| line.contains("telemetry settings changed"))?;
        let mut found = vec!["for_all", "for_queue"];
        found.retain(|target| last.contains(*target));
        (found == targets).then_some(())
    };
    until(&format!("{name} logs {targets:?}"), seconds(60), has_them).await
}

pub(crate) async fn overrides_apply_expire_and_are_audited(cluster: &Cluster) -> Result<()> {
    let misspelt = ["telemetry", "set", "--log", "debgu", "--for", "1h"];
    let refusal = cluster.command(&misspelt).await?.stderr;
    ensure!(refusal.contains("LEVEL or TARGET=LEVEL"), "{refusal}");

    let for_queue = "telemetry set --log for_queue=debug --sampling 0.5 --role queue --for";
    run(cluster, &format!("{for_queue} 1h")).await?;
    run(cluster, "telemetry set --log for_all=debug --for 1h").await?;
    until_filter(cluster, "queue-1", &["for_all", "for_queue"]).await?;
    for name in ["store-1", "store-2", "store-3", "ingress-1"] {
        until_filter(cluster, name, &["for_all"]).await?;
    }
    until_status(cluster, "store-1", "a note on the override", |status| {
        let mut notes = list(status, "notes").iter().filter_map(Value::as_str);
        notes.any(|note| {
            note.contains("applies to queue processes") && note.contains("reset --role queue")
        })
    })
    .await?;

    run(cluster, &format!("{for_queue} 1s")).await?;
    until_filter(cluster, "queue-1", &["for_all"]).await?;
    let shown = run(cluster, "telemetry show").await?;
    ensure!(shown["overrides"][0]["log"] == "for_all=debug", "{shown}");
    let shown = run(cluster, "telemetry reset").await?;
    ensure!(list(&shown, "overrides").is_empty(), "{shown}");
    until_filter(cluster, "queue-1", &[]).await?;

    let acts = run(cluster, "audit list").await?;
    let is_recorded = acts.as_array().into_iter().flatten().any(|act| {
        act["method"] == "Telemetry/SetTelemetry"
            && act["arguments"]["sampling"] == "0.5"
            && act["arguments"]["seconds"] == "3600"
    });
    ensure!(is_recorded, "{acts}");
    Ok(())
}
