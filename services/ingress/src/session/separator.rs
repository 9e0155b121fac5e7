//! Inserts the empty line before the body where the client left it out (RFC 5322 section 2.1).
//!
//! This runs ahead of the checks and the scanner, so that they, the recipient and the next hop agree on
//! where the header ends. A well-formed message passes unchanged.

use bytes::Bytes;

/// Bytes of a line within which a field has its colon (RFC 5322 section 2.1.1).
const MAX_NAME: usize = 998;

/// Turns the first line of an mbox entry into a field, so that the header below it stays a header.
const MBOX_FIELD: &[u8] = b"X-Mailbox-Line: ";

/// Follows the header of one message.
#[derive(Debug)]
pub(super) struct Separator {
    place: Place,
    /// The start of a line whose kind is not known yet. Empty after each line end, so also at the end
    /// of data.
    held: Bytes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    MessageStart,
    LineStart,
    InLine,
    Body,
}

enum Line {
    Unknown,
    Header,
    Mbox,
    Empty,
    Text,
}

impl Separator {
    /// For a message that is repaired.
    pub(super) fn new() -> Self {
        Self {
            place: Place::MessageStart,
            held: Bytes::new(),
        }
    }

    /// For a message that passes as it is.
    pub(super) fn off() -> Self {
        Self {
            place: Place::Body,
            held: Bytes::new(),
        }
    }

    /// Takes the next chunk, and returns the bytes that can be passed on.
    pub(super) fn feed(&mut self, chunk: Bytes) -> Bytes {
        let mut text = match std::mem::take(&mut self.held) {
            held if held.is_empty() => chunk,
            held => [held, chunk].concat().into(),
        };
        let mut at = 0;
        while self.place != Place::Body {
            if self.place == Place::InLine {
                let Some(end) = text[at..].iter().position(|byte| *byte == b'\n') else {
                    break;
                };
                at += end + 1;
                self.place = Place::LineStart;
            }
            self.place = match classify(&text[at..], self.place) {
                Line::Unknown => {
                    self.held = Bytes::copy_from_slice(&text[at..]);
                    return text.slice(..at);
                }
                Line::Header => Place::InLine,
                Line::Mbox => {
                    text = [MBOX_FIELD, &text[..]].concat().into();
                    Place::InLine
                }
                Line::Empty => Place::Body,
                Line::Text => {
                    text = [&text[..at], b"\r\n", &text[at..]].concat().into();
                    Place::Body
                }
            };
        }
        text
    }
}

fn classify(rest: &[u8], place: Place) -> Line {
    let is_first = place == Place::MessageStart;
    match rest {
        [] | [b'\r'] => return Line::Unknown,
        [b'\r', b'\n', ..] | [b'\n', ..] => return Line::Empty,
        [b' ' | b'\t', ..] if !is_first => return Line::Header,
        [b' ' | b'\t' | b':', ..] => return Line::Text,
        _ => {}
    }
    // Blanks before the colon are obsolete, but valid (RFC 5322 section 4.5).
    let start = rest.iter().take(MAX_NAME);
    let mut after_name = start
        .skip_while(|byte| byte.is_ascii_graphic() && **byte != b':')
        .skip_while(|byte| matches!(byte, b' ' | b'\t'));
    match after_name.next() {
        Some(b':') => Line::Header,
        None if rest.len() < MAX_NAME => Line::Unknown,
        _ if is_first && (rest.starts_with(b"From ") || rest.starts_with(b">From ")) => Line::Mbox,
        _ => Line::Text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(message: &str, expected: &str) {
        for size in 1..=message.len() {
            let mut separator = Separator::new();
            let mut passed = Vec::new();
            for chunk in message.as_bytes().chunks(size) {
                passed.extend(separator.feed(Bytes::copy_from_slice(chunk)));
            }
            assert_eq!(String::from_utf8_lossy(&passed), expected, "{size}");
        }
    }

    #[test]
    fn a_well_formed_message_is_not_changed() {
        for message in [
            "A: 1\r\n\tfolded\r\n \r\nB :\r\n\r\nno field\r\n",
            "From : a@example.org\r\n",
            "\r\ntext\r\n",
        ] {
            check(message, message);
        }
    }

    #[test]
    fn the_body_starts_at_the_first_line_that_is_no_field() {
        let long = format!("{}: 1\r\n", "x".repeat(MAX_NAME));
        for (header, body) in [
            ("Subject: s\r\n", "disk full\r\n"),
            ("Subject: s\r\n", "full\r\n"),
            ("", "disk full: 99%\r\nA: 1\r\n"),
            ("", " indented\r\n"),
            ("A: 1\r\n", "From here on\r\nB: 2\r\n\r\ntext\r\n"),
            ("A: 1\r\n", ": 2\r\n"),
            ("A: 1\r\n", "Größe: 2\r\n"),
            ("A: 1\r\n", long.as_str()),
        ] {
            check(&[header, body].concat(), &[header, "\r\n", body].concat());
        }
    }

    #[test]
    fn an_mbox_line_does_not_hide_the_header() {
        let message = "From root Mon Jan  1 00:00:00 2024\r\nA: 1\r\n\r\ntext\r\n";
        check(message, &format!("X-Mailbox-Line: {message}"));
    }
}
