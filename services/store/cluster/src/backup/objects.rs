//! The objects that a backup needs: those of its packs with live bodies. Each is either in the cluster's
//! bucket, or copied into the backup.
//!
//! | module   | job                                                    |
//! |----------|--------------------------------------------------------|
//! | `check`  | finds the objects that the bucket lacks                |
//! | `copy`   | copies objects into a backup                           |
//! | `copies` | reads those copies                                     |
//! | `upload` | puts the copies into a restored cluster's bucket       |
//! | `stores` | calls the stores, which have the bucket's credentials  |

mod check;
mod copies;
mod copy;
mod stores;
mod upload;

use bytes::Bytes;
use postino_proto::raft::v1::SnapshotRows;
use postino_proto::store::v1::Pack;
use postino_store_db::Family;
use postino_store_state::model::packs::object_name;
use postino_store_state::model::{RowType, decode};
use serde::Serialize;

use super::index::Chunk;
use super::{BackupError, Source, Tell, Told, blocking};

pub(super) use check::check_for_series;
pub use check::check_objects;
pub use copies::Copies;
pub(super) use copies::{copy_id, verify_copies};
pub(super) use copy::{complete, unpin_if_copied};
pub(super) use upload::{Rehoming, Upload};

/// Objects that are copied at once. Each is in memory meanwhile.
const AT_ONCE: usize = 4;

/// Marks a backup with objects whose pin is released, so that prune needs no cluster for it.
pub(super) const UNPINNED: &str = "unpinned";

/// What a new backup does about its objects.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Objects {
    /// They stay in the cluster's bucket.
    Pin,
    /// They become files of the backup.
    Copy,
}

/// An object that is needed, and cannot be had.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BadObject {
    /// Its URL.
    pub object: String,
    /// "missing", "damaged" or "archived".
    pub state: String,
    /// The bodies in it that the backup refers to.
    pub bodies: u64,
}

/// The result of looking for a backup's objects.
#[doc(hidden)]
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectCheck {
    /// The objects that are missing or damaged.
    pub bad: Vec<BadObject>,
    /// Why the objects were not checked, where that is no error.
    pub unchecked: Option<String>,
}

impl BadObject {
    fn new(bucket: &str, pack: &Pack, state: &str) -> Self {
        Self {
            object: format!("{}/{}", bucket.trim_end_matches('/'), object_name(pack)),
            state: state.to_owned(),
            bodies: pack.live_bodies,
        }
    }

    fn tell(&self, tell: &Tell) {
        let (object, state, bodies) = (&self.object, &self.state, self.bodies);
        tell(Told::Line(&format!(
            "{object} is {state}; it held {bodies} bodies"
        )));
    }
}

impl ObjectCheck {
    /// The result of `--skip-objects`.
    pub fn skipped(source: &Source) -> Self {
        Self::left_out(source, "--skip-objects was given")
    }

    fn left_out(source: &Source, why: &str) -> Self {
        let is_needed = source.summary().bucket_bytes > 0;
        Self {
            bad: Vec::new(),
            unchecked: is_needed.then(|| why.to_owned()),
        }
    }

    /// A sentence about the bad objects; `None` without any.
    pub fn loss(&self) -> Option<String> {
        let bodies: u64 = self.bad.iter().map(|object| object.bodies).sum();
        (!self.bad.is_empty()).then(|| {
            format!(
                "{} objects with {bodies} bodies are missing or damaged",
                self.bad.len()
            )
        })
    }

    /// A warning that the objects were not checked.
    pub fn warning(&self) -> Option<String> {
        let why = self.unchecked.as_ref()?;
        Some(format!(
            "the backup needs objects in the cluster's bucket, which were not checked: {why}"
        ))
    }
}

/// Whether a backup with this row needs the pack's object.
pub(super) fn is_needed(pack: &Pack) -> bool {
    pack.live_bodies > 0 && !pack.lost
}

pub(super) fn is_pack_row(family: Family, key: &[u8]) -> bool {
    family == Family::Email && RowType::of(family, key) == Some(RowType::Pack)
}

/// The pack without its key, which a request about the whole object does not need.
pub(super) fn without_key(pack: Pack) -> Pack {
    Pack {
        key: Bytes::new(),
        // A slice would keep its whole page in memory.
        checksum: Bytes::copy_from_slice(&pack.checksum),
        ..pack
    }
}

/// The objects that a backup needs.
#[derive(Default)]
struct Needs {
    in_bucket: Vec<Pack>,
    copied: Vec<(Pack, Copies)>,
}

impl Needs {
    async fn of(source: &Source) -> Result<Self, BackupError> {
        let source = source.clone();
        blocking(move || {
            let mut needs = Self::default();
            for shard in 0..=source.shard_count() {
                let copies = source.copies(shard);
                for pack in needed_packs(&source, shard)? {
                    match copies.find(&pack)? {
                        Some(_) => needs.copied.push((pack, copies.clone())),
                        None => needs.in_bucket.push(pack),
                    }
                }
            }
            Ok(needs)
        })
        .await
    }
}

/// The packs of a shard whose objects are needed, without their keys. Blocks.
fn needed_packs(source: &Source, shard: u32) -> Result<Vec<Pack>, BackupError> {
    if let Some(rewound) = &source.rewound {
        return Ok(rewound.packs[shard as usize].clone());
    }
    // Formats 1 and 2 are older than packs.
    let Some(unlocked) = source.unlocked() else {
        return Ok(Vec::new());
    };
    let backup = &unlocked.backup;
    let entry = &backup.index.shards[shard as usize];
    if entry.bucket_bytes == 0 && entry.object_bytes == 0 {
        return Ok(Vec::new());
    }
    let needed_in = |page: &SnapshotRows| {
        let is_email = page.family == Family::Email.name();
        let rows = page.rows.iter();
        let rows = rows.filter(|row| is_email && is_pack_row(Family::Email, &row.key));
        let packs: Result<Vec<Pack>, _> = rows.map(|row| decode(row.value.clone())).collect();
        let packs = packs.map_err(|error| BackupError::damaged(&backup.storage.path(""), error))?;
        let needed = packs.into_iter().filter(is_needed).map(without_key);
        Ok::<Vec<Pack>, BackupError>(needed.collect())
    };
    let from_marked_chunks = || {
        let mut packs = Vec::new();
        let state: Vec<Chunk> = backup.list(shard)?.state;
        for chunk in state.iter().filter(|chunk| chunk.has_packs) {
            packs.extend(needed_in(&backup.chunk(&unlocked.codec, shard, chunk)?)?);
        }
        Ok(packs)
    };
    // 0.2.0 marks no chunks, and counts no objects.
    match (entry.objects > 0).then(from_marked_chunks) {
        None | Some(Err(BackupError::Damaged { .. })) => {}
        Some(packs) => return packs,
    }
    let (mut packs, mut pages) = (Vec::new(), source.state(shard)?);
    while let Some(page) = pages.next()? {
        packs.extend(needed_in(&page.rows)?);
    }
    Ok(packs)
}
