//! Deletes the index of mail that is gone.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use postino_store_db::identity::ClusterId;
use postino_store_db::{DbError, Family, Snapshot};
use postino_store_raft::RaftNode;
use postino_store_state::model::{Flow, Rows, message};
use tokio::sync::watch;

use super::build;
use super::files::{Name, Source};
use super::indexer::{IndexError, Indexer};

const INTERVAL: Duration = Duration::from_secs(3600);

/// A younger segment keeps its expunged messages, so that none is rebuilt more often than this.
const MIN_AGE: Duration = Duration::from_secs(23 * 3600);

impl Indexer {
    /// Sweeps once the node is in a cluster, and then every hour until it stops.
    pub(super) async fn keep_sweeping(
        self: Arc<Self>,
        mut nodes: watch::Receiver<Option<RaftNode>>,
    ) {
        let joined = async {
            let cluster = nodes
                .wait_for(Option::is_some)
                .await
                .ok()?
                .as_ref()?
                .identity()
                .cluster;
            drop(nodes);
            Some(cluster)
        };
        let Some(Some(cluster)) = self.stop.run_until_cancelled(joined).await else {
            return;
        };
        while !self.stop.is_cancelled() {
            if let Err(error) = self.sweep(cluster, MIN_AGE).await {
                tracing::warn!(%error, "cannot delete outdated parts of the search index");
            }
            self.stop
                .run_until_cancelled(tokio::time::sleep(INTERVAL))
                .await;
        }
    }

    /// Goes on after an error, and returns the first.
    pub(super) async fn sweep(
        self: &Arc<Self>,
        cluster: ClusterId,
        min_age: Duration,
    ) -> Result<(), IndexError> {
        let directories = self.in_turn(|indexer| {
            let entries = fs::read_dir(&indexer.files.root).into_iter().flatten();
            Ok(entries
                .map_while(Result::ok)
                .map(|entry| entry.path())
                .collect::<Vec<PathBuf>>())
        });
        let mut outcome = Ok(());
        for directory in directories.await?.unwrap_or_default() {
            let swept =
                self.in_turn(move |indexer| indexer.sweep_directory(&directory, cluster, min_age));
            let swept = swept.await.map(drop);
            outcome = outcome.and(swept);
        }
        outcome
    }

    fn sweep_directory(
        &self,
        directory: &Path,
        cluster: ClusterId,
        min_age: Duration,
    ) -> Result<(), IndexError> {
        let source = directory
            .file_name()
            .and_then(|name| Source::parse(name.to_str()?));
        let Some(source) = source.filter(|source| source.cluster == cluster) else {
            return Ok(fs::remove_dir_all(directory)?);
        };
        let (snapshot, space) = self.db.view(source.space.shard())?;
        let is_gone = build::uid_next(&snapshot, space, source)?.is_none();
        for name in self.files.list(source) {
            let written =
                fs::metadata(self.files.path(source, name)).and_then(|file| file.modified());
            // An unknown age, or a time in the future, counts as old.
            let age = written.ok().and_then(|at| at.elapsed().ok());
            let is_old = age.is_none_or(|age| age >= min_age);
            if is_gone || (is_old && self.remaining(&snapshot, source, name)? < name.messages) {
                self.files.remove(source, name)?;
            }
        }
        self.files.measure(source);
        if self.files.list(source).is_empty() {
            fs::remove_dir_all(directory)?;
        }
        Ok(())
    }

    /// How many messages of a segment are still in their mailbox.
    fn remaining(
        &self,
        snapshot: &Snapshot<'_>,
        source: Source,
        name: Name,
    ) -> Result<u32, DbError> {
        if !source.is_pool() {
            return count(snapshot, source, name.first, name.last);
        }
        let members = self.files.read(source, name).map(|it| it.members);
        let mut remaining = 0;
        for member in members.unwrap_or_default() {
            let own = Source {
                mailbox: u64::from(member.mailbox),
                uid_validity: member.uid_validity,
                ..source
            };
            if build::uid_next(snapshot, source.space, own)?.is_some() {
                remaining += count(snapshot, own, 1, member.uid_next.saturating_sub(1))?;
            }
        }
        Ok(remaining)
    }
}

/// The number of a mailbox's messages with UIDs from `first` to `last`.
fn count(snapshot: &Snapshot<'_>, source: Source, first: u32, last: u32) -> Result<u32, DbError> {
    let range = message::between(source.space, source.account, source.mailbox, first, last);
    let mut count = 0;
    snapshot.visit(Family::Mailbox, &range, &mut |_, _| {
        count += 1;
        Ok(Flow::Continue(()))
    })?;
    Ok(count)
}
