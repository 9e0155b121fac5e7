//! The cluster records that say who had an address before.

use prost::Message;

use crate::store::v1::{PastHolder, PastHolders, Record};

impl PastHolders {
    /// The key of the record for a folded address, or for "@domain".
    #[doc(hidden)]
    pub fn key(address: &str) -> String {
        format!("past-holders/{address}")
    }

    /// The value of a record; empty without one.
    #[doc(hidden)]
    pub fn of(record: Option<Record>) -> Self {
        let decoded = record.and_then(|it| Self::decode(it.value).ok());
        decoded.unwrap_or_default()
    }

    /// The holder at a time in Unix milliseconds; `None` if that is the current one.
    #[doc(hidden)]
    pub fn at(self, time_ms: u64) -> Option<PastHolder> {
        self.holders.into_iter().find(|it| it.until_ms >= time_ms)
    }
}
