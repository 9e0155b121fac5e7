//! Replicas that are compared while faults happen: one that differs may be copied again before the end.

use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout_at};

use super::arena::Arena;
use crate::replicas::{Replica, Rounds};

/// Comparisons of a run, at most: a history holds them all.
const MOST: u32 = 2_000;

impl Arena {
    /// Has one shard after the other compared all the while, with at least the pause `least` between two.
    /// Returns what each comparison showed.
    pub(super) async fn compare(&self, least: Duration, stop: Instant) -> Vec<Vec<Replica>> {
        let pause = stop.saturating_duration_since(Instant::now()) / MOST;
        let mut rounds = Rounds::new(&self.cluster, self.stores, self.shards());
        let mut seen = Vec::new();
        let comparing = async {
            loop {
                sleep(pause.max(least)).await;
                rounds.grow(self.shards());
                let (_, comparison) = rounds.compare().await;
                seen.push(comparison.replicas);
            }
        };
        // A comparison that a fault holds up is given up then, too.
        let _: Result<(), _> = timeout_at(stop.into(), comparing).await;
        seen
    }
}
