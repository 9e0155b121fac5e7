//! `ifInState`, `oldState` and `newState` of a `/set` that makes several writes.

use postino_jmap::MethodError;
use postino_jmap::set::{Set, SetResponse};
use serde_json::Value;

use super::Index;

/// The mod-sequences before and after the writes so far.
pub(crate) struct Transition {
    old: u64,
    new: u64,
    /// Whether the next write must find the account at `old`.
    is_guarded: bool,
    /// Whether nothing else has changed from `old` to `new`.
    is_exact: bool,
    /// The index's mod-sequence and state before the writes. A delegate's state may name an earlier one.
    start: (u64, String),
    suffix: String,
}

impl Transition {
    /// Checks `ifInState`.
    pub(crate) fn begin(index: &Index, set: &Set) -> Result<Self, MethodError> {
        set.check_state(&index.state())?;
        Ok(Self {
            old: index.mod_seq,
            new: index.mod_seq,
            is_guarded: set.if_in_state.is_some(),
            is_exact: true,
            start: (index.mod_seq, index.state()),
            suffix: index.state_suffix(),
        })
    }

    /// The condition of the next write.
    pub(crate) fn if_mod_seq(&self) -> Option<u64> {
        self.is_guarded.then_some(self.old)
    }

    /// Records the answer to a write, which the store has not made if its condition failed.
    pub(crate) fn record(&mut self, previous: u64, mod_seq: u64) -> Result<(), MethodError> {
        if self.is_guarded && previous != self.old {
            return Err(MethodError::new("stateMismatch"));
        }
        self.record_done(previous, mod_seq);
        Ok(())
    }

    /// Records a write that the store has made.
    pub(crate) fn record_done(&mut self, previous: u64, mod_seq: u64) {
        self.is_guarded = false;
        match self.old == self.new {
            true => self.old = previous,
            false => self.is_exact &= previous == self.new,
        }
        self.new = mod_seq;
    }

    /// Records writes that have created these emails, and are in `index`.
    pub(crate) fn record_created(&mut self, index: &Index, created: &[u64]) {
        let mut changed = index.emails().filter(|email| email.mod_seq > self.new);
        self.is_exact &= changed.all(|email| created.contains(&email.id))
            && index.gone().all(|gone| gone.mod_seq <= self.new);
        self.is_guarded = false;
        self.new = index.mod_seq;
    }

    /// The response. A client that has `oldState` may skip to `newState`, so it is null if others wrote
    /// in between.
    pub(crate) fn finish(self, response: SetResponse) -> Value {
        let state = |mod_seq| match mod_seq == self.start.0 {
            true => self.start.1.clone(),
            false => format!("{mod_seq}{}", self.suffix),
        };
        let mut response = response.finish(&state(self.old), &state(self.new));
        if !self.is_exact {
            response["oldState"] = Value::Null;
        }
        response
    }
}
