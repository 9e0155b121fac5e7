//! A backup from the directories of stopped stores, for a cluster that has no quorum any more.
//!
//! | step                                                   | module                      |
//! |--------------------------------------------------------|-----------------------------|
//! | open each store through an overlay                     | `stopped`                   |
//! | replay each replica's log, and choose the newest       | `replicas`                  |
//! | make the shards agree with each other                  | the state's `apply::mend`   |
//! | read the bodies by their references, and then the rows | this one                    |

mod replicas;
mod stopped;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use postino_proto::admin::v1::ShardHead;
use postino_proto::raft::v1::SnapshotRows;
use postino_proto::raft::v1::snapshot_rows::Row;
use postino_seal::Keyring;
use postino_store_backup::destination::{Destination, Plan, Written};
use postino_store_backup::lineage::Lineage;
use postino_store_backup::scratch::{self, PAGE, Scratch, StatePages, unusable};
use postino_store_backup::storage::Storage;
use postino_store_backup::writer::ShardWriter;
use postino_store_db::identity::ClusterId;
use postino_store_db::{BodyId, Family, Key};
use postino_store_raft::Tally;
use postino_store_state::apply::mend::{Findings, mend};
use postino_store_state::model::packs;

use super::{BackupError, Location, Source, Tell, Told, blocking, in_parallel, size};
use replicas::Chosen;
pub(super) use stopped::Stopped;

/// What a salvage has read.
#[derive(Debug, Clone, Default)]
pub struct SalvageReport {
    /// From shard 0 on.
    pub shards: Vec<ShardOrigin>,
    /// What was lost or changed.
    pub findings: Findings,
    /// The faults of the directories.
    pub warnings: Vec<String>,
    /// Whether bodies are in object storage, which a salvage does not read.
    pub has_packs: bool,
}

/// Where a salvaged shard comes from.
#[derive(Debug, Clone, Default)]
pub struct ShardOrigin {
    /// The shard.
    pub shard: u32,
    /// The directory; `None` if none has a replica.
    pub directory: Option<PathBuf>,
    /// Its last log entry.
    pub index: u64,
    /// The log entries that the store had not applied.
    pub replayed: u64,
    /// The time of its last change, in Unix milliseconds.
    pub until_ms: u64,
    /// Whether every quorum includes one of the directories, so that no acknowledged change is elsewhere.
    pub is_complete: bool,
    /// Its accounts, unless it is complete.
    pub accounts: Vec<String>,
}

/// Writes a backup of the stopped stores in `directories`, which stay unchanged. With `keys`, the backup is
/// encrypted; an encrypted store needs them.
#[postino_boxed::boxed]
pub async fn salvage(
    directories: Vec<PathBuf>,
    destination: &Location,
    keys: Option<Keyring>,
    tell: &'static Tell,
) -> Result<(Source, SalvageReport), BackupError> {
    let storage = Storage::open(destination)?;
    blocking(move || {
        let salvaged = Salvaged::read(&directories, keys.as_ref(), tell)?;
        let plan = Plan {
            storage: storage.clone(),
            lineage: Lineage::default(),
            earlier: None,
            keys: keys.clone(),
            is_series: false,
        };
        let mut destination = Destination::begin(plan, &salvaged.cluster.to_string(), Vec::new())?;
        destination.is_salvage = true;
        let report = salvaged.write(&Arc::new(destination), tell)?;
        Ok((Source::read(storage, keys.as_ref())?, report))
    })
    .await
}

type Put<'a> = dyn FnMut(SnapshotRows) -> Result<(), BackupError> + 'a;

/// The mended state of all shards. Its methods block.
pub(super) struct Salvaged {
    pub(super) cluster: ClusterId,
    /// From shard 0 on.
    pub(super) shards: Vec<Chosen>,
    pub(super) report: SalvageReport,
    // After `shards`, so that each database is closed before its directory is deleted.
    pub(super) stores: Vec<Stopped>,
    scratch: Scratch,
}

impl Salvaged {
    pub(super) fn read(
        directories: &[PathBuf],
        keys: Option<&Keyring>,
        tell: &Tell,
    ) -> Result<Self, BackupError> {
        let mut report = SalvageReport::default();
        let stores = Stopped::open_all(directories, keys, &mut report.warnings)?;
        if let Some(standby) = &stores[0].standby {
            let warning = "the directory is a standby's, and has only the mail that it had read from the archive";
            report.warnings.push(warning.to_owned());
            for shard in &standby.incomplete {
                let what = "its last replay was interrupted, so it lacks mail that has left the queue; \
                    try another store of the standby";
                report.findings.lost(*shard, "", what);
            }
        }
        let scratch = Scratch::new(keys)?;
        let counts = stores.iter().map(|store| store.shards_created);
        let mut shards = Vec::new();
        for shard in 0..=counts.max().unwrap_or(0) {
            let (chosen, origin) = replicas::choose(&stores, shard, &scratch, &mut report)?;
            if let Some(directory) = &origin.directory {
                let (path, index) = (directory.display(), origin.index);
                tell(Told::Line(&format!(
                    "shard {shard}: {path} has it up to log entry {index}"
                )));
            }
            shards.push(chosen);
            report.shards.push(origin);
        }
        let states: Vec<_> = shards.iter().map(|it| it.state.clone()).collect();
        let findings = mend(&states, &scratch.db).map_err(unusable)?;
        report.findings.append(findings);
        for (origin, state) in report.shards.iter_mut().zip(&states) {
            report.has_packs |= packs::any(&state.db, state.space).map_err(unusable)?;
            if !origin.is_complete {
                origin.accounts = state.addresses().map_err(unusable)?;
            }
        }
        Ok(Self {
            cluster: stores[0].identity.cluster,
            shards,
            report,
            stores,
            scratch,
        })
    }

