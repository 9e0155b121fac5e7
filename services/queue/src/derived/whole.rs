//! Reads spooled messages whole, within one memory limit per process.

use std::sync::{Arc, LazyLock};

use futures::TryStreamExt;
use postino_scheduler::Permits;
use postino_types::{Flow, QueueId};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::ports::{CallError, Store};

/// Bytes of all messages that are held whole. A larger message takes all of it.
const LIMIT: u32 = 32 << 20;
/// Messages up to this size are not counted, so they never wait behind a large one.
const SMALL: u64 = 32 << 10;

static MEMORY: Semaphore = Semaphore::const_new(LIMIT as usize);
/// One message at a time waits for memory, so that senders take turns.
static NEXT: LazyLock<Arc<Permits>> = LazyLock::new(|| Permits::new(1));

/// A message's part of the limit, until it is dropped.
pub(crate) type Reserved = Option<SemaphorePermit<'static>>;

/// Waits for memory, and reads a message of `size` bytes. The caller must hold no other reservation.
pub(crate) async fn read(
    store: &dyn Store,
    id: QueueId,
    flow: Flow,
    size: u64,
) -> Result<(Vec<u8>, Reserved), CallError> {
    let reserved = reserve(flow, size).await;
    let mut content = Vec::with_capacity(usize::try_from(size).unwrap_or_default());
    let mut chunks = store.body(id, 0, 0).await?;
    while let Some(chunk) = chunks.try_next().await? {
        content.extend_from_slice(&chunk);
    }
    Ok((content, reserved))
}

async fn reserve(flow: Flow, size: u64) -> Reserved {
    if size <= SMALL {
        return None;
    }
    let bytes = u32::try_from(size).unwrap_or(LIMIT).min(LIMIT);
    let _next = NEXT.acquire(flow).await;
    MEMORY.acquire_many(bytes).await.ok()
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_message_above_the_limit_is_held_alone_and_small_ones_pass() {
        let reserve = |size| reserve(Flow::default(), size);
        let largest = reserve(u64::MAX).await;
        assert!(reserve(SMALL + 1).now_or_never().is_none());
        assert!(reserve(SMALL).now_or_never().is_some());
        drop(largest);
        assert!(reserve(SMALL + 1).await.is_some());
    }
}
