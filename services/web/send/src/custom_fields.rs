//! The `headers` of a request.

use postino_jmap::Object;
use postino_jmap_email::Draft;
use postino_message::{first_field, format_date, parse_date};
use postino_proto::application::REFERENCE_FIELD;
use postino_proto::store::v1::SentTag;
use serde_json::{Value, json};

use crate::address::Mailbox;
use crate::compose::address_list;
use crate::error::ApiError;

/// Bytes of the names and values in a message's row.
const MAX_STORED: usize = 16 << 10;
/// The line length at which an overlong field is folded.
const FOLD_AT: usize = 78;
/// RFC 5322 section 2.1.1.
const MAX_LINE: usize = 998;
/// Header fields that `headers` cannot set, besides `Content-*`.
const RESERVED: [&str; 9] = [
    "From",
    "Sender",
    "To",
    "Cc",
    "Bcc",
    "Subject",
    "MIME-Version",
    "Return-Path",
    REFERENCE_FIELD,
];

/// Adds the fields to an Email object that has its addresses. Returns those for the message's row.
pub(crate) fn add(
    object: &mut Object,
    fields: Vec<(String, String)>,
    from: &Mailbox,
    reply_to: &[Mailbox],
) -> Result<Vec<SentTag>, ApiError> {
    let mut stored = Vec::new();
    for (name, value) in fields {
        let is = |other: &str| name.eq_ignore_ascii_case(other);
        // Symfony, and so Laravel, folds between encoded words.
        let value = value.replace("?=\r\n =?", "?= =?");
        // They also pass these on, and put the same address in `from`.
        if (is("Sender") || is("Return-Path"))
            && addresses(&value)
                .is_some_and(|list| list.iter().all(|it| it.address == from.address))
        {
            continue;
        }
        // Symfony has all addresses here, and only the first in `reply_to`.
        if is("Reply-To")
            && let Some(list) = addresses(&value)
            && reply_to
                .iter()
                .all(|one| list.iter().any(|it| it.address == one.address))
        {
            object.remove("replyTo");
        }
        let (property, written) = custom_field(&name, &value)?;
        object.insert(property, written);
        stored.push(SentTag { name, value });
    }
    Ok(within_bound(stored))
}

/// Leaves out whole fields, the largest first.
fn within_bound(mut fields: Vec<SentTag>) -> Vec<SentTag> {
    let size = |it: &SentTag| it.name.len() + it.value.len();
    while fields.iter().map(size).sum::<usize>() > MAX_STORED
        && let Some(largest) = (0..fields.len()).max_by_key(|it| size(&fields[*it]))
    {
        fields.remove(largest);
    }
    fields
}

/// A value with line breaks before some of its spaces (RFC 5322 section 2.2.3).
fn folded(value: &str) -> String {
    let (mut text, mut line_start) = (String::new(), 0);
    for word in value.trim().split(' ') {
        let is_due = text.len() - line_start + word.len() >= FOLD_AT;
        if is_due && !text.is_empty() && !word.trim().is_empty() {
            text.push_str("\r\n");
            line_start = text.len();
        }
        text.push(' ');
        text.push_str(word);
    }
    text
}

/// The JMAP property and value of a custom header field. A value that is not ASCII is encoded (RFC 2047).
fn custom_field(name: &str, value: &str) -> Result<(String, Value), ApiError> {
    let is_name = |byte: u8| byte.is_ascii_graphic() && byte != b':';
    let is_reserved = RESERVED.iter().any(|it| it.eq_ignore_ascii_case(name))
        || name.to_ascii_lowercase().starts_with("content-");
    let fault = if name.is_empty() || !name.bytes().all(is_name) {
        "is not a field name"
    } else if is_reserved {
        "is set by the server"
    } else if value.contains(|c: char| c.is_control() && c != '\t') {
        "has a line break or another control character"
    } else if name.eq_ignore_ascii_case("Date") {
        match date(value) {
            Some(date) => return Ok((format!("header:{name}"), format!(" {date}").into())),
            None => "must be a date such as Tue, 24 Nov 2026 14:32:18 +0000",
        }
    } else if value.is_ascii() {
        let mut value = format!(" {value}");
        if name.len() + 1 + value.len() > MAX_LINE {
            value = folded(&value);
        }
        return Ok((format!("header:{name}"), value.into()));
    } else if name.eq_ignore_ascii_case("List-Id")
        && let Some((phrase, id)) = value.strip_suffix('>').and_then(|it| it.rsplit_once('<'))
        && id.is_ascii()
    {
        // Only the phrase may be encoded (RFC 2919 section 3), as in an address.
        let list = json!([{"name": phrase.trim().trim_matches('"'), "email": id}]);
        return Ok((format!("header:{name}:asAddresses"), list));
    } else if name.eq_ignore_ascii_case("Reply-To") {
        match addresses(value) {
            Some(list) => return Ok((format!("header:{name}:asAddresses"), address_list(&list))),
            None => "must be a list of addresses",
        }
    } else {
        let property = format!("header:{name}:asText");
        // A field with a syntax of its own, such as References, has no text form.
        let probe = Object::from_iter([(property.clone(), Value::from("a"))]);
        if Draft::parse(&probe).is_ok() {
            return Ok((property, value.into()));
        }
        "must be ASCII"
    };
    Err(ApiError::invalid(format!("`{name}` in `headers` {fault}.")))
}

/// A date in the form of RFC 5322 section 3.3. The parser takes an unknown zone for UTC, so the zone is checked here.
fn date(value: &str) -> Option<String> {
    let mut words = value.split('(').next()?.split_whitespace();
    let (zone, time) = (words.next_back()?, words.next_back()?);
    let is_offset =
        |digits: &str| digits.len() == 4 && digits.bytes().all(|it| it.is_ascii_digit());
    let is_zone = matches!(zone, "GMT" | "UT" | "UTC")
        || zone.strip_prefix(['+', '-']).is_some_and(is_offset);
    let date = parse_date(value.as_bytes())?;
    (is_zone && time.contains(':')).then(|| format_date(date))
}

/// The addresses of a value such as that of Reply-To, if it has any and all are valid.
fn addresses(value: &str) -> Option<Vec<Mailbox>> {
    let header = format!("Reply-To: {value}\r\n\r\n");
    let field = first_field(header.as_bytes(), "Reply-To")?;
    let mut list = Vec::new();
    for it in postino_jmap_email::header::address_list(&field) {
        list.push(Mailbox {
            name: it.name.unwrap_or_default(),
            address: it.email.parse().ok()?,
        });
    }
    (!list.is_empty()).then_some(list)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_fields_are_not_stored() {
        let field = |(name, size): (&str, usize)| SentTag {
            name: name.to_owned(),
            value: "a".repeat(size),
        };
        let fields = [
            ("A", 9000),
            ("B", 20),
            ("C", 20_000),
            ("D", 8000),
            ("E", 8000),
        ];
        let stored = within_bound(fields.map(field).into());
        assert_eq!(stored, [("B", 20), ("D", 8000), ("E", 8000)].map(field));
    }
}
