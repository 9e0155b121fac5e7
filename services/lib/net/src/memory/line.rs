//! The requests that hold memory of one pool, and the order in which the waiting ones get it.
//!
//! Accounts take turns. A request whose account has used its share is skipped. Any other request
//! that does not fit stops the line, so that smaller ones cannot starve it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use tokio::sync::oneshot;

/// A waiter's position. Requests that already hold memory come first, the largest in front.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket {
    held: Reverse<usize>,
    turn: u64,
    arrival: u64,
}

#[derive(Debug)]
struct Waiter {
    account: u64,
    held: usize,
    more: usize,
    granted: oneshot::Sender<()>,
}

/// All sizes are in bytes.
#[derive(Debug, Default)]
pub(super) struct Line {
    reserved: usize,
    accounts: HashMap<u64, usize>,
    waiting: BTreeMap<Ticket, Waiter>,
    /// The latest turn that was served.
    turn: u64,
    arrivals: u64,
    /// Whether a request waits because the pool is full, rather than its account's share.
    is_full: bool,
}

/// What requests may reserve together. An eighth stays free for APPEND, which does not wait.
fn limit(size: usize) -> usize {
    size - size / 8
}

/// The most that one request counts as. Only one such request fits at a time.
pub(super) fn largest(size: usize) -> usize {
    limit(size) / 4 * 3
}

impl Line {
    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Whether memory that this account holds delays a request.
    pub(super) fn waits_for(&self, account: u64) -> bool {
        self.is_full || self.waiting.values().any(|it| it.account == account)
    }

    /// Adds a request that holds `held`, and needs `more`.
    pub(super) fn join(
        &mut self,
        account: u64,
        held: usize,
        more: usize,
    ) -> (Ticket, oneshot::Receiver<()>) {
        let own = self.waiting.iter().filter(|(_, it)| it.account == account);
        let last = own.map(|(ticket, _)| ticket.turn).max().unwrap_or(0);
        self.arrivals += 1;
        let ticket = Ticket {
            held: Reverse(held),
            turn: last.max(self.turn) + 1,
            arrival: self.arrivals,
        };
        let (granted, grant) = oneshot::channel();
        let waiter = Waiter {
            account,
            held,
            more,
            granted,
        };
        self.waiting.insert(ticket, waiter);
        (ticket, grant)
    }

    /// Removes a waiter. False if it has already got its memory.
    pub(super) fn leave(&mut self, ticket: Ticket) -> bool {
        self.waiting.remove(&ticket).is_some()
    }

    /// Records that a request now holds `new` instead of `old`.
    pub(super) fn resize(&mut self, account: u64, old: usize, new: usize) {
        self.reserved = self.reserved + new - old;
        match self.held_by(account) + new - old {
            0 => self.accounts.remove(&account),
            held => self.accounts.insert(account, held),
        };
    }

    /// Serves the next request from a pool of `size` that has `free` left. Returns what it got.
    pub(super) fn serve(&mut self, size: usize, free: usize) -> Option<usize> {
        self.is_full = false;
        let share = limit(size) / 2;
        let (&ticket, next) = self.waiting.iter().find(|(_, it)| {
            let held = self.held_by(it.account);
            held + it.more <= share || held == self.held_while_waiting(Some(it.account))
        })?;
        let fits = next.more <= free && self.reserved + next.more <= limit(size);
        // If every holder waits, none will free anything. The first then exceeds the limit, alone.
        let is_deadlock = next.held > 0 && self.reserved == self.held_while_waiting(None);
        if !(fits || is_deadlock) {
            self.is_full = true;
            return None;
        }
        let next = self.waiting.remove(&ticket)?;
        self.turn = self.turn.max(ticket.turn);
        self.resize(next.account, 0, next.more);
        // A request that is being cancelled learns of its memory from `leave`.
        let _ = next.granted.send(());
        Some(next.more)
    }

    fn held_by(&self, account: u64) -> usize {
        self.accounts.get(&account).copied().unwrap_or(0)
    }

    /// What the waiting requests hold: those of one account, or all.
    fn held_while_waiting(&self, account: Option<u64>) -> usize {
        let holders = self.waiting.values().take_while(|it| it.held > 0);
        holders
            .filter(|it| account.is_none_or(|account| it.account == account))
            .map(|it| it.held)
            .sum()
    }
}
