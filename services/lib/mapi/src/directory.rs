//! The SMTP addresses of Exchange's X.500 addresses.

use crate::Item;

/// Maps X.500 addresses (legacyExchangeDN) to SMTP addresses.
#[derive(Debug, Default)]
pub struct Directory {}

impl Directory {
    /// Remembers the senders and recipients for which `item` has both addresses.
    pub fn learn(&mut self, item: &Item) {
        let _ = item;
    }
}
