//! The tokens of URLs.

use super::token::{Place, Tokens};
use crate::section::Section;

const LINK: Place = Place::new(Section::Body, "link");
/// The most bytes of a host name (RFC 1035 section 2.3.4).
const MAX_HOST: usize = 255;

/// Adds the last one, two and three labels of the host of each URL in the text.
pub(super) fn add_all(tokens: &mut Tokens, text: &[u8]) {
    for colon in memchr::memchr_iter(b':', text) {
        if tokens.is_full() {
            break;
        }
        if let Some(rest) = text[colon..].strip_prefix(b"://") {
            add_host(tokens, &rest[..rest.len().min(MAX_HOST)]);
        }
    }
}

fn add_host(tokens: &mut Tokens, rest: &[u8]) {
    let is_host = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-');
    let (host, after) = rest.split_at(rest.iter().take_while(is_host).count());
    let host = host.strip_suffix(b".").unwrap_or(host);
    match after.first() {
        Some(b'@' | b'%') => tokens.add(LINK, b"(disguised host)"),
        Some(b':') => tokens.add(LINK, b"(port)"),
        _ => {}
    }
    if host.last().is_some_and(u8::is_ascii_digit) {
        tokens.add(LINK, b"(ip address)");
        tokens.add(LINK, host);
        return;
    }
    let starts = memchr::memrchr_iter(b'.', host).map(|dot| dot + 1);
    for start in starts.chain([0]).take(3) {
        tokens.add(LINK, &host[start..]);
    }
}
