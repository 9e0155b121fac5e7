//! What a replica reports of its shard: the leader, the members and their progress.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use postino_types::{NodeId, ShardId};
use tokio::sync::watch;

use super::address::{AddressBook, NodeAddress};
use super::runtime;
use super::types::{Config, Raft};

/// Who leads a shard, as far as this node knows.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Leadership {
    /// The highest term that this node has seen.
    pub term: u64,
    /// Its leader, if one is known.
    pub leader: Option<NodeAddress>,
    /// Whether that is this node.
    pub is_leader: bool,
}

/// One shard's state of affairs on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupStatus {
    /// The shard.
    pub shard: ShardId,
    /// Who leads it.
    pub leadership: Leadership,
    /// The members that vote.
    pub voters: Vec<NodeAddress>,
    /// The members that only follow.
    pub learners: Vec<NodeAddress>,
    /// The last index in this node's log.
    pub last_index: u64,
    /// The last index applied on this node.
    pub applied_index: u64,
    /// The last index that this node has, and may apply.
    pub applicable_index: u64,
    /// The last index that a majority has, as this node last heard of its leader; `None` if it has
    /// heard of none since it started.
    pub committed_index: Option<u64>,
    /// The last index that is no longer in this node's log.
    pub purged_index: u64,
    /// Why this replica has stopped, if it has.
    pub halted: Option<String>,
    /// Where in the log the membership stands.
    pub membership_index: u64,
    /// Whether a change of the members is under way: the last one is not committed, or joint.
    pub changing: bool,
    /// How far the other members have come; only on the leader.
    pub progress: Vec<MemberProgress>,
    /// How often this node has seen another leader take over since it started.
    pub lead_changes: u64,
    /// Bytes of proposals that wait or are on their way.
    pub proposed_bytes: usize,
}

impl GroupStatus {
    /// Entries that a majority has and that are not applied on this node; `None` if that is not
    /// known.
    pub fn lag(&self) -> Option<u64> {
        Some(self.committed_index?.saturating_sub(self.applied_index))
    }
}

/// How far a member has come, as the leader knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberProgress {
    /// The member.
    pub node: NodeId,
    /// The last index that it is known to have on disk.
    pub matched: u64,
    /// Bytes of a snapshot that it was sent so far; 0 when none is on its way.
    pub snapshot_bytes: u64,
}

/// Follows openraft's metrics for as long as the group runs. Up to the term in `resigned`, this node does not lead,
/// whatever they say: openraft publishes none while it waits for a hung disk.
pub(crate) fn watch_leadership(
    raft: &Raft,
    addresses: Arc<AddressBook>,
    changes: Arc<AtomicU64>,
    mut resigned: watch::Receiver<u64>,
) -> watch::Receiver<Leadership> {
    let mut metrics = raft.server_metrics();
    let (sender, receiver) = watch::channel(Leadership::default());
    runtime::spawn(async move {
        let mut last_leader = None;
        loop {
            let mut now = leadership(&metrics.borrow_watched(), &addresses);
            if now.term <= *resigned.borrow_and_update() && now.is_leader {
                (now.is_leader, now.leader) = (false, None);
            }
            if let Some(leader) = &now.leader {
                let leader = Some((now.term, leader.id));
                // The first one that is heard of took over from nobody.
                if last_leader.is_some() && last_leader != leader {
                    changes.fetch_add(1, Ordering::Relaxed);
                }
                last_leader = leader;
            }
            sender.send_if_modified(|known| {
                let changed = *known != now;
                *known = now;
                changed
            });
            tokio::select! {
            biased;
                            changed = metrics.changed() => if changed.is_err() { break },
                            Ok(()) = resigned.changed() => {}
                            () = sender.closed() => break,
                        }
        }
        // A group that has stopped leads nothing.
        sender.send_modify(|known| {
            known.is_leader = false;
            known.leader = None;
        });
    });
    receiver
}

fn leadership(now: &RaftServerMetrics<Config>, addresses: &AddressBook) -> Leadership {
    let leader = now.current_leader.and_then(|id| {
        let membership = now.membership_config.membership();
        let recorded = membership.get_node(&id).map_or("", |node| &node.addr);
        let endpoint = addresses.resolve(NodeId::new(id), recorded);
        (!endpoint.is_empty()).then_some(NodeAddress {
            id: NodeId::new(id),
            endpoint,
        })
    });
    Leadership {
        term: now.vote.leader_id.term,
        leader,
        is_leader: now.state == ServerState::Leader,
    }
}