    /// The time of the newest change on any shard.
    pub(super) fn taken_ms(&self) -> u64 {
        let times = self.report.shards.iter().map(|shard| shard.until_ms);
        times.max().unwrap_or(0).min(postino_clock::now_ms())
    }

    pub(super) fn head(&self, shard: &Chosen) -> ShardHead {
        ShardHead {
            cluster_id: self.cluster.to_bytes(),
            shard_count: u32::try_from(self.shards.len() - 1).unwrap_or(u32::MAX),
            shard: shard.state.number(),
            term: shard.state.end.term.max(1),
            index: shard.state.end.index.max(1),
            bodies_after: 0,
        }
    }

    /// Passes a shard's bodies to `put`, and records in its state those that no directory has.
    pub(super) fn bodies(
        &self,
        shard: &Chosen,
        put: &mut Put<'_>,
    ) -> Result<Findings, BackupError> {
        let (mut lost, mut rows, mut bytes) = (BTreeMap::new(), Vec::new(), 0);
        let mut flush = |rows: Vec<Row>| match rows.is_empty() {
            true => Ok(()),
            false => put(SnapshotRows {
                family: Family::Bodies.name().to_owned(),
                rows,
            }),
        };
        let wanted = shard.state.wanted(&self.scratch.db).map_err(unusable)?;
        let visited = wanted.visit(&mut |id: BodyId, length| {
            let Some(value) = shard.body(id, length) else {
                lost.insert(id, length);
                return Ok(());
            };
            let key = Bytes::from(Key::new().u64(id.index).u32(id.number).into_vec());
            bytes += key.len() + value.len();
            rows.push(Row {
                key,
                share_id: shard.share_id(id, value.len() as u64).unwrap_or_default(),
                value,
            });
            if bytes >= PAGE {
                bytes = 0;
                flush(std::mem::take(&mut rows)).map_err(scratch::Failure)?;
            }
            Ok(())
        });
        visited.map_err(|scratch::Failure(error)| error)?;
        flush(rows)?;
        shard.state.lose_bodies(&lost).map_err(unusable)
    }

    fn write(
        mut self,
        destination: &Arc<Destination>,
        tell: &Tell,
    ) -> Result<SalvageReport, BackupError> {
        tell(Told::Begin(0));
        let results: Vec<_> = self.shards.iter().map(|_| OnceLock::new()).collect();
        in_parallel(self.shards.len(), &|at| {
            let written = self.write_shard(&self.shards[at], destination, tell)?;
            results[at].get_or_init(|| written);
            Ok(())
        })?;
        let mut shards = Vec::new();
        for (written, findings) in results.into_iter().filter_map(OnceLock::into_inner) {
            shards.push(written);
            self.report.findings.append(findings);
        }
        let taken_ms = self.taken_ms();
        destination.finish(taken_ms, &shards)?;
        if let Err(error) = destination.tidy(taken_ms, &shards) {
            tell(Told::Line(&format!("a temporary file is left: {error}")));
        }
        Ok(self.report)
    }

    fn write_shard(
        &self,
        shard: &Chosen,
        destination: &Arc<Destination>,
        tell: &Tell,
    ) -> Result<(Written, Findings), BackupError> {
        let head = self.head(shard);
        let (mut writer, _) = ShardWriter::open(Arc::clone(destination), head.shard)?;
        // The progress of an earlier run counts log indexes, which may be of another history.
        writer.rewind(0);
        let findings = self.bodies(shard, &mut |rows| {
            tell(Told::Bytes(size(&rows)));
            writer.write(rows)
        })?;
        writer.end_bodies(head.index)?;
        writer.rewind(head.index);
        let (mut pages, mut tally) = (StatePages::new(&shard.state), Tally::default());
        while let Some(page) = pages.next()? {
            tell(Told::Bytes(size(&page.rows)));
            for row in &page.rows.rows {
                tally.count(page.family, &row.key, &row.value);
            }
            writer.write(page.rows)?;
        }
        Ok((writer.end_cut(&head, &tally.end())?, findings))
    }
}
