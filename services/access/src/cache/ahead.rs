//! The messages of several commands, read with one call. The store reads a page while the last one is sent.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use roaring::RoaringBitmap;
use tokio::time::Instant;

use super::{Mailbox, Messages, Page, Record, Row, Want};

/// Octets of the largest body that is read ahead. The call for a larger one costs little beside its octets.
const SMALL_BODY: u64 = 32 << 10;
/// Memory after which no further page is read.
const HELD: usize = 1 << 20;

struct Message {
    row: Row,
    record: Option<Arc<Record>>,
    body: Option<Bytes>,
}

impl Message {
    fn octets(&self) -> usize {
        let record = self.record.as_ref().map_or(0, |record| record.octets);
        record + self.body.as_ref().map_or(0, Bytes::len)
    }
}

/// A read whose messages are each taken once.
#[derive(Default)]
pub(crate) struct ReadAhead {
    want: Want,
    /// The rest of the read, and when its last page was taken.
    pages: Option<(Messages, Instant)>,
    /// The last UID that the read has passed.
    reached: u32,
    /// Whether it has ended there, after at least one page, for an error or for lack of memory.
    is_cut_short: bool,
    /// The UIDs that can still be taken. Up to `reached`, those without a message are expunged.
    offered: RoaringBitmap,
    messages: HashMap<u32, Message>,
    /// The memory of `messages`.
    held: usize,
}

impl ReadAhead {
    /// An error is left to the command that it concerns.
    pub(crate) async fn begin(mailbox: Mailbox, uids: RoaringBitmap, want: Want) -> Self {
        let offered = uids.clone();
        let pages = match want.bodies {
            true => Messages::with_small_bodies(mailbox, uids, want, SMALL_BODY),
            false => match mailbox.messages(uids, want).await {
                Ok(pages) => pages,
                Err(_) => return Self::default(),
            },
        };
        Self {
            want,
            pages: Some((pages, Instant::now())),
            offered,
            ..Self::default()
        }
    }

    /// Whether the read has ended early, and all that it gave is taken.
    pub(crate) fn is_used_up(&self) -> bool {
        self.is_cut_short && self.offered.is_empty()
    }

    /// The messages with these UIDs, unless some must be read on their own.
    pub(crate) async fn take(&mut self, uids: &RoaringBitmap) -> Option<Messages> {
        // Reading past the last message spares the connection a stream reset.
        while self.pages.is_some()
            && uids.is_subset(&self.offered)
            && (Some(self.reached) < uids.max() || Some(self.reached) >= self.offered.max())
        {
            Box::pin(self.read_page()).await;
        }
        let is_offered = uids.is_subset(&self.offered);
        self.offered -= uids;
        let found = Vec::from_iter(uids.iter().filter_map(|uid| self.messages.remove(&uid)));
        self.held -= found.iter().map(Message::octets).sum::<usize>();
        is_offered.then(|| {
            Messages::of_page(Page {
                rows: found.iter().map(|it| it.row.clone()).collect(),
                records: found.iter().filter_map(|it| it.record.clone()).collect(),
                bodies: found.into_iter().map(|it| it.body).collect(),
                sent_dates: Vec::new(),
            })
        })
    }

    /// As [`Messages::pausing_for`]. All work since the last page counts.
    pub(crate) async fn pausing_for<T>(&mut self, work: impl Future<Output = T>) -> T {
        match &mut self.pages {
            Some((pages, taken)) => pages.pausing_since(*taken, work).await,
            None => work.await,
        }
    }

    async fn read_page(&mut self) {
        if let Some((pages, taken)) = self.pages.as_mut().filter(|_| self.held < HELD) {
            match pages.next().await {
                Ok(Some(page)) => {
                    *taken = Instant::now();
                    return self.add(&page);
                }
                Ok(None) => {
                    self.pages = None;
                    return;
                }
                Err(_) => {}
            }
        }
        (self.pages, self.is_cut_short) = (None, self.reached > 0);
        self.offered.remove_range(self.reached.saturating_add(1)..);
    }

    fn add(&mut self, page: &Page) {
        for (at, row) in page.rows.iter().enumerate() {
            self.reached = row.uid.get();
            // Its command has given up on it.
            if !self.offered.contains(self.reached) {
                continue;
            }
            let message = Message {
                row: row.clone(),
                record: page.records.get(at).cloned(),
                body: page.bodies.get(at).cloned().flatten(),
            };
            if self.want.bodies && message.body.is_none() {
                self.offered.remove(self.reached);
                continue;
            }
            self.held += message.octets();
            self.messages.insert(self.reached, message);
        }
    }
}
