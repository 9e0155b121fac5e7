//! Recognises source messages that the mailbox has, although the state does not say so: after a crash,
//! an import from files, or a change of the source's UIDVALIDITY.

use std::collections::{BTreeMap, VecDeque};

use super::plan::Mailbox;
use super::state::Copied;
use crate::AdminError;
use crate::archive::sink::{DIGESTED, Sink, digest};

/// Stored messages that no source message has claimed. Each can be claimed once.
#[derive(Debug, Default)]
pub(super) struct Candidates {
    mailbox: u64,
    /// Copies of messages that left the source, by size on the source and digest.
    vanished: BTreeMap<(u64, u64), VecDeque<Copied>>,
    /// The UIDs of messages of unknown origin, by size and digest.
    digested: BTreeMap<(u64, u64), VecDeque<u32>>,
    /// The size and UID of those that have not been read yet, and their INTERNALDATE.
    unread: BTreeMap<(u64, u32), i64>,
}

impl Candidates {
    pub(super) fn new(
        id: u64,
        mailbox: &Mailbox,
        vanished: Vec<Copied>,
        unclaimed: &[u32],
    ) -> Self {
        let unclaimed = unclaimed.iter().filter_map(|uid| mailbox.get(uid));
        let unread = unclaimed.map(|stored| ((stored.size, stored.uid), stored.arrived_ms));
        let mut candidates = Self {
            mailbox: id,
            unread: unread.collect(),
            ..Self::default()
        };
        for copy in vanished {
            let alike = candidates.vanished.entry((copy.source_size, copy.digest));
            alike.or_default().push_back(copy);
        }
        candidates
    }

    pub(super) fn has_size(&self, size: u64) -> bool {
        let (digests, uids) = ((size, 0)..=(size, u64::MAX), (size, 0)..=(size, u32::MAX));
        self.vanished.range(digests.clone()).next().is_some()
            || self.digested.range(digests).next().is_some()
            || self.unread.range(uids).next().is_some()
    }

    /// Claims the message with this UID, size and date. For mailboxes that have the source's UIDVALIDITY.
    pub(super) async fn claim_uid(
        &mut self,
        sink: &Sink,
        uid: u32,
        size: u64,
        arrived_ms: i64,
    ) -> Result<Option<Copied>, AdminError> {
        let stored_ms = self.unread.get(&(size, uid));
        if stored_ms.map(|ms| ms.div_euclid(1000)) != Some(arrived_ms.div_euclid(1000)) {
            return Ok(None);
        }
        self.unread.remove(&(size, uid));
        let digest = self.read(sink, uid, size).await?;
        Ok(digest.map(|digest| adopted(uid, size, digest)))
    }

    /// Claims a message with this size and digest.
    pub(super) async fn claim(
        &mut self,
        sink: &Sink,
        size: u64,
        digest: u64,
    ) -> Result<Option<Copied>, AdminError> {
        let key = (size, digest);
        if let Some(copy) = self.vanished.get_mut(&key).and_then(VecDeque::pop_front) {
            return Ok(Some(copy));
        }
        let alike = self.unread.range((size, 0)..=(size, u32::MAX));
        for uid in alike.map(|((_, uid), _)| *uid).collect::<Vec<_>>() {
            self.unread.remove(&(size, uid));
            if let Some(found) = self.read(sink, uid, size).await? {
                let uids = self.digested.entry((size, found));
                uids.or_default().push_back(uid);
            }
        }
        let uid = self.digested.get_mut(&key).and_then(VecDeque::pop_front);
        Ok(uid.map(|uid| adopted(uid, size, digest)))
    }

    /// Takes the unclaimed copies of messages that left the source.
    pub(super) fn take_vanished(&mut self) -> Vec<Copied> {
        let vanished = std::mem::take(&mut self.vanished);
        vanished.into_values().flatten().collect()
    }

    async fn read(&self, sink: &Sink, uid: u32, size: u64) -> Result<Option<u64>, AdminError> {
        let start = sink.read_start(self.mailbox, uid, size.min(DIGESTED as u64));
        Ok(start.await?.map(|start| digest(&start)))
    }
}

/// No earlier flags are known, so the source's are added and none is removed.
fn adopted(uid: u32, size: u64, digest: u64) -> Copied {
    Copied {
        uid,
        size,
        digest,
        ..Copied::default()
    }
}
