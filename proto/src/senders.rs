//! Entries of personal sender lists, and the header field that gives a spam verdict.

use postino_types::{Domain, EmailAddress};

/// Entries of one account's allow and block lists together. Changing it needs a feature level.
pub const MAX_SENDERS: usize = 1000;

/// The header field with the spam verdict and its reasons. The topmost one counts.
pub const SPAM_FIELD: &str = "X-Postino-Spam";

/// The stored form of an address or a domain: lower case, with A-labels. A domain may be written as
/// `@example.org` or `*@example.org`. `None` if the text is neither, or is a domain without a dot.
pub fn normalize_sender(text: &str) -> Option<String> {
    let text = text.trim();
    let text = text.strip_prefix("*@").unwrap_or(text);
    if text.contains('@') && !text.starts_with('@') {
        return Some(text.parse::<EmailAddress>().ok()?.folded());
    }
    let domain: Domain = text.strip_prefix('@').unwrap_or(text).parse().ok()?;
    (!domain.is_literal() && domain.as_str().contains('.')).then(|| domain.to_string())
}

/// A value of [`SPAM_FIELD`] for logs and tracking events, which must not hold words of the message.
pub fn without_tokens(value: &str) -> &str {
    value
        .split_once("; tokens=")
        .map_or(value, |(rest, _)| rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_is_an_address_or_a_domain() {
        for (text, stored) in [
            (" Ann@Example.ORG ", "ann@example.org"),
            ("Example.org", "example.org"),
            ("*@example.org", "example.org"),
            ("@bücher.example", "xn--bcher-kva.example"),
        ] {
            assert_eq!(normalize_sender(text).as_deref(), Some(stored));
        }
        for text in [
            "",
            "@",
            "ann",
            "ann@",
            "a b.org",
            "[192.0.2.1]",
            "a\r\n@b.org",
        ] {
            assert_eq!(normalize_sender(text), None, "{text:?}");
        }
    }
}
