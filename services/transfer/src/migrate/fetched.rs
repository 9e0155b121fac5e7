//! The arguments and responses of UID FETCH.

use std::fmt;

use async_imap::imap_proto::{AttributeValue, Response};
use jiff::fmt::strtime;

/// Messages per request. Keeps command lines below 8 KiB (RFC 7162 section 4).
pub(super) const ROUND: usize = 500;

/// What to fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Items {
    DateAndSize,
    Whole,
    Part { offset: u64, length: u64 },
}

impl fmt::Display for Items {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DateAndSize => f.write_str("INTERNALDATE RFC822.SIZE"),
            Self::Whole => f.write_str("BODY.PEEK[]"),
            Self::Part { offset, length } => write!(f, "BODY.PEEK[]<{offset}.{length}>"),
        }
    }
}

/// One FETCH response.
#[derive(Debug, Default)]
pub(super) struct Fetched {
    pub(super) uid: u32,
    pub(super) size: Option<u64>,
    /// Unix milliseconds and the zone's offset in minutes; `None` if the date is invalid.
    pub(super) date: Option<(i64, i32)>,
    /// Empty for NIL.
    pub(super) body: Option<Vec<u8>>,
}

impl Fetched {
    /// `None` for other responses, and for flag updates without a UID.
    pub(super) fn read(response: &Response<'_>) -> Option<Self> {
        let Response::Fetch(_, values) = response else {
            return None;
        };
        let mut fetched = Self::default();
        for value in values {
            match value {
                AttributeValue::Uid(uid) => fetched.uid = *uid,
                AttributeValue::Rfc822Size(size) => fetched.size = Some(u64::from(*size)),
                AttributeValue::InternalDate(text) => fetched.date = date(text),
                AttributeValue::BodySection { data, .. } => {
                    fetched.body = Some(data.as_deref().unwrap_or_default().to_vec());
                }
                _ => {}
            }
        }
        (fetched.uid != 0).then_some(fetched)
    }

    /// Whether this answers a request for `items`. Servers send an empty string or NIL for a message
    /// that was expunged meanwhile (RFC 2180 section 4.1.3), and also for a part beyond the end of a
    /// message (RFC 9051 section 6.4.5).
    pub(super) fn has(&self, items: Items) -> bool {
        match items {
            Items::DateAndSize => self.size.is_some(),
            Items::Whole | Items::Part { offset: 0, .. } => self.body.is_some() && !self.is_empty(),
            Items::Part { .. } => self.body.is_some(),
        }
    }

    /// Whether it has a body without any octets.
    pub(super) fn is_empty(&self) -> bool {
        self.body.as_ref().is_some_and(Vec::is_empty)
    }
}

/// Parses `date-time` (RFC 9051 section 9).
fn date(text: &str) -> Option<(i64, i32)> {
    let parsed = strtime::parse("%d-%b-%Y %H:%M:%S %z", text.trim()).ok()?;
    let moment = parsed.to_timestamp().ok()?;
    Some((moment.as_millisecond(), parsed.offset()?.seconds() / 60))
}

/// Writes ascending UIDs as a sequence set.
pub(super) fn uid_set(uids: &[u32]) -> String {
    let runs = uids.chunk_by(|a, b| a.checked_add(1) == Some(*b));
    let runs = runs.map(|run| match run {
        [first, .., last] => format!("{first}:{last}"),
        _ => run[0].to_string(),
    });
    runs.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_keep_their_zone() {
        for (text, expected) in [
            ("14-Nov-2023 22:13:20 +0000", Some((1_700_000_000_000, 0))),
            (" 1-Jan-1970 01:30:01 +0130", Some((1000, 90))),
            ("31-DEC-1969 19:00:02 -0500", Some((2000, -300))),
            ("31-Feb-2020 00:00:00 +0000", None),
        ] {
            assert_eq!(date(text), expected, "{text}");
        }
    }

    #[test]
    fn an_empty_part_is_an_answer_only_beyond_the_start() {
        let part = |offset| Items::Part { offset, length: 9 };
        let empty = Fetched {
            body: Some(Vec::new()),
            ..Fetched::default()
        };
        let answers = [Items::Whole, part(0), part(1)].map(|items| empty.has(items));
        assert_eq!(answers, [false, false, true]);
        assert!(!Fetched::default().has(part(1)));
    }

    #[test]
    fn uids_are_joined_into_ranges() {
        assert_eq!(
            uid_set(&[1, 2, 3, 5, 7, 8, u32::MAX]),
            "1:3,5,7:8,4294967295"
        );
    }
}
