//! A kill and a power cut at each step of each job.

use std::ops::ControlFlow;

use postino_seal::DataKey;

use super::*;
use crate::{Conversion, Image, ShareId, Step};

type Images = Arc<Mutex<Vec<Image>>>;

/// Makes all so far durable, and takes images after each later step but a sync.
fn watch(db: &Db) -> Images {
    let images = Images::default();
    let taken = Arc::clone(&images);
    db.watch(move |db, point| {
        if point.taken && point.step != Step::Sync {
            db.inner
                .rocks
                .wait_for_compact(&rocksdb::WaitForCompactOptions::default())
                .unwrap();
            db.inner.rocks.disable_file_deletions().unwrap();
            taken
                .lock()
                .extend([db.image_of_kill(), db.image_of_power_cut()]);
            db.inner.rocks.enable_file_deletions().unwrap();
        }
    });
    db.sync_wal().unwrap();
    images
}

/// Each image holds one of the states, takes new mail, and finishes the work without a leak.
fn recover(images: &Images, states: &[&Model], keyring: Option<&Keyring>, finish: impl Fn(&Db)) {
    assert!(images.lock().len() >= 4);
    for image in images.lock().drain(..) {
        let db = open(image.directory.path(), Merging::Never, keyring);
        db.sweep().unwrap();
        let mut model = read(&db);
        assert!(states.contains(&&model), "{:?}", model.keys());
        put(&db, &mut model, 60..64, 1000);
        settle(&mut upkeep(&db, 1), 30);
        finish(&db);
        assert_eq!((db.eighths().count(), db.body_status().garbage), (0, 0));
        assert_eq!(read(&db), model);
        audit(&db);
    }
}

/// Without the sync, the links would come back to reclaimed contents.
#[test]
fn reclaiming_survives_the_loss_of_unsynced_deletes() {
    let ((_directory, db), mut model) = (still(), Model::new());
    db.adopt_arrival_order().unwrap();
    put(&db, &mut model, 0..8, 1000);
    db.close_slice(&mut db.body_turn().unwrap(), 0).unwrap();
    db.flush().unwrap();
    let (images, before) = (watch(&db), model.clone());
    delete(&db, &mut model, 2..6);
    settle(&mut upkeep(&db, 1), 0);
    recover(&images, &[&before, &model], None, |_| ());
}

/// The records outlive the highest contents. New mail under their numbers would be reclaimed.
#[test]
fn no_number_is_issued_again_after_the_head_was_emptied() {
    let ((_directory, db), mut model) = (still(), Model::new());
    db.adopt_arrival_order().unwrap();
    put(&db, &mut model, 0..4, 1000);
    delete(&db, &mut model, 0..4);
    let images = watch(&db);
    settle(&mut upkeep(&db, 1), 0);
    recover(&images, &[&model], None, |_| ());
}

#[test]
fn the_conversion_resumes_after_a_crash_at_any_step() {
    let (directory, mut model) = (tempfile::tempdir().unwrap(), Model::new());
    let keyring = Keyring::new(DataKey::random(), Vec::new());
    let db = open(directory.path(), Merging::Never, Some(&keyring));
    put(&db, &mut model, 0..3, 150_000);
    put(&db, &mut model, 16..20, 1000);
    let (mut batch, shared) = (db.batch(), message(1000));
    for index in [3, 16] {
        batch.link(key(index), ShareId::parse(&[16; 16]).unwrap(), &shared);
        model.insert(index, shared.clone());
    }
    db.write(batch).unwrap();
    db.flush().unwrap();
    db.adopt_arrival_order().unwrap();
    let (images, before, mut upkeep) = (watch(&db), model.clone(), upkeep(&db, 1));
    upkeep.step(SystemTime::now()).unwrap();
    // A truncated log reuses keys.
    let (mut batch, body) = (db.batch(), message(1000));
    BODIES.truncate(&mut batch, 18);
    batch.put(Family::Bodies, key(18), &body);
    batch.delete(Family::Bodies, key(1));
    db.write(batch).unwrap();
    model.retain(|it, _| *it < 18 && *it != 1);
    model.insert(18, body);
    settle(&mut upkeep, 0);
    recover(&images, &[&before, &model], Some(&keyring), |_| ());
}

#[test]
fn the_switch_is_durable_only_with_what_preceded_it_and_can_be_repeated() {
    let (_directory, db) = still();
    watch(&db);
    // As after a crash between the two column families.
    db.body_column(&db.body_turn().unwrap(), LINKS).unwrap();
    let half = db.image_of_kill();
    let mut batch = db.batch();
    batch.put(Family::Spool, b"level", b"12");
    db.write(batch).unwrap();
    db.adopt_arrival_order().unwrap();
    for (image, is_whole) in [(half, false), (db.image_of_power_cut(), true)] {
        let (db, mut model) = (
            open(image.directory.path(), Merging::Never, None),
            Model::new(),
        );
        assert_eq!(db.has_arrival_order(), is_whole);
        assert_eq!(db.contains(Family::Spool, b"level").unwrap(), is_whole);
        put(&db, &mut model, [0], 100);
        db.adopt_arrival_order().unwrap();
        put(&db, &mut model, [1], 100);
        assert_eq!(read(&db), model);
    }
}

#[test]
fn an_abandoned_snapshot_leaves_no_content_behind() {
    let ((_directory, db), mut model) = (still(), Model::new());
    db.adopt_arrival_order().unwrap();
    put(&db, &mut model, 0..2, 1000);
    let (new, mut files) = (
        db.new_generation(SHARD).unwrap(),
        db.sorted_files("new").unwrap(),
    );
    let written = files.write(Family::Bodies, |file| {
        (0..300).try_for_each(|index| file.put(new.space().key().u64(index), message(100)))?;
        file.link(
            new.space().key().u64(300).into_vec(),
            ShareId::random(),
            &message(100),
        )
    });
    written.unwrap();
    drop((files, new));
    let images = watch(&db);
    assert_eq!(db.sweep().unwrap(), 1);
    recover(&images, &[&model], None, |db| {
        assert_eq!(
            db.linked_keys(&KeyRange::prefix(b""), 999).unwrap().len(),
            2 + 4
        );
    });
}

#[test]
fn encrypting_waits_for_the_conversion_and_leaves_no_plaintext_after_a_crash() {
    let ((directory, db), mut model) = (still(), Model::new());
    put(&db, &mut model, 0..2, 1000);
    db.adopt_arrival_order().unwrap();
    put(&db, &mut model, 2..6, 1000);
    let plain = model.clone();
    delete(&db, &mut model, [1, 3]);
    assert!(plain.values().all(|it| is_on_disk(&db, it)));
    drop(db);
    let keyring = Keyring::new(DataKey::random(), Vec::new());
    let db = open(directory.path(), Merging::Never, Some(&keyring));
    let mut pace = |step| match step {
        Conversion::NeedsLayout => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    };
    assert!(!db.convert(0, &mut pace).unwrap());
    settle(&mut upkeep(&db, 0), 0);
    let encrypt = |db: &Db| {
        assert!(db.convert(0, &mut |_| ControlFlow::Continue(())).unwrap());
        assert!(!plain.values().any(|it| is_on_disk(db, it)));
    };
    let images = watch(&db);
    encrypt(&db);
    recover(&images, &[&model], Some(&keyring), encrypt);
}
