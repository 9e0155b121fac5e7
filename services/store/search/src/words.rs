//! Splits casemapped text into words.
//!
//! Whether a character belongs to a word depends on that character alone. So if a text contains a
//! needle, each word of the needle is a substring of a word of the text.

/// The words of a text, in order.
pub(super) fn words(text: &str) -> impl Iterator<Item = &[u8]> {
    let mut rest = text.as_bytes();
    std::iter::from_fn(move || {
        let start = rest
            .iter()
            .position(|b| b.is_ascii_alphanumeric() || !b.is_ascii())?;
        rest = &rest[start..];
        let mut end = 0;
        while let Some(length) = letter(&rest[end..]) {
            end += length;
        }
        if end == 0 {
            // Scripts without spaces, and symbols: each character is a word.
            end = rest[0].leading_ones() as usize;
        }
        let word;
        (word, rest) = rest.split_at(end);
        Some(word)
    })
}

/// The length of the first character of UTF-8 text, if its script puts spaces between words.
fn letter(text: &[u8]) -> Option<usize> {
    match text {
        [octet, ..] if octet.is_ascii() => octet.is_ascii_alphanumeric().then_some(1),
        // Up to U+07FF: Latin, Greek, Cyrillic, Hebrew, Arabic, and combining marks.
        [0xc2..=0xdf, ..] => Some(2),
        // Up to U+0DFF: Indic scripts. U+10C0 to U+137F: Georgian, Hangul jamo, Ethiopic.
        [0xe0, 0xa0..=0xb7, ..] | [0xe1, 0x83..=0x8d, ..] => Some(3),
        _ => None,
    }
}

/// Whether a word is too long for the dictionary. Such words are signatures and tokens that occur once.
pub(super) fn is_long(word: &[u8]) -> bool {
    word.len() > 24 && (word.len() > 96 || word.is_ascii())
}
