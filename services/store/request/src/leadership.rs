//! Heartbeats and leadership checks for streams that only a shard's leader may serve.

use std::sync::LazyLock;
use std::time::Duration;

use postino_proto::Fault;
use postino_store_raft::{Group, Leadership, ReadError};
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, Interval, MissedTickBehavior};
use tonic::Status;

/// A sign of life comes this often, if nothing else does.
const SIGN_OF_LIFE: Duration = Duration::from_secs(2);

/// The timer for a stream's heartbeats.
pub fn ticks() -> Interval {
    shared_ticks(SIGN_OF_LIFE)
}

/// A timer that ticks at once, and then together with every other one of this period. An idle node
/// then wakes once per period, not once per shard and stream.
pub fn shared_ticks(period: Duration) -> Interval {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    let (start, now) = (*START, Instant::now());
    let phase = now.saturating_duration_since(start).as_nanos() % period.as_nanos();
    let last = now - Duration::from_nanos(u64::try_from(phase).unwrap_or(0));
    let mut ticks = tokio::time::interval_at(last, period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

/// Fails unless this node is the one to ask. One that is cut off from the others may believe for long
/// that it leads, while changes come to its successor.
pub fn followed(group: &Group) -> Result<(), Status> {
    match group.is_followed() {
        true => Ok(()),
        false => Err(Fault::from(ReadError::NoQuorum).into()),
    }
}

/// Returns when the node no longer leads the shard in this term.
pub async fn led_until(mut leadership: Receiver<Leadership>, term: u64) {
    let over = |now: &Leadership| !now.is_leader || now.term != term;
    // An error means that the group has stopped.
    let _ = leadership.wait_for(over).await;
}
