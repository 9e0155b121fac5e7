//! The new layout: its rows, its costs, and what is reclaimed when.

use std::collections::BTreeSet;

use postino_seal::DataKey;

use super::super::schedule::{Reason, due};
use super::*;
use crate::{Room, ShareId};

pub(super) fn adopted() -> (tempfile::TempDir, Db, Model) {
    let (directory, db) = still();
    db.adopt_arrival_order().unwrap();
    (directory, db, Model::new())
}

fn files(db: &Db) -> BTreeSet<(String, u64)> {
    let files = db.inner.rocks.live_files().unwrap().into_iter();
    let files = files.filter(|it| it.column_family_name == CONTENTS);
    files.map(|it| (it.name, it.size as u64)).collect()
}

#[test]
fn the_rows_are_golden() {
    let (_directory, db, _) = adopted();
    db.close_slice(&mut db.body_turn().unwrap(), 0).unwrap();
    let mut batch = db.batch();
    batch.put(Family::Bodies, b"key", b"mail");
    db.write(batch).unwrap();
    let raw = |column, key: &[u8]| {
        db.inner
            .rocks
            .get_cf(&db.column(column), key)
            .unwrap()
            .unwrap()
    };
    let (number, mut content) = (b"\0\0\0\x01\0\0\0\0", b"\x03key".to_vec());
    postino_store_packing::pack(b"mail", &mut content);
    assert_eq!(raw("bodies-since-level-12", number), content);
    let size = content.len() as u64;
    assert_eq!(
        raw("links-since-level-12", b"key"),
        [number, &size.to_be_bytes()[4..]].concat()
    );
    let numbers = |all: &[u64]| Vec::from_iter(all.iter().flat_map(|it| it.to_be_bytes()));
    assert_eq!(raw("meta", b"slice/\0\0\0\x01"), numbers(&[1, size, 0, 0]));
    let slice = Slice::decode(&numbers(&[1, 2, 3, 4])).unwrap();
    assert_eq!((slice.garbage, slice.oldest), (3, 4));
    assert_eq!(
        Garbage::key(Number(*number)).as_slice(),
        b"garbage/\0\0\0\x01\0\0\0\0"
    );
    assert_eq!(
        Garbage {
            size: 1,
            time: 2,
            stamp: 3
        }
        .encode(),
        numbers(&[1, 2, 3])
    );
    assert_eq!(
        format::cursor_key("bodies-1").as_slice(),
        b"converted/bodies-1"
    );
}

#[test]
fn attachments_take_three_quarters_and_a_job_rewrites_one_slice() {
    for keyring in [None, Some(Keyring::new(DataKey::random(), Vec::new()))] {
        let (directory, mut model) = (tempfile::tempdir().unwrap(), Model::new());
        let db = open(directory.path(), Merging::Automatic, keyring.as_ref());
        db.adopt_arrival_order().unwrap();
        let mut rest = |indexes: std::ops::Range<u64>| {
            for index in indexes {
                put(&db, &mut model, [index], 200_000);
                until(|| db.column_property(CONTENTS, family::FULL_TABLES).unwrap() == 0);
            }
            db.flush().unwrap();
            until(|| db.first_level_files(CONTENTS).unwrap() == 0);
            files(&db)
        };
        let (first, all) = (rest(0..30), rest(30..70));
        assert!(first.is_subset(&all));
        let mail: u64 = model.values().map(|it| it.len() as u64).sum();
        assert!(db.octets_of(CONTENTS).unwrap() < mail * 75 / 100);
        assert!(db.disk().unwrap().for_merging < 5 * MIB);

        delete(&db, &mut model, (22..40).chain([1, 50]));
        let work = upkeep(&db, 1).step(SystemTime::now()).unwrap();
        assert!(
            matches!(work, Work::Reclaimed(3_600_000..3_610_000)),
            "{work:?}"
        );
        let rewritten: u64 = all.difference(&files(&db)).map(|it| it.1).sum();
        assert!(rewritten < 5 * MIB, "{rewritten}");
        assert!(read(&db) == model);
        audit(&db);
    }
}

