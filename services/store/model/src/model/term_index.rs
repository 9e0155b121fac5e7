//! The segments of the tracking history by search term, from feature level 13.
//!
//! | key                                            | value                                          |
//! |------------------------------------------------|------------------------------------------------|
//! | Directory 23, class, term, the segment's start | nothing                                        |
//! | Directory 24, class                            | the start of the first segment that is indexed |
//!
//! A segment gets its rows when the next one opens, so the open segment has none. They expire with it.

use postino_store_db::{DbError, Family, Key, Space};

use super::tracking::{Class, SegmentRow};
use super::{Range, Rows, last_u64};

pub const TERM: u8 = 23;
pub const START: u8 = 24;

/// The key of [`start`].
pub fn start_key(space: Space, class: Class) -> Key {
    space.key().u8(START).u8(class as u8)
}

/// The first cursor of the first segment that has opened at level 13; `None` until one has.
pub fn start(rows: &impl Rows, space: Space, class: Class) -> Result<Option<u64>, DbError> {
    rows.row(Family::Directory, start_key(space, class))
}

fn term_key(space: Space, class: Class, term: [u8; 4]) -> Key {
    space.key().u8(TERM).u8(class as u8).bytes(&term)
}

/// The keys of a segment's rows, in order.
pub fn keys(space: Space, class: Class, segment: &SegmentRow) -> Vec<Key> {
    let first = segment.batches.first().map_or(0, |entry| entry.first);
    let terms = segment.batches.iter();
    let mut terms = Vec::from_iter(terms.flat_map(|entry| entry.terms.as_chunks::<4>().0));
    terms.sort_unstable();
    terms.dedup();
    let key = |term: &[u8; 4]| term_key(space, class, *term).u64(first);
    terms.into_iter().map(key).collect()
}

/// The first cursor of the latest segment that has the term and starts `within` these cursors.
pub fn latest(
    rows: &impl Rows,
    space: Space,
    class: Class,
    term: [u8; 4],
    within: std::ops::Range<u64>,
) -> Result<Option<u64>, DbError> {
    let key = || term_key(space, class, term);
    let range = Range::prefix(key()).from(key().u64(within.start));
    let range = range.below(key().u64(within.end)).reverse();
    let found = rows.head(Family::Directory, &range)?;
    found.map(|(key, _)| last_u64(&key)).transpose()
}
