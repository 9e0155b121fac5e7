//! Reads a range of a message in pieces, from memory if it is there.

use bytes::Bytes;
use postino_message::ByteRange;
use postino_proto::store::v1::BodyChunk;
use postino_types::Uid;

use super::Message;
use super::body::{RESUMES, held};
use crate::account::{Incoming, MailAccount};
use crate::imap::failure::Failure;
use crate::imap::session::Session;
use crate::store_error::StoreError;

/// A range that fits into memory.
pub(super) async fn read(
    session: &mut Session,
    message: &Message<'_>,
    range: ByteRange,
) -> Result<Vec<u8>, Failure> {
    let (mut reader, mut octets) = (Reader::new(session, message, range)?, Vec::new());
    while let Some(piece) = reader.next().await? {
        octets.extend_from_slice(&piece);
    }
    Ok(octets)
}

/// A stream that breaks is resumed where it broke.
pub(super) struct Reader {
    store: MailAccount,
    mailbox: u64,
    uid: Uid,
    /// What has not been read.
    rest: ByteRange,
    held: Option<Bytes>,
    chunks: Option<Incoming<BodyChunk>>,
    resumes: u32,
}

impl Reader {
    pub(super) fn new(
        session: &mut Session,
        message: &Message<'_>,
        range: ByteRange,
    ) -> Result<Self, Failure> {
        Ok(Self {
            store: session.selected_store()?,
            mailbox: session.selected()?.mailbox,
            uid: message.row.uid,
            rest: range,
            held: held(message, range).map(Bytes::copy_from_slice),
            chunks: None,
            resumes: 0,
        })
    }

    /// The next octets, or `None` at the end of the range.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, StoreError> {
        while !self.rest.is_empty() {
            match self.read().await {
                Ok(octets) => {
                    self.rest = self.rest.partial(octets.len() as u64, u64::MAX);
                    return Ok(Some(octets));
                }
                Err(_) if self.chunks.is_some() && self.resumes < RESUMES => {
                    self.chunks = None;
                    self.resumes += 1;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    async fn read(&mut self) -> Result<Bytes, StoreError> {
        if let Some(octets) = self.held.take() {
            return Ok(octets);
        }
        let chunks = match self.chunks.take() {
            Some(chunks) => chunks,
            None => {
                self.store
                    .read_message(self.mailbox, self.uid, self.rest)
                    .await?
            }
        };
        match self.chunks.insert(chunks).message().await? {
            Some(chunk) if chunk.data.len() as u64 <= self.rest.len() => Ok(chunk.data),
            _ => Err(StoreError::Broken(
                "a message differs from its stored size".to_owned(),
            )),
        }
    }
}
