//! A proposal that waits for a leader tells its caller which store has failed.

use std::time::Instant;

use postino_proto::{Fault, FaultKind};
use postino_store_raft::NodeAddress;
use postino_telemetry::outage::{self, FailedPeer, Outage};
use postino_types::ShardId;
use tonic::Status;

/// Tells the caller that a try, and the pause after it, have waited for a leader. `leader` is the one that was asked,
/// and `down` has the shard's voters that this node does not reach.
pub(crate) fn note(
    shard: ShardId,
    leader: Option<NodeAddress>,
    down: Vec<NodeAddress>,
    status: &Status,
    since: Instant,
) {
    let lost = match Fault::of(status).map(|fault| fault.kind) {
        Some(FaultKind::Overloaded | FaultKind::Moving) => return,
        // A leader that answers may be transferring its leadership to a dead store.
        Some(FaultKind::NotLeader) => leader.filter(|it| down.contains(it)),
        _ => leader,
    };
    let lost = lost.or_else(|| down.into_iter().next());
    outage::note(&Outage {
        since,
        until: Instant::now(),
        shard: Some(shard.get()),
        peer: lost.map(|it| FailedPeer::at(&it.endpoint, Some(it.id.get()))),
    });
}

#[cfg(test)]
mod tests {
    use postino_types::NodeId;

    use super::*;

    fn node(id: u64) -> NodeAddress {
        NodeAddress {
            id: NodeId::new(id),
            endpoint: format!("http://store-{id}:1"),
        }
    }

    #[tokio::test]
    async fn an_outage_names_the_store_that_is_down() {
        let refused = Status::from(Fault::not_leader(None));
        let broken = Status::unavailable("gone");
        for (leader, down, status, named) in [
            (Some(1), vec![3], &refused, Some(3)),
            (None, vec![3], &refused, Some(3)),
            (Some(3), vec![2, 3], &refused, Some(3)),
            (Some(1), vec![], &refused, None),
            (Some(1), vec![3], &broken, Some(1)),
        ] {
            let down = Vec::from_iter(down.into_iter().map(node));
            let (shard, leader) = (ShardId::new(1), leader.map(node));
            let wait = async { note(shard, leader, down, status, Instant::now()) };
            let ((), met) = outage::collect(wait).await;
            let peer = met.expect("an outage").peer;
            assert_eq!(peer.and_then(|it| it.node), named);
        }
    }
}
