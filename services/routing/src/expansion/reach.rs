//! Which addresses of an expansion lead to a target. Addresses are folded.

use std::collections::{HashMap, HashSet};

/// The links between the addresses of one expansion.
#[derive(Debug, Default)]
pub(super) struct Reach {
    /// For an address that reaches no target yet, the addresses that lead to it.
    sources: HashMap<String, Vec<String>>,
    reaching: HashSet<String>,
}

impl Reach {
    /// Records that mail for `from` goes to `to`.
    pub(super) fn link(&mut self, from: String, to: String) {
        match self.reaching.contains(&to) {
            true => self.mark(from),
            false => self.sources.entry(to).or_default().push(from),
        }
    }

    /// Records that an address reaches a target, and so does every address that leads to it.
    pub(super) fn mark(&mut self, address: String) {
        let mut pending = vec![address];
        while let Some(address) = pending.pop() {
            pending.extend(self.sources.remove(&address).unwrap_or_default());
            self.reaching.insert(address);
        }
    }

    pub(super) fn has_target(&self, address: &str) -> bool {
        self.reaching.contains(address)
    }
}
