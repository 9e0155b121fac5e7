//! One moment of a log archive, as a [`Source`] that can be restored. The archive is only read.
//!
//! | step                                                        | module                    |
//! |-------------------------------------------------------------|---------------------------|
//! | choose the base backup and each shard's last entry          | `log`, `fallback`         |
//! | load the base's rows into a scratch database, and replay    | `replay`, `watch`         |
//! | make the shards agree with each other                       | the state's `apply::mend` |
//! | keep later holds, revocations and remote deliveries         | `later`                   |
//! | note where a merge of the later mail starts                 | `point`                   |
//! | serve the rows, with the base's bodies and then the log's   | `rows`                    |

mod fallback;
mod former;
mod later;
mod point;
mod replay;
mod rows;
mod watch;

use std::sync::{Arc, OnceLock};

use postino_proto::store::v1::MergePoint;
use postino_seal::Keyring;
use postino_store_state::apply::mend::{Findings, Later, Purges, Shard, mend};
use postino_store_state::checksum;

use super::log::{Archive, Base, Catalog, LeftBehind, Target};
use super::scratch::unusable;
use super::{BackupError, Location, Source, Tell, Told, blocking, damaged, in_parallel};
pub use former::replay_former;
use replay::Replay;
pub(super) use rows::{Rewound, RewoundRows};

/// The choices of [`rewind`].
#[derive(Debug, Clone, Copy, Default)]
pub struct RewindOptions {
    /// Unix milliseconds; `None` for the newest moment.
    pub at_ms: Option<u64>,
    /// What becomes of the purges after that time.
    pub purges: Purges,
    /// Goes on without the base's damaged bodies.
    pub skip_damaged: bool,
    /// Reads the whole base first, so that an older one replaces it if its bodies are damaged.
    pub checks_bodies: bool,
    /// Fills in the checksums of [`ShardEnd`].
    pub checksums: bool,
}

/// What [`rewind`] has read.
#[derive(Debug, Clone, Default)]
pub struct RewindReport {
    /// The history that the moment belongs to.
    pub history: String,
    /// The time of the base backup, in Unix milliseconds.
    pub base_ms: u64,
    /// The moment, in Unix milliseconds.
    pub reached_ms: u64,
    /// The start of a gap in the archive, before which the shards end.
    pub gap_ms: Option<u64>,
    /// For the newest moment: the later changes that are known, but cannot be restored.
    pub left_behind: Option<LeftBehind>,
    /// From shard 0 on.
    pub shards: Vec<ShardEnd>,
    /// The queue ids of messages that are not known to be committed. Their senders may send them again.
    pub tail_messages: Vec<String>,
    /// The replayed log entries with commands.
    pub entries: u64,
    /// The size of their commands and bodies.
    pub bytes: u64,
    /// How long their replay took, reading included.
    pub replay_ms: u64,
    /// What was changed or lost.
    pub findings: Findings,
    /// The events after the moment.
    pub later: Later,
    /// Up to when those are known; `None` if they were not read.
    pub later_until_ms: Option<u64>,
    /// Where `cluster merge` starts; `None` for the newest moment.
    pub merge_point: Option<MergePoint>,
    /// Whether that replaces the point of a merge that was open at the moment.
    pub replaces_merge: bool,
    /// The base's damaged files, each with its fault.
    pub damaged_files: Vec<String>,
    /// Faults of the archive that have not prevented the restore.
    pub warnings: Vec<String>,
}

/// Where a shard's replay has ended.
#[derive(Debug, Clone, Default)]
pub struct ShardEnd {
    /// The shard.
    pub shard: u32,
    /// The term of its last log entry.
    pub term: u64,
    /// The index of that entry.
    pub index: u64,
    /// The time of its last change, in Unix milliseconds.
    pub until_ms: u64,
    /// Set if the archive cannot tell that the shard is complete: up to when it is, or 0.
    pub stalled_ms: Option<u64>,
    /// Of its rows before any repair, as `rows_checksum` of `cluster verify`.
    pub checksum: Option<String>,
    /// The same at each index of the replay at which `cluster verify` has compared the replicas.
    pub marks: Vec<(u64, String)>,
}

