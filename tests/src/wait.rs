//! Waiting for a condition, with a deadline: no test sleeps and hopes.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

/// The shortest pause between two probes.
const MIN_PAUSE: Duration = Duration::from_millis(20);
/// The longest pause between two probes.
const MAX_PAUSE: Duration = Duration::from_millis(200);

/// Asks `probe` until it gives a value; an error names `what` once `limit` has passed.
pub async fn until<T>(
    what: &str,
    limit: Duration,
    mut probe: impl AsyncFnMut() -> Option<T>,
) -> Result<T> {
    let start = Instant::now();
    while start.elapsed() < limit {
        // A probe that hangs must not outlive the deadline.
        let left = limit.saturating_sub(start.elapsed());
        let probed = Instant::now();
        if let Ok(Some(value)) = tokio::time::timeout(left, probe()).await {
            return Ok(value);
        }
        // A probe that starts a process must leave CPU time to the servers.
        tokio::time::sleep((probed.elapsed() * 8).clamp(MIN_PAUSE, MAX_PAUSE)).await;
    }
    bail!("not within {limit:?}: {what}")
}

/// Seconds, for deadlines.
pub fn seconds(n: u64) -> Duration {
    Duration::from_secs(n)
}
