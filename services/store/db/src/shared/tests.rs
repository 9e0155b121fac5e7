use std::collections::BTreeSet;

use postino_seal::{DataKey, Keyring};
use postino_types::ShardId;

use super::*;
use crate::{Bodies, BodyId, DbSettings};

fn id(number: u8) -> ShareId {
    ShareId([number.wrapping_mul(37); 16])
}

fn content(number: u8) -> Bytes {
    format!("shared body {number}").into()
}

fn stored_once(db: &Db) -> BTreeSet<Bytes> {
    let rows = db.scan(Family::Bodies, KeyRange::prefix(Key::new().u32(u32::MAX)));
    rows.map(|row| row.unwrap().value).collect()
}

fn meta_rows(db: &Db, prefix: &[u8]) -> usize {
    db.scan(Family::Meta, KeyRange::prefix(prefix)).count()
}

#[test]
fn the_rows_are_golden() {
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
    let (bodies, id) = (Bodies::of(Space::new(ShardId::new(3), 1)), [7; 16]);
    let mut batch = db.batch();
    bodies.link(&mut batch, BodyId::new(2, 1), ShareId(id), &"abc".into());
    db.write(batch).unwrap();
    let raw = |family: Family, key: &[&[u8]]| {
        let key = key.concat();
        let row = db.inner.rocks.get_cf(&db.column(family.column(&key)), &key);
        row.unwrap().unwrap()
    };
    let body = [0, 0, 0, 3, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 1];
    assert_eq!(raw(Family::Bodies, &[&body]), b"");
    let link = [&id[..], &[0, 0, 0, 0, 0, 0, 0, 3]].concat();
    assert_eq!(raw(Family::Meta, &[b"link/", &body]), link);
    assert_eq!(raw(Family::Meta, &[b"shared/", &id]), 1_u64.to_be_bytes());
    assert_eq!(
        raw(Family::Bodies, &[b"\xff\xff\xff\xff\0\0\0\0", &id]),
        b"abc"
    );
}

/// A body in the model: its bytes, and whether it is a link.
type Model = BTreeMap<(u32, BodyId), (Bytes, bool)>;

fn check(db: &Db, model: &Model) {
    let view = db.snapshot();
    for shard in 1..=3 {
        let bodies = Bodies::of(db.space(ShardId::new(shard)).unwrap());
        let own = model.iter().filter(|((of, _), _)| *of == shard);
        let own: Vec<(BodyId, Bytes)> = own.map(|(key, it)| (key.1, it.0.clone())).collect();
        let (family, range) = bodies.rows(0, u64::MAX);
        for scan in [
            view.scan_once(family, range.clone()),
            db.scan(family, range),
        ] {
            let rows = scan.map(Result::unwrap);
            let rows = rows.map(|row| (BodyId::of_key(&row.key).unwrap(), row.value));
            assert_eq!(rows.collect::<Vec<_>>(), own);
        }
        let all = bodies.get_batch(&view, &mut own.iter().map(|it| it.0));
        let all = all.unwrap();
        for (id, bytes) in &own {
            let (key, expected) = (bodies.key(*id), Some(bytes.clone()));
            assert_eq!(all.get(*id), Some(bytes));
            assert_eq!(bodies.get(&view, *id).unwrap(), expected);
            assert_eq!(db.get(family, &key).unwrap(), expected);
            assert_eq!(db.multi_get(family, &[key]).unwrap(), [expected]);
        }
    }
    let linked = || model.values().filter(|it| it.1).map(|it| it.0.clone());
    assert_eq!(stored_once(db), linked().collect());
    assert_eq!(meta_rows(db, b"link/"), linked().count());
    assert_eq!(meta_rows(db, b"shared/"), stored_once(db).len());
}

fn change_at_random(db: &Db, seed: u64) {
    let (mut random, mut model) = (fastrand::Rng::with_seed(seed), Model::new());
    for round in 0..300 {
        if round == 150 {
            db.adopt_arrival_order().unwrap();
        }
        let mut batch = db.batch();
        for _ in 0..random.u8(1..5) {
            let shard = random.u32(1..=3);
            let bodies = Bodies::of(db.space(ShardId::new(shard)).unwrap());
            let body = BodyId::new(random.u64(..6) * 9, random.u32(..2));
            match random.u8(..10) {
                0..5 => {
                    let number = random.u8(..12);
                    bodies.link(&mut batch, body, id(number), &content(number));
                    model.insert((shard, body), (content(number), true));
                }
                5 => {
                    bodies.put(&mut batch, body, b"own");
                    model.insert((shard, body), ("own".into(), false));
                }
                6 => {
                    bodies.truncate(&mut batch, body.index);
                    model.retain(|(of, id), _| *of != shard || id.index < body.index);
                }
                _ => {
                    bodies.delete(&mut batch, body);
                    model.remove(&(shard, body));
                }
            }
        }
        db.write(batch).unwrap();
        if random.u8(..25) == 0 {
            let shard = random.u32(1..=3);
            let next = db.new_generation(ShardId::new(shard)).unwrap();
            next.flip(db.batch()).unwrap();
            assert_eq!(db.sweep().unwrap(), 1);
            model.retain(|(of, _), _| *of != shard);
        }
        check(db, &model);
    }
}

