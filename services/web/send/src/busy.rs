//! Saves a busy account the `PrepareSend` of most single messages.
//!
//! The commit that accepts a message checks its key and the account's shard, so only suppressions must be
//! read first. An answer is kept only while the account has requests in progress, so a client that sends one
//! request at a time always gets a current one.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use postino_client::DIRECTORY_MEMORY;
use postino_proto::store::v1::{IdempotencyKey, PrepareSendResponse};

/// Slots for recent idempotency keys.
const KEYS: usize = 1 << 16;

/// The accounts that have requests in progress on this listener.
pub(crate) struct Busy {
    accounts: Mutex<HashMap<u64, Account>>,
    /// Four bytes of each recent key's hash. A repetition should not reach ingress, where it counts against
    /// the sending limits before the store refuses it.
    keys: Box<[AtomicU32]>,
}

#[derive(Default)]
struct Account {
    requests: usize,
    /// The latest answer: when it was asked for, and the account's shard if suppression is off.
    answer: Option<(Instant, Option<u32>)>,
}

/// A request in progress.
pub(crate) struct Running<'a> {
    busy: &'a Busy,
    account: u64,
}

impl Busy {
    pub(crate) fn new() -> Self {
        Self {
            accounts: Mutex::default(),
            keys: (0..KEYS).map(|_| AtomicU32::new(0)).collect(),
        }
    }

    pub(crate) fn enter(&self, account: u64) -> Running<'_> {
        self.accounts().entry(account).or_default().requests += 1;
        Running {
            busy: self,
            account,
        }
    }

    /// Records a key. Returns whether it has probably come before.
    pub(crate) fn is_repeated(&self, key: &IdempotencyKey) -> bool {
        let Some(&[a, b, c, d, e, f]) = key.hash.first_chunk::<6>() else {
            return true;
        };
        let slot = &self.keys[usize::from(u16::from_le_bytes([a, b]))];
        let tag = u32::from_le_bytes([c, d, e, f]);
        slot.swap(tag, Ordering::Relaxed) == tag
    }

    fn accounts(&self) -> MutexGuard<'_, HashMap<u64, Account>> {
        self.accounts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Running<'_> {
    /// The account's shard, if suppression was off at most 1 s ago.
    pub(crate) fn shard_without_suppression(&self) -> Option<u32> {
        let (asked, shard) = self.busy.accounts().get(&self.account)?.answer?;
        shard.filter(|_| asked.elapsed() < DIRECTORY_MEMORY)
    }

    /// Keeps an answer, unless a later one is known.
    pub(crate) fn record(&self, asked: Instant, prepared: &PrepareSendResponse) {
        let mut accounts = self.busy.accounts();
        if let Some(account) = accounts.get_mut(&self.account)
            && account.answer.is_none_or(|(known, _)| known <= asked)
        {
            let shard = (!prepared.suppression).then_some(prepared.shard);
            account.answer = Some((asked, shard));
        }
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let mut accounts = self.busy.accounts();
        if let Some(account) = accounts.get_mut(&self.account) {
            account.requests -= 1;
            if account.requests == 0 {
                accounts.remove(&self.account);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn answer(suppression: bool) -> PrepareSendResponse {
        PrepareSendResponse {
            suppression,
            shard: 2,
            ..PrepareSendResponse::default()
        }
    }

    #[test]
    fn only_concurrent_requests_of_one_account_share_an_answer() {
        // In the future, so that the answer does not expire on a slow machine.
        let (busy, asked) = (Busy::new(), Instant::now() + Duration::from_secs(600));
        let first = busy.enter(7);
        first.record(asked, &answer(false));
        assert_eq!(busy.enter(7).shard_without_suppression(), Some(2));
        assert_eq!(busy.enter(8).shard_without_suppression(), None);
        drop(first);
        assert_eq!(busy.enter(7).shard_without_suppression(), None);
        assert!(busy.accounts().is_empty());
    }

    #[test]
    fn an_old_answer_neither_counts_nor_replaces_a_later_one() {
        let (busy, now) = (Busy::new(), Instant::now());
        let running = busy.enter(7);
        let old = now.checked_sub(DIRECTORY_MEMORY).expect("a time");
        running.record(old, &answer(false));
        assert_eq!(running.shard_without_suppression(), None);
        running.record(now + Duration::from_secs(601), &answer(true));
        running.record(now + Duration::from_secs(600), &answer(false));
        assert_eq!(running.shard_without_suppression(), None);
    }

    #[test]
    fn a_repeated_key_is_recognized() {
        let busy = Busy::new();
        let key = |byte: u8| IdempotencyKey {
            hash: vec![byte; 16].into(),
            ..IdempotencyKey::default()
        };
        let repeated = [1, 2, 1].map(|byte| busy.is_repeated(&key(byte)));
        assert_eq!(repeated, [false, false, true]);
    }
}
