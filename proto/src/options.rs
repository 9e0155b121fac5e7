//! What the sender of a message has asked for with SMTP extensions.

use crate::mail::v1::{Envelope, Notify, Recipient, TlsOption};

impl Envelope {
    /// Whether the message came with REQUIRETLS (RFC 8689).
    pub fn requires_tls(&self) -> bool {
        self.tls() == TlsOption::Required
    }
}

impl Recipient {
    /// The events that get a DSN. Without NOTIFY, these are failure and delay (RFC 3461 section 4.1).
    pub fn notified(&self) -> Notify {
        self.notify.unwrap_or(Notify {
            success: false,
            failure: true,
            delay: true,
        })
    }
}
