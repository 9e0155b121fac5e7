//! The ranges of a message that have been read.

use std::sync::OnceLock;

use bytes::Bytes;
use postino_message::ByteRange;
use postino_message::preview::TextParts;

/// Ranges at most this many bytes apart are read together.
const GAP: u64 = 64 << 10;

/// Pieces of a message, each with its offset.
#[derive(Debug, Clone, Default)]
pub struct Octets {
    pieces: Vec<(u64, Bytes)>,
    /// Only making the preview shows whether the pieces are enough for it, so the result is kept.
    pub(crate) preview: OnceLock<String>,
    /// Each step towards the preview needs these.
    pub(crate) text_parts: OnceLock<TextParts>,
}

impl From<Bytes> for Octets {
    /// The start of a message, or all of it.
    fn from(start: Bytes) -> Self {
        Self {
            pieces: vec![(0, start)],
            ..Self::default()
        }
    }
}

impl Octets {
    /// Adds the bytes at an offset.
    pub fn insert(&mut self, offset: u64, bytes: Bytes) {
        self.pieces.push((offset, bytes));
    }

    /// The number of bytes held.
    pub fn size(&self) -> usize {
        self.pieces.iter().map(|(_, bytes)| bytes.len()).sum()
    }

    /// The reads that make these ranges available.
    pub fn missing(&self, mut ranges: Vec<ByteRange>) -> Vec<ByteRange> {
        ranges.retain(|range| self.get(*range).len() as u64 != range.len());
        ranges.sort_by_key(|range| range.start);
        let mut reads: Vec<ByteRange> = Vec::new();
        for range in ranges {
            match reads.last_mut() {
                Some(last) if range.start <= last.end + GAP => last.end = last.end.max(range.end),
                _ => reads.push(range),
            }
        }
        reads
    }

    /// The longest start of a range that one piece has.
    pub(crate) fn start_of(&self, range: ByteRange) -> &[u8] {
        let most = usize::try_from(range.len()).unwrap_or(usize::MAX);
        let starts = self.pieces.iter().filter_map(|(offset, bytes)| {
            let rest = bytes.get(usize::try_from(range.start.checked_sub(*offset)?).ok()?..)?;
            Some(&rest[..rest.len().min(most)])
        });
        starts.max_by_key(|it| it.len()).unwrap_or_default()
    }

    /// The bytes of a range; empty unless one piece has all of them.
    pub fn get(&self, range: ByteRange) -> &[u8] {
        let found = self.pieces.iter().find_map(|(offset, bytes)| {
            let start = usize::try_from(range.start.checked_sub(*offset)?).ok()?;
            bytes
                .get(start..)?
                .get(..usize::try_from(range.len()).ok()?)
        });
        found.unwrap_or_default()
    }
}
