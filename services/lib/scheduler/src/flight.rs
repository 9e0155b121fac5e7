//! The recipients of one message that are in an attempt.
//!
//! A recipient stays due in the store until its outcome is settled, so only this record keeps a second task from
//! sending to it again. One task at a time loads the message. It notes the recipients in flight before it reads,
//! and leaves them out. A claim ends only after its `Settle`, so any other recipient's record is current.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio_util::sync::CancellationToken;

/// Shared by all tasks that work on a message.
#[derive(Debug, Default)]
pub struct Flight {
    loading: tokio::sync::Mutex<()>,
    /// By their first recipient.
    attempts: Mutex<BTreeMap<Option<u32>, Attempt>>,
}

#[derive(Debug)]
struct Attempt {
    recipients: Vec<u32>,
    /// A wake-up that may concern these recipients has passed them over.
    was_missed: bool,
    withdrawal: Option<Withdrawal>,
}

/// Ends a remote attempt before its final dot.
#[derive(Debug)]
pub struct Withdrawal {
    /// Cancelled to withdraw the attempt.
    pub token: CancellationToken,
    /// The next hop that the recipients had when they were loaded.
    pub next_hop: String,
}

/// The right to read the message and to claim its recipients.
pub struct Loader<'a> {
    flight: &'a Flight,
    _loading: tokio::sync::MutexGuard<'a, ()>,
    /// The recipients to leave out, whatever the read says about them.
    pub in_flight: BTreeSet<u32>,
}

/// Keeps other tasks away from some recipients until it is dropped.
pub struct Claim<'a> {
    flight: &'a Flight,
    first: Option<u32>,
    is_released: bool,
}

impl Flight {
    /// Waits until no other task loads the message. With `is_news`, the attempts in flight are told to have the
    /// message read again when they end.
    pub async fn load(&self, is_news: bool) -> Loader<'_> {
        let loading = self.loading.lock().await;
        let mut in_flight = BTreeSet::new();
        for attempt in self.lock().values_mut() {
            attempt.was_missed |= is_news;
            in_flight.extend(attempt.recipients.iter().copied());
        }
        Loader {
            flight: self,
            _loading: loading,
            in_flight,
        }
    }

    /// The recipients that remote attempts have claimed.
    pub fn remote_recipients(&self) -> Vec<u32> {
        let attempts = self.lock();
        let remote = attempts.values().filter(|it| it.withdrawal.is_some());
        remote.flat_map(|it| &it.recipients).copied().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Option<u32>, Attempt>> {
        self.attempts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'a> Loader<'a> {
    /// Claims recipients that are not in flight.
    pub fn claim(&self, recipients: &[u32], withdrawal: Option<Withdrawal>) -> Claim<'a> {
        let first = recipients.first().copied();
        let attempt = Attempt {
            recipients: recipients.to_vec(),
            was_missed: false,
            withdrawal,
        };
        self.flight.lock().insert(first, attempt);
        Claim {
            flight: self.flight,
            first,
            is_released: false,
        }
    }

    /// Withdraws the remote attempts that an operator has overtaken. They may otherwise wait for hours at a site.
    /// `is_wanted` gets a recipient, and the next hop that its attempt uses.
    pub fn withdraw_unless(&self, is_wanted: impl Fn(u32, &str) -> bool) {
        for attempt in self.flight.lock().values() {
            if let Some(Withdrawal { token, next_hop }) = &attempt.withdrawal
                && !attempt.recipients.iter().all(|it| is_wanted(*it, next_hop))
            {
                token.cancel();
            }
        }
    }
}

impl Claim<'_> {
    /// Ends the claim. True if the message must be read again, since a wake-up was missed.
    pub fn release(mut self) -> bool {
        self.is_released = true;
        let attempt = self.flight.lock().remove(&self.first);
        attempt.is_some_and(|it| it.was_missed)
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        if !self.is_released {
            self.flight.lock().remove(&self.first);
        }
    }
}
