//! Reads neighbouring ranges of a message together, so that the number of reads does not grow with its parts.

use bytes::Bytes;

use crate::ByteRange;

/// The most bytes that are held. The store reads a chunk of this size for any part of it.
const WINDOW: u64 = 256 << 10;

/// Groups the wanted ranges of a message into windows, and holds one window at a time. The caller does the
/// reading. A range that is large, or has no neighbour, is in no window: the caller streams it.
#[derive(Debug)]
pub struct ReadAhead {
    windows: Vec<ByteRange>,
    /// The offset of `held`.
    start: u64,
    held: Bytes,
}

impl ReadAhead {
    /// The ranges may overlap, and be in any order.
    pub fn new(mut ranges: Vec<ByteRange>) -> Self {
        ranges.retain(|range| (1..=WINDOW).contains(&range.len()));
        ranges.sort_unstable_by_key(|range| range.start);
        let (mut windows, mut rest) = (Vec::new(), ranges.as_slice());
        while let Some(first) = rest.first() {
            let fitting = rest.iter().take_while(|it| it.end - first.start <= WINDOW);
            let (count, end) =
                fitting.fold((0, 0), |(count, end), it| (count + 1, it.end.max(end)));
            if count > 1 {
                windows.push(ByteRange::new(first.start, end));
            }
            rest = &rest[count..];
        }
        Self {
            windows,
            start: 0,
            held: Bytes::new(),
        }
    }

    /// The window to read and [`fill`](Self::fill) for a range; `None` if the range is held, or in no window.
    pub fn missing(&self, range: ByteRange) -> Option<ByteRange> {
        if self.get(range).is_some() {
            return None;
        }
        let mut windows = self.windows.iter().copied();
        windows.find(|it| it.start <= range.start && range.end <= it.end)
    }

    /// Replaces the held window.
    pub fn fill(&mut self, window: ByteRange, bytes: Bytes) {
        (self.start, self.held) = (window.start, bytes);
    }

    /// The bytes of a range, if they are held.
    pub fn get(&self, range: ByteRange) -> Option<&[u8]> {
        let at = |offset: u64| usize::try_from(offset.checked_sub(self.start)?).ok();
        self.held.get(at(range.start)?..at(range.end)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The reads that a caller makes for these ranges.
    fn reads(ranges: &[ByteRange]) -> Vec<ByteRange> {
        let bytes = |it: ByteRange| Vec::from_iter((it.start..it.end).map(|at| (at % 251) as u8));
        let (mut ahead, mut reads) = (ReadAhead::new(ranges.to_vec()), Vec::new());
        for &range in ranges {
            if let Some(window) = ahead.missing(range) {
                assert!(window.len() <= WINDOW);
                ahead.fill(window, bytes(window).into());
                reads.push(window);
            }
            match ahead.get(range) {
                Some(held) => assert_eq!(held, bytes(range)),
                None => reads.push(range),
            }
        }
        reads
    }

    #[test]
    fn reads_ahead_by_size_and_not_by_the_number_of_parts() {
        for parts in [90, 900] {
            let size = 630_000 / parts;
            let mut ranges = Vec::from_iter((0..parts).map(|at| ByteRange::at(at * size, size)));
            for _ in 0..2 {
                let reads = reads(&ranges);
                assert_eq!(reads.len(), 3);
                assert_eq!(reads.iter().map(|it| it.len()).sum::<u64>(), 630_000);
                ranges.reverse();
            }
        }
    }

    #[test]
    fn reads_ahead_neither_large_parts_nor_what_lies_between_distant_ones() {
        let (large, far) = (ByteRange::at(50, WINDOW + 1), ByteRange::at(9 << 20, 10));
        let ranges = [ByteRange::at(0, 40), ByteRange::at(10, 5), large, far];
        assert_eq!(reads(&ranges), [ranges[0], large, far]);
    }
}
