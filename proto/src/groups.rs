//! Groups as recipients, and their sender policies.

use crate::mail::v1::{LocalTarget, Recipient};
use crate::store::v1::{GroupEntry, GroupSenders};

/// The most members that one `AddGroup` or `ChangeGroup` adds and removes.
pub const MAX_CHANGES: usize = 5_000;
/// The most direct members of a group.
pub const MAX_MEMBERS: u64 = 200_000;

impl Recipient {
    /// The group's id, if the recipient is a group.
    pub fn group(&self) -> Option<u64> {
        self.local.filter(|it| it.shard == 0).map(|it| it.account)
    }
}

impl GroupEntry {
    /// The group as the target of a recipient.
    pub fn target(&self) -> LocalTarget {
        LocalTarget {
            account: self.id,
            shard: 0,
        }
    }

    /// Whether the group takes mail from `sender`: the ids of the authenticated account and of its
    /// groups, or none without authentication.
    pub fn admits(&self, sender: &[u64]) -> bool {
        let is_named = || self.named_senders.iter().any(|id| sender.contains(id));
        match self.senders() {
            GroupSenders::Anyone => true,
            GroupSenders::Internal | GroupSenders::Unspecified => !sender.is_empty(),
            GroupSenders::Members => sender.contains(&self.id) || is_named(),
            GroupSenders::Named => is_named(),
        }
    }
}
