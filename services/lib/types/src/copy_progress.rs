//! Decides whether the copy of a replica advances.

/// After more restarts, a copy advances only where it gets clearly further than every earlier attempt.
const MAX_RESTARTS: u32 = 5;

/// Follows the reports about one copy. An interrupted snapshot starts again at its first byte.
#[derive(Debug, Default)]
pub struct CopyProgress {
    index: u64,
    bytes: u64,
    /// The most bytes of an earlier attempt.
    earlier: u64,
    restarts: u32,
}

impl CopyProgress {
    /// Takes the replica's log index and the bytes sent of its snapshot, and returns whether that is
    /// progress. Either is 0 if unknown, as during an election.
    pub fn advances(&mut self, index: u64, bytes: u64) -> bool {
        let has_new_entries = index > self.index;
        self.index = self.index.max(index);
        let has_new_bytes = bytes != 0 && bytes != self.bytes;
        if has_new_bytes {
            if bytes < self.bytes {
                self.restarts = self.restarts.saturating_add(1);
                self.earlier = self.earlier.max(self.bytes);
            }
            self.bytes = bytes;
        }
        match self.restarts <= MAX_RESTARTS {
            true => has_new_entries || has_new_bytes,
            // The margin is for a shard that grows between attempts.
            false => has_new_bytes && bytes.saturating_sub(self.earlier) > self.earlier / 8,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restarted_copy_advances_below_its_first_attempt() {
        let mut copy = CopyProgress::default();
        let seen = [28, 0, 1, 2, 2, 3].map(|bytes| copy.advances(0, bytes));
        assert_eq!(seen, [true, false, true, true, false, true]);
        assert!(copy.advances(9, 0));
    }

    #[test]
    fn missing_reports_are_neither_progress_nor_restarts() {
        let mut copy = CopyProgress::default();
        assert!(copy.advances(9, 100));
        for _ in 0..20 {
            assert!(!copy.advances(0, 0));
            assert!(!copy.advances(9, 100));
        }
        assert!(copy.advances(9, 1));
    }

    #[test]
    fn endless_restarts_are_no_progress() {
        let mut copy = CopyProgress::default();
        for attempt in 0..20 {
            let seen = [10, 50, 100 + attempt].map(|bytes| copy.advances(attempt, bytes));
            assert_eq!(seen, [attempt <= 5; 3], "{attempt}");
        }
        assert!(copy.advances(0, 200));
    }
}
