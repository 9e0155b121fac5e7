//! The policies that sending domains publish: SPF (RFC 7208) and DMARC (RFC 9989, with `pct=` from
//! RFC 7489). No I/O and no clock: the caller answers the queries through [`Dns`].

pub mod dmarc;
mod dns;
pub mod spf;

pub use dns::{Answer, Dns, DnsFailure, Lookup, RecordData, RecordType, txt};
