//! The tokens of the header.
//!
//! Only the fields in [`RULES`] are read. They are written by the sender or by a mailing list, so
//! trace fields, filters' verdicts and clients' flags never become features, whatever their names.

use postino_message::decode::decode_text;
use postino_message::{Field, fields};

use super::token::{Place, Tokens};
use super::words::{add_phrases, add_words};

/// The most bytes that are read of a field's value.
const MAX_VALUE: usize = 512;
/// The most tokens of one field.
const MAX_FIELD_TOKENS: usize = 48;
/// The most characters of a shape.
const MAX_SHAPE: usize = 24;

const FIELD: Place = Place::new("field");

/// The use of a field's value. The presence of a field is always a token.
#[derive(Clone, Copy)]
enum Use {
    Presence,
    Words,
    Phrases,
    Subject,
    MessageId,
}

const fn rule(name: &'static str, usage: Use) -> (&'static str, Place, Use) {
    (name, Place::new(name), usage)
}

const RULES: [(&str, Place, Use); 27] = [
    rule("content-type", Use::Presence),
    rule("content-transfer-encoding", Use::Words),
    rule("subject", Use::Subject),
    rule("from", Use::Phrases),
    rule("to", Use::Phrases),
    rule("cc", Use::Words),
    rule("reply-to", Use::Words),
    rule("sender", Use::Words),
    rule("message-id", Use::MessageId),
    rule("in-reply-to", Use::Presence),
    rule("references", Use::Presence),
    rule("mime-version", Use::Words),
    rule("x-mailer", Use::Phrases),
    rule("user-agent", Use::Words),
    rule("x-mimeole", Use::Presence),
    rule("organization", Use::Words),
    rule("x-priority", Use::Words),
    rule("x-msmail-priority", Use::Words),
    rule("importance", Use::Words),
    rule("precedence", Use::Words),
    rule("auto-submitted", Use::Words),
    rule("list-id", Use::Words),
    rule("list-unsubscribe", Use::Presence),
    rule("list-post", Use::Presence),
    rule("errors-to", Use::Presence),
    rule("content-disposition", Use::Presence),
    rule("thread-index", Use::Presence),
];
/// The first rules are those of the fields that say how to decode the body.
const CONTENT_RULES: usize = 2;

/// The topmost field of each name that the filter reads.
pub(super) struct Header<'a> {
    found: [Option<Field<'a>>; RULES.len()],
    authentication: Option<&'a [u8]>,
    reputation: Option<&'a [u8]>,
    body: &'a [u8],
}

impl<'a> Header<'a> {
    pub(super) fn parse(message: &'a [u8]) -> Self {
        let mut header = Self {
            found: [None; RULES.len()],
            authentication: None,
            reputation: None,
            body: &[],
        };
        let mut end = 0;
        for field in fields(message) {
            end = field.range.end as usize;
            if let Some(index) = RULES.iter().position(|(name, ..)| field.is(name)) {
                header.found[index].get_or_insert(field);
            } else if field.is("Authentication-Results") {
                header.authentication.get_or_insert(field.raw);
            } else if field.is("X-Spam-Reputation") {
                header.reputation.get_or_insert(field.raw);
            }
        }
        // Lines that are not fields can precede the empty line.
        for line in message[end..].split_inclusive(|byte| *byte == b'\n') {
            end += line.len();
            if matches!(line, b"\n" | b"\r\n") {
                break;
            }
        }
        header.body = &message[end..];
        header
    }

    pub(super) fn body(&self) -> &'a [u8] {
        self.body
    }

    /// `Content-Type` and `Content-Transfer-Encoding`.
    pub(super) fn content_fields(&self) -> impl Iterator<Item = &Field<'a>> {
        self.found[..CONTENT_RULES].iter().flatten()
    }

    /// The value of `Authentication-Results`, or nothing.
    pub(super) fn authentication(&self) -> &'a [u8] {
        self.authentication.unwrap_or_default()
    }

    /// The value of `X-Spam-Reputation`, or nothing.
    pub(super) fn reputation(&self) -> &'a [u8] {
        self.reputation.unwrap_or_default()
    }

    pub(super) fn add_tokens(&self, tokens: &mut Tokens) {
        for (field, (name, place, usage)) in self.found.iter().zip(RULES) {
            if let Some(field) = field {
                tokens.add(FIELD, name.as_bytes());
                tokens.at_most(MAX_FIELD_TOKENS, |tokens| {
                    add_value(tokens, place, usage, field)
                });
            }
        }
    }
}

fn add_value(tokens: &mut Tokens, place: Place, usage: Use, field: &Field<'_>) {
    if matches!(usage, Use::Presence) {
        return;
    }
    let value = field.unfolded();
    let value = &value[..value.len().min(MAX_VALUE)];
    let decoded;
    let text = match str::from_utf8(value) {
        Ok(text) if memchr::memchr(b'?', value).is_none() => text,
        _ => {
            decoded = decode_text(value);
            &decoded
        }
    };
    match usage {
        Use::Presence => {}
        Use::Words => add_words(tokens, place, text),
        Use::Phrases => add_phrases(tokens, place, text),
        Use::Subject => add_phrases(tokens, place, without_verdict(text)),
        Use::MessageId => {
            // The left side often holds a time. Its shape identifies the sending program.
            let (left, domain) = text.rsplit_once('@').unwrap_or((text, ""));
            add_shape(tokens, place, left.as_bytes());
            add_words(tokens, place, domain);
        }
    }
}

/// Removes a filter's tags from the start of a subject: `[SPAM]`, `***SPAM***`, `{Spam?}` and such.
fn without_verdict(mut subject: &str) -> &str {
    const WORDS: [&str; 5] = ["spam", "junk", "bulk", "phishing", "suspected"];
    loop {
        let close = match subject.chars().next() {
            Some('[') => ']',
            Some('{') => '}',
            Some('(') => ')',
            Some('*') => '*',
            _ => return subject,
        };
        let Some((tag, rest)) = subject[1..].trim_start_matches('*').split_once(close) else {
            return subject;
        };
        let mut words = tag.split(|c: char| !c.is_ascii_alphabetic());
        if !words.any(|word| WORDS.iter().any(|known| known.eq_ignore_ascii_case(word))) {
            return subject;
        }
        subject = rest.trim_start_matches(['*', ' ', ':']);
    }
}

/// Adds the punctuation of an identifier, with `x` for each run of letters and digits.
pub(super) fn add_shape(tokens: &mut Tokens, place: Place, text: &[u8]) {
    let mut shape = [0; MAX_SHAPE];
    let mut length = 0;
    for &byte in text {
        let class = if byte.is_ascii_alphanumeric() {
            b'x'
        } else {
            byte
        };
        if length < MAX_SHAPE && shape[..length].last() != Some(&class) {
            shape[length] = class;
            length += 1;
        }
    }
    tokens.add(place, &shape[..length]);
}
