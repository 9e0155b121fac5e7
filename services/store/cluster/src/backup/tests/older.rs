//! Backups as earlier releases wrote them are still read.

use std::path::Path;

use postino_proto::admin::v1::ShardPart;
use postino_proto::admin::v1::shard_part::Part;
use postino_store_db::Family;
use prost::Message as _;

use super::super::earlier::Earlier;
use super::super::file::MAGIC;
use super::super::{Manifest, ShardFile, read_back};
use super::fixture::*;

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

#[test]
fn format_2_is_verified_and_read_without_its_deleted_bodies() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    incremental(directory, 5);
    assert_eq!(read_back(directory, QUIET).unwrap().format, 2);
    let source = source(directory, None).unwrap();
    let all = [email(2), email(3), body(2, 10), body(3, 10)];
    assert_eq!(read(source.shard(0)), all);
    assert_eq!(read(source.state(0)), all[..2]);
    assert_eq!(read(source.bodies(0, &ids(&[2]))), all[2..3]);
    assert!(all[2].0 == Family::Bodies && source.shard(1).is_err());

    let base = Earlier::open(storage(directory), CLUSTER, None).unwrap();
    assert!(base.err().unwrap().contains("older format 2"));
    assert_every_flip_is_found(directory, None);
}
