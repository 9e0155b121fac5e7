//! Names and parts of tracking events.

use crate::mail::v1::Recipient;
use crate::store::v1::{TrackingEvent, TrackingKind};

impl TrackingKind {
    /// The kinds that events have.
    pub const ALL: [Self; 7] = [
        Self::Accepted,
        Self::Refused,
        Self::Deferred,
        Self::Delivered,
        Self::Bounced,
        Self::TlsFailed,
        Self::Discarded,
    ];

    /// The kind's name in logs and in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Accepted => "accepted",
            Self::Refused => "refused",
            Self::Deferred => "deferred",
            Self::Delivered => "delivered",
            Self::Bounced => "bounced",
            Self::TlsFailed => "tls_failed",
            Self::Discarded => "discarded",
        }
    }
}

impl TrackingEvent {
    /// Whether the event is the acceptance of a message.
    pub fn is_acceptance(&self) -> bool {
        self.kind() == TrackingKind::Accepted
    }

    /// Bytes that the event takes in a list of events, at most.
    pub fn wire_size(&self) -> usize {
        prost::Message::encoded_len(self) + 4
    }

    /// The same event, about one recipient.
    #[must_use]
    pub fn with_recipient(mut self, recipient: &Recipient) -> Self {
        self.recipients = vec![recipient.address.clone()];
        if !recipient.original.eq_ignore_ascii_case(&recipient.address) {
            self.original_recipient.clone_from(&recipient.original);
        }
        self
    }
}
