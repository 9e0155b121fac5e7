//! Removes mail that is gone from the index. It rewrites one segment per turn, and reads no bodies.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use postino_store_db::identity::ClusterId;
use postino_store_db::{DbError, Family, Snapshot, Space};
use postino_store_raft::RaftNode;
use postino_store_state::model::{Flow, Rows, last_u32, message};
use tokio::sync::watch;

use super::build;
use super::files::{Name, Source};
use super::indexer::{IndexError, Indexer};
use super::segment::Segment;

const INTERVAL: Duration = Duration::from_secs(3600);

/// A younger segment keeps its expunged messages, so that none is rewritten more often than this.
const MIN_AGE: Duration = Duration::from_secs(23 * 3600);

impl Indexer {
    /// Sweeps once the node is in a cluster, and then regularly until it stops.
    pub(super) async fn keep_sweeping(
        self: Arc<Self>,
        mut nodes: watch::Receiver<Option<RaftNode>>,
        erase_within: Duration,
    ) {
        let (interval, min_age) = match erase_within.is_zero() {
            true => (INTERVAL, MIN_AGE),
            false => (
                INTERVAL.min(erase_within / 4),
                MIN_AGE.min(erase_within / 2),
            ),
        };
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
            let next = tokio::time::sleep(interval);
            if let Err(error) = self.sweep(cluster, min_age).await {
                tracing::warn!(%error, "cannot sweep the search index");
            }
            self.stop.run_until_cancelled(next).await;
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
            match swept.await {
                Ok(old) => {
                    for (source, name) in old.unwrap_or_default() {
                        let swept =
                            self.in_turn(move |indexer| indexer.sweep_segment(source, name));
                        outcome = outcome.and(swept.await.map(drop));
                    }
                }
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    /// Deletes the index of a mailbox that is gone. Otherwise returns its segments of at least `min_age`.
    fn sweep_directory(
        &self,
        directory: &Path,
        cluster: ClusterId,
        min_age: Duration,
    ) -> Result<Vec<(Source, Name)>, IndexError> {
        let source = directory
            .file_name()
            .and_then(|name| Source::parse(name.to_str()?));
        let Some(source) = source.filter(|source| source.cluster == cluster) else {
            fs::remove_dir_all(directory)?;
            return Ok(Vec::new());
        };
        let (snapshot, space) = self.db.view(source.space.shard())?;
        let is_gone = build::uid_next(&snapshot, space, source)?.is_none();
        let mut old = Vec::new();
        for name in self.files.list(source) {
            let written =
                fs::metadata(self.files.path(source, name)).and_then(|file| file.modified());
            // An unknown age, or a time in the future, counts as old.
            let age = written.ok().and_then(|at| at.elapsed().ok());
            if is_gone {
                self.files.remove(source, name)?;
            } else if age.is_none_or(|age| age >= min_age) {
                old.push((source, name));
            }
        }
        self.files.tidy(source)?;
        Ok(old)
    }

    /// Removes the expunged messages from a segment. If it cannot be rewritten, it is deleted.
    fn sweep_segment(&self, source: Source, name: Name) -> Result<(), IndexError> {
        let (snapshot, space) = self.db.view(source.space.shard())?;
        let mut kept = Vec::new();
        let mut keep = |indexed: &[u32], present: &[u32]| {
            kept.extend(indexed.iter().map(|uid| present.binary_search(uid).is_ok()));
        };
        let segment;
        if source.is_pool() {
            segment = self.files.read(source, name);
            for member in segment.iter().flat_map(|it| &it.members) {
                let own = Source {
                    mailbox: u64::from(member.mailbox),
                    uid_validity: member.uid_validity,
                    ..source
                };
                let uids = 1..=member.uid_next.saturating_sub(1);
                keep(&member.uids, &present(&snapshot, space, own, uids)?);
            }
        } else {
            let present = present(&snapshot, space, source, name.first..=name.last)?;
            if present.len() >= name.messages as usize {
                return Ok(());
            }
            segment = self.files.read(source, name);
            if let Some(segment) = &segment {
                keep(&segment.uids, &present);
            }
        }
        drop(snapshot);
        let has_room = self.db.room().borrow().is_ample();
        let written = match segment {
            Some(_) if !kept.contains(&false) => return Ok(()),
            Some(segment) if has_room && kept.contains(&true) => {
                self.rewrite(source, name, segment, &kept)
            }
            _ => Ok(()),
        };
        self.files.remove(source, name)?;
        self.files.tidy(source)?;
        Ok(written?)
    }

    fn rewrite(
        &self,
        source: Source,
        old: Name,
        segment: Segment,
        kept: &[bool],
    ) -> io::Result<()> {
        let writer = segment.retain(kept);
        let messages = writer.messages();
        let name = Name {
            messages,
            text: old.text.saturating_mul(u64::from(messages)) / kept.len() as u64,
            ..old
        };
        self.files.write(source, name, &writer.finish()?)
    }
}

/// The UIDs of a mailbox's messages in a range, ascending. Empty unless the replica has reached the end of
/// the range: after a crash it can be behind its index, and a rewrite would then hide messages for good.
fn present(
    snapshot: &Snapshot<'_>,
    space: Space,
    source: Source,
    uids: RangeInclusive<u32>,
) -> Result<Vec<u32>, DbError> {
    let (first, last) = uids.into_inner();
    let mut present = Vec::new();
    if build::uid_next(snapshot, space, source)?.is_some_and(|next| next > last) {
        let range = message::between(space, source.account, source.mailbox, first, last);
        snapshot.visit(Family::Mailbox, &range, &mut |key, _| {
            present.push(last_u32(key)?);
            Ok(Flow::Continue(()))
        })?;
    }
    Ok(present)
}
