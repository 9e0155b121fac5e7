//! Character encodings of files.

use std::borrow::Cow;

use encoding_rs::{UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::Error;

/// Decodes UTF-8, UTF-16 or Windows-1252, with or without a byte order mark. Clean UTF-8 is borrowed.
///
/// # Errors
/// [`Error::Encoding`] for archives, other binary data and damaged UTF-16.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    let text = match bytes {
        [b'P', b'K', 3, 4, ..] | [0x1f, 0x8b, ..] => {
            return Err(Error::Encoding("the file is compressed; unpack it first"));
        }
        [0xff, 0xfe, rest @ ..] | rest @ [1..=255, 0, _, 0, ..] => {
            UTF_16LE.decode_without_bom_handling_and_without_replacement(rest)
        }
        [0xfe, 0xff, rest @ ..] | rest @ [0, 1..=255, 0, _, ..] => {
            UTF_16BE.decode_without_bom_handling_and_without_replacement(rest)
        }
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => Some(eight_bit(rest)),
    };
    text.filter(|text| !text.trim_end_matches('\0').contains('\0'))
        .ok_or(Error::Encoding(
            "the file is not text in UTF-8, UTF-16 or Windows-1252",
        ))
}

fn eight_bit(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = str::from_utf8(bytes) {
        return text.into();
    }
    // By line, because joined files may mix encodings.
    let mut text = String::with_capacity(bytes.len());
    for line in join_characters(bytes).split_inclusive(|byte| matches!(byte, b'\r' | b'\n')) {
        match str::from_utf8(line) {
            Ok(line) => text.push_str(line),
            Err(_) => text.push_str(&WINDOWS_1252.decode_without_bom_handling(line).0),
        }
    }
    text.into()
}

/// Removes folds within a UTF-8 sequence (RFC 5545 section 3.1).
fn join_characters(mut rest: &[u8]) -> Vec<u8> {
    let mut joined = Vec::with_capacity(rest.len());
    while let Some(&byte) = rest.first() {
        joined.push(byte);
        rest = match rest {
            [0x80..=0xff, b'\r', b'\n', b' ' | b'\t', 0x80..=0xbf, ..] => &rest[4..],
            [0x80..=0xff, b'\r' | b'\n', b' ' | b'\t', 0x80..=0xbf, ..] => &rest[3..],
            _ => &rest[1..],
        };
    }
    joined
}