/// Memory tables that wait together are flushed to one file, which can span slices.
#[test]
fn after_a_burst_a_job_rewrites_at_most_two_flushes_beside_its_slice() {
    let (directory, mut model) = (tempfile::tempdir().unwrap(), Model::new());
    let db = open(directory.path(), Merging::Automatic, None);
    db.adopt_arrival_order().unwrap();
    put(&db, &mut model, 0..160, 200_000);
    db.flush().unwrap();
    until(|| db.first_level_files(CONTENTS).unwrap() == 0);
    let all = files(&db);
    delete(&db, &mut model, [70]);
    assert_eq!(settle(&mut upkeep(&db, 0), 30), 1);
    let rewritten: u64 = all.difference(&files(&db)).map(|it| it.1).sum();
    // Six memory tables, each of six such messages.
    assert!(rewritten < 5 * MIB + 2 * 6 * 6 * 200_000, "{rewritten}");
    audit(&db);
}

#[test]
fn deleted_mail_leaves_the_disk_by_the_deadline_and_other_files_stay() {
    let (_directory, db, mut model) = adopted();
    put(&db, &mut model, 0..4, 1000);
    db.close_slice(&mut db.body_turn().unwrap(), 0).unwrap();
    db.flush().unwrap();
    let clean = files(&db);
    put(&db, &mut model, 4..8, 1000);
    let (secret, mut upkeep) = (model[&5].clone(), upkeep(&db, 0));
    delete(&db, &mut model, [5]);
    assert_eq!(settle(&mut upkeep, 0), 0);
    assert!(is_on_disk(&db, &secret) && db.body_status().oldest_garbage > 0);
    assert_eq!(settle(&mut upkeep, 28), 1);
    until(|| !is_on_disk(&db, &secret));
    assert_eq!(settle(&mut upkeep, 400), 0);
    assert!(clean.is_subset(&files(&db)) && db.body_status().oldest_garbage == 0);
    assert_eq!(read(&db), model);
}

#[test]
fn a_view_keeps_only_the_garbage_that_it_sees() {
    let (_directory, db, mut model) = adopted();
    put(&db, &mut model, 0..8, 1000);
    delete(&db, &mut model, 0..2);
    let mut upkeep = upkeep(&db, 0);
    assert_eq!(settle(&mut upkeep, 0), 0);
    let (view, seen) = (db.snapshot(), model.clone());
    delete(&db, &mut model, 2..4);
    put(&db, &mut model, [4], 1000);
    assert_eq!(settle(&mut upkeep, 30), 1);
    assert_eq!(read(&view), seen);
    drop(view);
    assert_eq!((settle(&mut upkeep, 30), db.body_status().garbage), (1, 0));
    assert_eq!(read(&db), model);
}

#[test]
fn slices_that_a_view_blocks_do_not_hold_up_the_others() {
    let (_directory, db, mut model) = adopted();
    for slice in 0..10 {
        put(
            &db,
            &mut model,
            [0, 10].map(|it| it + u64::from(slice)),
            100,
        );
        db.close_slice(&mut db.body_turn().unwrap(), slice).unwrap();
    }
    delete(&db, &mut model, [0]);
    let mut upkeep = upkeep(&db, 1);
    assert_eq!(settle(&mut upkeep, 0), 0);
    let _view = db.snapshot();
    delete(&db, &mut model, (1..10).chain(11..20));
    assert_eq!(settle(&mut upkeep, 0) + settle(&mut upkeep, 0), 1);
}

#[test]
fn a_missing_foreign_or_changed_content_is_damage() {
    type Spoil = fn(Vec<u8>, Vec<u8>) -> Option<Vec<u8>>;
    let spoilers: [Spoil; 3] = [
        |_, _| None,
        |_, other| Some(other),
        |mut own, _| {
            own[500] ^= 1;
            Some(own)
        },
    ];
    for spoil in spoilers {
        let (_directory, db, mut model) = adopted();
        put(&db, &mut model, 0..2, 1000);
        let (rocks, contents) = (&db.inner.rocks, &db.column(CONTENTS));
        let [own, other] = [0, 1].map(|it| Number::new(0, it).0);
        let row = |number| rocks.get_cf(contents, number).unwrap().unwrap();
        match spoil(row(own), row(other)) {
            Some(row) => rocks.put_cf(contents, own, row).unwrap(),
            None => rocks.delete_cf(contents, own).unwrap(),
        }
        let (view, (family, range)) = (db.snapshot(), BODIES.rows(0, 9));
        assert!(view.get(family, key(0)).is_err() && db.is_damaged());
        assert!(view.multi_get(family, &[key(0)]).is_err());
        assert!(view.first(family, range).is_err());
        assert_eq!(view.get(family, key(1)).unwrap().unwrap(), model[&1]);
    }
}

