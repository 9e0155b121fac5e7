//! Rewrites a request's JSON before it is parsed.

use std::borrow::Cow;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;

/// The members whose arrays hold an attachment's bytes. `data` is that of a Node.js `Buffer`.
const BYTE_ARRAYS: [&[u8]; 2] = [b"content", b"data"];
/// Bytes that are kept of a string: more than those names have.
const MAX_NAME: usize = 8;

/// Turns `"content": [104, 105]` into `"content": ["aGk"]` while a body arrives. A number takes up to five
/// bytes, so the original may not fit in memory.
///
/// From the first item that is not a byte, the array is left as it is, for the parser to refuse.
#[derive(Default)]
pub(crate) struct Packer {
    state: State,
    /// The start of the latest string, until another value follows it.
    name: Vec<u8>,
    /// Bytes of the current array that are not encoded yet.
    bytes: Vec<u8>,
}

#[derive(Clone, Copy, Default)]
enum State {
    #[default]
    Outside,
    String,
    Escape,
    Array(Position),
}

#[derive(Clone, Copy)]
enum Position {
    Start,
    AfterComma,
    InNumber(u8),
    AfterNumber(u8),
}

impl Packer {
    /// Appends the rewritten form of the body's next bytes.
    pub(crate) fn feed(&mut self, mut input: &[u8], out: &mut Vec<u8>) {
        while let Some(&byte) = input.first() {
            let used = match self.state {
                State::Array(position) => self.array(position, input, out),
                State::String => self.string(input, out),
                State::Escape => {
                    self.state = State::String;
                    out.push(byte);
                    1
                }
                State::Outside => {
                    self.outside(byte, out);
                    1
                }
            };
            input = &input[used..];
        }
        self.encode(self.bytes.len() / 3 * 3, out);
    }

    fn outside(&mut self, byte: u8, out: &mut Vec<u8>) {
        out.push(byte);
        match byte {
            b':' | b' ' | b'\t' | b'\r' | b'\n' => return,
            b'"' => self.state = State::String,
            b'[' if BYTE_ARRAYS.contains(&&self.name[..]) => {
                self.state = State::Array(Position::Start);
                out.push(b'"');
            }
            _ => {}
        }
        self.name.clear();
    }

    /// Copies up to the next quote or backslash. Returns the number of bytes read.
    fn string(&mut self, input: &[u8], out: &mut Vec<u8>) -> usize {
        let end = memchr::memchr2(b'"', b'\\', input);
        let used = end.map_or(input.len(), |end| end + 1);
        self.state = match end.map(|end| input[end]) {
            Some(b'"') => State::Outside,
            Some(_) => State::Escape,
            None => State::String,
        };
        let text = used - usize::from(matches!(self.state, State::Outside));
        let kept = text.min(MAX_NAME - self.name.len());
        self.name.extend_from_slice(&input[..kept]);
        out.extend_from_slice(&input[..used]);
        used
    }

    /// Reads numbers. Returns the number of bytes read.
    fn array(&mut self, mut position: Position, input: &[u8], out: &mut Vec<u8>) -> usize {
        use Position::{AfterComma, AfterNumber, InNumber, Start};
        for (used, &byte) in input.iter().enumerate() {
            position = match (position, byte) {
                (Start | AfterComma, b'0'..=b'9') => InNumber(byte - b'0'),
                (InNumber(value @ 1..=24), b'0'..=b'9') | (InNumber(value @ 25), b'0'..=b'5') => {
                    InNumber(value * 10 + (byte - b'0'))
                }
                (InNumber(value) | AfterNumber(value), b',') => {
                    self.bytes.push(value);
                    AfterComma
                }
                (InNumber(value), b' ' | b'\t' | b'\r' | b'\n') => AfterNumber(value),
                (_, b' ' | b'\t' | b'\r' | b'\n') => position,
                _ => {
                    self.end_array(position, byte, out);
                    return used;
                }
            };
        }
        self.state = State::Array(position);
        input.len()
    }

    /// Closes the Base64 string before `next`.
    fn end_array(&mut self, position: Position, next: u8, out: &mut Vec<u8>) {
        let rest = match (position, next) {
            (Position::Start, b']') => String::new(),
            (Position::InNumber(value) | Position::AfterNumber(value), b']') => {
                self.bytes.push(value);
                String::new()
            }
            (Position::Start | Position::AfterComma, _) => ",".to_owned(),
            (Position::InNumber(value), _) => format!(",{value}"),
            (Position::AfterNumber(value), _) => format!(",{value} "),
        };
        self.encode(self.bytes.len(), out);
        out.push(b'"');
        out.extend_from_slice(rest.as_bytes());
        self.state = State::Outside;
    }

