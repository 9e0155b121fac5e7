//! Opens the source of a merge, and finds what it lacks.

use std::cmp::Ordering;
use std::collections::{BTreeMap, HashSet};

use postino_command::KeyArgs;
use postino_proto::removal;
use postino_proto::store::v1::MergePoint;
use postino_store::backup::{FormerDirectory, LaterMail, Location, Opened, Source, replay_former};
use serde::Serialize;

use super::Merge;
use crate::restore::{PROGRESS, TELL};
use crate::{AdminError, output, pages};

const TOO_OLD: &str =
    "the source is older than this cluster's mail; merge a newer backup of the former primary";

/// A shard of the source that ends before the merge point.
#[derive(Debug, Serialize)]
struct Behind {
    shard: u32,
    /// The time of the source.
    source_ms: u64,
    /// Up to when this cluster has the shard's changes.
    cluster_ms: u64,
}

/// What the report says about the source.
#[derive(Debug, Default, Serialize)]
pub(super) struct Coverage {
    behind: Vec<Behind>,
    /// Some shards are behind, and none is ahead.
    too_old: bool,
    /// A sentence for each part whose mail cannot be read or counted.
    gaps: Vec<String>,
    /// The commands of both clusters' removals since the merge point, by id.
    removals: BTreeMap<u64, String>,
    /// After a rewind, by address: how many added messages are older than its moment. A recovered or restored
    /// message gets a new id, so the account may have it in another mailbox.
    pub(super) possible_duplicates: BTreeMap<String, u64>,
    /// The moment of the rewind; `None` after a failover.
    #[serde(skip)]
    pub(super) rewound_ms: Option<u64>,
    /// The accounts that its shards have.
    #[serde(skip)]
    pub(super) accounts: HashSet<u64>,
}

/// Opens a backup, or replays the former primary's history in a log archive.
pub(super) async fn open(
    location: &Location,
    keys: &KeyArgs,
    point: &MergePoint,
) -> Result<(Source, Coverage), AdminError> {
    let (source, gaps) = match Opened::at(location, keys.keyring()?).await? {
        Opened::Backup(source) => (source, Vec::new()),
        Opened::Archive(_) => {
            let replayed = replay_former(location, keys.keyring()?, point.clone(), TELL).await;
            PROGRESS.end();
            replayed?
        }
        Opened::Neither(_) => {
            return Err(AdminError::Input(format!(
                "{location} holds neither a finished backup nor a restorable archive; if it \
                 holds a series, postino backup list {location} names its backups"
            )));
        }
    };
    let mut coverage = Coverage {
        gaps,
        rewound_ms: point.rewound.then_some(point.promoted_ms),
        ..Coverage::default()
    };
    let known = u32::try_from(point.ends.len().saturating_sub(1)).unwrap_or(0);
    let mut is_ahead = false;
    for shard in 1..=source.shard_count().max(known) {
        let order = LaterMail::compare(&source, shard, point);
        is_ahead |= order == Some(Ordering::Greater);
        if order == Some(Ordering::Less) {
            coverage.behind.push(Behind {
                shard,
                source_ms: source.taken_ms(),
                cluster_ms: reach_ms(point, shard),
            });
        }
    }
    coverage.too_old = !coverage.behind.is_empty() && !is_ahead;
    Ok((source, coverage))
}

/// Up to when this cluster has the changes of a shard of the former primary.
fn reach_ms(point: &MergePoint, shard: u32) -> u64 {
    let reach_ms = point.reaches_ms.get(shard as usize).copied();
    reach_ms.filter(|ms| *ms > 0).unwrap_or(point.promoted_ms)
}

impl Coverage {
    /// Whether the source is known to lack mail of the former primary.
    pub(super) fn lacks_mail(&self) -> bool {
        self.too_old || !self.gaps.is_empty()
    }

    /// Its faults, each in a few words.
    pub(super) fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        if !self.behind.is_empty() {
            let shards = output::counted(self.behind.len() as u64, "shard", "shards");
            faults.push(format!("its source was too old for {shards}"));
        }
        if !self.gaps.is_empty() {
            let gaps = output::counted(self.gaps.len() as u64, "gap", "gaps");
            faults.push(format!("its source had {gaps}"));
        }
        faults
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = self.gaps.clone();
        for it in &self.behind {
            warnings.push(format!(
                "shard {} is not merged: it is behind in the source of {}, and this cluster has it \
                 up to {}",
                it.shard,
                output::time(it.source_ms),
                output::time(it.cluster_ms)
            ));
        }
        warnings.extend(self.too_old.then(|| TOO_OLD.to_owned()));
        for (address, count) in &self.possible_duplicates {
            warnings.push(format!(
                "{address} may now have {} twice: mail from before the restored moment that was \
                 recovered, restored or imported after it",
                output::counted(*count, "message", "messages")
            ));
        }
        for (id, command) in &self.removals {
            warnings.push(format!(
                "this cluster may have messages of removal {id}; if it still applies, run: {command}"
            ));
        }
        warnings
    }
}

impl Merge<'_> {
    /// Adds the removals, and the accounts that no shard had. Call it after all shards are read.
    pub(super) async fn check_directory(
        &self,
        point: &MergePoint,
        coverage: &mut Coverage,
    ) -> Result<(), AdminError> {
        let shards = 0..=self.source.shard_count();
        let times = shards.map(|shard| reach_ms(point, shard));
        let since_ms = times.fold(point.promoted_ms, u64::min);
        let former = FormerDirectory::read(&self.source, since_ms).await?;
        for (id, address) in &former.accounts {
            // A shard that is behind was not read.
            if coverage.behind.is_empty() && !coverage.accounts.contains(id) {
                coverage.gaps.push(format!(
                    "no shard of the source has {address}, which may have been moving; merge another backup"
                ));
            }
        }
        coverage.removals = former.removals;
        for record in pages::audit_records(since_ms, self.target).await? {
            let begun = record.event.as_ref().and_then(removal::begun_by);
            coverage.removals.extend(begun);
        }
        Ok(())
    }
}
