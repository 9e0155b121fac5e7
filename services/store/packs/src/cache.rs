//! Ranges of packs in memory, and which ranges to request. It does no I/O.
//!
//! Ranges never overlap, and are entered when their request starts, so concurrent readers share it. A pack
//! holds a mailbox in UID order. A read that continues an earlier one therefore gets a larger range, and a
//! read within such a range starts the next request.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// A read continues an earlier one if it starts at most this far after it.
const GAP: u64 = 512 << 10;
/// The smallest and the largest read-ahead.
const FIRST_WINDOW: u64 = 256 << 10;
pub(crate) const WINDOW: u64 = 4 << 20;
/// What a range costs beside its bytes.
const OVERHEAD: u64 = 512;

/// An object: the fingerprint of its pack, and its size.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Object {
    pub(crate) key: u64,
    pub(crate) size: u64,
}

struct Cached<T> {
    end: u64,
    /// Whether it was requested for a sequential reader.
    is_ahead: bool,
    data: T,
}

/// The oldest range is evicted first. `T` is a range's bytes, or the promise of them.
pub(crate) struct Cache<T> {
    capacity: u64,
    used: u64,
    ranges: BTreeMap<(u64, u64), Cached<T>>,
    order: VecDeque<(u64, u64)>,
}

impl<T: Clone> Cache<T> {
    pub(crate) fn new(capacity: u64) -> Self {
        Self {
            capacity,
            used: 0,
            ranges: BTreeMap::new(),
            order: VecDeque::new(),
        }
    }

    /// The consecutive ranges that contain `wanted`, each with its start. `request` starts missing ones.
    pub(crate) fn cover(
        &mut self,
        object: Object,
        wanted: Range<u64>,
        request: &mut dyn FnMut(Range<u64>) -> T,
    ) -> Vec<(u64, T)> {
        let (mut found, mut at) = (Vec::new(), wanted.start);
        let (mut next, mut has_requested) = (None, false);
        while at < wanted.end {
            let before = self.at_or_before(object, at);
            if let Some((start, cached)) = before.filter(|(_, cached)| cached.end > at) {
                next = cached.is_ahead.then(|| (cached.end, cached.end - start));
                found.push((start, cached.data.clone()));
                at = cached.end;
                continue;
            }
            let continued = before.filter(|(_, cached)| at - cached.end <= GAP);
            let window = continued.map_or(0, |(start, cached)| grown(cached.end - start));
            let end = wanted.end.max((at + window).min(object.size));
            let (end, data) = self.insert(object, at..end, window > 0, request);
            found.push((at, data));
            (at, has_requested) = (end, true);
        }
        if let Some((start, length)) = next.filter(|_| !has_requested)
            && start < object.size
            && !self.ranges.contains_key(&(object.key, start))
        {
            let end = (start + grown(length)).min(object.size);
            self.insert(object, start..end, true, request);
        }
        self.evict();
        found
    }

    /// Drops all ranges of an object, after a failed request or a damaged frame.
    pub(crate) fn forget(&mut self, key: u64) {
        for ((_, start), cached) in self
            .ranges
            .extract_if((key, 0)..=(key, u64::MAX), |_, _| true)
        {
            self.used -= cached.end - start + OVERHEAD;
        }
        self.order.retain(|(of, _)| *of != key);
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.capacity);
    }

    fn at_or_before(&self, object: Object, at: u64) -> Option<(u64, &Cached<T>)> {
        let mut before = self.ranges.range((object.key, 0)..=(object.key, at));
        let ((_, start), cached) = before.next_back()?;
        Some((*start, cached))
    }

    /// Requests a range up to the next cached one, and returns where it ends.
    fn insert(
        &mut self,
        object: Object,
        range: Range<u64>,
        is_ahead: bool,
        request: &mut dyn FnMut(Range<u64>) -> T,
    ) -> (u64, T) {
        let key = (object.key, range.start);
        let after = self.ranges.range(key..(object.key, range.end)).next();
        let end = after.map_or(range.end, |((_, start), _)| *start);
        let data = request(range.start..end);
        let cached = Cached {
            end,
            is_ahead,
            data: data.clone(),
        };
        self.ranges.insert(key, cached);
        self.order.push_back(key);
        self.used += end - range.start + OVERHEAD;
        (end, data)
    }

    fn evict(&mut self) {
        while self.used > self.capacity
            && let Some(key) = self.order.pop_front()
        {
            if let Some(cached) = self.ranges.remove(&key) {
                self.used -= cached.end - key.1 + OVERHEAD;
            }
        }
    }
}

/// The read-ahead after a range of this length.
fn grown(length: u64) -> u64 {
    (length * 4).clamp(FIRST_WINDOW, WINDOW)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OBJECT: Object = Object {
        key: 1,
        size: 32 << 20,
    };

    /// Checks that the answer covers the range, and returns the requests.
    fn read(cache: &mut Cache<Range<u64>>, wanted: Range<u64>) -> Vec<Range<u64>> {
        let mut requests = Vec::new();
        let found = cache.cover(OBJECT, wanted.clone(), &mut |range| {
            requests.push(range.clone());
            range
        });
        assert!(found[0].1.contains(&wanted.start));
        assert!(found[found.len() - 1].1.contains(&(wanted.end - 1)));
        assert!(found.iter().all(|(start, range)| *start == range.start));
        assert!(found.windows(2).all(|pair| pair[0].1.end == pair[1].0));
        assert!(requests.iter().all(|range| range.end <= OBJECT.size));
        assert!(cache.used <= cache.capacity);
        requests
    }

    #[test]
    fn one_message_takes_one_request_of_its_own_size() {
        let mut cache = Cache::new(16 << 20);
        let message = 5_000_000..5_009_000;
        assert_eq!(
            read(&mut cache, message.clone()),
            [message.clone()].to_vec()
        );
        assert!(read(&mut cache, message.clone()).is_empty());
        cache.forget(OBJECT.key);
        assert_eq!(cache.used, 0);
        assert_eq!(read(&mut cache, message).len(), 1);
    }

    #[test]
    fn a_mailbox_takes_few_requests_and_each_byte_once() {
        let mut cache = Cache::new(16 << 20);
        let starts = (0..OBJECT.size).step_by(8192);
        let reads = starts.flat_map(|start| read(&mut cache, start..start + 8192));
        let requests: Vec<_> = reads.collect();
        assert!(requests.len() <= 12, "{requests:?}");
        let bytes = requests.iter().map(|range| range.end - range.start);
        assert_eq!(bytes.sum::<u64>(), OBJECT.size);
    }

    #[test]
    fn any_reads_are_covered_within_the_capacity() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut cache = Cache::new(6 << 20);
        for _ in 0..5000 {
            let start = random.u64(..OBJECT.size);
            let longest = 1 << random.u32(1..24);
            let end = (start + random.u64(1..longest)).min(OBJECT.size);
            read(&mut cache, start..end);
        }
        let sizes = cache
            .ranges
            .values()
            .map(|it| it.end - it.data.start + OVERHEAD);
        assert_eq!(sizes.sum::<u64>(), cache.used);
    }
}
