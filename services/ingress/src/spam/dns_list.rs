//! Entries of `ingress.spam.dns_lists`, and the meaning of a list's answer (RFC 5782).

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use postino_types::Domain;
use serde::{Deserialize, Serialize};

const DEFAULT_WEIGHT: i16 = 3;
/// The longest zone that leaves space for the 64 characters of a reversed IPv6 address.
const MAX_ZONE: usize = 253 - 64;
/// A label of at least this length is taken for a subscriber's access key.
const KEY_LENGTH: usize = 20;

/// `ZONE[=FILTER][*WEIGHT]`. In the filter, each octet is a number or a set such as `[2;4..7]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct DnsList {
    text: String,
    pub(crate) zone: String,
    /// The accepted values of each octet.
    filter: Option<[Vec<RangeInclusive<u8>>; 4]>,
    pub(crate) weight: i16,
}

/// The meaning of a list's answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listing {
    Listed,
    NotListed,
    /// The lookup failed, or the list returned an error code.
    Error,
}

impl DnsList {
    /// The zone without an access key, for replies, header fields and metrics.
    pub(crate) fn name(&self) -> &str {
        match self.zone.split_once('.') {
            Some((key, rest)) if key.len() >= KEY_LENGTH && rest.contains('.') => rest,
            _ => &self.zone,
        }
    }

    /// Interprets the A records of a successful lookup.
    pub(crate) fn listing(&self, answers: impl IntoIterator<Item = Ipv4Addr>) -> Listing {
        let mut listing = Listing::NotListed;
        for octets in answers.into_iter().map(|answer| answer.octets()) {
            let is_selected = self.filter.as_ref().map(|filter| {
                let mut sets = filter.iter().zip(octets);
                sets.all(|(set, octet)| set.iter().any(|range| range.contains(&octet)))
            });
            match (octets, is_selected) {
                // Refused queries, expired zones, and resolvers that rewrite NXDOMAIN.
                ([127, 255, 255, _] | [..=126 | 128.., ..], _) => listing = Listing::Error,
                (_, Some(true)) => return Listing::Listed,
                // Most lists that return these mean "query refused".
                ([127, 0, 0, 1 | 255], _) => listing = Listing::Error,
                (_, None) => return Listing::Listed,
                (_, Some(false)) => {}
            }
        }
        listing
    }

    fn parse(text: &str) -> Option<Self> {
        let (rest, weight) = match text.split_once('*') {
            Some((rest, weight)) => (rest, weight.parse().ok()?),
            None => (text, DEFAULT_WEIGHT),
        };
        let (zone, filter) = match rest.split_once('=') {
            Some((zone, filter)) => (zone, Some(parse_filter(filter)?)),
            None => (rest, None),
        };
        let zone: Domain = zone.parse().ok()?;
        (!zone.is_literal() && zone.as_str().len() <= MAX_ZONE).then(|| Self {
            text: text.to_owned(),
            zone: zone.to_string(),
            filter,
            weight,
        })
    }
}

#[expect(clippy::single_range_in_vec_init, reason = "a list of ranges")]
fn parse_filter(text: &str) -> Option<[Vec<RangeInclusive<u8>>; 4]> {
    let range = |range: &str| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        Some(first.parse::<u8>().ok()?..=last.parse().ok()?).filter(|range| !range.is_empty())
    };
    let set = |octet: &str| match octet.strip_prefix('[') {
        Some(set) => set.strip_suffix(']')?.split(';').map(range).collect(),
        None => octet.parse().ok().map(|value: u8| vec![value..=value]),
    };
    let text = text.replace("..", "-");
    let octets: Vec<_> = text.split('.').map(set).collect::<Option<_>>()?;
    octets.try_into().ok().filter(|_| text.starts_with("127."))
}

impl TryFrom<String> for DnsList {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let form = "write ZONE, ZONE*WEIGHT or ZONE=127.0.0.[2..11]*WEIGHT";
        Self::parse(&text).ok_or_else(|| format!("{text:?} is not a DNS list: {form}"))
    }
}

impl From<DnsList> for String {
    fn from(list: DnsList) -> Self {
        list.text
    }
}

#[cfg(test)]
mod tests {
    use super::Listing::{Error, Listed, NotListed};
    use super::*;

    #[test]
    fn error_codes_are_not_listings() {
        for (list, answers, expected) in [
            ("bl.test", "", NotListed),
            ("bl.test", "127.0.0.2", Listed),
            ("bl.test", "127.255.255.254", Error),
            ("bl.test", "127.0.0.1", Error),
            ("bl.test", "127.0.0.255", Error),
            ("bl.test", "192.0.2.1", Error),
            ("bl.test", "0.0.0.0", Error),
            ("bl.test=127.0.0.1", "127.0.0.1", Listed),
            (
                "bl.test=127.[0..255].[0..255].[0..255]",
                "127.255.255.252",
                Error,
            ),
            ("bl.test=127.0.0.[2;4..7]*-1", "127.0.0.3 127.0.0.7", Listed),
            ("bl.test=127.0.0.[2;4..7]", "127.0.0.3 127.0.1.2", NotListed),
        ] {
            let parsed = DnsList::parse(list).expect("a list");
            let addresses = answers
                .split_whitespace()
                .map(|a| a.parse().expect("an address"));
            assert_eq!(parsed.listing(addresses), expected, "{list} {answers}");
        }
    }

    #[test]
    fn malformed_entries_are_refused() {
        for text in [
            "",
            "*2",
            "bl.test*",
            "[192.0.2.1]",
            "bl.test=127.0.0",
            "bl.test=10.0.0.2",
            "bl.test=127.0.0.[7..4]",
            "bl.test=127.0.0.256",
        ] {
            assert_eq!(DnsList::parse(text), None, "{text}");
        }
    }

    #[test]
    fn an_access_key_is_not_shown() {
        let list = DnsList::parse("abcdefghij0123456789abcdef.zen.bl.test").expect("a list");
        assert_eq!(list.name(), "zen.bl.test");
    }
}
