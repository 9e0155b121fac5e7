//! Format 3.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use postino_store_db::Family;
use postino_store_state::model::{directory, spool};

use super::super::codec::Codec;
use super::fixture::*;

/// Has volatile rows before, between and after the others.
fn small() -> Vec<Stored> {
    vec![
        row(Family::Directory, &[directory::CONTROL], "control"),
        row(Family::Directory, &[directory::NODE, 1], "node"),
        row(Family::Spool, &[spool::SHARD], "shard"),
        email(1),
        email(2),
        row(Family::Email, b"\x09backup", "pin"),
        body(1, 10),
        body(2, 20),
    ]
}

fn own_bytes(directory: &Path) -> u64 {
    let files = files(directory)
        .into_iter()
        .map(|name| directory.join(name).metadata().unwrap());
    files
        .filter(|file| file.nlink() == 1)
        .map(|file| file.len())
        .sum()
}

/// The directories were written once by [`take`]. Never regenerate them.
#[test]
fn format_3_is_golden() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/tests/golden");
    for (name, keys) in [("plain", None), ("sealed", Some(keys(&[1])))] {
        let source = source(&golden.join(name), keys.as_ref()).unwrap();
        assert_eq!(source.shard(0).unwrap().head(), head(2, 0));
        assert_eq!(read(source.shard(0)), small());
        // This build cuts and names the same rows in the same way.
        let again = tempfile::tempdir().unwrap();
        take(
            again.path(),
            Some(&golden.join(name)),
            keys.as_ref(),
            &small(),
            2,
        );
        assert_eq!(files(again.path()), files(&golden.join(name)));
    }
}

#[test]
fn damage_to_any_file_is_found() {
    for keys in [None, Some(keys(&[1]))] {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        take(directory, None, keys.as_ref(), &small(), 2);
        let chunks: Vec<_> = files(directory)
            .iter()
            .map(|name| directory.join(name))
            .collect();
        for path in &chunks {
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0);
        }
        assert_every_flip_is_found(directory, keys.as_ref());
        // An intact file under another's name.
        std::fs::copy(&chunks[0], &chunks[1]).unwrap();
        assert!(check(directory, keys.as_ref()).is_err());
    }
}

#[test]
fn a_changed_row_rewrites_only_its_chunk() {
    let root = tempfile::tempdir().unwrap();
    let message = |n: u64| row(Family::Mailbox, &n.to_be_bytes(), noise(n, 4000));
    let mut rows: Vec<Stored> = (0..6000).map(|n| message(2 * n)).collect();
    let mut earlier = root.path().join("full");
    take(&earlier, None, None, &rows, 1);
    let (full, chunks) = (own_bytes(&earlier), files(&earlier).len());
    assert!(chunks > 12, "{chunks}");
    for (step, at) in [(2, 17), (3, 3000), (4, 5998)] {
        match step {
            2 => drop(rows.remove(at)),
            3 => rows.insert(at, message(2 * at as u64 + 1)),
            _ => rows[at].1.value = "changed".into(),
        }
        let later = root.path().join(step.to_string());
        take(&later, Some(&earlier), None, &rows, step);
        let before = files(&earlier);
        let new = files(&later)
            .into_iter()
            .filter(|name| !before.contains(name));
        // The chunk, the list and the index.
        assert_eq!(new.count(), 3, "step {step}");
        assert!(own_bytes(&later) < full / 4);
        assert!(read(source(&later, None).unwrap().shard(0)) == rows);
        earlier = later;
    }
}