    fn encode(&mut self, count: usize, out: &mut Vec<u8>) {
        let encoded = BASE64_STANDARD_NO_PAD.encode(&self.bytes[..count]);
        out.extend_from_slice(encoded.as_bytes());
        self.bytes.drain(..count);
    }
}

/// Replaces each escaped half of a surrogate pair that lacks its other half with U+FFFD. JavaScript writes
/// one for a string that was cut inside an emoji.
pub(crate) fn without_lone_surrogates(json: &[u8]) -> Cow<'_, [u8]> {
    const ESCAPE: usize = br"\u0000".len();
    let unit = |at: usize| {
        let digits = json.get(at..at + ESCAPE)?.strip_prefix(br"\u")?;
        u16::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()
    };
    let (mut mended, mut at) = (Cow::Borrowed(json), 0);
    while let Some(offset) = json.get(at..).and_then(|rest| memchr::memchr(b'\\', rest)) {
        at += offset;
        at += match unit(at) {
            Some(0xd800..=0xdbff) if matches!(unit(at + ESCAPE), Some(0xdc00..=0xdfff)) => {
                2 * ESCAPE
            }
            Some(0xd800..=0xdfff) => {
                mended.to_mut()[at..at + ESCAPE].copy_from_slice(br"\ufffd");
                ESCAPE
            }
            _ => 2,
        };
    }
    mended
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::{Attachment, Content, parse};

    /// The result is the same wherever the frames end.
    fn packed(json: &str) -> String {
        let [first, rest @ ..] = [usize::MAX, 1, 2, 7].map(|size| {
            let (mut packer, mut out) = (Packer::default(), Vec::new());
            for frame in json.as_bytes().chunks(size) {
                packer.feed(frame, &mut out);
            }
            String::from_utf8(out).expect("UTF-8")
        });
        assert!(rest.iter().all(|it| *it == first), "{json}");
        first
    }

    fn content(value: &str) -> Option<Vec<u8>> {
        let json = packed(&format!(r#"{{"filename": "\"\\", "content" : {value}}}"#));
        match parse::<Attachment>(json.as_bytes()).ok()?.content? {
            Content::Bytes(bytes) => Some(bytes),
            Content::Text(_) => None,
        }
    }

    #[test]
    fn an_array_of_bytes_shrinks_to_base64() {
        let json = r#"{"content": [104, 105]}"#;
        assert_eq!(packed(json), r#"{"content": ["aGk"]}"#);
        for length in [0, 1, 2, 3, 256] {
            let bytes = Vec::from_iter((0..=255_u8).rev().take(length));
            let pretty = format!("{bytes:?}").replace(',', " ,\r\n\t");
            let buffer = format!(r#"{{"type":"Buffer","data":{bytes:?}}}"#);
            for value in [format!("{bytes:?}"), pretty, buffer] {
                assert_eq!(content(&value).as_ref(), Some(&bytes), "{value}");
            }
        }
    }

    #[test]
    fn a_bad_array_stays_bad() {
        let values = r#"[256]|[1,260]|[1000]|[-1]|[1.5]|[1e2]|[01]|[1 2]|[1,]|[,1]|[1,,2]|[1,null]|["aGk"]|[[1]]|[1"#;
        for value in values.split('|') {
            assert_eq!(content(value), None, "{value}");
        }
    }

    #[test]
    fn other_json_is_unchanged() {
        for json in [
            r#"{"text": "\"content\": [1]", "to": [1], "contents": [1]}"#,
            r#"{"subject": "content", "a": ["data", [1]], "con\ntent": [1]}"#,
        ] {
            assert_eq!(packed(json), json);
        }
    }

    #[test]
    fn half_an_emoji_becomes_a_replacement_character() {
        for (json, expected) in [
            (r#""Sale \ud83d""#, "Sale \u{fffd}"),
            (r#""\uDE00 \ud83d\n""#, "\u{fffd} \u{fffd}\n"),
            (r#""\ud83d\ud83d\ude00\u00e8""#, "\u{fffd}😀è"),
            (r#""\\ud83d""#, r"\ud83d"),
        ] {
            assert_eq!(parse::<String>(json.as_bytes()).expect(json), expected);
        }
        assert!(parse::<String>(br#""\"#).is_err());
    }
}
