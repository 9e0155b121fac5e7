//! The base backups of the log archive: an ordinary series per history, which the stores write themselves.
//!
//! | module | job |
//! |---|---|
//! | `schedule` | when a base is due, and whether it is a full one |
//! | `take` | writes or resumes one |
//! | `expiry` | which bases and histories the window no longer needs |
//! | `prune` | deletes those, and the log before them |
//! | `pinning` | keeps the packs that any time in the window needs |
//! | `verify` | reads the whole archive, for `postino archive verify` |
//! | `watch` | whether the owner still writes, before another cluster takes over |

mod expiry;
mod pinning;
mod prune;
mod schedule;
mod take;
mod verify;
mod watch;

use postino_client::Channels;
use postino_store_backup::catalog::{self, Listed, State};
use postino_store_backup::log::{Archive, Positions, Window, holds_archive};
use postino_store_backup::storage::Storage;
use postino_store_raft::Place;

use super::nodes::Nodes;
use super::{BackupError, Location, Told, blocking};

pub use schedule::Schedule;
pub use verify::{check_base_objects, verify_archive};
pub use watch::owner_is_writing;
pub(super) use watch::segments_arrive;

/// Marks the directory of a history's bases.
const MARKER: &str = "archive.txt";
const MARKER_TEXT: &str =
    "These are base backups of a Postino log archive. The stores prune them.\n";

/// The base backups of an archive, and the cluster that owns it.
#[derive(Clone)]
pub struct Bases {
    /// The archive.
    pub archive: Archive,
    /// Connections to the stores.
    pub channels: Channels,
    /// The endpoint of one store.
    pub endpoint: String,
}

/// A complete base backup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Complete {
    /// The UTC time of its start.
    pub name: String,
    /// When the shards were cut, in Unix milliseconds.
    pub taken_ms: u64,
    /// The last log entry of each shard in it.
    pub positions: Positions,
    /// Whether it was read back.
    pub is_verified: bool,
}

impl Complete {
    fn of(backup: &Listed) -> Option<Self> {
        let indexed = backup.indexed.as_ref();
        let indexed = indexed.filter(|_| backup.state == State::Complete)?;
        let files = indexed.index.shard_files().into_iter();
        let positions = files.map(|file| {
            let (term, index) = (file.term, file.index);
            (file.shard, Place { term, index })
        });
        Some(Self {
            name: backup.name.clone(),
            taken_ms: backup.time_ms,
            positions: positions.collect(),
            is_verified: !backup.is_unverified,
        })
    }
}

impl Bases {
    /// The complete bases of a history, oldest first. Blocks.
    pub fn complete(&self, history: &str) -> Result<Vec<Complete>, BackupError> {
        let all = survey(&self.archive.base_storage(history))?;
        Ok(all.iter().filter_map(Complete::of).collect())
    }

    async fn nodes(&self) -> Result<Nodes, BackupError> {
        let seals = self.archive.keys().is_some();
        Nodes::connect(&self.channels, &self.endpoint, &[], seals).await
    }
}

/// The bases of all histories, named by their paths below `root`, and the restorable times. `None` if
/// `root` is no archive. Needs no key.
#[postino_boxed::boxed]
pub async fn list_archive(root: &Location) -> Result<Option<(Vec<Listed>, Window)>, BackupError> {
    let archive = Archive::open(root, None)?;
    blocking(move || {
        let (claims, mut all) = (archive.claims()?, Vec::new());
        if claims.is_empty() {
            return Ok(None);
        }
        for claim in claims {
            for mut base in survey(&archive.base_storage(&claim.history))? {
                base.name = format!("{}/base/{}", claim.history, base.name);
                all.push(base);
            }
        }
        Ok(Some((all, archive.window()?)))
    })
    .await
}

/// The bases of a history in any state, oldest first.
async fn list(archive: &Archive, history: &str) -> Result<Vec<Listed>, BackupError> {
    let root = archive.base_storage(history);
    blocking(move || survey(&root)).await
}

/// A history without bases has no directory for them. Blocks.
fn survey(root: &Storage) -> Result<Vec<Listed>, BackupError> {
    match root.is_empty_but(&[])? {
        true => Ok(Vec::new()),
        false => catalog::survey(root),
    }
}

/// Fails if an operator's series or prune names an archive, or its bases. Blocks.
pub(super) fn refuse_archive(root: &Storage) -> Result<(), BackupError> {
    let what = match root.get(MARKER)? {
        Some(_) => "holds the base backups of a log archive",
        None if holds_archive(root)? => "is a log archive",
        None => return Ok(()),
    };
    Err(BackupError::Refused(format!(
        "{} {what}, which only the stores write and prune; change archive.keep_for to keep less, and \
         put other backups elsewhere",
        root.location()
    )))
}

/// The progress of a base goes to the debug log.
fn tell(told: Told<'_>) {
    if let Told::Line(line) = told {
        tracing::debug!(line, "base backup");
    }
}
