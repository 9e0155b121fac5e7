//! The form of header fields. It identifies the sending program, whatever the message says.

use postino_message::Field;

use super::token::{Hash, Place, Tokens};
use crate::section::Section;

/// The most characters of a shape.
const MAX_SHAPE: usize = 24;

const ORDER: Place = Place::new(Section::Header, "order");

/// Adds the name of each field with the name of the next, as they are spelled.
pub(super) fn add_order<'a>(tokens: &mut Tokens, fields: impl Iterator<Item = &'a Field<'a>>) {
    let mut fields: Vec<_> = fields.collect();
    fields.sort_unstable_by_key(|field| field.range.start);
    for pair in fields.windows(2) {
        let text = pair[0].name.iter().chain(b" ").chain(pair[1].name).copied();
        let hash = text.clone().map(u32::from).fold(Hash::EMPTY, Hash::push);
        tokens.add_hash(ORDER, hash, || text.map(char::from).collect());
    }
}

/// Adds the punctuation of an identifier, with `x` for each run of letters and digits.
pub(super) fn add_shape(tokens: &mut Tokens, place: Place, text: &[u8]) {
    add_runs(tokens, place, text, |byte| !byte.is_ascii_alphanumeric());
}

/// Adds the quotes, brackets and commas of a list of addresses.
pub(super) fn add_addresses(tokens: &mut Tokens, place: Place, text: &str) {
    add_runs(tokens, place, text.as_bytes(), |byte| {
        matches!(byte, b'<' | b'>' | b'"' | b'@' | b',' | b'(' | b')')
    });
}

/// Adds the format and the zone of a date, but not the time.
pub(super) fn add_date(tokens: &mut Tokens, place: Place, text: &str) {
    add_shape(tokens, place, text.as_bytes());
    let mut from_time = text
        .split_ascii_whitespace()
        .skip_while(|word| !word.contains(':'));
    tokens.add(place, from_time.nth(1).unwrap_or("(no zone)").as_bytes());
}

/// Adds the signs of an obtrusive subject.
pub(super) fn add_emphasis(tokens: &mut Tokens, place: Place, text: &str) {
    let count = |class: fn(&u8) -> bool| text.bytes().filter(class).count();
    if count(u8::is_ascii_uppercase) > count(u8::is_ascii_lowercase) {
        tokens.add(place, b"(capitals)");
    }
    if text.contains("     ") {
        tokens.add(place, b"(gap)");
    }
    for byte in text.bytes().filter(u8::is_ascii_punctuation) {
        tokens.add(place, &[byte]);
    }
}

/// Adds one token with a character for each run of equal bytes. Bytes that are not kept count as `x`.
fn add_runs(tokens: &mut Tokens, place: Place, text: &[u8], is_kept: impl Fn(u8) -> bool) {
    let mut shape = [0; MAX_SHAPE];
    let mut length = 0;
    for &byte in text {
        let class = if is_kept(byte) { byte } else { b'x' };
        if length < MAX_SHAPE && shape[..length].last() != Some(&class) {
            shape[length] = class;
            length += 1;
        }
    }
    tokens.add(place, &shape[..length]);
}
