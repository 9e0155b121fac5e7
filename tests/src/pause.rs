//! A delay of known length in one of the tests' servers.

use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::wait::{seconds, until};

/// Begins when the first request meets it. Later requests wait only for the rest, so retries do not extend it.
/// Clones share the start.
#[derive(Debug, Clone)]
pub struct Pause {
    length: Duration,
    start: Arc<OnceLock<Instant>>,
}

impl Pause {
    /// A pause that has not begun.
    pub fn new(length: Duration) -> Self {
        let start = Arc::default();
        Self { length, start }
    }

    /// Begins the pause unless it has begun, and waits for its end.
    pub async fn wait(&self) {
        let end = *self.start.get_or_init(Instant::now) + self.length;
        tokio::time::sleep_until(end.into()).await;
    }

    /// Waits until the pause has begun, and returns its start and its end.
    pub async fn period(&self) -> Result<Range<Instant>> {
        let begun = async || self.start.get().copied();
        let start = until("a request meets the pause", seconds(30), begun).await?;
        Ok(start..start + self.length)
    }
}
