//! Groups for shards that are added to a running cluster.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use openraft::BasicNode;
use openraft::errors::{InitializeError, RaftError as CallError};
use postino_types::ShardId;

use super::address::NodeAddress;
use super::error::RaftError;
use super::group::Group;
use super::node::RaftNode;

impl RaftNode {
    /// Starts the groups that are missing, up to the shard `last`.
    #[postino_boxed::boxed]
    pub async fn grow(&self, last: ShardId) -> Result<(), RaftError> {
        if self.group(last).is_some() {
            return Ok(());
        }
        let _alone = self.inner.releasing.lock().await;
        for shard in (1..=last.get()).map(ShardId::new) {
            if self.group(shard).is_some() {
                continue;
            }
            let group = self.inner.starter.start(shard).await?;
            group.review_gate().await;
            {
                let groups = self.inner.groups.write();
                let mut groups = groups.unwrap_or_else(PoisonError::into_inner);
                groups.push(group.clone());
            }
            // The shutdown may have missed it.
            if self.network().closed().is_cancelled() {
                group.end().await;
                break;
            }
            let _ = self.inner.renewed.send(group);
        }
        Ok(())
    }
}

impl Group {
    /// Gives a new shard its first members, of which this node must be one. Each of them may call this,
    /// with the same list. Does nothing if this replica has ever voted or had a log.
    #[postino_boxed::boxed]
    pub async fn found(&self, voters: Vec<NodeAddress>) -> Result<(), RaftError> {
        let failed = |error: &dyn std::fmt::Display| RaftError::Group {
            shard: self.shard(),
            reason: error.to_string(),
        };
        if self.halted().why().is_some() || !self.may_lead() {
            return Ok(());
        }
        let is_known = self.raft().is_initialized().await;
        if is_known.map_err(|error| failed(&error))? {
            return Ok(());
        }
        let member = |node: NodeAddress| (node.id.get(), BasicNode::new(node.endpoint));
        let members: BTreeMap<_, _> = voters.into_iter().map(member).collect();
        match self.raft().initialize(members).await {
            // Another member has asked for a vote meanwhile.
            Ok(()) | Err(CallError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(failed(&error)),
        }
    }
}
