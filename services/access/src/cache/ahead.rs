//! The messages of several commands, read with one call.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::{FutureExt, RemoteHandle};
use roaring::RoaringBitmap;
use tokio::sync::OwnedSemaphorePermit;
use tracing::Instrument;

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

/// Messages as they were at one read.
#[derive(Default)]
pub(crate) struct ReadAhead {
    want: Want,
    /// The UIDs that were read in full, or found to be expunged.
    covered: RoaringBitmap,
    messages: HashMap<u32, Message>,
}

impl ReadAhead {
    /// Reads in a task, so that no stream from the store waits for a slow client. Dropping the handle ends it.
    pub(crate) fn start(mailbox: Mailbox, uids: RoaringBitmap, want: Want) -> RemoteHandle<Self> {
        let reading = Box::pin(Self::read(mailbox, uids, want));
        let (task, handle) = reading.in_current_span().remote_handle();
        postino_task::spawn(postino_telemetry::in_current_role(task));
        handle
    }

    /// The right to hold a read beside the one that is being sent, if the process has memory for it.
    pub(crate) fn early(mailbox: &Mailbox) -> Option<OwnedSemaphorePermit> {
        mailbox.cache.loads.early_read()
    }

    /// Reads as many of the messages as are worth holding. An error is left to the command that it concerns.
    async fn read(mailbox: Mailbox, uids: RoaringBitmap, want: Want) -> Self {
        let mut ahead = Self {
            want,
            covered: uids.clone(),
            messages: HashMap::new(),
        };
        let mut pages = match want.bodies {
            true => Messages::with_small_bodies(mailbox, uids, want, SMALL_BODY),
            false => match mailbox.messages(uids, want).await {
                Ok(pages) => pages,
                Err(_) => return Self::default(),
            },
        };
        let (mut held, mut last) = (0, 0_u32);
        while held < HELD {
            match pages.next().await {
                Ok(Some(page)) => {
                    last = page.rows.last().map_or(last, |row| row.uid.get());
                    held += ahead.add(&page);
                }
                Ok(None) => return ahead,
                Err(_) => break,
            }
        }
        ahead.covered.remove_range(last.saturating_add(1)..);
        ahead
    }

    /// Returns the memory that the page takes.
    fn add(&mut self, page: &Page) -> usize {
        let mut octets = 0;
        for (at, row) in page.rows.iter().enumerate() {
            let message = Message {
                row: row.clone(),
                record: page.records.get(at).cloned(),
                body: page.bodies.get(at).cloned().flatten(),
            };
            if self.want.bodies && message.body.is_none() {
                self.covered.remove(row.uid.get());
                continue;
            }
            octets += message.record.as_ref().map_or(0, |record| record.octets);
            octets += message.body.as_ref().map_or(0, Bytes::len);
            self.messages.insert(row.uid.get(), message);
        }
        octets
    }

    /// The messages with these UIDs, unless some were not read.
    pub(crate) fn messages(&self, uids: &RoaringBitmap) -> Option<Messages> {
        if !uids.is_subset(&self.covered) {
            return None;
        }
        let found = || uids.iter().filter_map(|uid| self.messages.get(&uid));
        Some(Messages::of_page(Page {
            rows: found().map(|it| it.row.clone()).collect(),
            records: found().filter_map(|it| it.record.clone()).collect(),
            bodies: found().map(|it| it.body.clone()).collect(),
            sent_dates: Vec::new(),
        }))
    }
}
