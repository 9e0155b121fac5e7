//! Looks for texts in the octets of a message.

use bytes::Bytes;
use postino_message::ByteRange;
use postino_message::text::{Passage, TextScanner, passages};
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
        for passage in passages(&record.email) {
            if !self.scanner.wants_passage(&passage) {
                continue;
            }
            match start.filter(|start| passage.range.end <= start.len() as u64) {
                Some(start) => self.scanner.passage(&passage, start),
                None => Box::pin(self.stream(&reader.mailbox, passage)).await?,
            }
        }
        self.scanner.finish();
        Ok(())
    }

    /// Searches a passage chunk by chunk.
    async fn stream(&mut self, mailbox: &Mailbox, passage: Passage<'_>) -> Result<(), StoreError> {
        let reading = mailbox
            .account()
            .read_message(mailbox.id(), self.uid, passage.range);
        let mut chunks = reading.await?;
        let (mut scan, mut turn) = (self.scanner.stream(&passage), Turn::start());
        while let Some(chunk) = chunks.message().await? {
            scan.feed(&chunk.data);
            turn.yield_if_over().await;
        }
        scan.finish();
        Ok(())
    }
}
