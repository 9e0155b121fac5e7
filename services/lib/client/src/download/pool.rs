//! The limits that all downloads of a process share.

use std::sync::Arc;
use std::time::Duration;

use postino_config::GrpcConfig;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::PIECE;

/// Bytes in all ranges that are larger than a piece.
pub(super) const MEMORY: usize = 32 << 20;
/// Concurrent calls for later ranges. This bounds the stores' memory when many readers resume at once.
const TURNS: usize = 32;
/// A call that takes longer gives up its turn: it waits for object storage or an election.
const TURN: Duration = Duration::from_millis(250);

/// Clones share the limits.
#[derive(Clone)]
pub(crate) struct Pool {
    /// Streams that are read at the pace of their reader. Each can hold a full stream window.
    pub(super) streams: Arc<Semaphore>,
    pub(super) memory: Arc<Semaphore>,
    turns: Arc<Semaphore>,
}

impl Pool {
    /// Streams get a quarter of the connection window at most.
    pub(crate) fn new(config: &GrpcConfig) -> Self {
        let windows = config.connection_window.as_usize() / config.stream_window.as_usize().max(1);
        Self {
            streams: Arc::new(Semaphore::new(windows / 4)),
            memory: Arc::new(Semaphore::new(MEMORY)),
            turns: Arc::new(Semaphore::new(TURNS)),
        }
    }

    /// The right to keep a stream open, if one is free.
    pub(super) fn stream(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.streams).try_acquire_owned().ok()
    }

    /// The length of the next range, and the memory for it. Never waits: one piece needs no permit.
    pub(super) fn range(&self, wanted: u64) -> (u64, Option<OwnedSemaphorePermit>) {
        let mut length = wanted;
        while length > PIECE {
            let permits = u32::try_from(length).unwrap_or(u32::MAX);
            if let Ok(permit) = Arc::clone(&self.memory).try_acquire_many_owned(permits) {
                return (length, Some(permit));
            }
            length /= 2;
        }
        (wanted.min(PIECE), None)
    }

    /// Runs a call after those that came before it.
    pub(super) async fn in_turn<F: Future + Unpin>(&self, mut call: F) -> F::Output {
        let turn = self.turns.acquire().await;
        let early = timeout(TURN, &mut call).await;
        drop(turn);
        match early {
            Ok(output) => output,
            Err(_) => call.await,
        }
    }
}
