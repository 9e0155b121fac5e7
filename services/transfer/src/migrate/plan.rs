//! Compares a source folder, its mailbox and the state of the last run.

use std::collections::{BTreeMap, BTreeSet};

use postino_types::FlagSet;

use super::state::Copied;
use crate::archive::sink::Stored;

/// The flags of a source folder's messages, by UID.
pub(super) type Listing = BTreeMap<u32, Vec<String>>;
/// The messages of a mailbox, by UID.
pub(super) type Mailbox = BTreeMap<u32, Stored>;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// Copied earlier and still on the source. The user may have removed the copy since.
    pub(super) known: Vec<Copied>,
    /// Copied earlier, and no longer on the source under that UID.
    pub(super) vanished: Vec<Copied>,
    /// Copied earlier, and gone on both sides.
    pub(super) gone: Vec<Copied>,
    /// Source UIDs without a known copy, ascending.
    pub(super) new: Vec<u32>,
    /// UIDs in the mailbox that are no known copy: new mail, or copies whose state was lost.
    pub(super) unclaimed: Vec<u32>,
}

/// `uid_next` is the mailbox's.
pub(super) fn plan(
    copied: Vec<Copied>,
    source: &Listing,
    mailbox: &Mailbox,
    uid_next: u32,
) -> Plan {
    // After a restore from a backup, a UID may be unused or belong to another message.
    let is_intact = |copy: &Copied| match mailbox.get(&copy.uid) {
        Some(stored) => stored.size == copy.size,
        None => copy.uid < uid_next,
    };
    let intact = copied.into_iter().filter(is_intact);
    let (known, left): (Vec<_>, Vec<_>) =
        intact.partition(|copy| source.contains_key(&copy.source_uid));
    // Without a source UID, the message may still turn up under a new one.
    let (vanished, gone): (Vec<_>, Vec<_>) = left
        .into_iter()
        .partition(|copy| copy.source_uid == 0 || mailbox.contains_key(&copy.uid));
    let sources: BTreeSet<u32> = known.iter().map(|copy| copy.source_uid).collect();
    let copies: BTreeSet<u32> = known.iter().chain(&vanished).map(|copy| copy.uid).collect();
    let (source, mailbox) = (source.keys().copied(), mailbox.keys().copied());
    Plan {
        new: source.filter(|uid| !sources.contains(uid)).collect(),
        unclaimed: mailbox.filter(|uid| !copies.contains(uid)).collect(),
        known,
        vanished,
        gone,
    }
}

/// The flags that Postino can store.
pub(super) fn flag_set(flags: &[String]) -> FlagSet {
    flags.iter().filter_map(|flag| flag.parse().ok()).collect()
}

/// Applies the source's changes since the last run, and keeps those made in Postino.
pub(super) fn merged(last_run: &FlagSet, source: &FlagSet, stored: &FlagSet) -> FlagSet {
    &(stored | &(source - last_run)) - &(last_run - source)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(source_uid: u32, uid: u32) -> Copied {
        Copied {
            source_uid,
            uid,
            size: 10,
            ..Copied::default()
        }
    }

    fn stored(uid: u32, size: u64) -> (u32, Stored) {
        let stored = Stored {
            uid,
            flags: FlagSet::new(),
            size,
            arrived_ms: 0,
        };
        (uid, stored)
    }

    #[test]
    fn every_message_has_one_place_in_the_plan() {
        let copied = vec![
            copy(1, 1),
            // Removed in Postino; on the source; on both.
            copy(2, 2),
            copy(3, 3),
            copy(4, 4),
            // Lost in a restore: the UID was reused, or is not yet assigned.
            copy(5, 5),
            copy(6, 9),
        ];
        let source = [1, 2, 5, 6, 7].map(|uid| (uid, Vec::new())).into();
        let mailbox = [stored(1, 10), stored(3, 10), stored(5, 99), stored(7, 10)].into();
        let expected = Plan {
            known: vec![copy(1, 1), copy(2, 2)],
            vanished: vec![copy(3, 3)],
            gone: vec![copy(4, 4)],
            new: vec![5, 6, 7],
            unclaimed: vec![5, 7],
        };
        assert_eq!(plan(copied, &source, &mailbox, 8), expected);
    }

    #[test]
    fn flag_changes_on_both_sides_survive() {
        let flags = |text: &str| flag_set(&text.split(' ').map(str::to_owned).collect::<Vec<_>>());
        for (last_run, source, stored, expected) in [
            ("", "a", "b", "a b"),
            ("a", "", "a b", "b"),
            ("a", "a", "", ""),
            ("a", "A \\Recent", "a", "a"),
        ] {
            let merged = merged(&flags(last_run), &flags(source), &flags(stored));
            assert_eq!(merged, flags(expected), "{last_run}|{source}|{stored}");
        }
    }
}
