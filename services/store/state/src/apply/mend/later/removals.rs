//! Lists the later runs of `postino discovery remove`. Their messages are back in the restored state.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use postino_proto::admin::v1::AuditEvent;
use postino_proto::removal;
use prost::Message as _;

use crate::apply::mend::Finding;

/// The later removals, by id.
#[derive(Debug, Clone, Default)]
pub struct Removals {
    all: BTreeMap<u64, Removal>,
    /// The addresses in the restored state, by account id.
    addresses: BTreeMap<u64, String>,
}

/// The shards' logs are read in any order.
#[derive(Debug, Clone, Default)]
struct Removal {
    /// `None` if it began before the moment.
    command: Option<String>,
    /// The accounts that lost messages.
    accounts: BTreeSet<u64>,
    /// The accounts for which it was undone.
    undone: BTreeSet<u64>,
}

impl Removal {
    fn remaining(&self) -> impl Iterator<Item = &u64> {
        self.accounts.difference(&self.undone)
    }
}

impl Removals {
    /// Takes an encoded event of the audit log.
    pub(super) fn audited(&mut self, event: Bytes) {
        let event = AuditEvent::decode(event).unwrap_or_default();
        if let Some((id, command)) = removal::begun_by(&event) {
            self.all.entry(id).or_default().command = Some(command);
        }
    }

    pub(super) fn removed(&mut self, id: u64, account: u64) {
        self.all.entry(id).or_default().accounts.insert(account);
    }

    pub(super) fn undone(&mut self, id: u64, account: u64) {
        self.all.entry(id).or_default().undone.insert(account);
    }

    /// Call it once all commands are read.
    pub(super) fn name(&mut self, account: u64, address: &str) {
        if self.all.values().any(|it| it.accounts.contains(&account)) {
            self.addresses.insert(account, address.to_owned());
        }
    }

    /// Leaves only the removals that took messages from this account.
    pub fn keep_account(&mut self, address: &str) {
        let addresses = &self.addresses;
        self.all.retain(|_, removal| {
            let mut accounts = removal.remaining();
            accounts.any(|id| addresses.get(id).is_some_and(|it| it == address))
        });
    }

    /// One for each removal that still applies. One that took no message may have quarantined queued copies.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (id, removal) in &self.all {
            if !removal.undone.is_empty() && removal.remaining().next().is_none() {
                continue;
            }
            let advice = match &removal.command {
                Some(command) => format!("to repeat it, run: {command}"),
                None => "postino audit list shows its conditions".to_owned(),
            };
            let what = format!("the messages of removal {id} may be back; {advice}");
            findings.push(Finding::new(0, "", what));
        }
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removal_is_listed_only_where_it_is_not_undone() {
        let mut removals = Removals::default();
        removals.undone(7, 1);
        removals.undone(8, 1);
        for (id, account) in [(7, 1), (7, 2), (8, 1)] {
            removals.removed(id, account);
        }
        removals.name(1, "a@x.test");
        removals.name(2, "b@x.test");
        assert_eq!(removals.findings().len(), 1);
        for (address, listed) in [("a@x.test", 0), ("b@x.test", 1), ("c@x.test", 0)] {
            let mut own = removals.clone();
            own.keep_account(address);
            assert_eq!(own.findings().len(), listed, "{address}");
        }
    }
}
