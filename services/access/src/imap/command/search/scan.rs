//! Looks for texts in the octets of a message.

use bytes::Bytes;
use postino_message::text::{Passage, TextScanner, passages};
use postino_message::{ByteRange, ReadAhead};
use postino_types::Uid;

use super::needles::Text;
use super::turn::Turn;
use crate::cache::{Mailbox, Record};
use crate::store_error::StoreError;

/// Reads messages of the selected mailbox.
#[derive(Clone)]
pub(super) struct Reader {
    pub(super) mailbox: Mailbox,
    /// Octets of a header in which fields are looked for.
    pub(super) max_header: u64,
}

impl Reader {
    /// A message's header; a long one takes a call.
    pub(super) async fn header(&self, uid: Uid, record: &Record) -> Result<Bytes, StoreError> {
        if let Some(header) = &record.header {
            let limit = usize::try_from(self.max_header).unwrap_or(usize::MAX);
            return Ok(header.slice(..header.len().min(limit)));
        }
        let range = ByteRange::at(0, record.email.header_size.min(self.max_header));
        let account = self.mailbox.account();
        let header = account.read_all(self.mailbox.id(), uid, range).await?;
        Ok(header.into())
    }
}

/// The search of one message.
pub(super) struct Scan<'a> {
    uid: Uid,
    scanner: TextScanner<'a>,
}

impl<'a> Scan<'a> {
    pub(super) fn new(texts: &'a [Text], uid: Uid) -> Self {
        let known = |text: &'a Text| (&text.needle, text.is_in(uid.get()));
        let scanner = texts.iter().map(known).collect();
        Self { uid, scanner }
    }

    /// Whether the message contains each text, as far as is known.
    pub(super) fn found(&self) -> &[Option<bool>] {
        self.scanner.found()
    }

    /// Decides the texts that are looked for in header fields.
    pub(super) async fn fields(
        &mut self,
        reader: &Reader,
        record: &Record,
    ) -> Result<(), StoreError> {
        if self.scanner.wants_header() {
            self.scanner.header(&reader.header(self.uid, record).await?);
        }
        Ok(())
    }

    /// Decides the other texts. `octets` is the whole message, unless it is large.
    pub(super) async fn passages(
        &mut self,
        reader: &Reader,
        record: &Record,
        octets: Option<&Bytes>,
    ) -> Result<(), StoreError> {
        let start = octets.or(record.header.as_ref());
        let start = start.map_or(&[][..], |start| &start[..]);
        let passages = passages(&record.email);
        let mut ahead = self.scanner.read_ahead(&passages, start);
        for passage in passages {
            if !self.scanner.wants_passage(&passage) {
                continue;
            }
            match passage.range.end <= start.len() as u64 {
                true => self.scanner.passage(&passage, start),
                false => Box::pin(self.read(&reader.mailbox, passage, &mut ahead)).await?,
            }
        }
        self.scanner.finish();
        Ok(())
    }

    /// Searches a passage that is read with its neighbours, or else chunk by chunk.
    async fn read(
        &mut self,
        mailbox: &Mailbox,
        passage: Passage<'_>,
        ahead: &mut ReadAhead,
    ) -> Result<(), StoreError> {
        let (account, id) = (mailbox.account(), mailbox.id());
        if let Some(window) = ahead.missing(passage.range) {
            ahead.fill(window, account.read_all(id, self.uid, window).await?.into());
        }
        let mut scan = self.scanner.stream(&passage);
        if let Some(octets) = ahead.get(passage.range) {
            scan.feed(octets);
        } else {
            let mut chunks = account.read_message(id, self.uid, passage.range).await?;
            let mut turn = Turn::start();
            while let Some(chunk) = chunks.message().await? {
                scan.feed(&chunk.data);
                turn.yield_if_over().await;
            }
        }
        scan.finish();
        Ok(())
    }
}
