//! The tokens of `Received` fields.
//!
//! Postino's own fields are left out. Ingress classifies a message without its field, and a
//! correction reads the stored message, which has it.

use super::token::{Place, Tokens};
use super::words::add_phrases;
use crate::section::Section;

/// The most fields that are read, from the top.
pub(super) const MAX_HOPS: usize = 10;
/// The most tokens of one field.
const MAX_HOP_TOKENS: usize = 80;
/// The hexadecimal digits of a queue id.
const QUEUE_ID_DIGITS: usize = 24;

const RECEIVED: Place = Place::new(Section::Route, "received");
const NETWORK: Place = Place::new(Section::Route, "network");

/// Whether Postino wrote the field with this value: one of its lines holds only a queue id.
pub(super) fn is_own(value: &[u8]) -> bool {
    memchr::memchr_iter(b'\n', value)
        .filter_map(|end| value[end..].strip_prefix(b"\n\tid "))
        .filter_map(|rest| rest.split_at_checked(QUEUE_ID_DIGITS))
        .any(|(id, rest)| {
            id.iter().all(u8::is_ascii_hexdigit) && matches!(rest, [b';' | b'\r' | b'\n', ..])
        })
}

/// Adds the tokens of one field's value, without its date (RFC 5322 section 3.6.7).
pub(super) fn add_tokens(tokens: &mut Tokens, value: &str) {
    let value = value.rsplit_once(';').map_or(value, |(hop, _)| hop);
    tokens.at_most(MAX_HOP_TOKENS, |tokens| {
        add_networks(tokens, value.as_bytes());
        add_phrases(tokens, RECEIVED, value);
    });
}

/// Adds the /8, /16 and /24 of each IPv4 address in brackets or parentheses.
fn add_networks(tokens: &mut Tokens, value: &[u8]) {
    for open in memchr::memchr2_iter(b'[', b'(', value) {
        let mut runs = value[open + 1..].split(|byte| !matches!(byte, b'0'..=b'9' | b'.'));
        let address = runs.next().unwrap_or_default();
        let dots = memchr::memchr_iter(b'.', address);
        if dots.clone().count() == 3 {
            dots.for_each(|dot| tokens.add(NETWORK, &address[..dot]));
        }
    }
}
