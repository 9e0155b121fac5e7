//! Replicas that have work and make no progress.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use postino_proto::raft::v1::vitals::Stall;

use crate::types::{LogId, Raft};

/// How long a replica may have work without progress.
const STALLED: Duration = Duration::from_secs(5);

/// A replica that has work, and the index that it has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mark {
    pub node: u64,
    pub shard: u32,
    pub index: u64,
}

/// This replica if it has entries to apply; and, on a leader, the voters that lack entries.
pub(crate) fn marks(shard: u32, raft: &Raft) -> Vec<Mark> {
    let metrics = raft.metrics();
    let now = metrics.borrow_watched();
    let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
    let mark = |node, index| Mark { node, shard, index };
    let mut marks = Vec::new();
    if now.running_state.is_err() {
        return marks;
    }
    let applied = index(now.last_applied);
    if applied < index(now.local_committed) {
        marks.push(mark(now.id, applied));
    }
    // A follower behind the purged entries waits its turn for a snapshot.
    let by_log = index(now.purged)..now.last_log_index.unwrap_or(0);
    for voter in now.membership_config.voter_ids().filter(|id| *id != now.id) {
        let matched = now.replication.as_ref().and_then(|all| all.get(&voter));
        let matched = matched.map(|matched| index(*matched));
        let behind = matched.filter(|matched| by_log.contains(matched));
        marks.extend(behind.map(|matched| mark(voter, matched)));
    }
    marks
}

/// Since when each replica with work is at its index.
#[derive(Default)]
pub(super) struct Stalls(BTreeMap<(u64, u32), (u64, Duration)>);

impl Stalls {
    /// Returns the replicas that are stalled now.
    pub(super) fn update(
        &mut self,
        marks: impl Iterator<Item = Mark>,
        now: Duration,
    ) -> Vec<Stall> {
        let since = |mark: Mark| {
            let known = self.0.get(&(mark.node, mark.shard)).copied();
            let known = known.filter(|(index, _)| *index == mark.index);
            ((mark.node, mark.shard), known.unwrap_or((mark.index, now)))
        };
        self.0 = marks.map(since).collect();
        let stalled = self.0.iter().filter(|(_, (_, at))| now >= *at + STALLED);
        stalled
            .map(|(&(node, shard), _)| Stall { node, shard })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_or_the_end_of_the_work_restarts_the_count() {
        let mut stalls = Stalls::default();
        let mut is_stalled = |seconds, index: Option<u64>| {
            let (node, shard) = (2, 7);
            let marks = index.map(|index| Mark { node, shard, index });
            let found = stalls.update(marks.into_iter(), Duration::from_secs(seconds));
            found == [Stall { node, shard }]
        };
        assert!(!is_stalled(0, Some(1)));
        assert!(!is_stalled(4, Some(2)));
        assert!(!is_stalled(8, Some(2)));
        assert!(is_stalled(9, Some(2)));
        assert!(!is_stalled(10, None));
        assert!(!is_stalled(20, Some(2)));
    }
}
