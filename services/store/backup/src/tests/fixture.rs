//! Backups of one shard with made-up rows, written without a cluster.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use postino_proto::admin::v1::shard_part::Part;
use postino_proto::admin::v1::{ShardHead, ShardPart};
use postino_proto::raft::v1::snapshot_rows::Row;
use postino_proto::raft::v1::{SnapshotEnd, SnapshotRows};
use postino_proto::store::v1::Pack;
use postino_seal::{DataKey, Keyring};
use postino_store_backup::destination::{Destination, Plan};
use postino_store_backup::earlier::Earlier;
use postino_store_backup::file::MAGIC;
use postino_store_backup::storage::Storage;
use postino_store_backup::writer::ShardWriter;
use postino_store_backup::{
    BackupError, Depth, Manifest, ShardFile, ShardReader, Source, Tell, read_all,
};
use postino_store_db::{BodyId, Family};
use postino_store_raft::Tally;
use postino_store_state::model::email::{EMAIL, EmailRow};
use postino_store_state::model::spool::BodyPart;
use postino_store_state::model::{encode, packs};
use prost::Message as _;

pub(super) const CLUSTER: &str = "0102030405060708090a0b0c0d0e0f10";
pub(super) static QUIET: &Tell = &|_| {};

pub(super) type Stored = (Family, Row);

pub(super) fn row(family: Family, key: &[u8], value: impl Into<Bytes>) -> Stored {
    let (key, value) = (Bytes::copy_from_slice(key), value.into());
    (
        family,
        Row {
            key,
            value,
            ..Row::default()
        },
    )
}

/// An email that refers to the body of this log entry.
pub(super) fn email(index: u64) -> Stored {
    let part = BodyPart {
        index,
        number: 0,
        offset: 0,
        length: 10,
    };
    let email = EmailRow {
        content: Bytes::from_static(b"Subject: secret"),
        body: vec![part],
        size: 10,
    };
    row(
        Family::Email,
        &[&[EMAIL][..], &index.to_be_bytes()].concat(),
        encode(&email),
    )
}

/// Bytes that cannot be compressed.
pub(super) fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new()
        .update(&seed.to_be_bytes())
        .finalize_xof()
        .fill(&mut bytes);
    bytes
}

pub(super) fn body(index: u64, length: usize) -> Stored {
    row(
        Family::Bodies,
        &[&index.to_be_bytes()[..], &[0; 4]].concat(),
        noise(index, length),
    )
}

pub(super) fn ids(indexes: &[u64]) -> BTreeSet<BodyId> {
    indexes.iter().map(|index| BodyId::new(*index, 0)).collect()
}

pub(super) fn head(index: u64, bodies_after: u64) -> ShardHead {
    ShardHead {
        cluster_id: (1..=16).collect(),
        shard_count: 0,
        shard: 0,
        term: 1,
        index,
        bodies_after,
    }
}

pub(super) fn page((family, row): &Stored) -> SnapshotRows {
    SnapshotRows {
        family: family.name().into(),
        rows: vec![row.clone()],
    }
}

pub(super) fn end(rows: &[Stored]) -> SnapshotEnd {
    let mut tally = Tally::default();
    for (family, row) in rows {
        tally.count(*family, &row.key, &row.value);
    }
    tally.end()
}

/// The current master key is the first.
pub(crate) fn keys(seeds: &[u8]) -> Keyring {
    let mut keys = seeds
        .iter()
        .map(|seed| DataKey::from_bytes(&[*seed; 32]).unwrap());
    Keyring::new(keys.next().unwrap(), keys.collect())
}

pub(super) fn storage(directory: &Path) -> Storage {
    Storage::Directory(directory.to_owned())
}

pub(super) fn source(directory: &Path, keys: Option<&Keyring>) -> Result<Source, BackupError> {
    Source::read(storage(directory), keys)
}

pub(super) fn check(directory: &Path, keys: Option<&Keyring>) -> Result<(), BackupError> {
    read_all(&source(directory, keys)?, Depth::All, QUIET)
}

pub(super) fn read(reader: Result<ShardReader, BackupError>) -> Vec<Stored> {
    let (mut reader, mut rows) = (reader.unwrap(), Vec::new());
    while let Some(page) = reader.next().unwrap() {
        rows.extend(page.rows.rows.into_iter().map(|row| (page.family, row)));
    }
    rows
}

/// The names of the files below a directory, sorted.
pub(super) fn files(directory: &Path) -> Vec<String> {
    let files = storage(directory).list("").unwrap().into_iter();
    files
        .map(|(name, _)| name)
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect()
}

pub(super) fn assert_every_flip_is_found(directory: &Path, keys: Option<&Keyring>) {
    for name in files(directory) {
        let path = directory.join(&name);
        let whole = std::fs::read(&path).unwrap();
        for place in 0..whole.len() {
            let mut changed = whole.clone();
            changed[place] ^= 1;
            std::fs::write(&path, changed).unwrap();
            assert!(check(directory, keys).is_err(), "{name}, byte {place}");
        }
        std::fs::write(&path, &whole[..whole.len() / 2]).unwrap();
        assert!(check(directory, keys).is_err(), "half of {name}");
        std::fs::remove_file(&path).unwrap();
        assert!(check(directory, keys).is_err(), "without {name}");
        std::fs::write(&path, whole).unwrap();
    }
    check(directory, keys).unwrap();
}

