//! The backups below a root, and their states. No key is needed.
//!
//! | state      | its mark                                  | begins with                    |
//! |------------|-------------------------------------------|--------------------------------|
//! | unfinished | `unfinished.json`, and no manifest        | create                         |
//! | complete   | `manifest.json`                           | the end of create              |
//! | damaged    | a manifest, and the file `damaged`        | a failed check in a series     |
//! | deleted    | `deleted.json`, whatever else is there    | prune                          |

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};

use super::destination::Draft;
use super::index::Indexed;
use super::manifest::{self, Manifest};
use super::storage::Storage;
use super::{BackupError, Location, Summary, blocking};

pub(super) const DELETED: &str = "deleted.json";
pub(super) const DAMAGED: &str = "damaged";
/// Written before the manifest of a backup in a series, and deleted after its check.
pub(super) const UNVERIFIED: &str = "unverified";
/// Marks an unfinished backup of formats 1 and 2.
pub(super) const OLD_DRAFT: &str = "manifest.json.new";

/// The state of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum State {
    /// It is running, or was interrupted.
    Unfinished,
    /// It has a manifest.
    Complete,
    /// It has failed its check.
    Damaged,
    /// Its manifest is damaged, or of a later release. Prune never deletes it.
    Unreadable,
    /// It was pruned, but later backups need some of its objects, or its pin is not yet released.
    Deleted,
}

/// The content of [`DELETED`].
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Tombstone {
    /// The backup's id until its pin is released; then empty.
    pub(super) pin: String,
    /// Whether the pin may keep objects.
    pub(super) may_hold_packs: bool,
}

/// A backup below a root.
#[derive(Clone)]
#[non_exhaustive]
pub struct Listed {
    /// Its name in the root.
    pub name: String,
    /// Its state.
    pub state: State,
    /// The name of its pin in the cluster.
    pub id: Option<String>,
    /// When it was taken or, if unfinished, last started, in Unix milliseconds; 0: unknown.
    pub time_ms: u64,
    /// Its figures, if it has a manifest.
    pub summary: Option<Summary>,
    /// Why it is unreadable.
    pub problem: Option<String>,
    /// Whether its series was interrupted before the check ended.
    pub(super) is_unverified: bool,
    pub(super) indexed: Option<Arc<Indexed>>,
    pub(super) draft: Option<Draft>,
    pub(super) tombstone: Option<Tombstone>,
}

/// The backups directly below `root`, oldest first.
#[postino_boxed::boxed]
pub async fn list(root: &Location) -> Result<Vec<Listed>, BackupError> {
    let root = Storage::open(root)?;
    blocking(move || survey(&root)).await
}

/// The same. Blocks.
pub(super) fn survey(root: &Storage) -> Result<Vec<Listed>, BackupError> {
    let mut all = Vec::new();
    for name in root.directories()? {
        let mut listed = Listed::new(&name, State::Unreadable);
        match listed.read(root.child(&name)) {
            Ok(true) => {}
            Ok(false) => continue,
            // Such as lost+found.
            Err(BackupError::Io { source, .. }) if source.kind() == ErrorKind::PermissionDenied => {
                continue;
            }
            Err(error @ BackupError::Io { .. }) => return Err(error),
            Err(error) => listed.problem = Some(error.to_string()),
        }
        all.push(listed);
    }
    all.sort_by(|a, b| (a.time_ms, &a.name).cmp(&(b.time_ms, &b.name)));
    Ok(all)
}

impl Listed {
    pub(super) fn new(name: &str, state: State) -> Self {
        Self {
            name: name.to_owned(),
            state,
            id: None,
            time_ms: 0,
            summary: None,
            problem: None,
            is_unverified: false,
            indexed: None,
            draft: None,
            tombstone: None,
        }
    }

    /// Returns false if the directory holds no backup.
    fn read(&mut self, storage: Storage) -> Result<bool, BackupError> {
        // The marks are read in the order in which they are written, so that no change is missed.
        let draft = Draft::read(&storage);
        let manifest = storage.get(manifest::NAME)?;
        if let Some(text) = storage.get(DELETED)? {
            let damaged = |error| BackupError::damaged(&storage.path(DELETED), error);
            let tombstone: Tombstone = serde_json::from_slice(&text).map_err(damaged)?;
            self.id = Some(tombstone.pin.clone()).filter(|id| !id.is_empty());
            (self.state, self.tombstone) = (State::Deleted, Some(tombstone));
        } else if let Some(text) = manifest {
            let manifest = Manifest::parse(&text, &storage.path(manifest::NAME))?;
            let (manifest, indexed) = manifest.with_index(&storage)?;
            let summary = Summary::new(
                storage.location(),
                &manifest,
                indexed.as_ref().map(|it| &it.index),
            );
            // The chart's former script renamed a backup that failed its check.
            let is_damaged = self.name.ends_with(".damaged") || storage.get(DAMAGED)?.is_some();
            self.state = if is_damaged {
                State::Damaged
            } else {
                State::Complete
            };
            self.is_unverified = storage.get(UNVERIFIED)?.is_some();
            (self.id, self.time_ms) = (summary.id.clone(), summary.taken_ms);
            (self.summary, self.indexed) = (Some(summary), indexed.map(Arc::new));
        } else if let Some(draft) = draft? {
            (self.id, self.time_ms) = (Some(draft.id.clone()), draft.started_ms);
            (self.state, self.draft) = (State::Unfinished, Some(draft));
        } else if let Some(started_ms) = old_draft_ms(&storage) {
            (self.state, self.time_ms) = (State::Unfinished, started_ms);
        } else {
            return Ok(false);
        }
        Ok(true)
    }
}

fn old_draft_ms(storage: &Storage) -> Option<u64> {
    let Storage::Directory(path) = storage else {
        return None;
    };
    let modified = path.join(OLD_DRAFT).metadata().ok()?.modified().ok()?;
    u64::try_from(modified.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()
}
