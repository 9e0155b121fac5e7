//! The erasure deadline: for rows, and where a job or the clock goes wrong.

use super::layout::adopted;
use super::*;
use crate::room::MERGES;
use crate::tests::noise;
use crate::upkeep::unix_seconds;
use crate::{Key, Point, Step};

fn row(number: u64) -> Key {
    Space::new(SHARD, 1).key().u64(number)
}

/// Returns the row's value.
fn put_row(db: &Db, family: Family, number: u64, size: usize) -> Vec<u8> {
    let (mut batch, value) = (db.batch(), noise(size));
    batch.put(family, row(number), &value);
    db.write(batch).unwrap();
    value
}

fn delete_row(db: &Db, family: Family, number: u64) {
    let mut batch = db.batch();
    match family {
        Family::Log => batch.delete_range(family, &KeyRange::new(row(number), row(number + 1))),
        _ => batch.delete(family, row(number)),
    }
    db.write(batch).unwrap();
}

fn names(db: &Db, family: Family) -> Vec<String> {
    let files = db.files_of(family.name()).unwrap();
    files.into_iter().map(|file| file.name).collect()
}

#[test]
fn deleted_rows_leave_the_disk_by_the_deadline_and_clean_families_stay() {
    let (_directory, db) = still();
    let families = [Family::Log, Family::Spool, Family::Mailbox, Family::Email];
    let secrets = families.map(|family| put_row(&db, family, 1, 100));
    for family in families.into_iter().chain([Family::Directory]) {
        put_row(&db, family, 2, 100);
    }
    db.flush().unwrap();
    let (clean, mut upkeep) = (names(&db, Family::Directory), upkeep(&db, 0));
    for family in families {
        delete_row(&db, family, 1);
    }
    settle(&mut upkeep, 0);
    settle(&mut upkeep, 13);
    assert!(secrets.iter().all(|it| is_on_disk(&db, it)) && db.body_status().oldest_row > 0);
    settle(&mut upkeep, 28);
    until(|| !secrets.iter().any(|it| is_on_disk(&db, it)));
    assert!(families.iter().all(|it| db.contains(*it, row(2)).unwrap()));
    let erased = families.map(|family| names(&db, family));
    settle(&mut upkeep, 400);
    assert_eq!(families.map(|family| names(&db, family)), erased);
    assert_eq!(names(&db, Family::Directory), clean);
    assert_eq!(db.body_status().oldest_row, 0);
}

#[test]
fn a_view_delays_the_erasure_of_rows_and_the_status_shows_it() {
    let (_directory, db) = still();
    let (secret, mut upkeep) = (put_row(&db, Family::Email, 1, 100), upkeep(&db, 0));
    let view = db.snapshot();
    delete_row(&db, Family::Email, 1);
    settle(&mut upkeep, 0);
    let since = db.body_status().oldest_row;
    settle(&mut upkeep, 40);
    assert!(is_on_disk(&db, &secret) && db.body_status().oldest_row == since);
    drop(view);
    settle(&mut upkeep, 40);
    until(|| !is_on_disk(&db, &secret));
}

#[test]
fn the_deadline_of_a_log_entry_runs_from_its_arrival() {
    let (_directory, db) = still();
    let (secret, mut upkeep) = (put_row(&db, Family::Log, 1, 100), upkeep(&db, 0));
    db.flush().unwrap();
    let arrival = unix_seconds(SystemTime::now() - 28 * DAY);
    db.set_oldest_log_entry(Some(arrival));
    settle(&mut upkeep, 0);
    assert_eq!(db.body_status().oldest_row, arrival);
    delete_row(&db, Family::Log, 1);
    settle(&mut upkeep, 0);
    until(|| !is_on_disk(&db, &secret));

    // A shard that keeps its old entries does not cause a pass for each purge of the others.
    let secret = put_row(&db, Family::Log, 2, 100);
    delete_row(&db, Family::Log, 2);
    assert_eq!(upkeep.step(SystemTime::now()).unwrap(), Work::Idle);
    settle(&mut upkeep, 16);
    until(|| !is_on_disk(&db, &secret));
}

#[test]
fn a_pass_rewrites_a_slice_at_a_time_and_goes_on_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path(), Merging::Automatic, None);
    // Each file is more than half a slice.
    let secrets = [10, 20, 30].map(|number| {
        let secret = put_row(&db, Family::Email, number, 100);
        put_row(&db, Family::Email, number + 1, 5 << 20);
        db.merge_column(Family::Email.name(), rocksdb::CompactOptions::default());
        secret
    });
    delete_row(&db, Family::Email, 10);
    let (mut first, before) = (upkeep(&db, 0), names(&db, Family::Email));
    settle(&mut first, 0);
    assert_eq!(
        first.step(SystemTime::now() + 28 * DAY).unwrap(),
        Work::Erased
    );
    let after = names(&db, Family::Email);
    assert_eq!(before.iter().filter(|it| after.contains(it)).count(), 2);
    // No look notes this one.
    delete_row(&db, Family::Email, 30);
    drop((first, db));

    let db = open(directory.path(), Merging::Automatic, None);
    let mut second = upkeep(&db, 0);
    settle(&mut second, 28);
    assert!(
        !names(&db, Family::Email)
            .iter()
            .any(|it| before.contains(it))
    );
    assert!(db.body_status().oldest_row > 0);
    settle(&mut second, 56);
    until(|| !is_on_disk(&db, &secrets[0]) && !is_on_disk(&db, &secrets[2]));
    assert!(db.contains(Family::Email, row(20)).unwrap());
}

