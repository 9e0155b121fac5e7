//! Shares of a budget: what one account may have under way at once, so that the others find room
//! while it is busy.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Accounts that are known before those are forgotten that have nothing under way.
const SWEEP: usize = 1024;

/// The shares of all accounts, each of the same size.
pub struct Shares {
    size: u32,
    accounts: Mutex<Accounts>,
}

struct Accounts {
    /// Nobody holds the share of an account that has nothing under way.
    known: HashMap<u64, Weak<Semaphore>>,
    sweep_at: usize,
}

impl Shares {
    /// Shares of so many octets.
    pub fn new(size: usize) -> Self {
        Self {
            size: u32::try_from(size).unwrap_or(u32::MAX),
            accounts: Mutex::new(Accounts {
                known: HashMap::new(),
                sweep_at: SWEEP,
            }),
        }
    }

    /// Takes octets of an account's share until the permit is dropped; `None` if too many are in
    /// use. What is larger than a share takes all of it.
    pub(crate) fn try_take(&self, account: u64, octets: usize) -> Option<OwnedSemaphorePermit> {
        let share = self.share(account);
        share.try_acquire_many_owned(self.permits(octets)).ok()
    }

    /// The same, but waits for them.
    pub async fn take(&self, account: u64, octets: usize) -> Option<OwnedSemaphorePermit> {
        let share = self.share(account);
        share.acquire_many_owned(self.permits(octets)).await.ok()
    }

    fn permits(&self, octets: usize) -> u32 {
        u32::try_from(octets).unwrap_or(u32::MAX).min(self.size)
    }

    fn share(&self, account: u64) -> Arc<Semaphore> {
        let mut accounts = self.accounts.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(share) = accounts.known.get(&account).and_then(Weak::upgrade) {
            return share;
        }
        if accounts.known.len() >= accounts.sweep_at {
            accounts.known.retain(|_, share| share.strong_count() > 0);
            accounts.sweep_at = SWEEP.max(accounts.known.len() * 2);
        }
        let share = Arc::new(Semaphore::new(self.size as usize));
        accounts.known.insert(account, Arc::downgrade(&share));
        share
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_account_leaves_room_for_the_others() {
        let shares = Shares::new(100);
        let first = shares.try_take(1, 60).expect("free");
        assert!(shares.try_take(1, 60).is_none());
        let _other = shares.try_take(2, 60).expect("a share of its own");
        drop(first);
        let all = shares.try_take(1, 1000).expect("what is larger takes all");
        assert!(shares.try_take(1, 1).is_none());
        drop(all);
        assert!(shares.try_take(1, 1).is_some());
    }

    #[test]
    fn accounts_with_nothing_under_way_are_forgotten() {
        let shares = Shares::new(100);
        let kept = shares.try_take(0, 100).expect("free");
        for account in 1..5000 {
            assert!(shares.try_take(account, 1).is_some());
        }
        assert!(shares.accounts.lock().expect("no panic").known.len() <= SWEEP);
        assert!(shares.try_take(0, 1).is_none());
        drop(kept);
    }
}
