//! The results of other checks, from the fields that ingress puts in front of a message.

use postino_message::without_comments;

use super::token::{Place, Tokens};
use crate::section::Section;

const AUTHENTICATION: Place = Place::new(Section::Header, "auth");
const REPUTATION: Place = Place::new(Section::Header, "reputation");

/// The slot that marks authenticated mail.
pub(crate) const DMARC_PASS: u32 = AUTHENTICATION.check_slot(b"dmarc=pass");
/// The slot whose weight a message without a route gets. No token has this text, so releases that do
/// not know the slot ignore it.
pub(crate) const NO_ROUTE: u32 = AUTHENTICATION.check_slot(b"(no route)");

/// Other methods are left out, because some servers report a spam filter's verdict as a method.
const METHODS: [&str; 5] = ["spf", "dkim", "dmarc", "arc", "iprev"];

/// Adds the `method=result` pairs of `Authentication-Results` (RFC 8601 section 2.2) and the test
/// names of `X-Spam-Reputation`. The arguments are the fields' values.
pub(super) fn add_tokens(tokens: &mut Tokens, authentication: &[u8], reputation: &[u8]) {
    let authentication = without_comments(authentication);
    let results = pairs(&authentication)
        .filter(|(method, _)| {
            METHODS
                .iter()
                .any(|m| m.as_bytes().eq_ignore_ascii_case(method))
        })
        .map(|(method, result)| (AUTHENTICATION, [method, result].join(&b'=')));
    let tests = pairs(reputation)
        .filter(|(name, _)| !name.eq_ignore_ascii_case(b"score"))
        .map(|(name, _)| (REPUTATION, name.to_vec()));
    tokens.add_checks(results.chain(tests));
}

/// The leading `name=word` of each element of a list that semicolons separate.
fn pairs(list: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    list.split(|byte| *byte == b';').filter_map(|element| {
        let (name, rest) = element.split_at(memchr::memchr(b'=', element)?);
        let word = rest[1..]
            .trim_ascii_start()
            .split(u8::is_ascii_whitespace)
            .next()?;
        Some((name.trim_ascii(), word))
    })
}
