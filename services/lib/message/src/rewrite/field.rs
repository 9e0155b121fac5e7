//! Writes any text as a header field (RFC 5322 section 2.2, RFC 2047).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::text::reorders;

/// RFC 2047 section 2.
pub(super) const MAX_LINE: usize = 76;
/// A longer word is encoded, so that it can be folded.
const MAX_WORD: usize = 900;
/// Bytes of text in one encoded word, which then has 64 characters.
const ENCODED_BYTES: usize = 39;

/// The text with spaces for control characters, and without characters that reorder other text.
pub(super) fn one_line(text: &str) -> String {
    let is_break = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    let kept = text.chars().filter(|c| !reorders(*c));
    kept.map(|c| if is_break(c) { ' ' } else { c }).collect()
}

/// The field, with its line end.
pub(super) fn write(name: &str, text: &str) -> String {
    fold(name, &words(text, "")) + "\r\n"
}

/// The words of a value. If the last one is encoded, `encoded_end` is encoded with it.
pub(super) fn words(text: &str, encoded_end: &str) -> Vec<String> {
    let (mut words, mut run) = (Vec::new(), String::new());
    for word in one_line(text).split(' ').filter(|word| !word.is_empty()) {
        if word.is_ascii() && word.len() <= MAX_WORD && !word.contains("=?") {
            encode(&std::mem::take(&mut run), &mut words);
            words.push(word.to_owned());
            continue;
        }
        // Readers drop the space between two encoded words.
        if !run.is_empty() {
            run.push(' ');
        }
        run.push_str(word);
    }
    if !run.is_empty() {
        encode(&(run + encoded_end), &mut words);
    }
    words
}

fn encode(mut text: &str, words: &mut Vec<String>) {
    while !text.is_empty() {
        let (word, rest) = text.split_at(text.floor_char_boundary(ENCODED_BYTES));
        words.push(format!("=?utf-8?b?{}?=", STANDARD.encode(word)));
        text = rest;
    }
}

/// The field, without its line end.
pub(super) fn fold(name: &str, words: &[String]) -> String {
    let mut field = format!("{name}:");
    let mut column = field.len();
    for (number, word) in words.iter().enumerate() {
        if number > 0 && column + 1 + word.len() > MAX_LINE {
            field.push_str("\r\n");
            column = 0;
        }
        field.push(' ');
        field.push_str(word);
        column += 1 + word.len();
    }
    field
}
