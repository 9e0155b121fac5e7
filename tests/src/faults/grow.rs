//! Shards that are added while faults happen.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use fastrand::Rng;
use tokio::time::{sleep, sleep_until, timeout_at};

use super::RECOVERY;
use super::arena::Arena;
use crate::wait::{seconds, until};

/// Mail shards with which the cluster begins.
pub(super) const FIRST_SHARDS: u32 = 16;
/// Shards are added once for each period of this length, at least once and at most [`MOST`] times.
const PERIOD: Duration = Duration::from_secs(60);
const MOST: u32 = 10;

impl Arena {
    /// The mail shards that are known to be in use.
    pub(super) fn shards(&self) -> u32 {
        self.shards.load(Ordering::Relaxed)
    }

    /// Adds one to three shards at random times.
    pub(super) async fn grow(&self, seed: u64, stop: Instant) {
        let (mut random, start) = (Rng::with_seed(seed), Instant::now());
        let length = stop.saturating_duration_since(start);
        let times = (length.div_duration_f64(PERIOD) as u32).clamp(1, MOST);
        let growing = async {
            for time in 0..times {
                let share = (f64::from(time) + random.f64() / 2.0) / f64::from(times);
                sleep_until((start + length.mul_f64(share)).into()).await;
                let count = self.shards() + random.u32(1..=3);
                let add = ["--count", &count.to_string()].map(str::to_owned);
                // The command can be repeated, and says how far it is.
                while self.shards() < count {
                    let store = format!("store-{}", random.usize(1..=self.stores));
                    let _ = self.ask_shards(&store, &[&add[0], &add[1]]).await;
                    sleep(seconds(2)).await;
                }
            }
        };
        // A command that a fault holds up is given up then, too.
        let _: Result<(), _> = timeout_at(stop.into(), growing).await;
    }

    /// Waits until every shard that was asked for is in use.
    pub(super) async fn finish_growing(&self) -> Result<()> {
        let is_over = async || self.ask_shards("store-1", &[]).await.ok()?.then_some(());
        until("all added shards are in use", RECOVERY, is_over).await
    }

    /// Runs `cluster shards`, and notes the count. Returns whether no shard is still starting.
    async fn ask_shards(&self, store: &str, options: &[&str]) -> Result<bool> {
        let command = [&["cluster", "shards", "--json"], options].concat();
        let said = self.cluster.command_at(store, &command).await?.success()?;
        let said: serde_json::Value = serde_json::from_str(&said)?;
        let ready = said["ready"].as_u64().context("no count")?;
        self.shards.fetch_max(ready.try_into()?, Ordering::Relaxed);
        Ok(said["created"] == ready)
    }
}
