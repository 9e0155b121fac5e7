//! The DNS records that request reports (RFC 7489 section 6.3, RFC 8460 section 3).

use postino_types::EmailAddress;
use postino_types::hex_escape;

use crate::Kind;

/// Destinations that get a report. RFC 7489 section 6.2 requires at least two.
const MAX_DESTINATIONS: usize = 4;

/// A DMARC or TLS-RPT record.
#[derive(Debug, Clone)]
pub struct PolicyRecord(String);

/// A mailto URI.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Destination {
    /// ASCII only.
    pub address: EmailAddress,
    /// In bytes; 0: no limit.
    pub max_size: u64,
}

impl PolicyRecord {
    /// The record among the TXT values of a name; `None` unless there is exactly one.
    pub fn select<'a>(kind: Kind, texts: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut records = texts.filter(|text| match kind {
            Kind::Dmarc => postino_sender_policy::dmarc::is_record(text),
            Kind::Tls => {
                let first_tag = text.split(';').next().unwrap_or_default();
                first_tag.replace([' ', '\t'], "") == "v=TLSRPTv1"
            }
        });
        let record = records.next()?;
        records.next().is_none().then(|| Self(record.to_owned()))
    }

    /// The value of a tag.
    pub fn tag(&self, name: &str) -> Option<&str> {
        let mut tags = self.0.split(';').filter_map(|tag| tag.split_once('='));
        let (_, value) = tags.find(|(key, _)| key.trim().eq_ignore_ascii_case(name))?;
        Some(value.trim())
    }

    /// The first valid mailto URIs of the rua tag.
    pub fn destinations(&self) -> Vec<Destination> {
        let uris = self.tag("rua").unwrap_or_default().split(',');
        uris.filter_map(mailto).take(MAX_DESTINATIONS).collect()
    }
}

fn mailto(uri: &str) -> Option<Destination> {
    let (scheme, rest) = uri.trim().split_once(':')?;
    let (rest, size) = rest.split_once('!').unwrap_or((rest, "0"));
    let mut pieces = rest.split('?').next()?.split('%');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let (hex, rest) = piece.split_at_checked(2)?;
        text.push(hex_escape(hex.as_bytes())?.into());
        text.push_str(rest);
    }
    let address: EmailAddress = text.parse().ok()?;
    let size = size.to_ascii_lowercase();
    let mut units = ['k', 'm', 'g', 't'].into_iter().zip([10, 20, 30, 40]);
    let scaled = units.find_map(|(unit, shift)| Some((size.strip_suffix(unit)?, shift)));
    let (digits, shift) = scaled.unwrap_or((size.as_str(), 0_u32));
    let max_size = digits.parse::<u64>().ok()?.saturating_mul(1 << shift);
    let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic());
    let is_usable = scheme.eq_ignore_ascii_case("mailto") && !address.domain().is_literal();
    (is_plain && is_usable).then_some(Destination { address, max_size })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_mailto_uris_are_destinations() {
        let text = "v=DMARC1; RUA = https://a.test, MAILTO:a%2Bb@a.test!2k,mailto:x@[127.0.0.1],\
                    mailto:a%0D%0Ab@a.test, mailto:c@b.test?subject=x";
        let record = PolicyRecord::select(Kind::Dmarc, ["other", text].into_iter());
        let found = record.expect("a record").destinations().into_iter();
        let found: Vec<_> = found
            .map(|to| format!("{} {}", to.address, to.max_size))
            .collect();
        assert_eq!(found, ["a+b@a.test 2048", "c@b.test 0"]);
        assert!(PolicyRecord::select(Kind::Dmarc, [text, text].into_iter()).is_none());
    }
}
