//! Converted messages, whose bytes depend on their file: a repaired one has more of their parts, and a later
//! export resolves more addresses. Versions of a message share its arrival time, Message-ID and subject.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Read, Seek};

use postino_message::first_field;

use super::{Folder, Message, unreadable};
use crate::AdminError;

/// The first line of a message that was imported in part. Only such a message is ever replaced.
pub(crate) const INCOMPLETE: &[u8] = b"X-Postino-Import: incomplete\r\n";
const KEPT: &str = "the mailbox has another version of this message, which was kept";
const REPLACED: &str = "this message replaces its copy that was imported in part";
const BESIDE: &str =
    "the mailbox has another version of this message, which may lack a part; both are kept";
/// The difference in bytes that resolved addresses may explain.
const SLACK: u64 = 4 << 10;
/// Bytes that are read for the header.
const START: u64 = 128 << 10;

/// The arrival time, the Message-ID and the subject.
type Identity = (i64, blake3::Hash);

/// The messages that the mailbox held, as far as they had to be looked at.
#[derive(Default)]
pub(super) struct Versions {
    /// The UIDs and sizes of those whose header was not read, by arrival time. Unset until it is needed.
    unread: Option<BTreeMap<i64, Vec<(u32, u64)>>>,
    read: HashMap<Identity, Vec<Version>>,
}

struct Version {
    uid: u32,
    size: u64,
    is_incomplete: bool,
}

/// `None` without a Message-ID.
fn identity(arrived_ms: i64, start: &[u8]) -> Option<Identity> {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&first_field(start, "Message-ID")?.unfolded());
    let subject = first_field(start, "Subject").map(|it| it.decoded());
    for word in subject.unwrap_or_default().split_whitespace() {
        hasher.update(word.as_bytes());
    }
    Some((arrived_ms, hasher.finalize()))
}

impl Folder<'_> {
    /// As [`Self::add`], but the mailbox keeps one version of the message. Returns a warning if it had another.
    pub(crate) async fn add_version(
        &mut self,
        mut message: Message,
    ) -> Result<Option<&'static str>, AdminError> {
        let mut start = Vec::new();
        let content = &mut message.content;
        let size = content
            .rewind()
            .and_then(|()| content.by_ref().take(START).read_to_end(&mut start))
            .and_then(|_| content.seek(io::SeekFrom::End(0)));
        let size = size.map_err(|error| unreadable(&message.label, &error))?;
        if self.is_known(&mut message, size).await? {
            self.count_known(&message);
            return Ok(None);
        }
        let Some(old) = self
            .take_version(message.attributes.arrived_ms, &start)
            .await?
        else {
            if !self.was_imported(&mut message, size).await? {
                self.send(message, size).await?;
            }
            return Ok(None);
        };
        let is_incomplete = start.starts_with(INCOMPLETE);
        let is_repaired =
            old.is_incomplete && !is_incomplete && size + INCOMPLETE.len() as u64 > old.size;
        // Each may have an attachment that the other lacks.
        let may_add = size > old.size || (is_incomplete && old.is_incomplete);
        if !is_repaired && may_add && size.abs_diff(old.size) > SLACK {
            if self.was_imported(&mut message, size).await? {
                return Ok(None);
            }
            return self.send(message, size).await.map(|()| Some(BESIDE));
        }
        if !is_repaired {
            self.count_known(&message);
            return Ok(Some(KEPT));
        }
        if let Some(flags) = self.sink.account.flags(self.mailbox, old.uid).await? {
            message.attributes.flags = flags;
        }
        self.flush().await?;
        let stored = self.report.stored;
        self.send(message, size).await?;
        self.flush().await?;
        if self.report.stored == stored {
            return Ok(None);
        }
        self.expunge(&[old.uid]).await?;
        Ok(Some(REPLACED))
    }

    /// A held message stands for one message of the source. Each header is read at most once.
    async fn take_version(
        &mut self,
        arrived_ms: i64,
        start: &[u8],
    ) -> Result<Option<Version>, AdminError> {
        let unread = self
            .versions
            .unread
            .get_or_insert_with(|| self.held.by_arrival());
        for (uid, size) in unread.remove(&arrived_ms).unwrap_or_default() {
            let header = self.sink.read_start(self.mailbox, uid, size.min(START));
            let header = header.await?.unwrap_or_default();
            if let Some(identity) = identity(arrived_ms, &header) {
                self.versions
                    .read
                    .entry(identity)
                    .or_default()
                    .push(Version {
                        uid,
                        size,
                        is_incomplete: header.starts_with(INCOMPLETE),
                    });
            }
        }
        let alike = identity(arrived_ms, start).and_then(|it| self.versions.read.get_mut(&it));
        let Some(alike) = alike else {
            return Ok(None);
        };
        // An incomplete copy comes first, since its twin may be whole in both files.
        alike.sort_by_key(|it| it.is_incomplete);
        while let Some(version) = alike.pop() {
            if self.held.take_uid(arrived_ms, version.size, version.uid) {
                return Ok(Some(version));
            }
        }
        Ok(None)
    }
}
