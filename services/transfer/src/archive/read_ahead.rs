//! Reads the small messages of an export before they are written.
//!
//! They come in the pages of a second listing. A message that is missing there gets a call of its own,
//! and only that call decides whether it is gone or lost.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use postino_proto::store::v1::{ListMessagesRequest, MessagePage, MessageRow, UidRange};
use tonic::{Status, Streaming};

use super::account::{MailAccount, unless_gone};

/// The largest message that is read ahead. The store's send buffer holds all of it, so a stopped export
/// leaves no stream open between stores.
const SMALL: u64 = 64 << 10;
/// Concurrent calls for single messages. Their bytes fill at most a quarter of the connection window.
const READS: usize = 32;
/// The store opens a connection for each listing, which costs more than fewer calls than this.
const WORTH_LISTING: usize = 16;

/// What is known of a message before it is written.
pub(super) enum Ahead {
    /// All that the store has sent of it.
    Read(Bytes),
    Gone,
    /// It is large or empty.
    Unread,
}

impl MailAccount {
    /// Yields `rows`, which are sorted by UID, in the same order.
    pub(super) async fn read_ahead(
        &self,
        mailbox: u64,
        rows: Vec<MessageRow>,
    ) -> impl Stream<Item = (MessageRow, Result<Ahead, Status>)> {
        let listing = Listing {
            pages: self.list_bodies(mailbox, &rows).await,
            last_uid: 0,
            bodies: BTreeMap::new(),
        };
        let listed = stream::unfold(
            (rows.into_iter(), listing),
            |(mut rows, mut listing)| async move {
                let row: MessageRow = rows.next()?;
                let body = listing.take(&row).await;
                Some(((row, body), (rows, listing)))
            },
        );
        let reads = listed.map(move |(row, body): (MessageRow, Option<Bytes>)| async move {
            let ahead = match body {
                Some(body) => Ok(Ahead::Read(body)),
                None => self.read_small(mailbox, &row).await,
            };
            (row, ahead)
        });
        reads.buffered(READS)
    }

    async fn list_bodies(
        &self,
        mailbox: u64,
        rows: &[MessageRow],
    ) -> Option<Streaming<MessagePage>> {
        if rows.iter().filter(|row| is_small(row)).count() < WORTH_LISTING {
            return None;
        }
        let request = ListMessagesRequest {
            account: Some(self.account),
            mailbox,
            uids: vec![UidRange {
                first: rows.first()?.uid,
                last: rows.last()?.uid,
            }],
            max_body: SMALL,
        };
        Some(self.mail().list_messages(request).await.ok()?.into_inner())
    }

    async fn read_small(&self, mailbox: u64, row: &MessageRow) -> Result<Ahead, Status> {
        if !is_small(row) {
            return Ok(Ahead::Unread);
        }
        let Some(mut chunks) = self.read(mailbox, row.uid).await? else {
            return Ok(Ahead::Gone);
        };
        let mut body = Vec::<u8>::new();
        while let Some(chunk) = chunks.next().await {
            let Some(chunk) = unless_gone(chunk)? else {
                return Ok(Ahead::Gone);
            };
            body.extend_from_slice(&chunk.data);
        }
        Ok(Ahead::Read(body.into()))
    }
}

fn is_small(row: &MessageRow) -> bool {
    (1..=SMALL).contains(&row.size)
}

/// A listing with bodies, of which one page is held.
struct Listing {
    /// `None` after its end or an error.
    pages: Option<Streaming<MessagePage>>,
    last_uid: u32,
    bodies: BTreeMap<u32, Bytes>,
}

impl Listing {
    /// The body of `row`, if the listing has it. UIDs must rise from call to call.
    async fn take(&mut self, row: &MessageRow) -> Option<Bytes> {
        while self.last_uid < row.uid {
            let Ok(Some(page)) = self.pages.as_mut()?.message().await else {
                self.pages = None;
                return None;
            };
            self.last_uid = page.messages.last().map_or(self.last_uid, |it| it.uid);
            let uids = page.messages.iter().map(|it| it.uid);
            self.bodies = uids.zip(page.bodies).collect();
        }
        self.bodies.remove(&row.uid).filter(|it| !it.is_empty())
    }
}
