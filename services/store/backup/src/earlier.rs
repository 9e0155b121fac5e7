//! The backup that an incremental one builds on.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use bytes::Bytes;
use postino_seal::Keyring;

use super::BackupError;
use super::chunked::Unlocked;
use super::index::{Chunk, Indexed};
use super::manifest::Manifest;
use super::storage::Storage;

/// An earlier backup whose chunks can be reused. Its methods block.
#[derive(Clone)]
pub struct Earlier(pub Arc<Unlocked>);

/// The intact part of one shard of an earlier backup.
#[derive(Default)]
pub(super) struct Inheritance {
    pub(super) chunks: HashMap<Bytes, Chunk>,
    /// All bodies of the log entries up to `upto`.
    pub(super) bodies: Vec<Chunk>,
    pub(super) upto: u64,
    /// Why a part is left out.
    pub(super) damage: Option<BackupError>,
}

impl Earlier {
    /// Opens it for a backup of `cluster`. The inner error says why that must be a full one.
    pub fn open(
        storage: Storage,
        cluster: &str,
        keys: Option<&Keyring>,
    ) -> Result<Result<Self, String>, BackupError> {
        let (manifest, location) = (Manifest::read(&storage)?, storage.location());
        // A log index means nothing in another cluster.
        if manifest.cluster != cluster {
            return Err(BackupError::Refused(format!(
                "{location} is a backup of cluster {}, but this is cluster {cluster}; take a full \
                 backup",
                manifest.cluster
            )));
        }
        if !manifest.is_chunked() {
            return Ok(Err(format!(
                "{location} has the older format {}",
                manifest.format
            )));
        }
        let backup = Unlocked::new(Indexed::read(storage, &manifest)?, keys)?;
        if backup.backup.index.is_salvaged {
            return Ok(Err(format!("{location} was salvaged")));
        }
        Ok(match keys.is_some() && !backup.codec.is_sealed() {
            true => Err(format!("{location} is not encrypted")),
            false => Ok(Self(Arc::new(backup))),
        })
    }

    /// The chunks of a shard whose files exist and have the right size.
    pub(super) fn shard(&self, shard: u32) -> Result<Inheritance, BackupError> {
        let (backup, mut kept) = (&self.0.backup, Inheritance::default());
        let Some(entry) = backup.index.shards.get(shard as usize) else {
            return Ok(kept);
        };
        let list = match backup.list(shard) {
            Err(damage @ BackupError::Damaged { .. }) => {
                kept.damage = Some(damage);
                return Ok(kept);
            }
            Err(error) if error.is_archived() => return Ok(kept),
            list => list?,
        };
        let mut homes: HashMap<&str, HashMap<String, u64>> = HashMap::new();
        for chunk in list.chunks().chain([&entry.list]) {
            let sizes = match homes.entry(&chunk.home) {
                Entry::Occupied(sizes) => sizes.into_mut(),
                Entry::Vacant(sizes) => {
                    let files = backup.home(chunk).list(&Chunk::directory(shard))?;
                    sizes.insert(files.into_iter().collect())
                }
            };
            let name = chunk.name(shard);
            if sizes.get(&name) == Some(&chunk.size) {
                kept.chunks.insert(chunk.id.clone(), chunk.clone());
            } else {
                let what = "it is missing, or its size differs";
                kept.damage = Some(BackupError::damaged(&backup.home(chunk).path(&name), what));
            }
        }
        let is_intact = |chunk: &&Chunk| kept.chunks.contains_key(&chunk.id);
        kept.bodies = list.bodies.iter().take_while(is_intact).cloned().collect();
        kept.upto = match kept.bodies.len() == list.bodies.len() {
            true => entry.index,
            false => kept.bodies.last().map_or(0, |chunk| chunk.last),
        };
        Ok(kept)
    }
}
