//! The state of a shard that begins with rows from elsewhere: of a new cluster that is restored.

use std::collections::{BTreeMap, BTreeSet};

use openraft::BasicNode;
use postino_proto::raft::v1 as proto;
use postino_store_db::{Db, DbError, Family, Read};
use postino_types::ShardId;
use tokio::sync::mpsc;

use super::{Meta, Renew, SnapshotError, incoming};
use crate::address::NodeAddress;
use crate::machine::Machine;
use crate::types::{CommittedLeaderId, LogId, Membership, StoredMembership, Vote};
use crate::{codec, rows};

/// Where a shard begins.
pub struct Seed {
    /// The shard.
    pub shard: ShardId,
    /// Term and index of the last log entry that the rows include. The log goes on behind it, so
    /// that bodies, which lie under the index that brought them, stay where they are.
    pub term: u64,
    /// The log index of that entry.
    pub index: u64,
    /// This node.
    pub member: NodeAddress,
}

/// Makes rows the state of a shard of which no group runs yet, with this node as its only member; `renew`
/// says what becomes of each. Durable when this returns; before, the shard is what it was. Blocks.
pub fn seed(
    db: &Db,
    machine: &dyn Machine,
    seed: &Seed,
    parts: mpsc::Receiver<proto::SnapshotPart>,
    renew: &mut Renew<'_>,
) -> Result<(), SnapshotError> {
    let voters = std::slice::from_ref(&seed.member);
    seed_among(db, machine, seed, voters, parts, renew)
}

/// As [`seed`], for one of several replicas. All `voters` must get the same rows and the same list.
pub fn seed_among(
    db: &Db,
    machine: &dyn Machine,
    seed: &Seed,
    voters: &[NodeAddress],
    parts: mpsc::Receiver<proto::SnapshotPart>,
    renew: &mut Renew<'_>,
) -> Result<(), SnapshotError> {
    let incoming = incoming::write_renewed(db, seed.shard, parts, renew)?;
    // The new generation is written down as one to sweep before the first row is in it.
    db.sync_wal()?;
    let ingested = incoming.ingest()?;
    let accepted = machine.accepts(ingested.space());
    accepted.map_err(|halt| SnapshotError::Refused(halt.to_string()))?;
    let mut batch = db.batch();
    // So the first term of the new cluster is a later one than any that the rows have seen.
    let vote = codec::vote_out(&Vote::new(seed.term, seed.member.id.get()));
    batch.put(
        Family::Raft,
        rows::vote_key(seed.shard),
        rows::encode(&vote),
    );
    db.write(batch)?;
    ingested.flip(&meta(seed, voters)?)?;
    Ok(db.sync_wal()?)
}

/// Undoes [`seed`] on a node that has never run a group. The next sweep frees the rows. Blocks.
pub fn unseed(db: &Db, shard: ShardId) -> Result<(), DbError> {
    // The vote is written before the rows become current.
    if db.get(Family::Raft, rows::vote_key(shard))?.is_none() {
        return Ok(());
    }
    let mut batch = db.batch();
    batch.delete(Family::Raft, rows::vote_key(shard));
    db.new_generation(shard)?.flip(batch)?;
    db.sync_wal()
}

fn meta(seed: &Seed, voters: &[NodeAddress]) -> Result<Meta, SnapshotError> {
    let last = LogId::new(CommittedLeaderId::new(seed.term), seed.index);
    let member = |node: &NodeAddress| (node.id.get(), BasicNode::new(&node.endpoint));
    let nodes: BTreeMap<_, _> = voters.iter().map(member).collect();
    let voters: Vec<BTreeSet<u64>> = vec![nodes.keys().copied().collect()];
    let membership =
        Membership::new(voters, nodes).map_err(|_| codec::CodecError::Invalid("the membership"))?;
    Ok(Meta {
        last_log_id: Some(last),
        last_membership: StoredMembership::new(Some(last), membership),
    })
}
