//! Writing the chunks of one shard, each only if no earlier run or backup has it. Everything here blocks.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use postino_proto::raft::v1::SnapshotRows;
use postino_proto::store::v1::Pack;
use prost::Message;

use super::codec::Codec;
use super::destination::{Destination, PROGRESS};
use super::earlier::Inheritance;
use super::index::{Chunk, ChunkList, ShardEntry, parse};
use super::objects::copy_id;
use super::{BackupError, size};

/// The bodies that are written: the content of a shard's file in [`PROGRESS`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct Progress {
    #[prost(message, repeated, tag = "1")]
    pub(super) bodies: Vec<Chunk>,
    /// They cover the log entries up to this one.
    #[prost(uint64, tag = "2")]
    pub(super) upto: u64,
}

impl Progress {
    /// Drops what is after a log entry.
    fn until(mut self, index: u64) -> Self {
        let kept = self.bodies.partition_point(|chunk| chunk.last <= index);
        let dropped = self.bodies.split_off(kept);
        let gap = dropped.first().map(|chunk| chunk.first.saturating_sub(1));
        self.upto = self.upto.min(index).min(gap.unwrap_or(index));
        self
    }
}

/// More fields of the stored [`Progress`].
#[derive(Clone, PartialEq, Message)]
struct Writer {
    /// The mark of the run that saved it.
    #[prost(fixed64, tag = "3")]
    mark: u64,
}

pub(super) struct Chunks {
    destination: Arc<Destination>,
    shard: u32,
    /// The destination's own files, with their sizes.
    present: HashMap<String, u64>,
    inherited: HashMap<Bytes, Chunk>,
}

impl Chunks {
    /// Also returns the bodies that need not be read, and the damage in the earlier backup.
    pub(super) fn open(
        destination: Arc<Destination>,
        shard: u32,
    ) -> Result<(Self, Progress, Option<BackupError>), BackupError> {
        let inheritance = match &destination.earlier {
            Some(earlier) => earlier.shard(shard)?,
            None => Inheritance::default(),
        };
        let base = destination.earlier.as_ref();
        let mark = base.map_or(0, |earlier| earlier.0.backup.index.mark);
        let inherited = Progress {
            bodies: inheritance.bodies,
            upto: inheritance.upto,
        };
        let inherited = inherited.until(destination.lineage.shared_upto(shard, mark));
        let present = destination.storage.list(&Chunk::directory(shard))?;
        let mut chunks = Self {
            destination,
            shard,
            present: present.into_iter().collect(),
            inherited: inheritance.chunks,
        };
        let progress = match chunks.saved()?.filter(|saved| saved.upto >= inherited.upto) {
            Some(saved) => saved,
            None => {
                let adopted = inherited
                    .bodies
                    .into_iter()
                    .map(|chunk| chunks.adopt(chunk));
                Progress {
                    bodies: adopted.collect::<Result<_, _>>()?,
                    upto: inherited.upto,
                }
            }
        };
        Ok((chunks, progress, inheritance.damage))
    }

    fn progress_name(&self) -> String {
        format!("{PROGRESS}/{:04}", self.shard)
    }

    /// The progress of an earlier run, as far as the shard shares its history. `None` if it is damaged or
    /// names a lost file.
    fn saved(&self) -> Result<Option<Progress>, BackupError> {
        let Destination {
            storage,
            lineage,
            codec,
            home,
            ..
        } = &*self.destination;
        let name = self.progress_name();
        let decode = |file: Bytes| {
            let content = codec.decode(&file, name.as_bytes()).ok()?;
            let writer: Writer = parse(content.clone()).ok()?;
            let progress: Progress = parse(content).ok()?;
            Some(progress.until(lineage.shared_upto(self.shard, writer.mark)))
        };
        let is_there = |chunk: &Chunk| {
            chunk.home != *home || self.present.get(&chunk.name(self.shard)) == Some(&chunk.size)
        };
        let saved: Option<Progress> = storage.get(&name)?.and_then(decode);
        Ok(saved.filter(|saved| saved.bodies.iter().all(is_there)))
    }

    pub(super) fn save(&self, progress: &Progress) -> Result<(), BackupError> {
        // A running cluster may have other bodies at the log indexes of a salvage.
        if self.destination.is_salvage {
            return Ok(());
        }
        let Destination { storage, codec, .. } = &*self.destination;
        let (name, mark) = (self.progress_name(), self.destination.lineage.mark());
        let content = [progress.encode_to_vec(), Writer { mark }.encode_to_vec()].concat();
        storage.put(&name, codec.encode(&content, name.as_bytes()))
    }

