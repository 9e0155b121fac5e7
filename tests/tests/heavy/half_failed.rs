//! Stores and routing processes that only look alive. Needs root.

use anyhow::{Result, ensure};
use postino_tests::faults::drive::Drive;
use postino_tests::faults::rig::{Rig, isolated};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::status::{is_settled, list, until_status};
use postino_tests::wait::seconds;
use postino_tests::{ALICE, BOB, Cluster, smtp};
use serde_json::Value;

const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];

async fn send(cluster: &Cluster) -> Result<()> {
    let message = letter(&fresh_id(), ALICE, BOB, 500);
    smtp::send(cluster.smtp()?, ALICE, &[BOB], &message).await?;
    Ok(())
}

/// Waits until store-2 has this health and leads nothing. Mail must flow then, and no other store may be stopped.
async fn is_demoted(cluster: &Cluster, health: &str) -> Result<()> {
    let is_it =
        |node: &Value| node["name"] == "store-2" && node["health"] == health && node["leads"] == 0;
    let shows = |status: &Value| list(status, "nodes").iter().any(is_it);
    until_status(cluster, "store-1", health, shows).await?;
    send(cluster).await?;
    let check = cluster.command_at("store-1", &["upgrade", "check"]).await?;
    ensure!(
        check.code == 1 && check.text().contains("store-2"),
        "{}",
        check.text()
    );
    Ok(())
}

#[tokio::test]
async fn a_half_failed_store_is_named_and_loses_its_shards() -> Result<()> {
    isolated(async {
        let rig = Rig::start(Cluster::builder().set("store.shards", 2)).await?;
        let (cluster, firewall) = (&rig.cluster, &rig.firewall);
        until_status(cluster, "store-1", "the cluster is settled", |it| {
            is_settled(it, 3, 3)
        })
        .await?;
        let cut = firewall.block_port(cluster, "store-2")?;
        is_demoted(cluster, "unreachable").await?;
        cut.heal()?;
        let cut = firewall.cut_clients(cluster, "store-2")?;
        is_demoted(cluster, "clients_cut_off").await?;
        cut.heal()?;
        rig.drives.set("store-2", Drive::Hung)?;
        is_demoted(cluster, "hung_disk").await?;
        rig.drives.set("store-2", Drive::Healthy)?;
        cluster.until_queue_is_empty(seconds(30)).await
    })
    .await
}

#[tokio::test]
async fn a_routing_process_without_stores_defers_no_message() -> Result<()> {
    isolated(async {
        let rig = Rig::start(Cluster::builder().routings(2).set("store.shards", 1)).await?;
        let cluster = &rig.cluster;
        let cuts = STORES.map(|store| rig.firewall.cut(cluster, "routing-1", store));
        let _cuts = cuts.into_iter().collect::<Result<Vec<_>>>()?;
        let is_skipping = || cluster.log("routing-1").matches("is skipped").count() >= STORES.len();
        // Its cache lasts a second, so the later messages need the stores.
        for _ in 0..1000 {
            send(cluster).await?;
            if is_skipping() {
                send(cluster).await?;
                return send(cluster).await;
            }
        }
        anyhow::bail!("routing-1 has not noticed the cut")
    })
    .await
}
