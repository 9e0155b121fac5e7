//! Formats 1 and 2, which earlier releases wrote.

mod chunks;
pub(super) mod fixture;
mod objects;
mod older;

use bytes::Bytes;
use postino_proto::admin::v1::shard_part::Part;
use postino_proto::admin::v1::{ShardHead, ShardPart};

use super::file::Reader;
use super::storage::Storage;
use super::{Manifest, ShardFile};

#[test]
fn files_are_golden() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("shard-0001");
    let head = ShardPart {
        part: Some(Part::Head(ShardHead {
            cluster_id: Bytes::from_static(b"c"),
            shard_count: 2,
            shard: 1,
            term: 4,
            index: 5,
            bodies_after: 0,
        })),
    };
    let rows = ShardPart {
        part: Some(Part::Rows(postino_proto::raft::v1::SnapshotRows {
            family: "spool".into(),
            rows: vec![postino_proto::raft::v1::snapshot_rows::Row {
                key: Bytes::from_static(b"k"),
                value: Bytes::from_static(b"v"),
                share_id: Bytes::new(),
            }],
        })),
    };
    let end = ShardPart {
        part: Some(Part::End(postino_proto::raft::v1::SnapshotEnd {
            rows: 1,
            digest: Bytes::from_static(b"d"),
        })),
    };
    let golden = b"postino shard 1\n\
        \0\0\0\x0d\x0a\x0b\x0a\x01c\x10\x02\x18\x01\x20\x04\x28\x05\
        \0\0\0\x11\x12\x0f\x0a\x05spool\x12\x06\x0a\x01k\x12\x01v\
        \0\0\0\x07\x1a\x05\x08\x01\x12\x01d";
    assert_eq!(
        fixture::file(&[head.clone(), rows.clone(), end.clone()]),
        golden
    );
    std::fs::write(&path, golden).unwrap();
    let mut reader = Reader::open(&path).unwrap();
    for part in [head, rows, end] {
        assert_eq!(reader.next().unwrap(), Some(part));
    }
    assert_eq!(reader.next().unwrap(), None);
    assert_eq!(reader.read().blake3, blake3::hash(golden).to_string());
}

#[test]
fn the_manifest_is_golden() {
    let directory = tempfile::tempdir().unwrap();
    let storage = Storage::Directory(directory.path().to_owned());
    let file = |shard| ShardFile {
        shard,
        file: format!("shard-{shard:04}"),
        term: 1,
        index: 2,
        rows: 3,
        bytes: 4,
        blake3: "b".into(),
        bodies_after: 0,
        earlier: Vec::new(),
    };
    let manifest = Manifest {
        version: "1.2.3".into(),
        ..fixture::manifest("c", 4, vec![file(0), file(1)])
    };
    let golden = Manifest {
        taken_ms: 5,
        ..manifest
    };
    storage.put("manifest.json", golden.to_file()).unwrap();
    assert_eq!(Manifest::read(&storage).unwrap(), golden);
    let text = std::fs::read_to_string(directory.path().join("manifest.json")).unwrap();
    let compact: String = text.split_whitespace().collect();
    let expected = "{\"manifest\":{\"format\":1,\"version\":\"1.2.3\",\"cluster\":\"c\",\
        \"taken_ms\":5,\"shard_count\":1,\"shards\":[\
        {\"shard\":0,\"file\":\"shard-0000\",\"term\":1,\"index\":2,\"rows\":3,\"bytes\":4,\
        \"blake3\":\"b\"},\
        {\"shard\":1,\"file\":\"shard-0001\",\"term\":1,\"index\":2,\"rows\":3,\"bytes\":4,\
        \"blake3\":\"b\"}]},\"blake3\":\"";
    assert!(compact.starts_with(expected), "{compact}");

    // With files of earlier backups it is of another format.
    let later = ShardFile {
        index: 7,
        bodies_after: 2,
        earlier: vec![ShardFile {
            file: "shard-0001-2".into(),
            ..file(1)
        }],
        ..file(1)
    };
    let golden = Manifest {
        version: "1.2.3".into(),
        taken_ms: 5,
        ..fixture::manifest("c", 5, vec![file(0), later.clone()])
    };
    storage.put("manifest.json", golden.to_file()).unwrap();
    assert_eq!(Manifest::read(&storage).unwrap(), golden);
    let text = std::fs::read_to_string(directory.path().join("manifest.json")).unwrap();
    let compact: String = text.split_whitespace().collect();
    let expected = "{\"shard\":1,\"file\":\"shard-0001\",\"term\":1,\"index\":7,\"rows\":3,\"bytes\":4,\
        \"blake3\":\"b\",\"bodies_after\":2,\"earlier\":[\
        {\"shard\":1,\"file\":\"shard-0001-2\",\"term\":1,\"index\":2,\"rows\":3,\"bytes\":4,\
        \"blake3\":\"b\"}]}";
    assert!(compact.contains(expected), "{compact}");
    assert!(
        compact.starts_with("{\"manifest\":{\"format\":2,"),
        "{compact}"
    );

    // Files between which bodies would be missing do not make a backup.
    let gap = ShardFile {
        bodies_after: 3,
        ..later
    };
    let gap = fixture::manifest("c", 5, vec![file(0), gap]);
    storage.put("manifest.json", gap.to_file()).unwrap();
    let refused = Manifest::read(&storage).unwrap_err();
    assert!(
        refused.to_string().contains("are inconsistent"),
        "{refused}"
    );
}
