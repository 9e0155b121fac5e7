//! Copies of objects in a backup.

use std::path::Path;

use postino_seal::Keyring;

use super::fixture::{
    Run, Stored, assert_every_flip_is_found, check, end, files, head, keys, object, pack, page,
    source, stored,
};

/// Takes a backup with these objects. Returns the ids of those that it had to download.
fn take_with(mut run: Run, ids: &[u64], index: u64) -> Vec<u64> {
    let rows: Vec<Stored> = ids.iter().map(|id| stored(&pack(*id))).collect();
    for row in &rows {
        run.writer.write(page(row)).unwrap();
    }
    let written = run.writer.end_cut(&head(index, 0), &end(&rows)).unwrap();
    let (mut chunks, mut downloaded) = (Vec::new(), Vec::new());
    for pack in &written.packs {
        let known = run.writer.find_object(pack).unwrap();
        chunks.push(known.unwrap_or_else(|| {
            downloaded.push(pack.id);
            run.writer.put_object(pack, object(pack.id)).unwrap()
        }));
    }
    let written = [run.writer.end_objects(written, chunks).unwrap()];
    run.destination.finish(index, &written).unwrap();
    run.destination.tidy(index, &written).unwrap();
    downloaded
}

fn begin(directory: &Path, earlier: Option<&Path>, keys: Option<&Keyring>) -> Run {
    Run::begin(directory, earlier, keys).unwrap()
}

#[test]
fn a_resumed_or_incremental_backup_downloads_only_new_objects() {
    for keys in [None, Some(keys(&[1]))] {
        let (root, keys) = (tempfile::tempdir().unwrap(), keys.as_ref());
        let (first, second) = (root.path().join("first"), root.path().join("second"));
        let mut interrupted = begin(&first, None, keys);
        for id in [1, 9] {
            interrupted
                .writer
                .put_object(&pack(id), object(id))
                .unwrap();
        }
        drop(interrupted);
        assert_eq!(take_with(begin(&first, None, keys), &[1, 2], 5), [2]);
        // The manifest, the index, the list, the rows and two objects.
        assert_eq!(files(&first).len(), 6, "{:?}", files(&first));

        let incremental = begin(&second, Some(&first), keys);
        assert_eq!(take_with(incremental, &[2, 3], 6), [3]);
        std::fs::remove_dir_all(&first).unwrap();
        check(&second, keys).unwrap();
        let backup = source(&second, keys).unwrap();
        let summary = backup.summary();
        let sizes = (summary.object_bytes, summary.bucket_bytes);
        assert_eq!((summary.format, sizes), (4, (200, 0)));
        let range = |id| backup.copies(0).range(&pack(id), 10..20).unwrap();
        assert_eq!(range(2), Some(object(2).slice(10..20)));
        assert_eq!(range(1), None);
    }
}

#[test]
fn every_change_to_a_backup_with_objects_is_found() {
    let directory = tempfile::tempdir().unwrap();
    take_with(begin(directory.path(), None, None), &[1], 5);
    assert_every_flip_is_found(directory.path(), None);
    let name = blake3::hash(&[&b"object "[..], &pack(1).checksum[..]].concat());
    let copy = std::fs::read(directory.path().join(format!("chunks/0000/{name}")));
    assert_eq!(object(1), copy.unwrap());
}
