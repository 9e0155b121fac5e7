//! A node that is restored by a command on its directory, and does not start.

use std::path::Path;
use std::sync::Arc;

use futures::future::BoxFuture;
use postino_client::Channels;
use postino_config::GrpcConfig;
use postino_seal::Keyring;
use postino_store_db::{Db, DbError};
use postino_store_raft::{Group, ProposeError};
use postino_store_state::apply::Applier;
use postino_store_state::levels::Levels;
use postino_types::NodeId;
use tonic::Status;

use super::progress::{self, Assignment};
use crate::config::StoreConfig;
use crate::{Cluster, ClusterParts, NodeIds};

/// No node joins one that runs no group.
struct NoNodeIds;

impl NodeIds for NoNodeIds {
    fn allocate(&self, _: Group, _: String) -> BoxFuture<'static, Result<NodeId, ProposeError>> {
        Box::pin(std::future::ready(Err(ProposeError::Unknown)))
    }

    fn refusal(&self, _: NodeId) -> Result<Option<String>, DbError> {
        Ok(None)
    }
}

/// The operator reads it, and no log.
fn internal(error: impl std::fmt::Display) -> Status {
    Status::internal(error.to_string())
}

impl Cluster {
    /// Opens an empty store's directory. It makes no connections.
    pub(crate) async fn open_offline(
        directory: &Path,
        endpoint: &str,
        keys: Option<&Keyring>,
    ) -> Result<Self, Status> {
        let (config, levels) = (StoreConfig::default(), Levels::of_this_process());
        let (path, settings) = (directory.join("db"), config.database.settings());
        let db = match keys {
            Some(keys) => Db::open_encrypted(&path, &settings, keys),
            None => Db::open(&path, &settings),
        };
        let db = db.map_err(internal)?;
        let parts = ClusterParts {
            machine: Arc::new(Applier::new(db.clone(), Arc::default(), levels, 0)),
            db,
            directory: directory.to_owned(),
            endpoint: endpoint.to_owned(),
            channels: Channels::new(GrpcConfig::default()),
            settings: config.raft.settings(),
            shard_count: config.shards,
            replicas: config.placement.replicas,
            levels,
            node_ids: Arc::new(NoNodeIds),
        };
        Ok(Self::open(parts).await?)
    }

    /// Gives a node whose shards are loaded its identity, durably. It is a member at its next start.
    pub(crate) fn finish_offline(&self) -> Result<(), Status> {
        let db = self.db();
        let assignment = Assignment::load(db).map_err(internal)?;
        let assignment = assignment.ok_or_else(|| Status::internal("the node has no plan"))?;
        self.peers().learn(assignment.nodes());
        let stored = assignment.identity.store(db, &self.inner.parts.directory);
        stored.map_err(internal)?;
        progress::end(db)
            .and_then(|()| db.sync_wal())
            .map_err(internal)
    }
}
