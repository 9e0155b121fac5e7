//! The order of subjects and names in IMAP and JMAP: i;unicode-casemap (RFC 5051).

use super::casemap;
use crate::subject::MAX_SUBJECT;

/// Bytes of a text that are compared, and the longest key.
///
/// RFC 5256 section 3 and RFC 8621 section 4.4.2 compare whole base subjects, and THREAD joins messages
/// with equal keys. The limit is therefore that of the base subject.
const MAX_KEY: usize = MAX_SUBJECT;

/// A key whose byte order is the order of the texts. It takes only the memory of its own length, and at
/// most 2,000 bytes, however much the text expands when it is decomposed.
pub fn sort_key(text: &str) -> String {
    // RFC 5051 section 2 orders by title case, which puts `_` and `[` after the letters.
    let mut key = casemap(&text[..text.floor_char_boundary(MAX_KEY)]).to_uppercase();
    key.truncate(key.floor_char_boundary(MAX_KEY));
    key.shrink_to_fit();
    key
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base_subject;

    #[test]
    fn case_and_composition_do_not_matter() {
        assert_eq!(sort_key("Zoë"), sort_key("zOE\u{308}"));
        let keys = ["1", "a", "Ä", "B", "z", "[a]", "_a"].map(sort_key);
        assert!(keys.is_sorted_by(|one, next| one < next), "{keys:?}");
    }

    #[test]
    fn the_whole_base_subject_is_compared() {
        let key = |shared: usize, last: &str| {
            let subject = "x".repeat(shared) + last;
            sort_key(&base_subject(subject.as_bytes()))
        };
        for shared in [128, 998, 1999] {
            assert!(key(shared, "a") < key(shared, "B"), "{shared}");
        }
        assert_eq!(key(2000, "a"), key(2000, "B"));
    }

    #[test]
    fn the_memory_of_a_key_is_bounded() {
        assert_eq!(sort_key("hello").capacity(), 5);
        assert_eq!(sort_key(&"x".repeat(5000)).capacity(), 2000);
        // This ligature of 3 bytes decomposes to 33.
        let expanded = sort_key(&"\u{fdfa}".repeat(600));
        assert!((1999..=2000).contains(&expanded.capacity()));
    }
}
