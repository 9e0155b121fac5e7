//! What figures should reach: the same as "Goals" in tests/README.md.

/// A figure that has a goal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Goal {
    /// Proposals per second on one node, of RocksDB's synced puts, by up to 16 writers and of up to
    /// 10 KiB: at least.
    SmallProposals,
    /// The same for more writers or larger proposals.
    LargeProposals,
    /// Bytes that a replica writes per byte of mail: at most.
    Written,
    /// Milliseconds without a 250 after `kill -9` of a leading store, the median: at most.
    KillMedian,
    /// The same, the 99th percentile.
    Kill,
    /// Milliseconds without a 250 while a leading store stops, the 99th percentile: at most.
    Drain,
    /// Percent of a core that each of three stores takes at rest: at most.
    Idle,
    /// What an operation costs in a very large mailbox, of its cost in a small one: at most.
    Mailbox,
}

const GOALS: [(Goal, f64); 8] = [
    (Goal::SmallProposals, 0.7),
    (Goal::LargeProposals, 0.4),
    (Goal::Written, 3.0),
    (Goal::KillMedian, 1500.0),
    (Goal::Kill, 5000.0),
    (Goal::Drain, 500.0),
    (Goal::Idle, 1.0),
    (Goal::Mailbox, 1.3),
];

impl Goal {
    pub(crate) fn number(self) -> f64 {
        let found = GOALS.iter().find(|(goal, _)| *goal == self);
        found.map_or(f64::NAN, |(_, number)| *number)
    }
}
