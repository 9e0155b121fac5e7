//! What one run has found on the source, so that no folder expunges the last copy of a message.

use std::collections::{BTreeMap, BTreeSet};

use super::state::{Copied, FolderState};

/// The copies of the messages that an account has on the source.
#[derive(Debug, Default)]
pub(super) struct Claims {
    /// Their UIDs, by mailbox and state key. Two folders share a mailbox if both are virtual, or after a rename on
    /// both sides.
    copies: BTreeMap<u64, BTreeMap<String, BTreeSet<u32>>>,
    /// The stems of the messages that got no copy, because the account remembers an earlier import.
    remembered: BTreeSet<u64>,
    /// The highest UID on the source, by state key.
    highest_uids: BTreeMap<String, u32>,
}

impl Claims {
    /// Records a folder. All messages of `state` are on the source.
    pub(super) fn add(&mut self, state: &FolderState, highest_uid: u32) {
        let folders = self.copies.entry(state.mailbox).or_default();
        let uids = folders.entry(state.folder.clone()).or_default();
        for copy in &state.messages {
            match copy.uid {
                0 => self.remembered.insert(copy.stem()),
                uid => uids.insert(uid),
            };
        }
        self.highest_uids.insert(state.folder.clone(), highest_uid);
    }

    pub(super) fn highest_uids(&self) -> &BTreeMap<String, u32> {
        &self.highest_uids
    }

    /// Whether a message in this folder's mailbox is the copy of another folder's message.
    pub(super) fn is_foreign(&self, state: &FolderState, uid: u32) -> bool {
        let mut folders = self.copies.get(&state.mailbox).into_iter().flatten();
        folders.any(|(key, uids)| *key != state.folder && uids.contains(&uid))
    }

    /// Whether the message of a vanished copy may be on the source without another copy: it has left its folder
    /// during this run, or is in a folder that only remembers it.
    pub(super) fn needs(&self, state: &FolderState, copy: &Copied) -> bool {
        let mut folders = self.copies.get(&state.mailbox).into_iter().flatten();
        folders.any(|(_, uids)| uids.contains(&copy.uid)) || self.remembered.contains(&copy.stem())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(uid: u32, digest: u64) -> Copied {
        Copied {
            uid,
            digest,
            ..Copied::default()
        }
    }

    fn folder(name: &str, mailbox: u64, messages: Vec<Copied>) -> FolderState {
        FolderState {
            folder: name.to_owned(),
            mailbox,
            messages,
            ..FolderState::default()
        }
    }

    #[test]
    fn the_last_copy_of_a_message_on_the_source_is_needed() {
        let a = folder("a", 1, vec![copy(4, 40), copy(0, 50)]);
        let (beside, apart) = (folder("b", 1, Vec::new()), folder("c", 2, Vec::new()));
        let mut claims = Claims::default();
        claims.add(&a, 9);
        let all = [&a, &beside, &apart];
        assert_eq!(all.map(|it| claims.is_foreign(it, 4)), [false, true, false]);
        assert_eq!(
            all.map(|it| claims.needs(it, &copy(4, 40))),
            [true, true, false]
        );
        assert!(claims.needs(&apart, &copy(7, 50)));
    }
}
