//! Guards against two faults that would lose committed entries. openraft had both before 0.10.2, and the
//! guards keep a regression there from reaching a peer.

use openraft::errors::{RPCError, Unreachable};
use openraft::raft::AppendEntriesRequest;
use tonic::Status;

use crate::node::RaftNode;
use crate::types::Config;

/// Refuses a request whose commit index is of a later term than its vote.
///
/// A replication stream checks its leadership first and reads the commit index afterwards (upstream
/// #2245). If the node lost and regained leadership in between, a follower that is still in the old term
/// would commit entries that the new term has replaced. Streams see only commits that this node made as
/// leader, and a leader commits only entries of its own term, so comparing the terms finds every case.
pub(super) fn check_commit(request: &AppendEntriesRequest<Config>) -> Result<(), RPCError<Config>> {
    let term = request.vote.leader_id.term;
    match request.leader_commit {
        Some(commit) if commit.leader_id.term > term => Err(RPCError::Unreachable(
            Unreachable::from_string("the replication stream is of an earlier term"),
        )),
        _ => Ok(()),
    }
}

/// Waits until the log is on disk, before a snapshot is acknowledged.
///
/// A follower that has committed past a snapshot acknowledges it at once, although those entries may not
/// be synced here yet. The leader would count them towards a quorum. openraft has handed them to the log
/// by the time that it answers, so the next sync covers them.
pub(super) async fn sync_before_acknowledging(node: &RaftNode) -> Result<(), Status> {
    let synced = node.synced().await;
    synced.map_err(|error| Status::unavailable(error.to_string()))
}
