//! Which of its mailbox's keywords a message has.

use std::ops::BitOr;

use postino_proto::keywords::{TRASH_LIMIT, WELL_KNOWN};

use crate::levels::WIDE_KEYWORDS;

/// Words of a set.
pub(crate) const WORDS: usize = 8;
/// Words that are used below feature level 11.
pub(crate) const WIDE_WORDS: usize = 4;
const WORD: usize = u64::BITS as usize;
/// Entries in a mailbox's list of keywords, from feature level 11.
pub(crate) const ENTRIES: usize = WORDS * WORD;
const _: () = assert!(TRASH_LIMIT + WELL_KNOWN.len() <= ENTRIES);

/// Keywords of a mailbox, by their places in its list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct KeywordSet([u64; WORDS]);

impl KeywordSet {
    /// How many keywords a mailbox has room for in a shard of this feature level: one word of them
    /// until every replica reads more.
    pub fn room(level: u32) -> usize {
        match level >= WIDE_KEYWORDS {
            true => WIDE_WORDS * WORD,
            false => WORD,
        }
    }

    /// The set with these words, the first places first.
    pub(crate) fn from_words(words: [u64; WORDS]) -> Self {
        Self(words)
    }

    /// The first word, the first four or all: the fewest that hold the set.
    pub(crate) fn words(&self) -> &[u64] {
        match self.0 {
            [_, 0, 0, 0, 0, 0, 0, 0] => &self.0[..1],
            [.., 0, 0, 0, 0] => &self.0[..WIDE_WORDS],
            _ => &self.0,
        }
    }

    /// Whether the keyword at this place is in it.
    pub fn contains(&self, place: usize) -> bool {
        let word = self.0.get(place / WORD);
        word.is_some_and(|word| word & (1 << (place % WORD)) != 0)
    }

    /// Adds the keyword at a place that there is room for.
    pub fn insert(&mut self, place: usize) {
        if let Some(word) = self.0.get_mut(place / WORD) {
            *word |= 1 << (place % WORD);
        }
    }

    /// Those that are not in `others`.
    pub fn without(self, others: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] & !others.0[word]))
    }
}

impl BitOr for KeywordSet {
    type Output = Self;

    fn bitor(self, others: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] | others.0[word]))
    }
}

impl FromIterator<usize> for KeywordSet {
    fn from_iter<I: IntoIterator<Item = usize>>(places: I) -> Self {
        let mut set = Self::default();
        places.into_iter().for_each(|place| set.insert(place));
        set
    }
}
