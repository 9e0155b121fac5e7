//! Reads stored emails for searching and sorting.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use futures::TryStreamExt;
use postino_client::{CallError, Items};
use postino_message::ByteRange;
use postino_message::text::MAX_HEADER;
use postino_proto::store::v1::{BodyChunk, FetchRequest, ReadMessageRequest};
use postino_proto::uid_set;
use roaring::RoaringBitmap;

use crate::call::Call;
use crate::index::{Email, Location};

/// Headers up to this many bytes come with their email's record. Longer ones take a call.
const SHORT_HEADER: u64 = 32 << 10;
/// The same for whole messages.
const SHORT_MESSAGE: u64 = 128 << 10;

/// The first bytes of a message, which almost always have what its preview needs.
const START: u64 = 48 << 10;

/// How much of each email is likely to be read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Depth {
    Record,
    Header,
    /// The header and the start of the text.
    Preview,
    Body,
}

/// An email's record, and its first bytes.
pub(crate) struct Stored {
    pub(crate) id: u64,
    pub(crate) record: postino_message::Email,
    /// Whether its first header fields are ours.
    pub(crate) is_delivered: bool,
    /// The delegate who sent it, if it is the owner's sent copy.
    pub(crate) sent_by: Option<String>,
    at: Location,
    pub(crate) start: Bytes,
}

/// `None` for a mailbox or message that has gone since the index was read.
pub(crate) fn unless_gone<T>(result: Result<T, CallError>) -> Result<Option<T>, CallError> {
    match result {
        Err(error) if error.is_not_found() => Ok(None),
        result => result.map(Some),
    }
}

/// Whether one message cannot be read until an operator repairs it.
pub(crate) fn is_lost(error: &CallError) -> bool {
    error.code() == Some(tonic::Code::DataLoss)
}

/// About the bytes that [`read`] returns for these emails.
pub(crate) fn memory(emails: &[&Email], depth: Depth) -> u64 {
    const RECORD: u64 = 1 << 10;
    const USUAL_HEADER: u64 = 8 << 10;
    let start = |size: u64| match depth {
        Depth::Record => 0,
        Depth::Preview => size.min(START),
        Depth::Body if size <= SHORT_MESSAGE => size,
        Depth::Header | Depth::Body => size.min(USUAL_HEADER),
    };
    emails.iter().map(|email| RECORD + start(email.size)).sum()
}

/// Reads emails with one call for each mailbox, in no particular order. It skips those that have gone.
pub(crate) async fn read(
    call: &Call,
    emails: &[&Email],
    depth: Depth,
) -> Result<Vec<Stored>, CallError> {
    let mut mailboxes: BTreeMap<u64, RoaringBitmap> = BTreeMap::new();
    for email in emails {
        let at = email.locations()[0];
        mailboxes.entry(at.mailbox).or_default().insert(at.uid);
    }
    let mut found = Vec::new();
    for (mailbox, uids) in mailboxes {
        let request = FetchRequest {
            account: Some(call.account()),
            mailbox,
            uids: uid_set::encode(&uids),
            content: true,
            max_header: if matches!(depth, Depth::Header | Depth::Body) {
                SHORT_HEADER
            } else {
                0
            },
            max_body: if depth == Depth::Body {
                SHORT_MESSAGE
            } else {
                0
            },
            max_start: if depth == Depth::Preview { START } else { 0 },
            ..FetchRequest::default()
        };
        unless_gone(fetch(call, request, &mut found).await)?;
    }
    Ok(found)
}

async fn fetch(
    call: &Call,
    request: FetchRequest,
    found: &mut Vec<Stored>,
) -> Result<(), CallError> {
    let mailbox = request.mailbox;
    let mut pages = call.store().fetch(request).await?;
    while let Some(page) = pages.try_next().await? {
        let rows = page.rows.unwrap_or_default();
        found.extend(rows.iter().zip(page.emails).map(|(row, email)| {
            let mut content = email.content.unwrap_or_default();
            Stored {
                id: row.email,
                sent_by: Some(std::mem::take(&mut content.sent_by)).filter(|it| !it.is_empty()),
                record: content.into(),
                is_delivered: email.is_delivered,
                at: Location {
                    mailbox,
                    uid: row.uid,
                },
                start: email
                    .body
                    .or(email.start)
                    .or(email.header)
                    .unwrap_or_default(),
            }
        }));
    }
    Ok(())
}

impl Stored {
    /// A range, if it came with the record.
    fn cached(&self, range: ByteRange) -> Option<Bytes> {
        if range.is_empty() {
            return Some(Bytes::new());
        }
        let (start, end) = (
            usize::try_from(range.start).ok()?,
            usize::try_from(range.end).ok()?,
        );
        (end <= self.start.len()).then(|| self.start.slice(start..end))
    }

    /// A range that is not empty, from the store.
    pub(crate) async fn stream(
        &self,
        call: &Call,
        range: ByteRange,
    ) -> Result<Items<BodyChunk>, CallError> {
        let request = ReadMessageRequest {
            account: Some(call.account()),
            mailbox: self.at.mailbox,
            uid: self.at.uid,
            offset: range.start,
            length: range.len(),
            ..ReadMessageRequest::default()
        };
        call.store().read_message(request).await
    }

    /// A range that fits into memory.
    pub(crate) async fn range(&self, call: &Call, range: ByteRange) -> Result<Bytes, CallError> {
        if let Some(octets) = self.cached(range) {
            return Ok(octets);
        }
        let mut chunks = self.stream(call, range).await?;
        let mut octets = BytesMut::with_capacity(usize::try_from(range.len()).unwrap_or_default());
        while let Some(chunk) = chunks.try_next().await? {
            octets.extend_from_slice(&chunk.data);
        }
        Ok(octets.freeze())
    }

    /// As much of the header as a search sees.
    pub(crate) async fn header(&self, call: &Call) -> Result<Bytes, CallError> {
        let range = ByteRange::at(0, self.record.header_size.min(MAX_HEADER));
        self.range(call, range).await
    }
}
