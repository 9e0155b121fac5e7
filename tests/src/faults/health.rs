//! What `cluster status` says of a store while it has a fault.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::arena::Arena;
use super::schedule::store_name;
use super::timeline::{Sighting, as_seconds};
use crate::Cluster;
use crate::status::list;

/// The pause between two polls.
const PAUSE: Duration = Duration::from_secs(1);
/// The timeout of one poll.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The verdict on a store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// "up", "down" …
    pub health: String,
    /// Empty if the status names none.
    pub cause: String,
}

impl Health {
    /// Whether nothing is wrong.
    pub fn is_up(&self) -> bool {
        self.health == "up"
    }
}

/// The health of `store` in `cluster status` at the store `at`.
pub async fn of(cluster: &Cluster, at: &str, store: &str) -> Result<Health> {
    let status = cluster.status_at(at).await?;
    within(&status, cluster, store).with_context(|| format!("no {store} in {status}"))
}

/// A replaced node and its successor share an endpoint: then the one that is not up counts.
fn within(status: &serde_json::Value, cluster: &Cluster, store: &str) -> Option<Health> {
    let endpoint = format!("http://{}", cluster.address(store, "admin").ok()?);
    let nodes = list(status, "nodes").iter();
    let verdicts = nodes
        .filter(|node| node["endpoint"] == endpoint)
        .map(|node| {
            let text = |key: &str| node[key].as_str().unwrap_or_default().to_owned();
            Health {
                health: text("health"),
                cause: text("cause"),
            }
        });
    verdicts.min_by_key(Health::is_up)
}

impl Arena {
    /// Polls the status at the other stores in turn, and notes in the timeline each new verdict other
    /// than "up" on one of `stores`.
    pub(super) async fn watch(&self, span: usize, stores: &[usize]) -> Infallible {
        let mut witnesses: Vec<usize> = (1..=self.stores).collect();
        witnesses.retain(|store| !stores.contains(store));
        let mut last = String::new();
        for witness in witnesses.into_iter().cycle().map(store_name) {
            sleep(PAUSE).await;
            let at = self.recorder.now();
            let Ok(Ok(status)) = timeout(TIMEOUT, self.cluster.status_at(&witness)).await else {
                continue;
            };
            let verdict = |store: &usize| within(&status, &self.cluster, &store_name(*store));
            let mut verdicts = stores.iter().filter_map(verdict);
            let Some(health) = verdicts.find(|it| !it.is_up()) else {
                continue;
            };
            if health.health != last {
                last.clone_from(&health.health);
                println!(
                    "{:6.1} s:   status: {last} {}",
                    as_seconds(at),
                    health.cause
                );
                let sighting = Sighting { at, health };
                self.recorder.timeline().faults[span].seen.push(sighting);
            }
        }
        std::future::pending().await
    }
}
