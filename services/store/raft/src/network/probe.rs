//! Confirms leadership for a read without waiting for the disks of followers.
//!
//! openraft answers a heartbeat only after the follower has synced every entry that it has accepted,
//! so under write load a ReadIndex round takes as long as a sync. A read needs less (Raft dissertation,
//! section 6.4): that no later leader was elected before the read began. A voter writes its vote before
//! it grants it. So if a quorum still has this leader's vote written, no later term had a quorum.
//! No clock is trusted.

use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::ReadPolicy;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::linearizable_read::Linearizer;
use postino_proto::raft::v1 as proto;
use postino_store_db::{Db, Family, Read};
use postino_types::{NodeId, ShardId};

use super::Network;
use super::service::refused;
use crate::group::Group;
use crate::lease::is_quorum;
use crate::logging::read_state;
use crate::types::{Config, Raft};
use crate::{codec, rows};

type Kind = proto::message::Kind;

/// Probes the voters of one shard.
#[derive(Clone)]
pub(crate) struct Prober {
    network: Arc<Network>,
    shard: ShardId,
}

impl Prober {
    pub(crate) fn new(network: Arc<Network>, shard: ShardId) -> Self {
        Self { network, shard }
    }

    /// How long a read waits for a quorum.
    pub(crate) fn timeout(&self) -> Duration {
        self.network.settings.election_max
    }

    /// Whether a quorum is connected and known to answer probes.
    pub(crate) fn has_quorum(&self, raft: &Raft) -> bool {
        let members = Arc::clone(&raft.server_metrics().borrow_watched().membership_config);
        let links = self
            .network
            .links
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let able = links.values().filter(|link| link.answers_beats());
        let able = able.map(|link| link.peer()).chain([self.network.node]);
        let able = able.map(NodeId::get).collect();
        is_quorum(members.membership().get_joint_config(), &able)
    }

    /// Whether this node has lost its connection to another.
    pub(crate) fn has_lost(&self, peer: NodeId) -> bool {
        let links = self.network.links.lock();
        let links = links.unwrap_or_else(PoisonError::into_inner);
        peer != self.network.node && links.get(&peer).is_some_and(|link| link.is_down())
    }

    /// Whether so many voters are disconnected that the others are no quorum. A killed peer shows here at
    /// once, long before its silence does.
    pub(crate) fn is_disconnected(&self, raft: &Raft) -> bool {
        let members = Arc::clone(&raft.server_metrics().borrow_watched().membership_config);
        let links = self
            .network
            .links
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let is_down = |voter: &&u64| {
            let link = links.get(&NodeId::new(**voter));
            link.is_some_and(|link| link.is_down() && link.peer() != self.network.node)
        };
        let mut configs = members.membership().get_joint_config().iter();
        configs.any(|voters| voters.iter().filter(is_down).count() * 2 >= voters.len().max(1))
    }

    /// What a read that began before this call must wait for, if a quorum confirms this leader. It has
    /// no timeout.
    pub(crate) async fn confirm(&self, raft: &Raft) -> Option<Linearizer<Config>> {
        // Only its read index is used. The probes, not the lease, prove the leadership.
        let linearizer = raft.get_read_linearizer(ReadPolicy::LeaseRead).await.ok()?;
        let state = read_state(raft, |state| {
            let membership = Arc::clone(state.membership_state.effective());
            (codec::vote_out(state.vote_ref()), membership)
        });
        let (vote, membership) = state.await?;
        let me = self.network.node.get();
        let term = linearizer.read_log_id().log_id().leader_id.term;
        if (vote.term, vote.node_id, vote.committed) != (term, me, true) {
            return None;
        }
        let membership = membership.membership();
        let mut probes = FuturesUnordered::new();
        for voter in membership.voter_ids().filter(|voter| *voter != me) {
            let endpoint = &membership.get_node(&voter)?.addr;
            let link = self.network.link(NodeId::new(voter), endpoint);
            let shard = self.shard;
            probes.push(async move {
                let receipt = link.send(shard, Kind::Probe(proto::Probe {})).await.ok()?;
                (receipt.answer().await.ok()? == Kind::Probed(vote)).then_some(voter)
            });
        }
        let mut confirmed = BTreeSet::from([me]);
        while !is_quorum(membership.get_joint_config(), &confirmed) {
            confirmed.extend(probes.next().await?);
        }
        Some(linearizer)
    }
}

/// This node's answer to a probe.
pub(super) fn answer(db: &Db, group: Option<Group>) -> Kind {
    let group = group.filter(Group::can_confirm);
    let row = group.and_then(|group| db.get(Family::Raft, rows::vote_key(group.shard())).ok()?);
    match row.and_then(|row| rows::decode(&row).ok()) {
        Some(vote) => Kind::Probed(vote),
        None => refused("this node has no usable vote for the shard".to_owned()),
    }
}
