//! Decides which slices are reclaimed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::format::Slice;

/// Slices that are offered for each reason. Views may still see the garbage of the first ones.
const OFFERED: usize = 8;
/// Even on a full disk, a slice is not rewritten for less garbage than this, in parts per thousand.
pub(super) const LEAST_SHARE: u64 = 10;
/// The same while space is ample.
const WORTHWHILE_SHARE: u64 = 60;

/// When deleted mail has to leave the disk.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Deadline {
    /// Seconds; 0 is never.
    pub(crate) within: u64,
    /// Random for each process, so that replicas do the same work at different times.
    pub(crate) salt: u64,
    /// Unix seconds.
    pub(crate) now: u64,
}

impl Deadline {
    /// Whether a slice or an eighth is due, whose oldest garbage is from `since`.
    pub(crate) fn is_due(self, part: u64, since: u64) -> bool {
        self.within > 0 && self.now.saturating_sub(since) >= self.due_after(part)
    }

    /// Whether garbage from `since` has used 95 % of the time.
    pub(crate) fn is_late(self, since: u64) -> bool {
        self.within > 0 && self.now.saturating_sub(since) >= self.within - self.within / 20
    }

    /// Whether a stored time is from a clock that was ahead.
    pub(crate) fn is_future(self, time: u64) -> bool {
        time > self.now + (self.within / 50).clamp(1, 60)
    }

    /// Moves `since` so that the part is not due at once: with 30 days, not for one to six hours. After an
    /// upgrade, all replicas would otherwise merge an eighth that they are about to convert.
    pub(crate) fn with_grace(self, part: u64, since: u64) -> u64 {
        let earliest = self.now + self.within / 720 * (1 + self.salt % 6);
        since
            .max(earliest.saturating_sub(self.due_after(part)))
            .min(self.now)
    }

    /// The parts are spread evenly over 60 to 90 % of the time.
    fn due_after(self, part: u64) -> u64 {
        // The golden ratio spreads consecutive numbers.
        let spread = part.wrapping_add(self.salt);
        let spread = spread.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48;
        let permille = 600 + ((spread * 300) >> 16);
        self.within.saturating_mul(permille) / 1000
    }
}

/// What makes a slice due.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Rules {
    /// With fewer bytes of garbage in all, only the deadline counts. So it does with 0.
    pub(crate) least: u64,
    /// Whether the disk is full, or nearly.
    pub(crate) is_short: bool,
    pub(crate) deadline: Deadline,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reason {
    Deadline,
    Space,
    /// It is closed, and has no live body.
    Empty,
}

pub(super) fn total(slices: &BTreeMap<u32, Slice>) -> Slice {
    let mut total = Slice::default();
    for slice in slices.values() {
        total.stored += slice.stored;
        total.add_garbage(slice.garbage, slice.oldest);
    }
    total
}

/// Parts per thousand that are garbage.
fn share(slice: &Slice) -> u64 {
    slice.garbage.saturating_mul(1000) / slice.stored.max(1)
}

/// The slices that are due, the most urgent first, except the `blocked` ones.
pub(super) fn due(
    slices: &BTreeMap<u32, Slice>,
    blocked: &BTreeSet<u32>,
    rules: Rules,
) -> Vec<(u32, Reason)> {
    let (total, deadline) = (total(slices), rules.deadline);
    let dirty = || {
        slices
            .iter()
            .filter(|(id, it)| it.garbage > 0 && !blocked.contains(id))
    };
    let late = dirty().filter(|(id, slice)| deadline.is_due(u64::from(**id), slice.oldest));
    let mut late: Vec<_> = late.collect();
    late.sort_by_key(|(_, slice)| slice.oldest);

    let is_much = match rules.is_short {
        true => total.garbage > rules.least / 8,
        false => total.garbage >= rules.least && share(&total) >= 130 + deadline.salt % 20,
    };
    // A job closes the head, and small slices make small files.
    let head = slices.keys().next_back();
    let is_empty = |id, slice: &Slice| Some(id) != head && slice.garbage >= slice.stored;
    let empty = dirty().filter(|(id, slice)| rules.least > 0 && is_empty(*id, slice));
    let empty: Vec<_> = empty.take(OFFERED).collect();
    let mut wasteful = Vec::new();
    if is_much && rules.least > 0 {
        let closed = dirty().filter(|(id, it)| Some(*id) != head || it.garbage > total.garbage / 2);
        let least = match rules.is_short {
            true => LEAST_SHARE,
            false => WORTHWHILE_SHARE,
        };
        wasteful.extend(closed.filter(|(_, slice)| share(slice) >= least));
        wasteful.sort_by_cached_key(|(_, slice)| Reverse(share(slice)));
    }
    let mut lists = [(late, Reason::Deadline), (wasteful, Reason::Space)];
    if rules.is_short {
        lists.reverse();
    }
    // These jobs write nothing.
    let lists = [(empty, Reason::Empty)].into_iter().chain(lists);
    let offers = lists.flat_map(|(list, reason)| {
        let first = list.into_iter().take(OFFERED);
        first.map(move |(id, _)| (*id, reason))
    });
    offers.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn garbage_is_late_in_the_last_twentieth_of_the_time() {
        let (salt, now) = (0, 1000);
        let is_late = |within, since| Deadline { within, salt, now }.is_late(since);
        assert!(!is_late(100, 906));
        assert!(is_late(100, 905));
        assert!(is_late(100, 1));
        assert!(!is_late(100, u64::MAX), "no garbage");
        assert!(!is_late(0, 1), "no deadline");
    }
}