#[test]
fn bytes_are_stored_once_from_the_first_link_to_the_last() {
    let directory = tempfile::tempdir().unwrap();
    let settings = DbSettings::default();
    change_at_random(
        &Db::open(&directory.path().join("plain"), &settings).unwrap(),
        1,
    );
    let keyring = Keyring::new(DataKey::random(), Vec::new());
    let sealed = Db::open_encrypted(&directory.path().join("sealed"), &settings, &keyring);
    change_at_random(&sealed.unwrap(), 2);
}

#[test]
fn a_snapshot_keeps_a_body_whose_last_link_is_deleted() {
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
    let (bodies, body) = (
        Bodies::of(Space::new(ShardId::new(1), 1)),
        BodyId::new(1, 0),
    );
    let mut batch = db.batch();
    bodies.link(&mut batch, body, id(1), &content(1));
    db.write(batch).unwrap();
    let (view, (family, range)) = (db.snapshot(), bodies.rows(0, 9));
    let unbound = db.scan(family, range.clone());
    let mut batch = db.batch();
    bodies.delete(&mut batch, body);
    db.write(batch).unwrap();
    assert_eq!(db.shared(id(1)).unwrap(), None);
    assert_eq!(bodies.get(&view, body).unwrap(), Some(content(1)));
    assert_eq!(
        view.first(family, range).unwrap().unwrap().value,
        content(1)
    );
    // Never the empty row of the link.
    assert_eq!(unbound.count(), 0);
}

#[test]
fn shards_that_link_and_delete_at_once_never_lose_the_bytes() {
    let directory = tempfile::tempdir().unwrap();
    let db = &Db::open(directory.path(), &DbSettings::default()).unwrap();
    let work = move |shard| {
        let bodies = Bodies::of(Space::new(ShardId::new(shard), 1));
        for body in (0..500).map(|index| BodyId::new(index, 0)) {
            let (mut link, mut delete) = (db.batch(), db.batch());
            bodies.link(&mut link, body, id(1), &content(1));
            db.write(link).unwrap();
            assert_eq!(bodies.get(&db.snapshot(), body).unwrap(), Some(content(1)));
            bodies.delete(&mut delete, body);
            db.write(delete).unwrap();
        }
    };
    std::thread::scope(|scope| {
        for shard in 1..=3 {
            scope.spawn(move || work(shard));
        }
    });
    check(db, &Model::new());
}

#[test]
fn missing_bytes_are_an_error_until_a_link_repairs_them() {
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
    let bodies = Bodies::of(Space::new(ShardId::new(1), 1));
    let [old, new] = [1, 2].map(|index| BodyId::new(index, 0));
    let (mut link, mut lose, mut repair) = (db.batch(), db.batch(), db.batch());
    bodies.link(&mut link, old, id(1), &content(1));
    db.write(link).unwrap();
    lose.delete(Family::Bodies, id(1).key());
    db.write(lose).unwrap();
    assert!(bodies.get(&db.snapshot(), old).is_err());
    bodies.link(&mut repair, new, id(1), &content(1));
    repair.repair_shared(id(1));
    db.write(repair).unwrap();
    assert_eq!(bodies.get(&db.snapshot(), old).unwrap(), Some(content(1)));
}

#[test]
fn a_lost_link_is_an_error_and_an_empty_body_is_none() {
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
    let bodies = Bodies::of(Space::new(ShardId::new(1), 1));
    for index in [1, 2] {
        let [lost, empty] = [0, 1].map(|number| BodyId::new(index, number));
        let (mut write, mut lose) = (db.batch(), db.batch());
        bodies.link(&mut write, lost, id(1), &content(1));
        bodies.put(&mut write, empty, b"");
        db.write(write).unwrap();
        lose.delete(Family::Meta, link_key(bodies.key(lost).as_slice()));
        db.write(lose).unwrap();
        assert!(bodies.get(&db.snapshot(), lost).is_err());
        assert_eq!(bodies.get(&db.snapshot(), empty).unwrap().unwrap(), "");
        db.adopt_arrival_order().unwrap();
    }
}

#[test]
fn shared_bytes_count_as_deleted_once_with_the_last_link() {
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
    let shards = || (1..=16).map(|it| Bodies::of(Space::new(ShardId::new(it), 1)));
    let (body, length, mut batch) = (BodyId::new(1, 0), content(1).len() as u64, db.batch());
    shards().for_each(|it| it.link(&mut batch, body, id(1), &content(1)));
    db.write(batch).unwrap();
    for bodies in shards() {
        assert_eq!(db.counted_deleted(), 0);
        let mut batch = db.batch();
        bodies.delete(&mut batch, body);
        batch.count_deleted(length);
        db.write(batch).unwrap();
    }
    assert_eq!(db.counted_deleted(), length);
}
