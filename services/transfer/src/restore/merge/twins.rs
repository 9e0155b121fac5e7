//! Pairs the recipients of a message that both clusters have.
//!
//! A release adds recipients: a group's members in its pages, and archives in the released child. Each cluster
//! gives those messages its own id. Two of them are twins if their ids differ only in the time. Twins have the same
//! recipients in the same order, because `queue/src/derived/ids.rs` derives the id from them. Other added recipients
//! cannot be paired, so they keep both copies.

use std::collections::BTreeSet;

use postino_proto::child::ChildKind;
use postino_proto::store::v1::RecipientState;
use postino_types::QueueId;

use super::compare::{Recipient, Route, States, child, is_pending, page};

/// The recipients of one message and of its twins.
#[derive(Default)]
pub(super) struct Pairs<'a> {
    /// Each recipient's route on the former primary, and here.
    pub(super) routes: Vec<(Route<'a>, Route<'a>)>,
    /// Both clusters may deliver to a recipient that is not in `routes`.
    pub(super) is_incomplete: bool,
}

/// Whether a recipient of message `id` has led to a message whose id depends on the time of a release.
pub(super) fn has_fork(id: QueueId, state: &RecipientState) -> bool {
    child(state).is_some_and(|it| it.0 == ChildKind::Released)
        || page(state).is_some_and(|it| it.unix_millis() != id.unix_millis())
        || is_partly_expanded(state)
}

/// Whether a released group has some of its pages. Its state does not name them all.
fn is_partly_expanded(state: &RecipientState) -> bool {
    is_pending(state) && state.released_ms != 0 && !state.expanded_to.is_empty()
}

/// The children on a route, and the page at its end.
fn copies(route: &Route<'_>) -> Vec<QueueId> {
    let children = route.children.iter().map(|it| it.0);
    children.chain(route.state.and_then(page)).collect()
}

