//! The part of a timeline that concerns the recipient of `postino trace --to`.

use std::collections::HashSet;

use postino_proto::admin::v1::Timeline;
use postino_proto::outcome::Outcome;
use postino_store::finds_recipient;

/// A timeline without the recipients that were not searched for.
pub(super) struct Focus {
    pub(super) timeline: Timeline,
    /// The outcomes of the recipients that are left out.
    pub(super) others: Vec<Outcome>,
    /// The addresses that stay, in lower case.
    shown: HashSet<String>,
}

impl Focus {
    /// `None` if `to` finds all recipients, or none: a message that has stopped at a group names no members.
    pub(super) fn new(whole: &Timeline, to: &str) -> Option<Self> {
        let mut focus = Self {
            timeline: whole.clone(),
            others: Vec::new(),
            shown: found(whole, to),
        };
        let is_shown = |address: &str| focus.shown.contains(&address.to_lowercase());
        focus.timeline.stopped.retain(|one| is_shown(&one.address));
        focus.timeline.events.retain_mut(|event| {
            event.aliases.retain_mut(|alias| {
                alias.targets.retain(|target| is_shown(target));
                !alias.targets.is_empty()
            });
            let (aliases, had_recipients) = (&event.aliases, !event.recipients.is_empty());
            event.recipients.retain(|address| {
                is_shown(address) || aliases.iter().any(|alias| alias.recipient == *address)
            });
            !had_recipients || !event.recipients.is_empty()
        });
        let kept = focus.timeline.outcomes();
        let kept: HashSet<String> = kept.iter().map(|(to, _)| to.to_lowercase()).collect();
        let mut others = whole.outcomes();
        others.retain(|(to, _)| !kept.contains(&to.to_lowercase()));
        focus.others = others.into_iter().map(|(_, outcome)| outcome).collect();
        (!kept.is_empty() && !focus.others.is_empty()).then_some(focus)
    }

    /// Whether the search has asked for this recipient.
    pub(super) fn shows(&self, address: &str) -> bool {
        self.shown.contains(&address.to_lowercase())
    }
}

/// The addresses that `to` finds, and the targets of the aliases and groups that it finds. In lower case.
fn found(timeline: &Timeline, to: &str) -> HashSet<String> {
    // Each address, with the address in RCPT that has led to it.
    let mut pairs: Vec<(&String, &String)> = Vec::new();
    for event in &timeline.events {
        pairs.extend(
            event
                .recipients
                .iter()
                .map(|it| (it, &event.original_recipient)),
        );
        for alias in &event.aliases {
            pairs.extend(alias.targets.iter().map(|it| (it, &alias.recipient)));
        }
    }
    pairs.extend(
        timeline
            .stopped
            .iter()
            .map(|it| (&it.address, &it.original)),
    );
    let finds = |address: &str| !address.is_empty() && finds_recipient(to, address);
    pairs.retain(|(address, original)| finds(address) || finds(original));
    pairs
        .iter()
        .map(|(address, _)| address.to_lowercase())
        .collect()
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::{RecipientTargets, TrackingEvent, TrackingKind};

    use super::super::fixture::{GROUP, members};
    use super::super::selection::totals;
    use super::*;

    #[test]
    fn one_member_is_shown_and_the_others_are_counted() {
        let whole = members(500);
        let focus = Focus::new(&whole, "M250@a.test").expect("a focus");
        assert_eq!(focus.timeline.outcomes(), [("m250@a.test", Outcome::Inbox)]);
        assert_eq!(focus.timeline.events.len(), 2);
        assert_eq!(totals(focus.others), "2 deferred, 497 delivered");
        for to in ["", GROUP, "a.test", "nobody@a.test"] {
            assert!(Focus::new(&whole, to).is_none(), "{to}");
        }
    }

    #[test]
    fn a_subaddress_is_shown_with_the_alias_that_leads_to_it() {
        let accepted = TrackingEvent {
            kind: TrackingKind::Accepted.into(),
            recipients: vec!["info@a.test".into(), "x@far.test".into()],
            aliases: vec![RecipientTargets {
                recipient: "info@a.test".into(),
                targets: vec!["bob+info@a.test".into(), "carol@a.test".into()],
            }],
            ..TrackingEvent::default()
        };
        let whole = Timeline {
            events: vec![accepted],
            ..Timeline::default()
        };
        let focus = Focus::new(&whole, "bob@a.test").expect("a focus");
        let event = &focus.timeline.events[0];
        assert_eq!(event.recipients, ["info@a.test"]);
        assert_eq!(event.aliases[0].targets, ["bob+info@a.test"]);
        assert_eq!(focus.others, [Outcome::Queued]);
    }
}
