//! The store's full-text index.

use postino_proto::store::v1::{FindTextRequest, TextMatches, TextNeedle};

use super::{Answer, MailAccount};

impl MailAccount {
    /// For each needle, the messages of a mailbox that may contain it.
    pub(crate) async fn find_text(
        &self,
        mailbox: u64,
        needles: Vec<TextNeedle>,
    ) -> Answer<Vec<TextMatches>> {
        let request = FindTextRequest {
            account: Some(self.account()),
            mailbox,
            needles,
            ignore_accents: false,
            small_mailboxes: false,
        };
        Ok(self.store.find_text(request).await?.matches)
    }
}
