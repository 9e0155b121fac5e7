//! Closes the shards of a cluster whose archive another cluster has taken over.
//!
//! The closure is replicated, so it survives restarts. A shard that had no quorum at the time is closed later by
//! any node that has a fenced replica, even if the archive is unreachable by then.

use std::time::Duration;

use futures::future::join_all;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{ClosedCommand, Closure};
use postino_types::ShardId;
use tokio::time::{sleep, timeout};
use tonic::Status;

use crate::Archiver;

/// The interval between two looks at this node's replicas.
const INTERVAL: Duration = Duration::from_millis(500);
/// The timeout of a proposal, and of a check of the claim.
const TIMEOUT: Duration = Duration::from_secs(5);

impl Archiver {
    /// Runs until the future is dropped.
    pub(crate) async fn keep_fencing(&self) {
        while self.archive().is_some() {
            sleep(INTERVAL).await;
            if self.owned().is_none()
                && let Err(status) = self.fence().await
            {
                tracing::debug!(%status, "fencing continues later");
            }
        }
    }

    async fn fence(&self) -> Result<(), Status> {
        let (mut epoch, mut open) = (self.fenced_by().unwrap_or(0), Vec::new());
        for group in self.shards().node()?.groups() {
            let closure = self.shards().closure(group.shard())?;
            match closure.map_or(0, |it| it.fenced_by) {
                0 if group.is_member() => open.push(group.shard()),
                fenced_by => epoch = epoch.max(fenced_by),
            }
        }
        if epoch == 0 || open.is_empty() {
            return Ok(());
        }
        // The operator may have adopted the archive again, and be reopening the shards.
        let confirmed = timeout(TIMEOUT, self.confirm()).await;
        if confirmed.is_ok_and(|it| it.is_ok()) {
            return Ok(());
        }
        let mut closing = Vec::new();
        for shard in open {
            closing.push(self.close(shard, epoch));
        }
        join_all(closing).await;
        Ok(())
    }

    async fn close(&self, shard: ShardId, fenced_by: u64) {
        let command = Kind::Closed(ClosedCommand {
            closure: Closure::Closed.into(),
            fenced_by,
        });
        let proposed = self.shards().propose_once(shard, command, None);
        if timeout(TIMEOUT, proposed).await.is_ok_and(|it| it.is_ok()) && shard.is_control() {
            tracing::warn!(
                epoch = fenced_by,
                "this cluster is fenced: another one has taken over its archive"
            );
        }
    }

    /// Returns once this node's replica of a shard is open.
    pub async fn until_open(&self, shard: ShardId) {
        while self.shards().is_closed(shard) {
            sleep(INTERVAL).await;
        }
    }

    /// Returns once it is closed. Without an archive, nothing closes it.
    pub async fn until_closed(&self, shard: ShardId) {
        if self.archive().is_none() {
            return std::future::pending().await;
        }
        while !self.shards().is_closed(shard) {
            sleep(INTERVAL).await;
        }
    }
}
