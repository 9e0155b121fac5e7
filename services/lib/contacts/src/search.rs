//! Matching what a user types against names and addresses, without regard to case and accents.

use postino_message::text::{casemap, remove_accents};

/// Later terms are ignored.
const MAX_TERMS: usize = 16;

/// The form in which texts are compared.
pub fn fold(text: &str) -> String {
    let mut folded = casemap(text);
    remove_accents(&mut folded);
    folded
}

/// Words and quoted phrases, which must all occur (RFC 9610 section 3.3.1).
#[derive(Debug, Clone)]
pub struct Search(Vec<String>);

impl Search {
    /// An empty text matches everything.
    pub fn new(text: &str) -> Self {
        let text = fold(text);
        let terms = text.split('"').enumerate().flat_map(|(at, part)| {
            part.split(move |c: char| at % 2 == 0 && (c.is_whitespace() || c == ','))
        });
        Self(
            terms
                .filter(|it| !it.is_empty())
                .take(MAX_TERMS)
                .map(str::to_owned)
                .collect(),
        )
    }

    /// Whether each term occurs in a [folded](fold) text.
    pub fn is_in(&self, folded: &str) -> bool {
        self.0.iter().all(|term| folded.contains(term.as_str()))
    }

    /// Whether each term starts a word of a folded text. A domain is not a word.
    pub fn starts_words_of(&self, folded: &str) -> bool {
        let starts_word = |at: usize| {
            let before = folded[..at].rsplit([' ', '\n']).next().unwrap_or_default();
            !before.contains('@')
        };
        self.0.iter().all(|term| {
            // Scripts without spaces match anywhere.
            let mut places = folded
                .match_indices(term.as_str())
                .take(64)
                .map(|(at, _)| at);
            places.any(|at| {
                !folded[..at].ends_with(|c: char| c.is_ascii_alphanumeric()) && starts_word(at)
            })
        })
    }
}
