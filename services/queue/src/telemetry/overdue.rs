//! For how long letters have been due with which nobody has begun.
//!
//! Due by the plan of whoever holds their shard. To the store, a letter that is kept from a site which
//! takes nothing for now stays due, since the store is not written for a mere change of plan.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_types::ShardId;

/// When there is something to do next for each shard that is held; clones share the times.
///
/// The work on a shard says so each time that it has looked. If the time is long past, there is too
/// much to do, or the work hangs.
#[derive(Debug, Clone, Default)]
pub(crate) struct NextTimes(Arc<Mutex<BTreeMap<ShardId, u64>>>);

impl NextTimes {
    /// A shard's next letter is due, or is looked for, at this time; Unix milliseconds.
    pub(crate) fn set(&self, shard: ShardId, at_ms: u64) {
        self.lock().insert(shard, at_ms);
    }

    /// A shard is not held any more.
    pub(crate) fn remove(&self, shard: ShardId) {
        self.lock().remove(&shard);
    }

    /// For how long the earliest of them has been past.
    pub(crate) fn overdue(&self, now_ms: u64) -> Duration {
        let first = self.lock().values().copied().min();
        Duration::from_millis(first.map_or(0, |at_ms| now_ms.saturating_sub(at_ms)))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ShardId, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shard_that_is_the_latest_counts_while_it_is_held() {
        let times = NextTimes::default();
        let overdue = |now_ms| times.overdue(now_ms).as_millis();
        assert_eq!(overdue(1_000), 0, "no shard, no letter");
        times.set(ShardId::new(1), 700);
        times.set(ShardId::new(2), 400);
        assert_eq!((overdue(300), overdue(1_000)), (0, 600));
        times.set(ShardId::new(2), 2_000);
        assert_eq!(overdue(1_000), 300);
        times.remove(ShardId::new(1));
        assert_eq!(overdue(1_000), 0);
    }
}
