//! Accounts that move from shard to shard while faults happen.

use std::time::{Duration, Instant};

use anyhow::Result;
use fastrand::Rng;
use tokio::time::sleep;

use super::RECOVERY;
use super::arena::Arena;
use super::people::People;
use super::scripts::FILTERED;
use crate::wait::until;

/// Accounts that are on their way at once, at most: what is left of them at the end takes time.
const AT_ONCE: usize = 2;
/// Quiet time between two moves, milliseconds.
const PAUSE: std::ops::Range<u64> = 1_000..5_000;

impl Arena {
    /// Has accounts move all the while, as far as anybody takes the command. Returns how often
    /// somebody did.
    pub(super) async fn wander(&self, seed: u64, people: &People, stop: Instant) -> usize {
        let mut random = Rng::with_seed(seed);
        let mut moves = 0;
        while Instant::now() < stop {
            sleep(Duration::from_millis(random.u64(PAUSE))).await;
            let user = match random.u8(..4) {
                0 => FILTERED,
                _ => people.any(&mut random),
            };
            let shard = random.u32(1..=self.shards()).to_string();
            let store = format!("store-{}", random.usize(1..=self.stores));
            let moving = self.on_their_way(&store).await;
            if moving.is_none_or(|count| count >= AT_ONCE) {
                continue;
            }
            let command = ["account", "move", user, "--to", &shard];
            let said = self.cluster.command_at(&store, &command).await;
            // Refused while the account is still on its way, or the store is down.
            moves += usize::from(said.is_ok_and(|output| output.code == 0));
        }
        moves
    }

    /// Waits until every account is where it was to go.
    pub(super) async fn settle(&self) -> Result<()> {
        let settled = async || (self.on_their_way("store-1").await? == 0).then_some(());
        until("no account is on its way", RECOVERY, settled).await
    }

    /// How many accounts are, as a store says; `None` if it does not.
    async fn on_their_way(&self, store: &str) -> Option<usize> {
        let command = ["account", "moves", "--json"];
        let moves = self.cluster.command_at(store, &command).await;
        let moves = moves.ok()?.success().ok()?;
        let moves: Vec<serde_json::Value> = serde_json::from_str(&moves).ok()?;
        Some(moves.len())
    }
}