impl<'a> Pairs<'a> {
    /// `saved` and `own` have the states of the two clusters. `delivered` has the recipients that got a later
    /// message on the former primary, of which some have no state.
    pub(super) fn of(
        id: QueueId,
        saved: &'a States,
        delivered: &BTreeSet<Recipient>,
        own: &'a States,
    ) -> Self {
        let recipients = |id: QueueId| -> BTreeSet<Recipient> {
            let states = saved.get(&id).into_iter().flatten();
            let filed = delivered.range((id, 0)..=(id, u32::MAX)).copied();
            states.map(|it| (id, it.recipient)).chain(filed).collect()
        };
        let (mut open, mut paired) = (Vec::new(), BTreeSet::<Recipient>::new());
        for start in recipients(id) {
            let there = Route::follow(saved, start);
            paired.extend(&there.children);
            open.push((there, Route::follow(own, start)));
        }
        let (mut pairs, mut visited) = (Self::default(), BTreeSet::new());
        while let Some((there, here)) = open.pop() {
            let (mut theirs, ours) = (copies(&there), copies(&here));
            // A message that both clusters have is compared by itself.
            if theirs.iter().any(|it| ours.contains(it)) {
                theirs.clear();
            }
            let last_page = there.state.and_then(page).filter(|_| !theirs.is_empty());
            if ours.is_empty() {
                theirs.clear();
                pairs.is_incomplete |= last_page.is_some() && here.is_released;
            } else if let Some(last_page) = last_page {
                // Each earlier page counts as an attempt.
                pairs.is_incomplete |= there.state.is_some_and(|it| it.attempts > 1)
                    || !ours.iter().any(|it| it.has_same_facts(last_page));
            }
            pairs.is_incomplete |=
                here.state.is_some() && there.state.is_some_and(is_partly_expanded);
            for copy in theirs.into_iter().filter(|it| visited.insert(*it)) {
                let twin = ours.iter().find(|it| it.has_same_facts(copy));
                for added in recipients(copy) {
                    match twin {
                        _ if paired.contains(&added) => {}
                        Some(&twin) => {
                            let branch = there.branch(saved, added);
                            paired.extend(&branch.children);
                            open.push((branch, here.branch(own, (twin, added.1))));
                        }
                        None => pairs.is_incomplete = true,
                    }
                }
            }
            pairs.routes.push((there, here));
        }
        pairs
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::legacy::GROUP_EXPANDED;
    use postino_proto::store::v1::RecipientStatus;
    use postino_types::ShardId;

    use super::super::compare::{Action, decide};
    use super::*;

    fn parent() -> QueueId {
        QueueId::mint(ShardId::new(1), 1_000, 7).unwrap()
    }

    fn derived(from: QueueId, released_ms: u64, targets: &str) -> QueueId {
        let id = from.derive(from.shard(), released_ms, &[targets.to_owned()]);
        id.unwrap()
    }

    fn passed_on(recipient: u32, text: &str, to: QueueId) -> RecipientState {
        RecipientState {
            recipient,
            status: RecipientStatus::Delivered.into(),
            attempts: 1,
            last_reply: format!("250 2.0.0 {text}{to}"),
            ..RecipientState::default()
        }
    }

    /// The former primary's copies that are skipped, and whether the message is listed.
    fn merged(saved: &States, delivered: &[Recipient], own: &States) -> (Vec<Recipient>, bool) {
        let delivered: BTreeSet<_> = delivered.iter().copied().collect();
        let pairs = Pairs::of(parent(), saved, &delivered, own);
        let mut skipped = Vec::new();
        for (there, here) in &pairs.routes {
            if decide(there, here) == Some(Action::Skip) {
                skipped.push(there.last);
            }
        }
        skipped.sort_unstable();
        (skipped, pairs.is_incomplete)
    }

    #[test]
    fn a_member_gets_one_copy_of_twin_pages_and_other_pages_are_listed() {
        let cluster = |released_ms: u64, members: &str| {
            let id = derived(parent(), released_ms, members);
            let group = passed_on(0, &format!("{GROUP_EXPANDED}; queued as "), id);
            (States::from([(parent(), vec![group])]), id)
        };
        let (mut saved, old) = cluster(2_000, "a b");
        let (mut own, new) = cluster(3_000, "a b");
        let delivered = [(old, 0), (old, 1)];
        assert!(has_fork(parent(), &saved[&parent()][0]));
        assert_eq!(merged(&saved, &delivered, &saved), (vec![], false));
        assert_eq!(
            merged(&saved, &delivered, &own),
            (delivered.to_vec(), false)
        );
        let (changed, _) = cluster(3_000, "b c");
        assert_eq!(merged(&saved, &delivered, &changed), (vec![], true));

        // A member that has no copy here gets the former primary's.
        let bounced = RecipientState {
            status: RecipientStatus::Bounced.into(),
            ..RecipientState::default()
        };
        own.insert(new, vec![bounced]);
        assert_eq!(merged(&saved, &delivered, &own), (vec![(old, 1)], false));
        // The group has had an earlier page.
        saved.get_mut(&parent()).unwrap()[0].attempts = 2;
        assert_eq!(merged(&saved, &delivered, &own), (vec![(old, 1)], true));
    }

    #[test]
    fn an_archive_gets_one_report_of_twin_releases_and_other_reports_are_listed() {
        let cluster = |released_ms: u64, targets: &str| {
            let id = derived(parent(), released_ms, targets);
            let report = derived(id, 0, "archive");
            let states = States::from([
                (parent(), vec![passed_on(0, ChildKind::Released.text(), id)]),
                (id, vec![passed_on(1, ChildKind::Journal.text(), report)]),
            ]);
            (states, BTreeSet::from([(id, 0), (report, 0)]), id)
        };
        let (saved, delivered, old) = cluster(2_000, "a archive");
        let delivered = Vec::from_iter(delivered);
        let (own, ..) = cluster(3_000, "a archive");
        assert_eq!(merged(&saved, &delivered, &own), (delivered.clone(), false));
        let (own, ..) = cluster(3_000, "a another");
        assert_eq!(merged(&saved, &delivered, &own), (vec![(old, 0)], true));
    }
}