#[test]
fn a_snapshot_on_a_full_disk_reclaims_its_swept_predecessor_or_fails() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path(), Merging::Automatic, None);
    db.adopt_arrival_order().unwrap();
    let load = || {
        let (new, mut files) = (db.new_generation(SHARD)?, db.sorted_files("new")?);
        files.write(Family::Bodies, |file| {
            file.put(new.space().key().u8(1), message(1 << 20))
        })
    };
    load().unwrap();
    db.pretend_room(Room::Critical);
    assert!(load().is_err() && db.failure().borrow().is_none());
    db.sweep().unwrap();
    load().unwrap();
    assert!(db.body_turn().unwrap().total().stored < 2 * MIB);
}

#[test]
fn the_small_files_of_a_closed_slice_are_merged() {
    let (_directory, db, mut model) = adopted();
    for index in 0..18 {
        if index == 17 {
            db.close_slice(&mut db.body_turn().unwrap(), 0).unwrap();
        }
        put(&db, &mut model, [index], 100);
        db.inner.rocks.flush_cf(&db.column(CONTENTS)).unwrap();
    }
    assert_eq!((settle(&mut upkeep(&db, 0), 0), files(&db).len()), (1, 2));
    assert_eq!(read(&db), model);
}

#[test]
fn slices_are_due_by_their_share_and_spread_over_the_deadline() {
    let chosen = |garbage: &[u64], rules| {
        let slice = |garbage: &u64| Slice {
            issued: 0,
            stored: 1000,
            garbage: *garbage,
            oldest: 0,
        };
        due(
            &(0..).zip(garbage.iter().map(slice)).collect(),
            &BTreeSet::new(),
            rules,
        )
    };
    let rules = |least, is_short| Rules {
        least,
        is_short,
        ..Rules::default()
    };
    let both = [(1, Reason::Space), (0, Reason::Space)];
    assert_eq!(chosen(&[100, 200, 0], rules(1, false)), []);
    assert_eq!(chosen(&[100, 400, 400], rules(1, false)), both);
    assert_eq!(chosen(&[100, 400, 400], rules(1000, false)), []);
    assert_eq!(chosen(&[100, 400, 400], rules(0, true)), []);
    assert_eq!(chosen(&[60, 70, 9, 0], rules(1000, true)), both);
    assert_eq!(chosen(&[0, 900], rules(1, false)), both[..1]);

    let due_by = |now| {
        (0..900)
            .filter(|it| {
                Deadline {
                    within: 3000,
                    salt: 7,
                    now,
                }
                .is_due(*it, 0)
            })
            .count()
    };
    assert_eq!((due_by(1799), due_by(2700)), (0, 900));
    for day in 18..27 {
        assert!((90..110).contains(&(due_by(day * 100 + 100) - due_by(day * 100))));
    }
}

#[test]
fn writers_and_views_see_no_change_while_bodies_are_converted_and_reclaimed() {
    let (directory, mut model) = (tempfile::tempdir().unwrap(), Model::new());
    let db = open(directory.path(), Merging::Automatic, None);
    let shared = [0; 3].map(|_| (ShareId::random(), message(3000)));
    put(&db, &mut model, 0..64, 3000);
    let (mut random, mut upkeep) = (fastrand::Rng::with_seed(1), upkeep(&db, 1));
    let mut change = |model: &mut Model| {
        let (mut batch, index) = (db.batch(), random.u64(..64));
        match random.usize(..20) {
            share @ 0..3 => {
                batch.link(key(index), shared[share].0, &shared[share].1);
                model.insert(index, shared[share].1.clone());
            }
            3 => {
                BODIES.truncate(&mut batch, index.max(50));
                model.retain(|it, _| *it < index.max(50));
            }
            4..10 => delete(&db, model, [index]),
            _ => put(&db, model, [index], 3000),
        }
        db.write(batch).unwrap();
    };
    std::thread::scope(|threads| {
        let writer = threads.spawn(|| {
            let began = std::time::Instant::now();
            while db.body_status().jobs < 10 || db.body_status().is_converting {
                let (view, seen) = (db.snapshot(), model.clone());
                (0..3).for_each(|_| change(&mut model));
                assert!(read(&view) == seen && read(&db) == model);
                assert!(began.elapsed() < Duration::from_secs(120));
            }
        });
        db.adopt_arrival_order().unwrap();
        while !writer.is_finished() {
            settle(&mut upkeep, 0);
            std::thread::sleep(Duration::from_millis(1));
        }
    });
    audit(&db);
}