/// Builds the cluster's state at one moment in temporary files, which `keys` encrypt too.
#[postino_boxed::boxed]
pub async fn rewind(
    root: &Location,
    keys: Option<Keyring>,
    options: RewindOptions,
    tell: &'static Tell,
) -> Result<(Source, RewindReport), BackupError> {
    let archive = Archive::open(root, keys)?;
    blocking(move || build(archive, options, tell)).await
}

fn build(
    archive: Archive,
    options: RewindOptions,
    tell: &Tell,
) -> Result<(Source, RewindReport), BackupError> {
    if archive.newest_claim()?.is_none() {
        return Err(BackupError::Refused(format!(
            "{} is not a log archive: name the stores' archive.url, or restore a backup without --at",
            archive.location()
        )));
    }
    let mut catalog = Catalog::new(archive);
    let target = options.at_ms.map_or(Target::Latest, Target::Time);
    let mut damaged_files = Vec::new();
    let bases = fallback::DamagedBases::new(options.checks_bodies);
    let (route, replay) = replay::follow(&mut catalog, target, bases, &mut |catalog, route| {
        let mut base = replay::open_base(catalog, route)?;
        if options.skip_damaged {
            (base, damaged_files) = damaged::without_damaged_bodies(base, tell)?;
        }
        Replay::run(catalog, route, base, options.checksums, tell)
    })?;
    let mut report = replay.report(&route)?;
    report.damaged_files = damaged_files;
    report.warnings = catalog.damaged();
    let warnings = fallback::warnings(&catalog, &route, &replay.replaced)?;
    report.warnings.extend(warnings);
    if target == Target::Latest {
        let replaced: Vec<&Base> = replay.replaced.iter().map(|(base, _)| base).collect();
        report.left_behind = catalog.left_behind(replay::last_leg(&route), &replaced)?;
    }
    if options.checksums {
        for (end, checksum) in report.shards.iter_mut().zip(checksums(&replay.shards)?) {
            end.checksum = Some(checksum.to_hex().to_string());
        }
    }
    if options.at_ms.is_some() {
        report.merge_point = Some(point::read(catalog.archive(), &replay, &report)?);
    }
    report.findings = mend(&replay.shards, &replay.scratch.db).map_err(unusable)?;
    if let Some(merge_point) = &report.merge_point {
        report.replaces_merge = point::record(&replay.shards[0], merge_point)?;
    }
    if options.at_ms.is_some() {
        tell(Told::Line("reading the later changes"));
        later::read(
            &mut catalog,
            &route,
            &replay.shards,
            options.purges,
            &mut report,
            tell,
        )?;
    }
    let rewound = Arc::new(Rewound::new(replay, report.reached_ms)?);
    let source = rewound.source();
    if !report.damaged_files.is_empty() {
        for state in &rewound.replay.shards {
            let lost = damaged::lose_bodies(&source, state, &rewound.replay.scratch)?;
            report.findings.append(lost);
        }
    }
    // The rows depend on how far the archive has come. A restore resumes only with the very same ones.
    let mut digest = blake3::Hasher::new();
    digest.update(report.history.as_bytes());
    for (end, checksum) in report.shards.iter().zip(checksums(&rewound.replay.shards)?) {
        digest.update(&end.term.to_be_bytes());
        digest.update(&end.index.to_be_bytes());
        digest.update(checksum.as_bytes());
    }
    let digest = digest.finalize().to_hex()[..16].to_owned();
    rewound.digest.get_or_init(|| digest);
    Ok((source, report))
}

fn checksums(shards: &[Shard]) -> Result<Vec<blake3::Hash>, BackupError> {
    let sums: Vec<_> = shards.iter().map(|_| OnceLock::new()).collect();
    in_parallel(shards.len(), &|at| {
        let sum = checksum::rows(&shards[at].db, shards[at].space.shard()).map_err(unusable)?;
        sums[at].get_or_init(|| sum);
        Ok(())
    })?;
    Ok(sums.into_iter().filter_map(OnceLock::into_inner).collect())
}
