//! Reads of an account's mail that are repeated while its shard has no leader.

use std::io::{self, Write};
use std::ops::Range;

use futures::{Stream, StreamExt};
use postino_proto::store::v1::{
    BodyChunk, ListMessagesRequest, MessageRow, ReadMessageRequest, UidRange,
};
use tempfile::SpooledTempFile;
use tonic::{Code, Response};

use super::account::MailAccount;
use crate::AdminError;
use crate::target::{ANSWER, patiently};

/// A listing is interrupted once it has this many rows.
const ROWS: usize = 20_000;

impl MailAccount {
    /// The first rows within `uids`, which must not be empty. Advances `uids` past them.
    pub async fn next_rows(
        &self,
        mailbox: u64,
        uids: &mut Range<u32>,
    ) -> Result<Vec<MessageRow>, AdminError> {
        let request = ListMessagesRequest {
            account: Some(self.account),
            mailbox,
            uids: vec![UidRange {
                first: uids.start,
                last: uids.end - 1,
            }],
            max_body: 0,
        };
        let listed = patiently(ANSWER, request, async |request| {
            let mut pages = self.mail().list_messages(request).await?.into_inner();
            let mut rows = Vec::<MessageRow>::new();
            while rows.len() < ROWS
                && let Some(page) = pages.message().await?
            {
                rows.extend(page.messages);
            }
            Ok(Response::new(rows))
        });
        let rows = unless_deleted(listed.await)?.unwrap_or_default();
        let last = rows.last().filter(|_| rows.len() >= ROWS);
        uids.start = last.map_or(uids.end, |row| row.uid + 1);
        Ok(rows)
    }

    /// The first `length` bytes of a message; `None` if it was deleted meanwhile.
    pub async fn download(
        &self,
        mailbox: u64,
        uid: u32,
        length: u64,
    ) -> Result<Option<SpooledTempFile>, AdminError> {
        let request = ReadMessageRequest {
            account: Some(self.account),
            mailbox,
            uid,
            offset: 0,
            length,
            ..ReadMessageRequest::default()
        };
        let read = patiently(ANSWER, request, async |request| {
            let chunks = self.mail().read_message(request).await?.into_inner();
            match spool(chunks, length).await {
                Err(AdminError::Node(status)) => Err(status),
                spooled => Ok(Response::new(spooled)),
            }
        });
        unless_deleted(read.await.flatten())
    }
}

/// Buffers a stream that must have `length` bytes. A large one goes to a temporary file.
pub async fn spool<E: Into<AdminError>>(
    mut chunks: impl Stream<Item = Result<BodyChunk, E>> + Unpin,
    length: u64,
) -> Result<SpooledTempFile, AdminError> {
    let (mut content, mut received) = (postino_archive::read::buffer(), 0);
    while let Some(chunk) = chunks.next().await {
        let data = chunk.map_err(Into::<AdminError>::into)?.data;
        received += data.len() as u64;
        content.write_all(&data).map_err(temporary)?;
    }
    match received != length {
        true => Err(AdminError::Stuck(format!(
            "a message ended after {received} of {length} bytes"
        ))),
        false => Ok(content),
    }
}

/// `None` if the message or its mailbox no longer exists.
pub fn unless_deleted<T>(read: Result<T, AdminError>) -> Result<Option<T>, AdminError> {
    match read {
        Err(error) if error.code() == Some(Code::NotFound) => Ok(None),
        read => read.map(Some),
    }
}

/// The error for a failure of a temporary file.
pub fn temporary(error: io::Error) -> AdminError {
    AdminError::Input(postino_archive::temporary::unwritable(error).to_string())
}
