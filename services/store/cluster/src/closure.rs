//! Whether a shard is closed, because its cluster is demoted or fenced.

use postino_store_state::model::archive::{self, ClosedRow};
use postino_types::ShardId;
use tonic::Status;

use crate::shards::{Shards, broken};

impl Shards {
    /// How this node's replica is closed; `None` if it is open, or not here. Reads one cached row.
    #[doc(hidden)]
    pub fn closure(&self, shard: ShardId) -> Result<Option<ClosedRow>, Status> {
        let (snapshot, space) = self.db().view(shard).map_err(broken)?;
        archive::closed(&snapshot, space).map_err(broken)
    }

    /// Whether jobs that change the shard, or act outside the cluster, must wait.
    #[doc(hidden)]
    pub fn is_closed(&self, shard: ShardId) -> bool {
        !matches!(self.closure(shard), Ok(None))
    }
}
