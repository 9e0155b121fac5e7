//! For callers that keep their own record of what was stored, as `postino migrate` does.

use futures::StreamExt;
use postino_proto::convert;
use postino_proto::store::v1::ReadMessageRequest;
use postino_types::MailboxName;

use super::{Folder, Sink, SourceUids, Stored, Subscription};
use crate::AdminError;
use crate::archive::account::unless_lost;
use crate::archive::held::Held;

/// A message's label, and its UID in the store or why it was rejected.
pub(crate) type Placement = (String, Result<u32, String>);

impl Sink {
    /// Like [`open`](Self::open), but messages are not compared with those in the mailbox, and their
    /// outcomes go to [`Folder::take_outcomes`] instead of the report.
    pub(crate) async fn track(
        &self,
        name: &MailboxName,
        source: Option<SourceUids>,
    ) -> Result<Folder<'_>, AdminError> {
        let mut folder = self.open(name, source).await?;
        folder.held = Held::default();
        folder.outcomes = Some(Vec::new());
        Ok(folder)
    }

    /// The account's id.
    pub(crate) fn account_id(&self) -> u64 {
        self.account.id()
    }

    /// The messages of the mailbox with this id. Changes nothing.
    pub(crate) async fn stored(&self, mailbox: u64) -> Result<Vec<Stored>, AdminError> {
        let mut stored = Vec::new();
        let mut pages = self.account.messages(mailbox).await?;
        while let Some(page) = pages.next().await {
            for row in page?.messages {
                let flags = convert::flag_set(row.system_flags, &row.keywords);
                stored.push(Stored {
                    uid: row.uid,
                    flags: flags.map_err(|error| AdminError::Input(error.to_string()))?,
                    size: row.size,
                    arrived_ms: row.internal_date_ms,
                });
            }
        }
        Ok(stored)
    }

    /// The first `length` bytes of a message; `None` if it was expunged or is lost.
    pub(crate) async fn read_start(
        &self,
        mailbox: u64,
        uid: u32,
        length: u64,
    ) -> Result<Option<Vec<u8>>, AdminError> {
        let mut start = Vec::new();
        if length == 0 {
            return Ok(Some(start));
        }
        let request = ReadMessageRequest {
            account: Some(self.account.account),
            mailbox,
            uid,
            offset: 0,
            length,
            ..ReadMessageRequest::default()
        };
        let Some(chunks) = unless_lost(self.account.mail().read_message(request).await)? else {
            return Ok(None);
        };
        let mut chunks = chunks.into_inner();
        while let Some(chunk) = chunks.next().await {
            match unless_lost(chunk)? {
                Some(chunk) => start.extend_from_slice(&chunk.data),
                None => return Ok(None),
            }
        }
        Ok(Some(start))
    }

    /// Ends a subscription.
    pub(crate) async fn unsubscribe(&self, name: &MailboxName) -> Result<(), AdminError> {
        self.set_subscription(name, Subscription::Off).await
    }
}

impl Folder<'_> {
    /// Waits until the messages added so far are committed. The import stays open.
    pub(crate) async fn commit(&mut self) -> Result<(), AdminError> {
        self.flush().await?;
        self.save_keys().await
    }

    /// The outcomes since the last call.
    pub(crate) fn take_outcomes(&mut self) -> Vec<Placement> {
        self.outcomes
            .as_mut()
            .map(std::mem::take)
            .unwrap_or_default()
    }
}
