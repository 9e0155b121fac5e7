//! How far a restore has come on this node.
//!
//! | Meta row           | value                                                    |
//! |--------------------|----------------------------------------------------------|
//! | `restoring`        | nothing: the node takes no identity but that of a restore|
//! | `restore/plan`     | `BeginRestoreRequest`: the plan, and this node's id      |
//! | `restore/`, shard  | nothing: the replica is loaded                           |

use postino_proto::admin::v1::{BeginRestoreRequest, RestorePlan};
use postino_store_db::identity::{ClusterId, Identity, MAX_SHARDS};
use postino_store_db::{Db, DbError, Family, Key, Read, WriteBatch};
use postino_store_raft::{NodeAddress, unseed};
use postino_store_state::model::{decode, encode};
use postino_types::{NodeId, ShardId};

const UNDER_WAY: &[u8] = b"restoring";
const PLAN: &[u8] = b"restore/plan";

fn loaded_key(shard: ShardId) -> Key {
    Key::new().bytes(b"restore/").u32(shard.get())
}

/// A plan, and this node's part in it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Assignment {
    pub(super) plan: RestorePlan,
    pub(super) identity: Identity,
}

impl Assignment {
    /// The error says what is wrong with the plan.
    pub(super) fn new(request: BeginRestoreRequest) -> Result<Self, String> {
        let plan = request.plan.ok_or("there is none")?;
        let is_node = |id: &u64| plan.nodes.iter().filter(|node| node.id == *id).count() == 1;
        let mut voters = plan.shards.iter().map(|shard| &shard.voters);
        if !is_node(&request.node) || !voters.all(|ids| !ids.is_empty() && ids.iter().all(is_node))
        {
            return Err("a node or a replica is missing".to_owned());
        }
        // At each start, that node founds the shards that it has no replica of.
        let lowest = crate::FIRST_NODE.get() + u64::from(plan.nodes.len() > 1);
        if plan.nodes.iter().any(|node| node.id < lowest) {
            return Err(format!("node ids start at {lowest}"));
        }
        let cluster = ClusterId::from_bytes(&plan.cluster_id).map_err(|it| it.to_string())?;
        let count = u32::try_from(plan.shards.len().saturating_sub(1)).unwrap_or(u32::MAX);
        let identity = Identity::new(cluster, NodeId::new(request.node), count);
        let identity = identity.map_err(|it| it.to_string())?;
        Ok(Self { plan, identity })
    }

    /// The last one that was begun on this node.
    pub(super) fn load(db: &Db) -> Result<Option<Self>, DbError> {
        let row = db.get(Family::Meta, PLAN)?.map(decode).transpose()?;
        row.map(|row| Self::new(row).map_err(DbError::corrupt))
            .transpose()
    }

    /// Durable when this returns.
    pub(super) fn store(&self, db: &Db) -> Result<(), DbError> {
        let mut batch = db.batch();
        batch.put(Family::Meta, PLAN, encode(&self.row()));
        db.write_synced(batch)
    }

    fn row(&self) -> BeginRestoreRequest {
        BeginRestoreRequest {
            plan: Some(self.plan.clone()),
            node: self.identity.node.get(),
        }
    }

    pub(super) fn nodes(&self) -> Vec<NodeAddress> {
        let nodes = self.plan.nodes.iter().map(|node| NodeAddress {
            id: NodeId::new(node.id),
            endpoint: node.endpoint.clone(),
        });
        nodes.collect()
    }

    /// The voters of one of [`Self::shards`].
    pub(super) fn voters(&self, shard: ShardId) -> Vec<NodeAddress> {
        let ids = &self.plan.shards[shard.get() as usize].voters;
        let mut nodes = self.nodes();
        nodes.retain(|node| ids.contains(&node.id.get()));
        nodes
    }

    /// The shards of which this node gets a replica.
    pub(super) fn shards(&self) -> impl Iterator<Item = ShardId> {
        let all = self.identity.shards().zip(&self.plan.shards);
        all.filter(|(_, shard)| shard.voters.contains(&self.identity.node.get()))
            .map(|(id, _)| id)
    }

