//! Where a message is delivered.

use crate::mail::v1::Envelope;
use crate::store::v1::{Destination, SpecialUse};

impl Envelope {
    /// The mailbox of its local recipients; `None` is INBOX.
    pub fn destination(&self) -> Option<Destination> {
        self.spam.then(|| Destination {
            special_use: SpecialUse::Junk.into(),
        })
    }
}
