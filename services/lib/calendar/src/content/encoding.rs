//! Character encodings of files.

use std::borrow::Cow;

use postino_textfile::{DecodeError, decode};

use crate::Error;

/// Decodes UTF-8, UTF-16 or Windows-1252, with or without a byte order mark. Clean UTF-8 is borrowed.
///
/// # Errors
/// [`Error::Encoding`] for archives, other binary data and damaged UTF-16.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    let decoded = decode(bytes).map_err(refusal)?;
    if decoded.guessed_lines.is_empty() {
        return Ok(decoded.text);
    }
    let joined = join_characters(bytes);
    let text = decode(&joined).map_err(refusal)?.text;
    Ok(text.into_owned().into())
}

fn refusal(error: DecodeError) -> Error {
    Error::Encoding(match error {
        DecodeError::Archive | DecodeError::Compressed => "the file is compressed; unpack it first",
        _ => "the file is not text in UTF-8, UTF-16 or Windows-1252",
    })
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
