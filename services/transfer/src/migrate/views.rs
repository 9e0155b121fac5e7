//! Finds the messages that only a virtual folder has, such as the archived mail in Gmail's All Mail.
//!
//! Only the source is compared, so the result does not depend on what could be copied. The fingerprints are
//! kept in the state directory: a repeated run reads only new messages.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::{Deserialize, Serialize};

use super::account::Failure;
use super::fetched::{Items, ROUND};
use super::folders::{Destination, SourceFolder};
use super::server::SourceError;
use super::source::{Selected, Source};
use crate::archive::sink::{DIGESTED, digest};

/// The fingerprints of an account's messages, by source folder.
pub(super) type Fingerprints = BTreeMap<String, FolderPrints>;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct FolderPrints {
    uid_validity: u32,
    /// By UID: a hash of the size, the date and the start. `None` if the source did not send them.
    messages: BTreeMap<u32, Option<u64>>,
}

/// The messages of a virtual folder that no other folder has.
#[derive(Debug)]
pub(super) struct Remainder {
    pub(super) uid_validity: u32,
    pub(super) uids: BTreeSet<u32>,
}

impl Remainder {
    /// Leaves the messages that have arrived since `start` to the next run. They may be on their way through a
    /// folder that was copied before they came, such as INBOX, and would be doubled.
    pub(super) fn end_at(&mut self, start: Selected) {
        if start.uid_validity == self.uid_validity && start.uid_next != 0 {
            self.uids.retain(|uid| *uid < start.uid_next);
        }
    }
}

/// The state of each virtual folder that can be opened, by its name on the source.
pub(super) async fn starts(
    source: &mut Source<'_>,
    folders: &[SourceFolder],
) -> BTreeMap<String, Selected> {
    let mut starts = BTreeMap::new();
    for view in folders.iter().filter(|folder| folder.is_view()) {
        // The comparison reports a failure.
        if let Ok(selected) = source.examine(&view.wire).await {
            starts.insert(view.wire.clone(), selected);
        }
    }
    starts
}

/// How often each fingerprint occurs.
type Counts = HashMap<u64, usize>;

/// The remainder of each virtual folder, by its name on the source. Updates `known`, also if it fails.
///
/// `listed` has the highest UID that the copy of each other folder has seen. A message that has reached a folder
/// since then was not copied with it, and stays in the remainder.
pub(super) async fn remainders(
    source: &mut Source<'_>,
    folders: &[SourceFolder],
    listed: &BTreeMap<String, u32>,
    known: &mut Fingerprints,
) -> Result<BTreeMap<String, Remainder>, Failure> {
    let views = Vec::from_iter(folders.iter().filter(|folder| folder.is_view()));
    // The views come first, so that mail which arrives meanwhile is not taken for archived mail.
    let mut is_empty = true;
    for view in &views {
        let prints = known.entry(view.wire.clone()).or_default();
        prints.update(source, &view.wire).await?;
        is_empty &= prints.messages.is_empty();
    }
    let mut elsewhere = Counts::new();
    for folder in folders {
        let is_own = !matches!(folder.destination, Destination::Ignored(_));
        if is_own && !folder.is_view() && !is_empty {
            let prints = known.entry(folder.wire.clone()).or_default();
            prints.update(source, &folder.wire).await?;
            let highest = listed.get(&folder.wire).copied().unwrap_or(u32::MAX);
            for print in prints.messages.range(..=highest).filter_map(|(_, it)| *it) {
                *elsewhere.entry(print).or_default() += 1;
            }
        }
    }
    let mut found = BTreeMap::new();
    for view in views {
        let remainder = known[&view.wire].remainder(&mut elsewhere);
        found.insert(view.wire.clone(), remainder);
    }
    Ok(found)
}

impl FolderPrints {
    async fn update(&mut self, source: &mut Source<'_>, name: &str) -> Result<(), SourceError> {
        let (selected, listing) = source.select(name).await?;
        if self.uid_validity != selected.uid_validity {
            self.uid_validity = selected.uid_validity;
            self.messages.clear();
        }
        self.messages
            .retain(|uid, print| print.is_some() && listing.contains_key(uid));
        let uids = listing.into_keys();
        let new = Vec::from_iter(uids.filter(|uid| !self.messages.contains_key(uid)));
        let start = Items::Part {
            offset: 0,
            length: DIGESTED as u64,
        };
        for round in new.chunks(ROUND) {
            let described = source.fetch(round, Items::DateAndSize).await?;
            let mut starts = source.fetch(round, start).await?;
            for (uid, answer) in described {
                let print = match (answer, starts.remove(&uid)) {
                    (Ok(facts), Some(Ok(start))) => {
                        let size = facts.size.unwrap_or_default();
                        let (time_ms, _) = facts.date.unwrap_or_default();
                        let start = digest(&start.body.unwrap_or_default());
                        Some(digest(format!("{size} {time_ms} {start}").as_bytes()))
                    }
                    _ => None,
                };
                self.messages.insert(uid, print);
            }
        }
        Ok(())
    }

    /// Takes the messages that are not `elsewhere`, and adds them to it. If only some of several messages with one
    /// fingerprint are elsewhere, it takes them all: they may differ after their start.
    fn remainder(&self, elsewhere: &mut Counts) -> Remainder {
        let mut missing = Counts::new();
        for print in self.messages.values().flatten() {
            *missing.entry(*print).or_default() += 1;
        }
        missing.retain(|print, count| *count > elsewhere.get(print).copied().unwrap_or(0));
        let mut uids = BTreeSet::new();
        for (uid, print) in &self.messages {
            if print.is_none_or(|print| missing.contains_key(&print)) {
                uids.insert(*uid);
            }
        }
        elsewhere.extend(missing);
        Remainder {
            uid_validity: self.uid_validity,
            uids,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn remainder(prints: &[Option<u64>], elsewhere: &mut Counts) -> Vec<u32> {
        let view = FolderPrints {
            uid_validity: 1,
            messages: (1..).zip(prints.iter().copied()).collect(),
        };
        Vec::from_iter(view.remainder(elsewhere).uids)
    }

    #[test]
    fn mail_that_arrives_during_a_run_is_left_to_the_next() {
        for (uid_validity, uid_next, expected) in [(1, 3, 2), (2, 3, 3), (1, 0, 3)] {
            let mut remainder = Remainder {
                uid_validity: 1,
                uids: BTreeSet::from([1, 2, 3]),
            };
            remainder.end_at(Selected {
                uid_validity,
                uid_next,
                exists: 2,
            });
            assert_eq!(remainder.uids.len(), expected);
        }
    }

    #[test]
    fn a_message_is_left_out_only_if_another_folder_certainly_has_it() {
        // 10 has two labels. Both copies of 20 are in folders, but only one of 30.
        let mut elsewhere = Counts::from([(10, 2), (20, 2), (30, 1)]);
        let all = [10, 20, 20, 30, 30, 40].map(Some);
        assert_eq!(remainder(&all, &mut elsewhere), [4, 5, 6]);
        // A later view repeats nothing. An unreadable message is taken, so that the copy names it.
        let flagged = [Some(10), Some(30), Some(40), Some(50), None];
        assert_eq!(remainder(&flagged, &mut elsewhere), [4, 5]);
    }
}
