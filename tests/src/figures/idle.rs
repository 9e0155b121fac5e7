//! What a cluster costs that has nothing to do.

use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;

use super::goals::Goal;
use super::meter::{Server, Used};
use super::report::{Report, medians, rounded};
use super::space;
use crate::Cluster;
use crate::cluster::Node;
use crate::process::resident_memory;

/// What to measure.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    /// Mail shards.
    pub shards: u32,
    /// How often is measured.
    pub rounds: usize,
    /// How long each measurement takes.
    pub length: Duration,
    /// How long the cluster is left alone before.
    pub settle: Duration,
}

const COLUMNS: [&str; 8] = [
    "running",
    "node",
    "shards",
    "cpu_percent_of_a_core",
    "at_most",
    "syncs_per_s",
    "written_KiB_per_s",
    "resident_MiB",
];

/// Room for data and logs of three stores.
const SPACE: u64 = 4 << 30;

/// Measures and prints: first with every role at rest, then with stores alone.
pub async fn run(plan: Plan) -> Result<()> {
    space::require(&std::env::temp_dir(), SPACE)?;
    let builder = Cluster::builder()
        .with_product_defaults()
        .stores(3)
        .set("store.shards", plan.shards);
    let cluster = builder.start().await?;
    let nodes = cluster.nodes()?;
    let (stores, others): (Vec<_>, Vec<_>) = nodes.iter().partition(|node| node.is_store());
    let mut report = Report::new("idle", &COLUMNS);
    measure(plan, "all roles", &stores, &mut report).await?;
    for other in others.iter().rev() {
        cluster.stop(&other.name).await?;
    }
    measure(plan, "stores alone", &stores, &mut report).await?;
    cluster.down().await?;
    report.print();
    Ok(())
}

async fn measure(plan: Plan, running: &str, stores: &[&Node], report: &mut Report) -> Result<()> {
    // Leads spread, caches fill, logs are flushed: none of it is rest.
    tokio::time::sleep(plan.settle).await;
    let mut measured = vec![Vec::new(); stores.len()];
    for _ in 0..plan.rounds {
        let mut meters = Vec::new();
        for store in stores {
            meters.push(Server::from(*store).measure().await?);
        }
        let begin = Instant::now();
        tokio::time::sleep(plan.length).await;
        let took = begin.elapsed().as_secs_f64();
        for ((store, meter), rounds) in stores.iter().zip(meters).zip(&mut measured) {
            let mut used = Used::default();
            meter.add_to(&mut used).await?;
            rounds.push([
                used.cpu.as_secs_f64() / took * 100.0,
                used.syncs / took,
                used.written as f64 / took / 1024.0,
                resident_memory(store.pid)? as f64 / f64::from(1 << 20),
            ]);
        }
    }
    for (store, rounds) in stores.iter().zip(&measured) {
        let [cpu, syncs, written, resident] = medians(rounds);
        report.row([
            json!(running),
            json!(store.name),
            json!(plan.shards),
            cpu,
            rounded(Goal::Idle.number()),
            syncs,
            written,
            resident,
        ]);
    }
    Ok(())
}
