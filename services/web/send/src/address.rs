//! An address as applications write it: `a@example.com` or `Name <a@example.com>`.

use postino_message::decode::decode_text;
use postino_message::replace_controls;
use postino_types::EmailAddress;

use crate::error::ApiError;

/// Bytes of an address with its name.
const MAX_LENGTH: usize = 512;

pub(crate) struct Mailbox {
    /// Empty if there is none.
    pub(crate) name: String,
    pub(crate) address: EmailAddress,
}

impl Mailbox {
    /// `field` is the request's field, for the error.
    pub(crate) fn parse(field: &str, text: &str) -> Result<Self, ApiError> {
        if text.len() > MAX_LENGTH {
            let text = format!("An address in `{field}` exceeds {MAX_LENGTH} bytes.");
            return Err(ApiError::invalid(text));
        }
        Self::split(text.trim()).ok_or_else(|| {
            let form = "a@example.com or Name <a@example.com>";
            ApiError::invalid(format!("{text:?} in `{field}` must have the form {form}."))
        })
    }

    fn split(text: &str) -> Option<Self> {
        let bracketed = text.strip_suffix('>').and_then(|it| it.rsplit_once('<'));
        let (name, address) = bracketed.unwrap_or(("", text));
        let name = name.trim();
        let name = match name.strip_prefix('"').and_then(|it| it.strip_suffix('"')) {
            Some(quoted) => unquoted(quoted)?,
            None if hides_address(name) => return None,
            None => name.to_owned(),
        };
        Some(Self {
            name: replace_controls(&decode_text(name.as_bytes())),
            address: address.trim().parse().ok()?,
        })
    }
}

/// Whether the text is a list of addresses. Taking its start for a name would drop recipients.
fn hides_address(name: &str) -> bool {
    let is_address = |part: &str| part.trim().parse::<EmailAddress>().is_ok();
    name.contains(['<', '>'])
        || (name.contains([',', ';']) && name.split([',', ';']).any(is_address))
}

/// The content of a quoted string (RFC 5322 section 3.2.4).
fn unquoted(quoted: &str) -> Option<String> {
    let (mut chars, mut text) = (quoted.chars(), String::new());
    while let Some(next) = chars.next() {
        text.push(match next {
            '\\' => chars.next()?,
            '"' => return None,
            other => other,
        });
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_has_one_address_and_any_name() {
        for (text, expected) in [
            (" a@B.test ", Some("")),
            ("<a@b.test>", Some("")),
            ("Doe, Jane <a@b.test>", Some("Doe, Jane")),
            (r#""J. \"<D>\"" <a@b.test>"#, Some(r#"J. "<D>""#)),
            ("=?utf-8?q?J=C3=B6?= <a@b.test>", Some("Jö")),
            ("J\r\nBcc: c@d.test <a@b.test>", Some("J Bcc: c@d.test")),
            ("C <c@d.test>, A <a@b.test>", None),
            (r#""C" <c@d.test>, "A" <a@b.test>"#, None),
            ("c@d.test, A <a@b.test>", None),
            ("c@d.test, a@b.test", None),
            ("a@b.test\r\nBcc: c@d.test", None),
            ("Jane", None),
        ] {
            let found = Mailbox::parse("to", text).ok();
            let found = found.map(|it| (it.name, it.address.to_string()));
            let expected = expected.map(|name| (name.to_owned(), "a@b.test".to_owned()));
            assert_eq!(found, expected, "{text}");
        }
    }
}