/// One run of a backup.
pub(super) struct Run {
    pub(super) destination: Arc<Destination>,
    pub(super) writer: ShardWriter,
}

impl Run {
    pub(super) fn begin(
        directory: &Path,
        earlier: Option<&Path>,
        keys: Option<&Keyring>,
    ) -> Result<Self, BackupError> {
        let earlier = earlier.map(|path| Earlier::open(storage(path), CLUSTER, keys));
        let plan = Plan {
            storage: storage(directory),
            lineage: Default::default(),
            earlier: earlier.transpose()?.and_then(Result::ok),
            keys: keys.cloned(),
            is_series: false,
        };
        let destination = Arc::new(Destination::begin(plan, CLUSTER, Vec::new())?);
        let (writer, _) = ShardWriter::open(Arc::clone(&destination), 0)?;
        Ok(Self {
            destination,
            writer,
        })
    }

    /// Copies bodies before the cut.
    pub(super) fn copy(&mut self, bodies: &[Stored], upto: u64) {
        self.writer.rewind(self.writer.upto());
        for body in bodies {
            self.writer.write(page(body)).unwrap();
        }
        self.writer.end_bodies(upto).unwrap();
    }

    /// Reads a cut at a log index, without the bodies that are written. The index is also its time.
    pub(super) fn finish(mut self, rows: &[Stored], index: u64) -> Result<(), BackupError> {
        let after = self.writer.upto();
        let is_sent = |(family, row): &&Stored| {
            *family != Family::Bodies || BodyId::of_key(&row.key).unwrap().index > after
        };
        let rows: Vec<Stored> = rows.iter().filter(is_sent).cloned().collect();
        self.writer.rewind(after);
        rows.iter()
            .try_for_each(|row| self.writer.write(page(row)))?;
        let written = [self.writer.end_cut(&head(index, after), &end(&rows))?];
        self.destination.finish(index, &written)?;
        self.destination.tidy(index, &written)
    }
}

/// A whole backup.
pub(crate) fn take(
    directory: &Path,
    earlier: Option<&Path>,
    keys: Option<&Keyring>,
    rows: &[Stored],
    index: u64,
) {
    Run::begin(directory, earlier, keys)
        .unwrap()
        .finish(rows, index)
        .unwrap();
}

pub(super) fn object(id: u64) -> Bytes {
    noise(id, 100).into()
}

pub(super) fn pack(id: u64) -> Pack {
    Pack {
        id,
        cluster: CLUSTER.into(),
        size: 100,
        checksum: Bytes::copy_from_slice(blake3::hash(&object(id)).as_bytes()),
        live_bodies: 1,
        ..Pack::default()
    }
}

pub(super) fn stored(pack: &Pack) -> Stored {
    let key = [&[packs::PACK][..], &pack.id.to_be_bytes()].concat();
    row(Family::Email, &key, encode(pack))
}

pub(super) fn file(parts: &[ShardPart]) -> Vec<u8> {
    let mut file = MAGIC.to_vec();
    for part in parts.iter().map(ShardPart::encode_to_vec) {
        file.extend(u32::try_from(part.len()).unwrap().to_be_bytes());
        file.extend(part);
    }
    file
}

pub(super) fn manifest(cluster: &str, taken_ms: u64, shards: Vec<ShardFile>) -> Manifest {
    let is_incremental = shards.iter().any(|file| !file.earlier.is_empty());
    Manifest {
        format: 1 + u32::from(is_incremental),
        version: "0.1.0".into(),
        cluster: cluster.into(),
        taken_ms,
        shard_count: u32::try_from(shards.len()).unwrap() - 1,
        shards,
    }
}

fn shard_file(
    directory: &Path,
    name: &str,
    rows: &[Stored],
    (after, index): (u64, u64),
) -> ShardFile {
    let mut parts = vec![Part::Head(head(index, after))];
    parts.extend(rows.iter().map(|row| Part::Rows(page(row))));
    parts.push(Part::End(end(rows)));
    let parts: Vec<_> = parts
        .into_iter()
        .map(|part| ShardPart { part: Some(part) })
        .collect();
    let content = file(&parts);
    std::fs::write(directory.join(name), &content).unwrap();
    ShardFile {
        shard: 0,
        file: name.into(),
        term: 1,
        index,
        rows: rows.len() as u64,
        bytes: content.len() as u64,
        blake3: blake3::hash(&content).to_string(),
        bodies_after: after,
        earlier: Vec::new(),
    }
}

/// A backup of format 2. Of the earlier bodies 1 and 2, only the second is still in use.
pub(super) fn incremental(directory: &Path, taken_ms: u64) {
    std::fs::create_dir_all(directory).unwrap();
    let first = [email(1), email(2), body(1, 10), body(2, 10)];
    let second = [email(2), email(3), body(3, 10)];
    let own = ShardFile {
        earlier: vec![shard_file(directory, "shard-0000-2", &first, (0, 2))],
        ..shard_file(directory, "shard-0000", &second, (2, 3))
    };
    let manifest = manifest(CLUSTER, taken_ms, vec![own]).to_file();
    std::fs::write(directory.join("manifest.json"), manifest).unwrap();
}
