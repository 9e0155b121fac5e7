//! A group is one target, and only if its policy admits the sender. Every path to a group ends here:
//! `RCPT`, aliases, forwarding, redirects and outer groups.

use postino_proto::store::v1::{GroupEntry, GroupSenders};
use postino_types::{EnhancedStatus, Reply};

use super::{Expansion, Open};

impl Expansion<'_> {
    /// Sets the ids of the authenticated sender and of its groups.
    pub(crate) fn set_sender(&mut self, principals: Vec<u64>) {
        self.sender = principals;
    }

    pub(super) fn group(&mut self, open: &Open, group: &GroupEntry) {
        // Without forwarding, the expansion checks a sender address and delivers nothing.
        if let Some(reply) = refusal(group, &self.sender).filter(|_| self.follows_forwarding) {
            self.group_refusal = Some(reply);
        } else if let Some(first) = self.accounts.get(&group.id) {
            self.reach.link(open.address.folded(), first.clone());
        } else {
            self.accounts.insert(group.id, open.address.folded());
            self.target(&open.address, Some(group.target()));
        }
    }
}

fn refusal(group: &GroupEntry, sender: &[u64]) -> Option<Reply> {
    if group.admits(sender) {
        let empty = || {
            Reply::new(
                550,
                EnhancedStatus::permanent(2, 4),
                "the group has no members",
            )
        };
        return (group.members == 0).then(empty);
    }
    let text = match group.senders() {
        _ if sender.is_empty() => "this group accepts mail from authenticated senders only",
        GroupSenders::Members => "this group accepts mail from its members only",
        _ => "you may not send to this group",
    };
    Some(Reply::new(550, EnhancedStatus::permanent(7, 1), text))
}
