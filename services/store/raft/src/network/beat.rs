//! Beats on the wire, in both directions. `crate::beat` decides what they say.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use postino_proto::raft::v1 as proto;
use postino_types::{NodeId, ShardId};
use tokio::time::timeout;

use super::Network;
use super::link::Link;
use crate::beat;
use crate::lease::{Lease, Promise};
use crate::node::RaftNode;

type Kind = proto::message::Kind;

/// A beat for one peer.
pub(crate) struct Beat {
    network: Arc<Network>,
    link: Arc<Link>,
    /// By shard: the term, the lease, and a time before the beat is sent.
    leads: BTreeMap<u32, (u64, Arc<Lease>, Duration)>,
}

impl Beat {
    pub(crate) fn new(network: Arc<Network>, peer: u64, recorded: &str) -> Self {
        Self {
            link: network.link(NodeId::new(peer), recorded),
            network,
            leads: BTreeMap::new(),
        }
    }

    pub(crate) fn add(&mut self, shard: ShardId, term: u64, lease: Arc<Lease>) {
        let sent = lease.now();
        self.leads.insert(shard.get(), (term, lease, sent));
    }

    /// Sends the beat, and records the peer's promises.
    pub(crate) async fn send(self) {
        let answer = timeout(self.network.settings.patience(), self.exchange()).await;
        let Ok(Some(Kind::BeatResponse(response))) = answer else {
            return;
        };
        let peer = self.link.peer();
        self.link.note_beats();
        self.network.heard_of_disk(peer, response.disk_full);
        for followed in response.followed {
            let Some((term, lease, sent)) = self.leads.get(&followed.shard) else {
                continue;
            };
            let promise = Promise {
                term: *term,
                sent: *sent,
                length: Duration::from_millis(response.promise_ms.into()),
                committed: followed.committed,
            };
            lease.promised(peer.get(), promise);
        }
    }

    async fn exchange(&self) -> Option<Kind> {
        let leads = self.leads.iter();
        let leads = leads.map(|(&shard, &(term, ..))| proto::beat::Lead { shard, term });
        let beat = Kind::Beat(proto::Beat {
            leader: self.network.node.get(),
            leads: leads.collect(),
            ..proto::Beat::default()
        });
        let receipt = self.link.send(ShardId::new(0), beat).await.ok()?;
        receipt.answer().await.ok()
    }
}

/// This node's response to a beat.
pub(super) fn answer(node: &RaftNode, request: &proto::Beat) -> Kind {
    let mut response = proto::BeatResponse {
        disk_full: !node.db().room().borrow().is_ample(),
        ..proto::BeatResponse::default()
    };
    for &proto::beat::Lead { shard, term } in &request.leads {
        let group = node.group(ShardId::new(shard));
        let group = group.filter(|group| group.halted().why().is_none() && !group.is_mute());
        let confirmed = group
            .and_then(|group| beat::confirm(group.raft(), group.lease(), request.leader, term));
        if let Some((length, committed)) = confirmed {
            // The same for all replicas of a node.
            response.promise_ms = u32::try_from(length.as_millis()).unwrap_or(0);
            let followed = proto::beat_response::Followed { shard, committed };
            response.followed.push(followed);
        }
    }
    Kind::BeatResponse(response)
}
