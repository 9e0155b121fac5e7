//! One member of the group for another. What is next, and when it may be done, the product decides
//! (`raft::exchange`); only the waiting in between is another one, since that knows tokio's clock.

use std::collections::{BTreeMap, BTreeSet};

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{AsyncRuntime, BasicNode, ServerState};

use super::chance::below;
use super::replica::Replica;
use super::runtime::Runtime;
use super::world::{PATIENCE, barrier};
use crate::RaftSettings;
use crate::exchange::{Members, Next, next};
use crate::membership::{self, Change, without};
use crate::release::Place;
use crate::types::Raft;

/// The members, if this node leads them.
fn members(at: &Replica) -> Option<Members> {
    let metrics = at.raft.metrics();
    let now = metrics.borrow_watched();
    let patience = RaftSettings::default().patience();
    (now.state == ServerState::Leader).then(|| Members::of(&now, &at.lease, patience))
}

pub(super) fn votes(raft: &Raft, node: u64) -> bool {
    let metrics = raft.metrics();
    let now = metrics.borrow_watched();
    now.membership_config.voter_ids().any(|id| id == node)
}

fn is_without(raft: &Raft, node: u64) -> bool {
    let metrics = raft.metrics();
    let now = metrics.borrow_watched();
    let (effective, committed) = (&now.membership_config, &now.committed_membership_config);
    without(effective, committed, node).is_some()
}

/// Takes an exchange of members a step further, if this node leads. True once it is done for good.
pub(super) async fn exchange(at: &Replica, coming: u64, leaving: u64) -> bool {
    let Some(members) = members(at) else {
        return false;
    };
    let (one, other) = (BTreeSet::from([coming]), BTreeSet::from([leaving]));
    let change = match next(&members, Some(coming), Some(leaving)) {
        Next::AddLearner => Change::AddNodes(BTreeMap::from([(coming, BasicNode::default())])),
        Next::Replace(_) if members.near.contains(&coming) && members.bear(&one, &other) => {
            Change::Batch(vec![Change::AddVoterIds(one), Change::RemoveVoters(other)])
        }
        Next::Settle => Change::AddVoterIds(BTreeSet::new()),
        Next::Forget => Change::RemoveNodes(other),
        Next::GiveLead => {
            give_lead(at, &members).await;
            return false;
        }
        Next::Done => {
            let leads = Runtime::timeout(PATIENCE, barrier(&at.raft)).await;
            return leads.unwrap_or(false) && is_without(&at.raft, leaving);
        }
        Next::Replace(_) | Next::Promote | Next::Learn | Next::Refuse(_) => return false,
    };
    at.wake().await;
    // Whether it was made shows in the members.
    let _ = Runtime::timeout(PATIENCE, at.raft.change_membership(change, true)).await;
    false
}

/// What a leader tells a member that is to begin anew: where its log must be again before it votes. `None`
/// if this node does not lead, or the others lack something.
pub(super) async fn let_begin_anew(at: &Replica, node: u64) -> Option<Place> {
    if at.node == node {
        return None;
    }
    at.wake().await;
    membership::let_begin_anew(&at.raft, node).await.ok()
}

/// Hands the lead to another voter that has nearly everything.
async fn give_lead(at: &Replica, members: &Members) {
    let near = members.near.iter().copied();
    let heirs: Vec<u64> = near
        .filter(|id| *id != at.node && votes(&at.raft, *id))
        .collect();
    let Ok(place) = usize::try_from(below(heirs.len() as u64)) else {
        return;
    };
    if let Some(heir) = heirs.get(place) {
        // It may have ended.
        let _ = at.raft.trigger().transfer_leader(*heir).await;
    }
}