    /// Those of them that are not loaded yet.
    pub(super) fn missing(&self, db: &Db) -> Result<Vec<u32>, DbError> {
        let mut missing = Vec::new();
        for shard in self.shards() {
            if db.get(Family::Meta, loaded_key(shard))?.is_none() {
                missing.push(shard.get());
            }
        }
        Ok(missing)
    }
}

/// Whether a restore has begun on a node that has no identity.
pub(crate) fn is_under_way(db: &Db) -> Result<bool, DbError> {
    Ok(db.get(Family::Meta, UNDER_WAY)?.is_some())
}

pub(super) fn mark_loaded(batch: &mut WriteBatch, shard: ShardId) {
    batch.put(Family::Meta, loaded_key(shard), b"");
}

/// Notes that a restore begins, and deletes what an earlier one has loaded. Blocks.
pub(super) fn begin(db: &Db) -> Result<(), DbError> {
    let shards = || (0..=MAX_SHARDS).map(ShardId::new);
    let mut batch = db.batch();
    batch.put(Family::Meta, UNDER_WAY, b"");
    batch.delete(Family::Meta, PLAN);
    if is_under_way(db)? {
        shards().for_each(|shard| batch.delete(Family::Meta, loaded_key(shard)));
    }
    db.write_synced(batch)?;
    shards().try_for_each(|shard| unseed(db, shard))?;
    sweep(db)
}

/// Frees the space of loads that were interrupted. Blocks.
pub(super) fn sweep(db: &Db) -> Result<(), DbError> {
    db.clear_sorted_files()?;
    db.sweep().map(drop)
}

/// Call it after the identity is stored.
pub(super) fn end(db: &Db) -> Result<(), DbError> {
    let mut batch = db.batch();
    batch.delete(Family::Meta, UNDER_WAY);
    db.write(batch)
}

#[cfg(test)]
mod tests {
    use postino_proto::admin::v1::restore_plan::{Node, Shard};

    use super::*;

    /// Node 3 of the nodes 2 and 3, which holds shard 1.
    fn request() -> BeginRestoreRequest {
        let node = |id| Node {
            id,
            endpoint: "e".into(),
            zone: "z".into(),
        };
        let plan = RestorePlan {
            cluster_id: vec![7; 16].into(),
            backup: "b".into(),
            now_ms: 9,
            nodes: [2, 3].map(node).into(),
            shards: [2, 3].map(|id| Shard { voters: vec![id] }).into(),
        };
        BeginRestoreRequest {
            plan: Some(plan),
            node: 3,
        }
    }

    #[test]
    fn the_rows_are_golden() {
        assert_eq!(
            loaded_key(ShardId::new(2)).as_slice(),
            b"restore/\0\0\0\x02"
        );
        let golden = [
            &b"\x01\x0a\x35\x0a\x10"[..],
            &[7; 16],
            b"\x12\x01b\x18\x09\x22\x08\x08\x02\x12\x01e\x1a\x01z\x22\x08\x08\x03\x12\x01e\x1a\x01z",
            b"\x2a\x03\x0a\x01\x02\x2a\x03\x0a\x01\x03\x10\x03",
        ];
        let assignment = Assignment::new(request()).unwrap();
        assert_eq!(encode(&assignment.row()), golden.concat());
        assert_eq!(assignment.shards().collect::<Vec<_>>(), [ShardId::new(1)]);
    }

    #[test]
    fn a_plan_that_cannot_work_is_refused() {
        let changes: [fn(&mut RestorePlan); 6] = [
            |plan| plan.nodes.truncate(1),
            |plan| plan.shards.truncate(1),
            |plan| plan.shards[0].voters.clear(),
            |plan| plan.shards[0].voters.push(4),
            |plan| plan.cluster_id.clear(),
            |plan| (plan.nodes[0].id, plan.shards[0].voters[0]) = (1, 1),
        ];
        for (number, change) in changes.into_iter().enumerate() {
            let mut request = request();
            change(request.plan.as_mut().unwrap());
            assert!(Assignment::new(request).is_err(), "{number}");
        }
    }
}
