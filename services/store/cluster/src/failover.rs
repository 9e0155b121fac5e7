//! A proposal that waits for a leader tells its caller which store has failed. If it accepts a message, the wait
//! also goes into the message's delay.

use std::time::Instant;

use postino_proto::mail::v1::{DelayStep, Envelope};
use postino_proto::store::v1::command::Kind;
use postino_proto::{Fault, FaultKind};
use postino_store_raft::NodeAddress;
use postino_telemetry::outage::{self, FailedPeer, Outage};
use postino_types::ShardId;
use prost::Message as _;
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

/// If this call has waited for an outage, counts an accepted message's time in the store so far as `failover`. The
/// queue continues the stored delay, and would take that time for a slow commit.
pub(crate) fn count(kind: &mut Kind) {
    if let Kind::Accept(command) = kind
        && outage::is_noted()
        && let Ok(mut envelope) = Envelope::decode(command.envelope.clone())
        && let Some(delay) = &mut envelope.delay
    {
        delay.extend(DelayStep::Failover, "", postino_clock::now_ms());
        command.envelope = envelope.encode_to_vec().into();
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::Delay;
    use postino_proto::store::v1::AcceptCommand;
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

    #[tokio::test]
    async fn only_an_outage_adds_to_the_delay_of_an_accepted_message() {
        for (kind, is_failover) in [(FaultKind::NotLeader, true), (FaultKind::Overloaded, false)] {
            let envelope = Envelope {
                delay: Some(Delay::since(postino_clock::now_ms() - 1500)),
                ..Envelope::default()
            };
            let mut accept = Kind::Accept(AcceptCommand {
                envelope: envelope.encode_to_vec().into(),
                ..AcceptCommand::default()
            });
            let status = Status::from(Fault::new(kind, "later"));
            let wait = async {
                note(ShardId::new(1), None, Vec::new(), &status, Instant::now());
                count(&mut accept);
            };
            outage::collect(wait).await;
            let Kind::Accept(command) = accept else {
                panic!("another command");
            };
            let delay = Envelope::decode(command.envelope).unwrap().delay.unwrap();
            assert_eq!(delay.step_ms(DelayStep::Failover) >= 1500, is_failover);
        }
    }
}
