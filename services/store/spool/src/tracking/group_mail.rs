//! Mail for the groups of a searched recipient. Until a group is expanded, no event names its members.

use std::collections::HashSet;

use postino_proto::admin::v1::SearchHistoryRequest;
use postino_proto::store::v1::{TrackingEvent, TrackingKind};

use super::terms::{self, Wanted};

/// Finds the messages that have stopped at one of some groups.
pub(super) struct GroupMail {
    groups: Vec<u64>,
    /// The conditions other than the recipient.
    others: Wanted,
    /// Messages that have gone on to the members, whose own events a search finds.
    expanded: HashSet<String>,
}

impl GroupMail {
    pub(super) fn new(search: &SearchHistoryRequest, groups: &[String]) -> Self {
        Self {
            groups: Vec::from_iter(groups.iter().map(|it| terms::of_recipient(it))),
            others: Wanted::new(&SearchHistoryRequest {
                to: String::new(),
                ..search.clone()
            }),
            expanded: HashSet::new(),
        }
    }

    /// For each group, the terms that an event of its mail has.
    pub(super) fn terms(&self) -> Vec<Vec<u64>> {
        let of_group = |group: &u64| [vec![*group], self.others.terms()].concat();
        self.groups.iter().map(of_group).collect()
    }

    /// Whether a batch with this index may have an event of such a message.
    pub(super) fn may_be_in(&self, index: &[u8]) -> bool {
        self.groups.iter().any(|it| terms::has(index, *it)) && self.others.may_be_in(index)
    }

    /// Whether the event is a hit. Events must come latest first.
    pub(super) fn takes(&mut self, event: &TrackingEvent) -> bool {
        if self.groups.is_empty() {
            return false;
        }
        let mut named = event.recipients.iter().chain(event.targets());
        if !named.any(|to| self.groups.contains(&terms::of_recipient(to)))
            || !self.others.matches(event)
        {
            return false;
        }
        match event.kind() {
            TrackingKind::Delivered => {
                self.expanded.insert(event.queue_id.clone());
                false
            }
            _ => !self.expanded.contains(&event.queue_id),
        }
    }
}
