//! Keeps committed entries that a leader lacks.
//!
//! Raft gives every leader all committed entries, unless a voter has forgotten some. A replica that followed such a
//! leader would erase what may be the only copy of accepted mail. It halts instead, and keeps its rows for a salvage.

use openraft::async_runtime::watch::WatchReceiver;

use crate::group::Group;
use crate::halt::Cure;
use crate::release::Place;
use crate::runtime;
use crate::types::{LogId, Vote};

const WHY: &str = "its leader lacks entries that this replica has committed, because a store has voted on an old \
                   volume: salvage this store before you repair it (runbook PostinoStoreOldVolume)";

/// Whether a log with the entry `theirs` cannot hold the entry `committed`. Terms never fall along a log.
fn excludes(theirs: Place, committed: Place) -> bool {
    match theirs.index.cmp(&committed.index) {
        std::cmp::Ordering::Less => theirs.term > committed.term,
        std::cmp::Ordering::Equal => theirs.term != committed.term,
        std::cmp::Ordering::Greater => theirs.term < committed.term,
    }
}

/// Halts the replica, and fails, if the entries `ids` of the leader with `vote` contradict what it has committed.
pub(crate) fn check(
    group: &Group,
    vote: &Vote,
    mut ids: impl Iterator<Item = LogId>,
) -> Result<(), String> {
    let (term, committed) = {
        let metrics = group.raft().metrics();
        let now = metrics.borrow_watched();
        (now.current_term, now.local_committed)
    };
    // A deposed leader may have anything, and openraft rejects it.
    let Some(committed) = committed.filter(|_| vote.leader_id.term >= term) else {
        return Ok(());
    };
    if !ids.any(|id| excludes(id.into(), committed.into())) {
        return Ok(());
    }
    group.halted().halt(&WHY, Cure::Operator);
    let halted = group.clone();
    runtime::spawn(async move { halted.end().await });
    Err(WHY.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_log_without_the_committed_entry_is_excluded() {
        let committed = Place { term: 5, index: 10 };
        let at = |index| [4, 5, 6].map(|term| excludes(Place { term, index }, committed));
        assert_eq!(at(9), [false, false, true]);
        assert_eq!(at(10), [true, false, true]);
        assert_eq!(at(11), [true, false, false]);
    }
}
