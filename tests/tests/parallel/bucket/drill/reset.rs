//! Empties a cluster, and keeps its addresses.

use std::fs;

use anyhow::Result;
use postino_tests::Cluster;
use postino_tests::wait::{seconds, until};

/// Stops all processes, empties the stores, and starts all again with this `archive.standby`.
pub(super) async fn reset(cluster: &Cluster, is_standby: bool) -> Result<()> {
    let nodes = cluster.nodes()?;
    for node in nodes.iter().rev() {
        cluster.stop(&node.name).await?;
    }
    for node in nodes.iter().filter(|node| node.is_store()) {
        fs::remove_dir_all(cluster.path().join(&node.name).join("store"))?;
    }
    let path = cluster.path().join("flags");
    let flags = fs::read_to_string(&path)?;
    fs::write(
        path,
        format!("{flags}--set\narchive.standby={is_standby}\n"),
    )?;
    for node in &nodes {
        // `start` also waits for readiness, which needs a promotion or a restore.
        let listens = async || (cluster.node(&node.name).ok()?.pid != node.pid).then_some(());
        tokio::select! {
            started = cluster.start(&node.name) => started?,
            listening = until("the process listens", seconds(90), listens) => listening?,
        }
    }
    Ok(())
}