#[test]
fn a_restore_gets_only_the_bodies_in_use_and_a_missing_one_fails_the_cut() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut run = Run::begin(directory, None, None).unwrap();
    run.copy(&[body(1, 10), body(2, 10)], 2);
    run.copy(&[body(3, 10)], 4);
    let lacking = run.finish(&[email(2), email(5)], 5).unwrap_err();
    assert!(lacking.to_string().contains("entry 5"), "{lacking}");

    let rows = [email(2), email(5), body(2, 10), body(5, 10)];
    take(directory, None, None, &rows, 5);
    let source = source(directory, None).unwrap();
    assert_eq!(read(source.shard(0)), rows);
    assert_eq!(read(source.state(0)), rows[..2]);
    // A read of other bodies does not touch this chunk.
    let list = source.indexed().unwrap().list(0).unwrap();
    std::fs::remove_file(directory.join(list.bodies[1].name(0))).unwrap();
    assert_eq!(read(source.bodies(0, &ids(&[2, 4, 5]))), rows[2..]);
    assert!(check(directory, None).is_err());
}

#[test]
fn a_run_resumes_with_its_key_and_leaves_no_temporary_file() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, key) = (directory.path(), keys(&[1]));
    let bodies: Vec<Stored> = (1..=5).map(|index| body(index, 3 << 20)).collect();
    let mut run = Run::begin(directory, None, Some(&key)).unwrap();
    for body in &bodies {
        run.writer.write(page(body)).unwrap();
    }
    let refusal = |keys| Run::begin(directory, None, keys).err().unwrap().to_string();
    assert!(refusal(Some(&key)).contains("being written"));
    let written = run.writer.upto();
    drop(run);
    assert!(refusal(None).contains("--key-file"));
    let other = keys(&[2]);
    assert!(refusal(Some(&other)).contains("the given key is"));

    let run = Run::begin(directory, None, Some(&key)).unwrap();
    assert!(written > 0 && run.writer.upto() == written);
    let rows: Vec<Stored> = (1..=5).map(email).chain(bodies).collect();
    run.finish(&rows, 5).unwrap();
    let source = source(directory, Some(&key)).unwrap();
    assert!(read(source.shard(0)) == rows);
    let list = source.indexed().unwrap().list(0).unwrap();
    assert_eq!(
        files(directory).len(),
        list.state.len() + list.bodies.len() + 3
    );
    assert!(refusal(Some(&key)).contains("finished backup"));
}

#[test]
fn a_new_master_key_rewrites_no_chunk_and_plain_chunks_are_never_reused() {
    let root = tempfile::tempdir().unwrap();
    let [plain, first, second] = ["plain", "first", "second"].map(|name| root.path().join(name));
    take(&plain, None, None, &small(), 2);
    take(&first, Some(&plain), Some(&keys(&[1])), &small(), 2);
    assert_eq!(
        source(&first, Some(&keys(&[1])))
            .unwrap()
            .summary()
            .earlier_bytes,
        0
    );
    for name in files(&first) {
        let file = std::fs::read(first.join(&name)).unwrap();
        let content = Codec::PLAIN
            .decode(&file, b"")
            .unwrap_or_else(|_| file.into());
        for marker in [&b"secret"[..], b"control", &noise(2, 20)] {
            assert!(
                !content.windows(marker.len()).any(|it| it == marker),
                "{name}"
            );
        }
    }

    assert!(Run::begin(&second, Some(&first), Some(&keys(&[2]))).is_err());
    take(&second, Some(&first), Some(&keys(&[2, 1])), &small(), 2);
    let rotated = source(&second, Some(&keys(&[2]))).unwrap();
    assert_eq!(
        (rotated.summary().bytes, read(rotated.shard(0))),
        (0, small())
    );
    assert!(source(&second, Some(&keys(&[1]))).is_err() && source(&second, None).is_err());
}

#[test]
fn the_same_content_is_never_sealed_with_the_same_key_and_nonce() {
    let codec = Codec::new(Some(&keys(&[1])));
    let [one, other] = [(); 2].map(|()| codec.encode(b"content", b"name"));
    assert_ne!(one[21..30], other[21..30]);
    assert_eq!(codec.decode(&other, b"name").unwrap(), "content");
    assert!(codec.decode(&one, b"other name").is_err());
    assert!(
        codec
            .decode(&Codec::PLAIN.encode(b"content", b"name"), b"name")
            .is_err()
    );
}
