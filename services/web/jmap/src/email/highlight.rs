//! Text as HTML, with the matches of a search in `<mark>` (RFC 8621 section 5).

use std::ops::Range;

use memchr::memmem::Finder;
use postino_message::text::{casemap, remove_accents};

/// Bytes of a preview, with its markup.
const PREVIEW: usize = 255;
/// Bytes of a subject, with its markup.
const SUBJECT: usize = 4096;
/// Bytes of a preview before its first match. Escaped, they leave room for that match.
const CONTEXT: usize = 40;
/// Matches that are marked.
const MATCHES: usize = 64;

const OPEN: &str = "<mark>";
const CLOSE: &str = "</mark>";

/// A text with at least one match.
pub(super) struct Marked {
    text: String,
    /// In order of their starts.
    matches: Vec<Range<usize>>,
}

impl Marked {
    /// Looks for casemapped needles without accents that are not empty.
    pub(super) fn find<'a>(
        text: &str,
        finders: impl Iterator<Item = &'a Finder<'static>>,
    ) -> Option<Self> {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        // For each byte of the casemapped text, the start of its character in `text`.
        let (mut mapped, mut origins) = (String::new(), Vec::with_capacity(text.len()));
        for (start, character) in text.char_indices() {
            match character.is_ascii() {
                true => mapped.push(character.to_ascii_lowercase()),
                false => {
                    let mut plain = casemap(character.encode_utf8(&mut [0; 4]));
                    remove_accents(&mut plain);
                    mapped.push_str(&plain);
                }
            }
            origins.resize(mapped.len(), start);
        }
        let mut matches = Vec::new();
        for finder in finders {
            for start in finder.find_iter(mapped.as_bytes()).take(MATCHES) {
                matches.push(origins[start]..origins[start + finder.needle().len() - 1] + 1);
            }
        }
        matches.sort_unstable_by_key(|range| range.start);
        matches.truncate(MATCHES);
        (!matches.is_empty()).then_some(Self { text, matches })
    }

    pub(super) fn whole(&self) -> String {
        self.render(0, SUBJECT)
    }

    /// The first match with the words around it.
    pub(super) fn excerpt(&self) -> String {
        let first = self.matches[0].start;
        let mut start = self.text.ceil_char_boundary(first.saturating_sub(CONTEXT));
        if start > 0 {
            start += self.text[start..first]
                .find(' ')
                .map_or(0, |space| space + 1);
        }
        self.render(start, PREVIEW)
    }

    /// The text from `start` on, in at most `limit` bytes.
    fn render(&self, start: usize, limit: usize) -> String {
        let (mut html, mut is_open, mut buffer) = (String::new(), false, [0; 4]);
        for (offset, character) in self.text[start..].char_indices() {
            let is_marked = self.matches.iter().any(|is| is.contains(&(start + offset)));
            let tag = match (is_open, is_marked) {
                (false, true) => OPEN,
                (true, false) => CLOSE,
                _ => "",
            };
            let escaped: &str = match character {
                '&' => "&amp;",
                '<' => "&lt;",
                '>' => "&gt;",
                _ => character.encode_utf8(&mut buffer),
            };
            let closing = if is_marked { CLOSE.len() } else { 0 };
            if html.len() + tag.len() + escaped.len() + closing > limit {
                break;
            }
            html.extend([tag, escaped]);
            is_open = is_marked;
        }
        if is_open {
            html.push_str(CLOSE);
        }
        html
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn excerpt(text: &str, terms: &[&str]) -> Option<String> {
        let finder = |term: &&str| Finder::new(&casemap(term)).into_owned();
        let finders: Vec<_> = terms.iter().map(finder).collect();
        Marked::find(text, finders.iter()).map(|marked| marked.excerpt())
    }

    #[test]
    fn matches_are_marked_and_markup_is_text() {
        for (text, terms, expected) in [
            (
                "a <b>\r\n & c",
                &["<B"][..],
                Some("a <mark>&lt;b</mark>&gt; &amp; c"),
            ),
            (
                "Große Straße",
                &["STRASSE"],
                Some("Große <mark>Straße</mark>"),
            ),
            ("abcd", &["abc", "bcd"], Some("<mark>abcd</mark>")),
            ("Zoë", &["zoe"], Some("<mark>Zoë</mark>")),
            ("à Zürich", &["zurich"], Some("à <mark>Zürich</mark>")),
            ("abcd", &["x"], None),
        ] {
            assert_eq!(excerpt(text, terms).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn a_preview_has_its_match_within_255_bytes() {
        for filler in ["&", "é", "word "] {
            let long = "x".repeat(300);
            let text = format!("{0}{long}{0}", filler.repeat(300));
            let preview = excerpt(&text, &[long.as_str()]).expect("a match");
            assert!(preview.len() <= PREVIEW, "{preview}");
            assert!(preview.ends_with("xx</mark>"), "{preview}");
        }
    }
}
