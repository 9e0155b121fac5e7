//! The nodes and replicas in the directory of a restored or promoted cluster.

use postino_proto::admin::v1::RestorePlan;
use postino_proto::store::v1::NodeState;
use postino_store_db::identity::FIRST_NODE;
use postino_store_db::{Db, DbError, Family, WriteBatch};
use postino_store_state::model::directory::{self, ControlRow, NodeRow, ReplicasRow};
use postino_store_state::model::{Rows, encode};
use postino_types::ShardId;

/// Adds the plan's nodes and replicas to the directory, the same on each of its replicas.
pub fn record_placement(
    db: &Db,
    plan: &RestorePlan,
    batch: &mut WriteBatch,
) -> Result<(), DbError> {
    let space = db.space(ShardId::CONTROL)?;
    let control: Option<ControlRow> = db.row(Family::Directory, directory::control(space))?;
    let mut control = control.unwrap_or_default();
    for node in &plan.nodes {
        let row = NodeRow {
            endpoint: node.endpoint.clone(),
            zone: node.zone.clone(),
            state: NodeState::Active.into(),
            replaced_by: 0,
        };
        batch.put(
            Family::Directory,
            directory::node(space, node.id),
            encode(&row),
        );
        if node.id != FIRST_NODE.get() {
            control.last_node = control.last_node.max(node.id);
        }
    }
    batch.put(
        Family::Directory,
        directory::control(space),
        encode(&control),
    );
    for (number, shard) in (0..).zip(&plan.shards) {
        // The first report of the shard's leader adds the index.
        let row = ReplicasRow {
            voters: shard.voters.clone(),
            ..ReplicasRow::default()
        };
        batch.put(
            Family::Directory,
            directory::replicas(space, number),
            encode(&row),
        );
    }
    Ok(())
}
