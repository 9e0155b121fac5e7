//! Replicas that move from store to store, are copied again, and are evened out, while faults happen.

use std::time::{Duration, Instant};

use anyhow::Result;
use fastrand::Rng;
use tokio::time::{sleep, timeout_at};

use super::arena::Arena;
use crate::status::{is_settled, list, until_status};

/// Replicas of each shard, if there are so many stores; otherwise one.
pub(super) const REPLICAS: usize = 3;
/// Quiet time between two commands, milliseconds.
const PAUSE: std::ops::Range<u64> = 100..1_000;
/// How long `cluster status` may take to show what a command has done.
const REPORTED: Duration = Duration::from_millis(2500);
/// What a store says once it has taken a snapshot in.
const INSTALLED: &str = "a snapshot is installed";

impl Arena {
    /// Has something done about replicas all the while, as far as anybody takes the command. Returns how
    /// often somebody did.
    pub(super) async fn roam(&self, seed: u64, stop: Instant) -> usize {
        let mut random = Rng::with_seed(seed);
        let mut taken = 0;
        let roaming = async {
            loop {
                sleep(Duration::from_millis(random.u64(PAUSE))).await;
                let _allowed = self.replicas_stay.lock().await;
                taken += usize::from(self.rearrange(&mut random).await.unwrap_or(false));
                // A fault that waits for a whole cluster must not go by reports from before the command.
                sleep(REPORTED).await;
            }
        };
        // A command that a fault holds up is given up then, too.
        let _: Result<(), _> = timeout_at(stop.into(), roaming).await;
        taken
    }

    /// Gives one command to a store; whether it was taken. Refused while others move, or if the shard
    /// cannot spare the replica.
    async fn rearrange(&self, random: &mut Rng) -> Result<bool> {
        let store = format!("store-{}", random.usize(1..=self.stores));
        let status = self.cluster.status_at(&store).await?;
        let Some(command) = command(&status, random) else {
            return Ok(false);
        };
        let command: Vec<&str> = command.iter().map(String::as_str).collect();
        Ok(self.cluster.command_at(&store, &command).await?.code == 0)
    }

    /// Waits until each shard has its replicas, and none moves.
    pub(super) async fn come_to_rest(&self) -> Result<()> {
        let replicas = if self.stores < REPLICAS { 1 } else { REPLICAS };
        let shards = self.shards() as usize + 1;
        let at_rest = |status: &serde_json::Value| is_settled(status, shards, replicas);
        let rested = until_status(&self.cluster, "store-1", "no replica moves", at_rest);
        rested.await.map(drop)
    }

    /// Waits until every store is up, and every shard has all its replicas, caught up.
    pub(super) async fn until_whole(&self) -> Result<()> {
        let is_whole = |status: &serde_json::Value| is_whole(status, self.stores);
        let what = "every store is up, and every shard has its replicas";
        let whole = until_status(&self.cluster, "store-1", what, is_whole);
        whole.await.map(drop)
    }

    /// How many snapshots the stores have taken in.
    pub(super) fn snapshots(&self) -> usize {
        let logs = (1..=self.stores).map(|n| self.cluster.log(&format!("store-{n}")));
        logs.map(|log| log.matches(INSTALLED).count()).sum()
    }
}

fn is_whole(status: &serde_json::Value, stores: usize) -> bool {
    let (nodes, replicas) = (
        list(status, "nodes"),
        if stores < REPLICAS { 1 } else { REPLICAS },
    );
    let is_up = |node: &serde_json::Value| node["state"] == "active" && node["health"] == "up";
    let votes = |replica: &serde_json::Value| {
        let lag = replica["lag"].as_u64();
        replica["voter"] == true && replica["halted"] == "" && lag.is_some_and(|lag| lag < 100)
    };
    let is_replicated = |shard: &serde_json::Value| {
        let members = list(shard, "replicas");
        shard["leader"] != 0 && members.len() >= replicas && members.iter().all(votes)
    };
    nodes.len() == stores
        && nodes.iter().all(is_up)
        && list(status, "shards").iter().all(is_replicated)
        && list(status, "moves").is_empty()
}

/// What is to be done next, by what a store says of the cluster; `None` if it does not know enough.
fn command(status: &serde_json::Value, random: &mut Rng) -> Option<Vec<String>> {
    let ids = |rows: &[serde_json::Value]| -> Vec<u64> {
        let ids = rows.iter().filter_map(|row| row["node"].as_u64());
        ids.collect()
    };
    let shard = random.choice(list(status, "shards"))?;
    let number = shard["shard"].as_u64()?.to_string();
    let there = ids(list(shard, "replicas"));
    let from = random.choice(&there)?.to_string();
    let mut others = ids(list(status, "nodes"));
    others.retain(|node| !there.contains(node));
    let words = match (random.u32(..5), random.choice(others)) {
        (0, _) => vec!["rebalance".to_owned()],
        (1..3, Some(to)) => vec!["move".to_owned(), number, from, to.to_string()],
        _ => vec!["repair".to_owned(), number, from],
    };
    Some(["cluster".to_owned()].into_iter().chain(words).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::json;

    use super::*;

    #[test]
    fn replicas_move_where_there_is_none_and_are_repaired_where_there_is_one() {
        let replicas = [1, 2, 5].map(|node| json!({ "node": node }));
        let nodes = [1, 2, 5, 7].map(|node| json!({ "node": node }));
        let shards = json!([{ "shard": 4, "replicas": replicas }]);
        let status = json!({ "nodes": nodes, "shards": shards });
        let mut random = Rng::with_seed(1);
        let drawn = (0..200).filter_map(|_| command(&status, &mut random));
        let drawn: BTreeSet<String> = drawn.map(|words| words.join(" ")).collect();
        let mut expected = BTreeSet::from(["cluster rebalance".to_owned()]);
        for node in [1, 2, 5] {
            expected.insert(format!("cluster move 4 {node} 7"));
            expected.insert(format!("cluster repair 4 {node}"));
        }
        assert_eq!(drawn, expected);
        // Nobody leads the control group.
        assert_eq!(command(&json!({ "groups": [] }), &mut random), None);
    }
}
