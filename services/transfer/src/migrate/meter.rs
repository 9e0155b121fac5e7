//! One progress bar for all accounts.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::report::AccountReport;
use crate::output::harmless;
use crate::progress::{Progress, Unit};

/// Counts messages. The total grows as folders are listed.
pub(super) struct Meter {
    progress: Progress,
    accounts: usize,
    accounts_done: AtomicU64,
    found: AtomicU64,
    done: AtomicU64,
}

impl Meter {
    pub(super) fn new(accounts: usize) -> Self {
        let progress = Progress::new(Unit::Messages, 0);
        progress.now(&format!("0/{accounts} accounts"));
        Self {
            progress,
            accounts,
            accounts_done: AtomicU64::new(0),
            found: AtomicU64::new(0),
            done: AtomicU64::new(0),
        }
    }

    pub(super) fn found(&self, messages: usize) {
        self.found.fetch_add(messages as u64, Ordering::Relaxed);
        self.done(0);
    }

    pub(super) fn done(&self, messages: usize) {
        let done = self.done.fetch_add(messages as u64, Ordering::Relaxed) + messages as u64;
        let found = self.found.load(Ordering::Relaxed);
        self.progress.reach(done, found);
    }

    pub(super) fn finished(&self, account: &AccountReport) {
        let done = self.accounts_done.fetch_add(1, Ordering::Relaxed) + 1;
        let count = format!("{done}/{} accounts", self.accounts);
        let outcome = match account.is_complete() {
            true => "done",
            false if account.paused => "paused",
            false => "incomplete",
        };
        let address = harmless(&account.address);
        self.progress
            .line(&format!("{address}: {outcome} ({count})"));
        self.progress.now(&count);
    }

    pub(super) fn paused(&self, address: &str, pause: Duration, why: &str) {
        let line = format!("{address}: pausing for {} s: {why}", pause.as_secs());
        self.progress.line(&harmless(&line));
    }

    pub(super) fn end(&self) {
        self.progress.end();
    }
}