    /// Makes a chunk of the earlier backup one of this backup.
    fn adopt(&mut self, mut chunk: Chunk) -> Result<Chunk, BackupError> {
        let Destination {
            storage,
            earlier,
            lender,
            home,
            ..
        } = &*self.destination;
        let earlier = &earlier.as_ref().expect("the chunk is from it").0.backup;
        if let Some(lender) = lender {
            if earlier.holds(&chunk) {
                chunk.home.clone_from(lender);
            }
            return Ok(chunk);
        }
        let name = chunk.name(self.shard);
        if self.present.get(&name) != Some(&chunk.size) {
            storage.link(&earlier.home(&chunk), &name)?;
            self.present.insert(name, chunk.size);
        }
        chunk.home.clone_from(home);
        Ok(chunk)
    }

    pub(super) fn put_rows(&mut self, rows: &SnapshotRows) -> Result<Chunk, BackupError> {
        let codec = self.destination.codec.clone();
        Ok(Chunk {
            rows: rows.rows.len() as u64,
            bytes: size(rows),
            ..self.put(&codec, &rows.encode_to_vec())?
        })
    }

    fn put(&mut self, codec: &Codec, content: &[u8]) -> Result<Chunk, BackupError> {
        let id = codec.id(content);
        if let Some(chunk) = self.inherited.get(&id) {
            return self.adopt(chunk.clone());
        }
        let mut chunk = Chunk {
            id,
            home: self.destination.home.clone(),
            ..Chunk::default()
        };
        let name = chunk.name(self.shard);
        chunk.size = match self.present.get(&name) {
            Some(size) => *size,
            None => {
                let file = codec.encode(content, &chunk.id);
                let size = file.len() as u64;
                self.destination.storage.put(&name, file)?;
                self.present.insert(name, size);
                size
            }
        };
        Ok(chunk)
    }

    /// The copy of a pack's object that an earlier run or backup has written.
    pub(super) fn find_object(&mut self, pack: &Pack) -> Result<Option<Chunk>, BackupError> {
        let chunk = self.object_chunk(pack);
        if let Some(inherited) = self.inherited.get(&chunk.id) {
            return self.adopt(inherited.clone()).map(Some);
        }
        let is_there = self.present.get(&chunk.name(self.shard)) == Some(&chunk.size);
        Ok(is_there.then_some(chunk))
    }

    pub(super) fn put_object(&mut self, pack: &Pack, content: Bytes) -> Result<Chunk, BackupError> {
        let chunk = self.object_chunk(pack);
        let name = chunk.name(self.shard);
        self.destination.storage.put(&name, content)?;
        self.present.insert(name, chunk.size);
        Ok(chunk)
    }

    fn object_chunk(&self, pack: &Pack) -> Chunk {
        Chunk {
            id: copy_id(&self.destination.codec, pack),
            home: self.destination.home.clone(),
            size: pack.size,
            ..Chunk::default()
        }
    }

    /// Writes the list, and makes all chunks durable. Returns an entry with the list and the sizes,
    /// and the files that the list does not name.
    pub(super) fn finish(
        &mut self,
        list: &ChunkList,
    ) -> Result<(ShardEntry, HashSet<String>), BackupError> {
        let all = || list.chunks();
        let own = Chunk {
            rows: all().map(|chunk| chunk.rows).sum(),
            bytes: all().map(|chunk| chunk.bytes).sum(),
            ..self.put(&Codec::PLAIN, &list.encode_to_vec())?
        };
        self.destination
            .storage
            .sync(&Chunk::directory(self.shard))?;
        let mut entry = ShardEntry::default();
        let mut garbage: HashSet<String> = self.present.keys().cloned().collect();
        for chunk in all().chain([&own]) {
            garbage.remove(&chunk.name(self.shard));
            match self.inherited.contains_key(&chunk.id) || chunk.home != self.destination.home {
                true => entry.reused += chunk.size,
                false => entry.written += chunk.size,
            }
        }
        entry.list = own;
        Ok((entry, garbage))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_ends_before_a_chunk_that_reaches_beyond_the_shared_history() {
        let chunk = |(first, last)| Chunk {
            first,
            last,
            ..Chunk::default()
        };
        let progress = Progress {
            bodies: [(2, 10), (20, 30)].map(chunk).into(),
            upto: 40,
        };
        for (index, expected) in [
            (99, (2, 40)),
            (35, (2, 35)),
            (25, (1, 19)),
            (15, (1, 15)),
            (0, (0, 0)),
        ] {
            let kept = progress.clone().until(index);
            assert_eq!((kept.bodies.len(), kept.upto), expected, "{index}");
        }
    }
}
