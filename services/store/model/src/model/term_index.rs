//! The segments of the tracking history by search term, from feature level 13.
//!
//! | key                                                        | value         |
//! |------------------------------------------------------------|---------------|
//! | Directory 23, class, hash of the term, the segment's start | nothing       |
//! | Directory 24, class                                        | [`TermIndex`] |
//!
//! A segment gets its rows when the next one opens, so the open segment has none. They expire with it.

use postino_store_db::{DbError, Family, Key, Space};

use super::tracking::{Class, SegmentRow};
use super::{Range, Rows, last_u64};

pub const TERM: u8 = 23;
pub const HEAD: u8 = 24;

/// The index of one class.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TermIndex {
    /// The first cursor of the first segment that is indexed.
    #[prost(uint64, tag = "1")]
    pub start: u64,
    /// Keys are not encrypted at rest. Without a secret in their hashes, they would confirm who wrote to whom.
    #[prost(bytes = "vec", tag = "2")]
    pub secret: Vec<u8>,
}

pub fn head_key(space: Space, class: Class) -> Key {
    space.key().u8(HEAD).u8(class as u8)
}

/// `None` until a segment has opened at level 13.
pub fn head(rows: &impl Rows, space: Space, class: Class) -> Result<Option<TermIndex>, DbError> {
    rows.row(Family::Directory, head_key(space, class))
}

impl TermIndex {
    fn term_key(&self, space: Space, class: Class, term: [u8; 4]) -> Key {
        let hash = blake3::hash(&[self.secret.as_slice(), &term].concat());
        let key = space.key().u8(TERM).u8(class as u8);
        key.bytes(&hash.as_bytes()[..4])
    }

    /// The keys of a segment's rows; none if it is older than the index.
    pub fn keys(&self, space: Space, class: Class, segment: &SegmentRow) -> Vec<Key> {
        let first = segment.batches.first().map_or(0, |entry| entry.first);
        if first < self.start {
            return Vec::new();
        }
        let terms = segment.batches.iter();
        let mut terms = Vec::from_iter(terms.flat_map(|entry| entry.terms.as_chunks::<4>().0));
        terms.sort_unstable();
        terms.dedup();
        let key = |term: &[u8; 4]| self.term_key(space, class, *term).u64(first);
        terms.into_iter().map(key).collect()
    }

    /// The first cursor of the latest segment that may have the term and starts `within` these cursors.
    pub fn latest(
        &self,
        rows: &impl Rows,
        space: Space,
        class: Class,
        term: [u8; 4],
        within: std::ops::Range<u64>,
    ) -> Result<Option<u64>, DbError> {
        let key = self.term_key(space, class, term);
        let range = Range::prefix(key.clone()).from(key.clone().u64(within.start));
        let range = range.below(key.u64(within.end)).reverse();
        let found = rows.head(Family::Directory, &range)?;
        found.map(|(key, _)| last_u64(&key)).transpose()
    }
}