#[test]
fn a_closed_slice_without_live_bodies_goes_at_once() {
    let (_directory, db, mut model) = adopted();
    for slice in 0..2 {
        put(
            &db,
            &mut model,
            [0, 10].map(|it| it + u64::from(slice)),
            100,
        );
        db.close_slice(&mut db.body_turn().unwrap(), slice).unwrap();
    }
    put(&db, &mut model, [20], 100);
    let (view, seen) = (db.snapshot(), model.clone());
    delete(&db, &mut model, [0, 10, 1, 20]);
    let mut upkeep = upkeep(&db, 256 * MIB);
    assert_eq!((settle(&mut upkeep, 0), read(&view)), (0, seen));
    drop(view);
    assert_eq!(settle(&mut upkeep, 0), 1);
    assert!(db.body_turn().unwrap().all.keys().eq(&[1, 2]));
    assert_eq!(read(&db), model);
    audit(&db);
}

#[test]
fn a_failed_compaction_of_an_eighth_is_no_erasure() {
    let ((_directory, db), mut model) = (still(), Model::new());
    put(&db, &mut model, [0, 1], 1000);
    delete(&db, &mut model, [1]);
    db.flush().unwrap();
    let at = |now| Deadline {
        within: 100,
        salt: 0,
        now,
    };
    db.note_deleted(at(1000)).unwrap();
    // RocksDB now fails each compaction, as it does without space.
    db.inner.rocks.cancel_all_background_work(true);
    let error = db.merge_eighth(0, at(2000)).unwrap_err();
    assert!(error.to_string().contains("did not finish"), "{error}");
    assert!((1..=1000).contains(&db.deleted_in_eighths().unwrap().1));
}

#[test]
fn a_job_needs_space_for_the_whole_file_of_a_burst() {
    let (_directory, db, mut model) = adopted();
    for slice in 0..3 {
        // As `close_slice`, but without its flush.
        db.body_turn().unwrap().all.entry(slice).or_default();
        let first = 8 * u64::from(slice);
        put(&db, &mut model, first..first + 8, 1 << 17);
    }
    db.flush().unwrap();
    delete(&db, &mut model, 8..16);
    let job = db.list_garbage(1, db.horizon().unwrap()).unwrap();
    // RocksDB may count the slice's last block for the next one.
    let needed = db.space_for(&job).unwrap() - db.slice_size() / 4;
    assert!((MIB * 19 / 10..MIB * 22 / 10).contains(&needed), "{needed}");
}

#[test]
fn times_from_a_clock_that_was_ahead_are_corrected_once() {
    for is_adopted in [false, true] {
        let ((_directory, db), mut model) = (still(), Model::new());
        if is_adopted {
            db.adopt_arrival_order().unwrap();
        }
        put(&db, &mut model, [0, 1], 1000);
        let secrets = [model[&1].to_vec(), put_row(&db, Family::Email, 1, 100)];
        db.flush().unwrap();
        delete(&db, &mut model, [1]);
        delete_row(&db, Family::Email, 1);
        let mut upkeep = upkeep(&db, 0);
        settle(&mut upkeep, 0);

        let corrected = SystemTime::now() - 365 * DAY;
        let mut settle_after = |days: u32| {
            while upkeep.step(corrected + days * DAY).unwrap() != Work::Idle {}
        };
        settle_after(0);
        settle_after(1);
        let (status, time) = (db.body_status(), unix_seconds(corrected));
        assert_eq!((status.oldest_garbage, status.oldest_row), (time, time));
        for record in db.scan(Family::Meta, KeyRange::prefix(b"garbage/")) {
            assert_eq!(Garbage::decode(&record.unwrap().value).unwrap().time, time);
        }
        settle_after(28);
        until(|| !secrets.iter().any(|it| is_on_disk(&db, it)));
    }
}

#[test]
fn a_job_that_blocks_takes_one_thread_and_hides_nothing() {
    let (directory, mut model) = (tempfile::tempdir().unwrap(), Model::new());
    let db = open(directory.path(), Merging::Automatic, None);
    db.adopt_arrival_order().unwrap();
    put(&db, &mut model, 0..600, 100);
    delete(&db, &mut model, [0]);
    // The job flushes this row, so it has an input in level 0.
    db.watch(|db, Point { step, taken }| {
        if step == Step::Drop && !taken {
            let (rocks, contents, key) = (&db.inner.rocks, db.column(CONTENTS), Number::new(0, 1));
            let content = rocks.get_cf(&contents, key.0).unwrap().unwrap();
            rocks.put_cf(&contents, key.0, content).unwrap();
        }
    });
    let job = db.list_garbage(0, db.horizon().unwrap()).unwrap();
    let merges = || db.inner.rocks.property_int_value(MERGES).unwrap();
    let level_0 = |column| db.first_level_files(column).unwrap();
    std::thread::scope(|threads| {
        // A second for each body.
        let job = threads.spawn(|| db.reclaim(&job, 1));
        let checks = threads.spawn(|| {
            until(|| merges() == Some(1) && level_0(CONTENTS) > 0 && db.is_merging());
            let before = level_0(CONTENTS);
            for index in 1000..1008 {
                put(&db, &mut model, [index], 100);
                put_row(&db, Family::Email, 1, 200_000);
                db.flush().unwrap();
            }
            until(|| level_0(Family::Email.name()) < 4 && merges() == Some(1));
            assert!(level_0(CONTENTS) >= before + 8);
            // The replaced files of the other family are not the job's output.
            until(|| db.unfinished().unwrap() < 100_000);
            db.refresh_body_status(30 * DAY, SystemTime::now()).unwrap();
            assert_eq!(
                db.body_status().stored,
                db.body_turn().unwrap().total().stored
            );
        });
        let checked = checks.join();
        db.break_off_merge();
        job.join().unwrap().unwrap();
        checked.unwrap();
    });
}
