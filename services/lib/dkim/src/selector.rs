//! Selectors (RFC 6376 section 3.1).

use std::fmt;
use std::str::FromStr;

/// The name under which a domain publishes one key: DNS labels in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selector(String);

/// A text is no selector.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "a selector has up to 63 letters, digits, inner hyphens and dots, as in \"mail2027\", and no \
     \"._domainkey\""
)]
pub struct SelectorError;

impl Selector {
    /// The name of its TXT record, without the final dot (RFC 6376 section 3.6.2.1).
    pub fn record_name(&self, domain: &str) -> String {
        format!("{self}._domainkey.{domain}")
    }
}

impl FromStr for Selector {
    type Err = SelectorError;

    fn from_str(text: &str) -> Result<Self, SelectorError> {
        let is_label = |label: &str| {
            let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
            !label.is_empty() && label.trim_matches('-') == label && label.bytes().all(is_allowed)
        };
        match text.len() <= 63 && text.split('.').all(is_label) {
            true => Ok(Self(text.to_ascii_lowercase())),
            false => Err(SelectorError),
        }
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_dns_labels_are_selectors() {
        let selector: Selector = "Mail-1.eu".parse().unwrap();
        let name = selector.record_name("a.test");
        assert_eq!(name, "mail-1.eu._domainkey.a.test");
        let long = "a".repeat(64);
        for text in [
            "",
            "a.",
            "-a",
            "a;l=0",
            "a\r\nb",
            "é",
            "a._domainkey",
            &long,
        ] {
            assert_eq!(text.parse::<Selector>(), Err(SelectorError), "{text:?}");
        }
    }
}
