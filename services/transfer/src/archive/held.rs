//! The messages that a mailbox had before an import or a restore, which are not stored a second time.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Seek};
use std::ops::RangeInclusive;

use futures::future::try_join_all;
use futures::{Stream, StreamExt};
use postino_proto::store::v1::{BodyChunk, MailboxState};
use tonic::Status;

use super::account::{MailAccount, unless_lost};
use crate::AdminError;

/// How many stored messages are read at once.
const READS: usize = 32;

type Digest = [u8; blake3::OUT_LEN];

/// The messages of a mailbox; none of one that was not there.
#[derive(Debug, Default)]
pub(super) struct Held {
    mailbox: u64,
    uid_next: u32,
    /// Of each that has not been read: its size, when it arrived, and its UID.
    messages: BTreeSet<(u64, i64, u32)>,
    /// The digests of those that have been read, under the same key.
    digests: BTreeMap<(u64, i64, u32), Digest>,
    /// Their arrivals and UIDs by size and digest.
    digested: BTreeSet<((u64, Digest), i64, u32)>,
    /// The arrival of each UID.
    arrivals: BTreeMap<u32, i64>,
}

/// The stored messages that a message is compared with.
pub(super) struct Among {
    arrived_ms: RangeInclusive<i64>,
    uids: RangeInclusive<u32>,
}

impl Among {
    pub(super) fn arrived_at(time_ms: i64) -> Self {
        Self {
            arrived_ms: time_ms..=time_ms,
            uids: 0..=u32::MAX,
        }
    }
}

impl Held {
    /// Those that were there when the mailbox was in this state.
    pub(super) async fn of(
        account: &MailAccount,
        state: &MailboxState,
    ) -> Result<Self, AdminError> {
        let mut held = Self {
            mailbox: state.mailbox,
            uid_next: state.uid_next,
            ..Self::default()
        };
        let mut pages = account.messages(state.mailbox).await?;
        while let Some(page) = pages.next().await {
            for row in page?.messages {
                if held.had(row.uid) {
                    let message = (row.size, row.internal_date_ms, row.uid);
                    held.messages.insert(message);
                    held.arrivals.insert(row.uid, row.internal_date_ms);
                }
            }
        }
        Ok(held)
    }

    /// Whether a message with this UID was there, though it may have gone since.
    pub(super) fn had(&self, uid: u32) -> bool {
        uid < self.uid_next
    }

    /// The UIDs and sizes of those that have not been taken, by arrival time.
    pub(super) fn by_arrival(&self) -> BTreeMap<i64, Vec<(u32, u64)>> {
        let mut found = BTreeMap::<i64, Vec<_>>::new();
        for &(size, arrived_ms, uid) in self.messages.iter().chain(self.digests.keys()) {
            found.entry(arrived_ms).or_default().push((uid, size));
        }
        found
    }

    /// Whether the message with this UID has this size and date. It is then taken.
    pub(super) fn take_uid(&mut self, arrived_ms: i64, size: u64, uid: u32) -> bool {
        self.messages.remove(&(size, arrived_ms, uid))
            || self
                .digests
                .remove(&(size, arrived_ms, uid))
                .is_some_and(|digest| self.digested.remove(&((size, digest), arrived_ms, uid)))
    }

    /// The message with this UID, whenever it arrived.
    pub(super) fn at_uid(&self, uid: u32) -> Option<Among> {
        let arrived_ms = *self.arrivals.get(&uid)?;
        Some(Among {
            arrived_ms: arrived_ms..=arrived_ms,
            uids: uid..=uid,
        })
    }

    /// The messages from this UID on, whenever they arrived.
    pub(super) fn since_uid(&self, first: u32) -> Option<Among> {
        self.had(first).then_some(Among {
            arrived_ms: i64::MIN..=i64::MAX,
            uids: first..=u32::MAX,
        })
    }

    /// Whether one of these messages has these octets. It stands for one: the next of the same needs another.
    /// Each stored message is read at most once.
    pub(super) async fn take(
        &mut self,
        account: &MailAccount,
        among: Among,
        size: u64,
        octets: &mut (impl Read + Seek),
    ) -> Result<bool, AdminError> {
        let ((earliest, latest), uids) = (among.arrived_ms.into_inner(), among.uids);
        let (first, last) = (*uids.start(), *uids.end());
        let alike = (size, earliest, first)..=(size, latest, last);
        if self.messages.range(alike.clone()).next().is_none()
            && self.digests.range(alike.clone()).next().is_none()
        {
            return Ok(false);
        }
        let mut hasher = blake3::Hasher::new();
        // What cannot be read here is told when it is to be filed.
        if octets
            .rewind()
            .and_then(|()| io::copy(octets, &mut hasher))
            .is_err()
        {
            return Ok(false);
        }
        let wanted = (size, *hasher.finalize().as_bytes());
        loop {
            let mut same = self
                .digested
                .range((wanted, earliest, first)..=(wanted, latest, last));
            if let Some(&(_, arrived_ms, uid)) = same.find(|it| uids.contains(&it.2)) {
                return Ok(self.take_uid(arrived_ms, size, uid));
            }
            let unread = self.messages.range(alike.clone()).copied();
            let unread = Vec::from_iter(unread.filter(|it| uids.contains(&it.2)).take(READS));
            if unread.is_empty() {
                return Ok(false);
            }
            let reads = unread
                .iter()
                .map(|it| read(account, self.mailbox, it.2, size));
            let digests = try_join_all(reads).await?;
            for (message, digest) in unread.into_iter().zip(digests) {
                self.messages.remove(&message);
                if let Some(digest) = digest {
                    self.digests.insert(message, digest);
                    self.digested.insert(((size, digest), message.1, message.2));
                }
            }
        }
    }
}

/// The digest of a stored message, unless it has gone or is lost.
async fn read(
    account: &MailAccount,
    mailbox: u64,
    uid: u32,
    size: u64,
) -> Result<Option<Digest>, AdminError> {
    if size == 0 {
        return Ok(Some(blake3::hash(b"").into()));
    }
    match unless_lost(account.read(mailbox, uid).await)?.flatten() {
        Some(chunks) => digest(chunks).await,
        None => Ok(None),
    }
}

/// `None` if the message goes while it is read.
async fn digest(
    mut chunks: impl Stream<Item = Result<BodyChunk, Status>> + Unpin,
) -> Result<Option<Digest>, AdminError> {
    let mut hasher = blake3::Hasher::new();
    while let Some(chunk) = chunks.next().await {
        let Some(BodyChunk { data }) = unless_lost(chunk)? else {
            return Ok(None);
        };
        hasher.update(&data);
    }
    Ok(Some(hasher.finalize().into()))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures::stream;

    use super::*;

    /// One that its owner removed while it was compared ended an import.
    #[tokio::test]
    async fn a_message_that_goes_while_it_is_read_is_not_the_same() {
        let chunk = |text: &'static str| {
            let data = Bytes::from_static(text.as_bytes());
            Ok(BodyChunk { data })
        };
        let gone = || Err(Status::not_found("the message was removed meanwhile"));
        for (chunks, outcome) in [
            ([chunk("hel"), chunk("lo")], true),
            ([chunk("hel"), chunk("p!")], false),
            ([chunk("hel"), gone()], false),
        ] {
            let digest = digest(stream::iter(chunks)).await.unwrap();
            assert_eq!(digest == Some(blake3::hash(b"hello").into()), outcome);
        }
    }
}
