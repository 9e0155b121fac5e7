//! Limits on what one account, and all accounts together, do at once in this process.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Work on more bytes than this waits for a turn.
const LARGE: usize = 2 << 20;

type Counts = Arc<Mutex<HashMap<u64, usize>>>;

pub(crate) struct Concurrency {
    limit: usize,
    counts: Counts,
}

/// Counts against the limit until it is dropped.
pub(crate) struct Permit {
    account: u64,
    counts: Counts,
}

impl Concurrency {
    pub(crate) fn new(limit: usize) -> Self {
        let counts = Counts::default();
        Self { limit, counts }
    }

    /// `None` if the account is at the limit.
    pub(crate) fn permit(&self, account: u64) -> Option<Permit> {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        let count = counts.entry(account).or_default();
        (*count < self.limit).then(|| {
            *count += 1;
            let counts = Arc::clone(&self.counts);
            Permit { account, counts }
        })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count @ 2..) = counts.remove(&self.account) {
            counts.insert(self.account, count - 1);
        }
    }
}

/// Limits the blocking threads that work on large messages, so that they leave cores for small requests.
pub(crate) struct Cpu(Arc<Semaphore>);

impl Cpu {
    /// Large work gets half of the cores.
    pub(crate) fn new(cores: usize) -> Self {
        Self(Arc::new(Semaphore::new((cores / 2).max(1))))
    }

    /// Waits, in order of arrival, until work on `bytes` may start. The holder must not wait for memory.
    pub(crate) async fn turn(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        match bytes > LARGE {
            true => Arc::clone(&self.0).acquire_owned().await.ok(),
            false => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn only_large_work_waits_for_a_turn() {
        let cpu = Cpu::new(1);
        let first = cpu.turn(LARGE + 1).now_or_never().expect("a free turn");
        assert!(cpu.turn(LARGE + 1).now_or_never().is_none());
        assert!(cpu.turn(LARGE).now_or_never().is_some());
        drop(first);
        assert!(cpu.turn(LARGE + 1).now_or_never().is_some());
    }

    #[test]
    fn each_account_has_its_own_limit() {
        let limit = Concurrency::new(2);
        let mut permits = vec![limit.permit(1), limit.permit(1), limit.permit(2)];
        assert!(permits.iter().all(Option::is_some) && limit.permit(1).is_none());
        permits.remove(0);
        assert!(limit.permit(1).is_some());
        permits.clear();
        assert!(limit.counts.lock().expect("a lock").is_empty());
    }
}
