//! The objects that a backup needs: those of its packs with live bodies. Each is either in the cluster's
//! bucket, or copied into the backup.

mod copies;
mod rehoming;

use bytes::Bytes;
use postino_proto::raft::v1::SnapshotRows;
use postino_proto::store::v1::Pack;
use postino_store_db::Family;
use postino_store_state::model::{RowType, decode};

use super::index::Chunk;
use super::{BackupError, Source};

pub use copies::Copies;
pub(super) use copies::{copy_id, verify_copies};
pub use rehoming::Rehoming;

/// Marks a backup with objects whose pin is released, so that prune needs no cluster for it.
pub const UNPINNED: &str = "unpinned";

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

/// Whether `content` is the object of this pack.
pub fn is_intact(pack: &Pack, content: &[u8]) -> bool {
    blake3::hash(content).as_bytes()[..] == pack.checksum
}

/// The packs of a shard whose objects are needed, without their keys. Blocks.
pub fn needed_packs(source: &Source, shard: u32) -> Result<Vec<Pack>, BackupError> {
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
