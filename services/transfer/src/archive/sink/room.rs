//! An estimate of what still fits into the account's quota.
//!
//! The store goes on with a batch after it rejects a message, and a stored message rules out all lower
//! UIDs. So a message that may exceed the quota must be the last of its batch.

use postino_proto::store::v1::LookupRequest;
use postino_proto::store::v1::lookup_response::Entry;

use super::Sink;
use crate::AdminError;
use crate::target::{ANSWER, patiently};

/// Free octets and messages.
pub(super) struct Room {
    octets: u64,
    messages: u64,
}

impl Room {
    pub(super) const UNLIMITED: Self = Self {
        octets: u64::MAX,
        messages: u64::MAX,
    };

    pub(super) async fn of(sink: &Sink) -> Result<Self, AdminError> {
        let request = LookupRequest {
            address: sink.address().folded(),
        };
        let found = patiently(ANSWER, request, async |request| {
            sink.account.mail().lookup(request).await
        });
        let entry = match found.await?.entry {
            Some(Entry::Account(entry)) if entry.quota_octets > 0 || entry.quota_messages > 0 => {
                entry
            }
            _ => return Ok(Self::UNLIMITED),
        };
        let mailboxes = sink.mailboxes().await?;
        let octets = mailboxes.iter().map(|one| one.size).sum();
        let messages = mailboxes.iter().map(|one| u64::from(one.exists)).sum();
        let free = |quota: u64, used: u64| match quota {
            0 => u64::MAX,
            quota => quota.saturating_sub(used),
        };
        Ok(Self {
            octets: free(entry.quota_octets, octets),
            messages: free(entry.quota_messages, messages),
        })
    }

    /// Counts a message. Returns whether it fits.
    pub(super) fn take(&mut self, size: u64) -> bool {
        let fits = size <= self.octets && self.messages > 0;
        self.octets = self.octets.saturating_sub(size);
        self.messages = self.messages.saturating_sub(1);
        fits
    }
}
