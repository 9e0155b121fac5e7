//! DMARC (RFC 7489 section 7.2) and TLS (RFC 8460) aggregate reports: bounded parsing, counting and
//! composing. No I/O, no clock.

mod compose;
pub mod dmarc;
mod read;
mod record;
mod tally;
pub mod tls;
mod values;
mod xml;

pub use compose::{Attachment, Heading, compose, is_report_subject};
pub use read::{MESSAGE_LIMIT, ReadError, read_message};
pub use record::{Destination, PolicyRecord};
pub use tally::{COUNTS_PREFIX, CountsKey, Schedule, Tally, Unsaved, merge};

/// The two kinds of report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// RFC 7489.
    Dmarc,
    /// RFC 8460.
    Tls,
}

impl Kind {
    /// The name in keys and metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Dmarc => "dmarc",
            Self::Tls => "tls",
        }
    }
}

/// What every report says about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Metadata {
    /// The domain that the report is about.
    pub domain: String,
    /// The reporter's name.
    pub organization: String,
    /// The reporter's address.
    pub contact: String,
    /// Unique for the reporter.
    pub id: String,
    /// The first second of the period, in Unix time.
    pub begin: u64,
    /// Its last second.
    pub end: u64,
}

/// A parsed report about one domain. Its texts have at most 255 bytes and no control characters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Report {
    /// A DMARC report's policy, and its rows with their counts.
    Dmarc(Metadata, dmarc::Policy, Vec<(dmarc::Row, u64)>),
    /// A TLS report's policies.
    Tls(Metadata, Vec<tls::PolicyResult>),
}

/// Cuts a text to 255 bytes, and replaces control characters, including those for text direction.
pub fn clean(text: &str) -> String {
    let text = text.trim();
    let is_control = |c: char| {
        c.is_control()
            || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
    };
    text[..text.floor_char_boundary(255)].replace(is_control, " ")
}
