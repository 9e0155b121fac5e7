//! Crashes at every fault point: what was acknowledged is there, votes are never taken back, and
//! nothing is half done.
//!
//! One replica lives through everything that its storage does. At each point, images are taken of
//! what a crash would leave, of the process and of the power; later each image is started from, and
//! held against what had been acknowledged by then.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures::stream;
use openraft::EntryPayload;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use postino_store_db::{
    Bodies, BodyId, Db, DbSettings, Family, Image, Key, KeyRange, Point, Read, ShareId, Space, Step,
};
use tempfile::TempDir;

use super::sharing::stored_once;
use super::storage::{Guard, SHARD, bodies, build, build_on};
use super::toy;
use super::upkeep::EagerUpkeep;
use crate::apply::StateMachine;
use crate::log::LogStore;
use crate::release::{Place, forget, removed_at};
use crate::rows;
use crate::types::{Batch, Body, Command, CommittedLeaderId, Entry, LogId, Vote};

const STEPS: [Step; 9] = [
    Step::Sync,
    Step::Vote,
    Step::Append,
    Step::Truncate,
    Step::Purge,
    Step::Ingest,
    Step::Flip,
    Step::Drop,
    Step::Sweep,
];

/// When a replica begins to store its bodies in arrival order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Adoption {
    Never,
    AtStart,
    /// Before its log is truncated. It then converts the old bodies, and reclaims garbage.
    Midway,
}

/// What a replica has been asked to do, and has said to have done.
#[derive(Clone, Default)]
struct Known {
    vote: u64,
    vote_asked: u64,
    /// Entries that were acknowledged, and that nothing was asked to remove.
    entries: BTreeMap<u64, Entry>,
    /// Every entry that was ever written.
    written: Vec<Entry>,
    /// How many entries it was asked to apply, the one at index 0 included.
    applied_asked: u64,
    /// How many of them are in a snapshot that was installed.
    installed: u64,
    /// Where its log must be again before it votes, once it was asked to let its rows go.
    removed_at: Place,
}

/// A crash: where, what was known then, and what it left.
struct Crash {
    point: Point,
    known: Known,
    killed: Image,
    power_cut: Image,
}

#[derive(Default)]
struct Recorder {
    known: Mutex<Known>,
    crashes: Mutex<Vec<Crash>>,
}

impl Recorder {
    fn know(&self, change: impl FnOnce(&mut Known)) {
        change(&mut self.known.lock().unwrap());
    }

    fn crash(&self, db: &Db, point: Point) {
        let crash = Crash {
            point,
            known: self.known.lock().unwrap().clone(),
            killed: db.image_of_kill(),
            power_cut: db.image_of_power_cut(),
        };
        self.crashes.lock().unwrap().push(crash);
    }
}

/// The term of the entry that came to be committed at an index: those from 5 on are of term 2.
fn term(index: u64) -> u64 {
    if index < 5 { 1 } else { 2 }
}

fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term), index)
}

fn command(term: u64, index: u64) -> String {
    format!("{index} of term {term}")
}

/// Lines of Base64. A body that is not shared differs from the one that had its key in another term.
fn body(term: u64, index: u64) -> Bytes {
    let term = if index.is_multiple_of(3) { term } else { 0 };
    format!("{term:038}{:038}\r\n", index / 3).repeat(16).into()
}

fn entry(term: u64, index: u64) -> Entry {
    // Every third body is its entry's own. The others share their bytes with their neighbour.
    let group = u8::try_from(index / 3).unwrap();
    let share = ShareId::parse(&[group; 16]).filter(|_| !index.is_multiple_of(3));
    let command = Command {
        command: command(term, index).into(),
        body: Body::of(body(term, index), share),
    };
    Entry {
        log_id: log_id(term, index),
        payload: EntryPayload::Normal(Batch {
            time_ms: 1,
            commands: vec![command],
        }),
    }
}

/// A replica, and what is known of it.
struct Scene {
    guard: Guard,
    log: LogStore,
    state: StateMachine,
    /// How many entries are applied: the index of the next one.
    applied: u64,
    recorder: Arc<Recorder>,
}

impl Scene {
    fn new() -> Self {
        let (guard, log, state) = build();
        Self {
            guard,
            log,
            state,
            applied: 0,
            recorder: Arc::default(),
        }
    }

    /// From now on crashes at every point.
    fn watch(&self) {
        let watcher = Arc::clone(&self.recorder);
        self.guard
            .db
            .watch(move |db, point| watcher.crash(db, point));
    }

    async fn vote(&mut self, term: u64) {
        self.recorder.know(|known| known.vote_asked = term);
        self.log.save_vote(&Vote::new(term, 1)).await.unwrap();
        self.recorder.know(|known| known.vote = term);
    }

    async fn append(&mut self, term: u64, indexes: std::ops::RangeInclusive<u64>) {
        let entries: Vec<Entry> = indexes.map(|index| entry(term, index)).collect();
        self.recorder
            .know(|known| known.written.extend(entries.clone()));
        self.log.blocking_append(entries.clone()).await.unwrap();
        let entries = entries.into_iter().map(|entry| (entry.log_id.index, entry));
        self.recorder.know(|known| known.entries.extend(entries));
    }

    async fn truncate_after(&mut self, last: u64) {
        self.recorder
            .know(|known| known.entries.retain(|index, _| *index <= last));
        let last = log_id(term(last), last);
        self.log.truncate_after(Some(last)).await.unwrap();
    }

    async fn purge(&mut self, upto: u64) {
        self.recorder
            .know(|known| known.entries.retain(|index, _| *index > upto));
        self.log.purge(log_id(term(upto), upto)).await.unwrap();
    }

    async fn apply(&mut self, upto: u64) {
        self.recorder.know(|known| known.applied_asked = upto + 1);
        let entries = self.applied..=upto;
        let entries = entries.map(|index| Ok((entry(term(index), index), None)));
        self.state.apply(stream::iter(entries)).await.unwrap();
        self.applied = upto + 1;
    }

    /// Installs a snapshot of another replica that has applied all up to this one.
    async fn install(&mut self, upto: u64) {
        let mut other = Self::new();
        other.append(1, 0..=4).await;
        other.append(2, 5..=upto).await;
        other.apply(upto).await;
        let built = other.state.get_current_snapshot().await.unwrap().unwrap();
        self.recorder.know(|known| {
            known.applied_asked = upto + 1;
            known.entries.retain(|index, _| *index > upto);
        });
        let installed = self.state.install_snapshot(&built.meta, built.snapshot);
        installed.await.unwrap();
        self.recorder.know(|known| known.installed = upto + 1);
        self.applied = upto + 1;
        self.purge(upto).await;
    }

    /// Converts all old bodies, and reclaims all garbage.
    fn keep_up(&self) {
        let mut upkeep = EagerUpkeep::new(&self.guard.db);
        let status = || self.guard.db.body_status();
        let is_done = (0..100).any(|_| {
            upkeep.step();
            !status().is_converting && status().garbage == 0
        });
        assert!(is_done, "{:?}", status());
    }

    /// Lets go of everything but the vote.
    fn forget(&self, place: Place) {
        self.recorder.know(|known| {
            known.entries.clear();
            known.installed = 0;
            known.removed_at = place;
        });
        forget(&self.guard.db, SHARD, place).unwrap();
        // What it had applied must not come back.
        self.recorder.know(|known| known.applied_asked = 0);
    }
}

/// Everything that a storage does, some of it twice. Returns the crashes.
async fn live(sync: bool, adoption: Adoption) -> Vec<Crash> {
    let mut scene = Scene::new();
    scene.watch();
    if adoption == Adoption::AtStart {
        scene.guard.db.adopt_arrival_order().unwrap();
    }
    if !sync {
        scene.guard.db.lose_syncs();
    }
    scene.vote(1).await;
    scene.append(1, 0..=3).await;
    scene.apply(2).await;
    scene.append(1, 4..=6).await;
    if adoption == Adoption::Midway {
        scene.guard.db.adopt_arrival_order().unwrap();
    }
    // What a leader of term 2 does not have.
    scene.vote(2).await;
    scene.truncate_after(4).await;
    scene.append(2, 5..=7).await;
    scene.apply(6).await;
    if adoption == Adoption::Midway {
        scene.keep_up();
    }
    scene.purge(3).await;
    scene.append(2, 8..=8).await;
    scene.install(12).await;
    scene.append(2, 13..=14).await;
    assert_eq!(scene.guard.db.sweep().unwrap(), 1);
    if adoption == Adoption::Midway {
        scene.keep_up();
        assert_ne!(scene.guard.db.body_status().jobs, 0);
    }
    scene.apply(14).await;
    scene.purge(13).await;
    scene.append(2, 15..=15).await;
    scene.forget(Place { term: 2, index: 16 });
    scene.vote(3).await;
    let Scene {
        guard,
        log,
        state,
        recorder,
        ..
    } = scene;
    drop((log, state, guard));
    std::mem::take(&mut *recorder.crashes.lock().unwrap())
}

/// The entries of a log in a range, as it would send them.
async fn read(log: &mut LogStore, range: std::ops::Range<u64>) -> std::io::Result<Vec<Entry>> {
    let mut reader = log.get_log_reader().await;
    let mut entries: Vec<Entry> = Vec::new();
    let mut next = range.start;
    while next < range.end {
        let some = reader.limited_get_log_entries(next, range.end).await?;
        let Some(last) = some.last() else { break };
        next = last.log_id.index + 1;
        entries.extend(some);
    }
    Ok(entries)
}

fn rows_in(db: &Db, space: Space) -> usize {
    let families = Family::ALL.into_iter();
    let count = |family| db.scan(family, KeyRange::prefix(space.key())).count();
    families.map(count).sum()
}

/// Whether the body of the committed entry at an index is there, byte for byte.
fn has_body(db: &Db, index: u64) -> bool {
    let (view, space) = db.view(SHARD).unwrap();
    let found = Bodies::of(space).get(&view, BodyId::new(index, 0));
    found.is_ok_and(|found| found == Some(body(term(index), index)))
}

/// Whether it knows where its log must be again before it votes: if its rows are gone, and not before.
fn knows_when_to_vote(db: &Db, known: &Known, log_end: u64) -> bool {
    let place = match log_end {
        0 => known.removed_at,
        _ => Place::default(),
    };
    removed_at(db, SHARD).unwrap() == place
}

/// Starts from what a crash left, and says what is broken.
async fn broken(left: TempDir, known: &Known) -> Vec<String> {
    let mut broken = Vec::new();
    let mut hold = |holds: bool, what: String| {
        if !holds {
            broken.push(what);
        }
    };
    let (guard, mut log, mut state) = match build_on(left) {
        Ok(built) => built,
        Err(error) => return vec![format!("it does not start: {error}")],
    };
    let vote = log.get_log_reader().await.read_vote().await.unwrap();
    let vote = vote.map_or(0, |vote| vote.leader_id.term);
    hold(vote >= known.vote, format!("vote taken back: {vote}"));
    hold(vote <= known.vote_asked, format!("vote made up: {vote}"));

    let found = log.get_log_state().await.unwrap();
    let behind = |last: Option<LogId>| last.map_or(0, |id| id.index + 1);
    let (start, end) = (behind(found.last_purged_log_id), behind(found.last_log_id));
    let entries = match read(&mut log, start..end).await {
        Ok(entries) => entries,
        Err(error) => return vec![format!("the log cannot be read: {error}")],
    };
    for entry in &entries {
        let is_ours = known.written.contains(entry);
        hold(is_ours, format!("entry made up: {}", entry.log_id));
    }
    for (index, entry) in &known.entries {
        hold(entries.contains(entry), format!("entry lost: {index}"));
    }

    let knows = knows_when_to_vote(&guard.db, known, end);
    hold(knows, format!("votes too early or late, log ..{end}"));

    let applied = behind(state.applied_state().await.unwrap().0);
    hold(
        applied <= known.applied_asked,
        format!("applied too much: {applied}"),
    );
    hold(
        applied >= known.installed,
        format!("snapshot lost: {applied}"),
    );
    hold(
        applied >= start && applied <= end,
        format!("{applied} applied, log {start}..{end}"),
    );
    let wanted = (0..applied).map(|index| command(term(index), index));
    let wanted: Vec<String> = wanted.collect();
    let there = toy::applied(&guard.db, SHARD);
    hold(there == wanted, format!("state of {applied}: {there:?}"));
    let stored = bodies(&guard.db);
    let whole = (0..applied).all(|index| stored.contains(&index) && has_body(&guard.db, index));
    hold(whole, format!("bodies of {applied}: {stored:?}"));

    guard.db.sweep().unwrap();
    let current = guard.db.space(SHARD).unwrap().generation();
    for generation in (1..=current + 2).filter(|generation| *generation != current) {
        let rows = rows_in(&guard.db, Space::new(SHARD, generation));
        hold(rows == 0, format!("{rows} rows of generation {generation}"));
    }
    let there = toy::applied(&guard.db, SHARD);
    hold(there == wanted, format!("swept too much: {there:?}"));
    let linked = bodies(&guard.db)
        .into_iter()
        .filter(|index| !index.is_multiple_of(3));
    let groups: BTreeSet<u64> = linked.map(|index| index / 3).collect();
    let shared = stored_once(&guard.db).len();
    hold(
        shared == groups.len(),
        format!("{shared} shared bodies for {groups:?}"),
    );
    drop((log, state, guard));
    broken
}

/// What is broken after which crash: of the process, and of the power.
async fn verdicts(crashes: Vec<Crash>) -> [Vec<String>; 2] {
    let (mut killed, mut power_cut) = (Vec::new(), Vec::new());
    for (number, crash) in crashes.into_iter().enumerate() {
        let at = |what: String| format!("crash {number}, {:?}: {what}", crash.point);
        let found = broken(crash.killed.directory, &crash.known).await;
        killed.extend(found.into_iter().map(at));
        let found = broken(crash.power_cut.directory, &crash.known).await;
        power_cut.extend(found.into_iter().map(at));
    }
    [killed, power_cut]
}

async fn survives_every_crash(adoption: Adoption) {
    let crashes = live(true, adoption).await;
    let points: BTreeSet<Point> = crashes.iter().map(|crash| crash.point).collect();
    for step in STEPS {
        for taken in [false, true] {
            assert!(points.contains(&Point { step, taken }), "{step:?}, {taken}");
        }
    }
    let [killed, power_cut] = verdicts(crashes).await;
    assert!(killed.is_empty(), "{killed:#?}");
    assert!(power_cut.is_empty(), "{power_cut:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_crash_at_any_point_breaks_what_was_acknowledged() {
    survives_every_crash(Adoption::Never).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_crash_breaks_a_replica_that_converts_and_reclaims_its_bodies() {
    survives_every_crash(Adoption::Midway).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_that_does_not_sync_is_caught_by_a_power_cut() {
    let [killed, power_cut] = verdicts(live(false, Adoption::AtStart).await).await;
    assert!(killed.is_empty(), "{killed:#?}");
    for what in ["vote taken back", "entry lost", "snapshot lost"] {
        let seen = power_cut.iter().any(|broken| broken.contains(what));
        assert!(seen, "{what} is not seen in {power_cut:#?}");
    }
}

/// Changes what a crash left, or what was known before it, as a fault would.
type Mutant = fn(&Db, &mut Known);

/// Has a row be lost.
fn lose(db: &Db, family: Family, key: impl FnOnce(Space) -> Key) {
    let mut batch = db.batch();
    batch.delete(family, key(db.space(SHARD).unwrap()));
    db.write(batch).unwrap();
}

/// Has an empty row be there that should not.
fn leave(db: &Db, family: Family, key: Key) {
    let mut batch = db.batch();
    batch.put(family, key, b"");
    db.write(batch).unwrap();
}

/// What must be said, and of which mutant.
const MUTANTS: [(&str, Mutant); 14] = [
    ("it does not start", |db, _| {
        // More syncs were made than the log knows of.
        let many = b"\x01\xff\xff\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\0";
        std::fs::write(db.path().join("synced"), many).unwrap();
    }),
    ("vote taken back", |_, known| known.vote += 1),
    ("vote made up", |_, known| known.vote_asked -= 1),
    ("the log cannot be read", |db, _| {
        lose(db, Family::Log, |space| rows::log_key(space, 2));
    }),
    ("entry made up", |_, known| known.written.clear()),
    ("entry lost", |db, _| {
        lose(db, Family::Log, |space| rows::log_key(space, 6));
    }),
    ("votes too early or late", |db, known| {
        // The rows are let go, and nothing says so.
        known.removed_at.index = 7;
        let empty = db.new_generation(SHARD).unwrap();
        empty.flip(db.batch()).unwrap();
    }),
    ("applied too much", |_, known| known.applied_asked -= 1),
    ("snapshot lost", |_, known| known.installed = 6),
    ("5 applied, log 0..4", |db, _| {
        for index in 4..=6 {
            lose(db, Family::Log, |space| rows::log_key(space, index));
        }
    }),
    ("state of", |db, _| {
        lose(db, Family::Directory, |space| space.key().u64(1).u32(0));
    }),
    ("bodies of", |db, _| {
        lose(db, Family::Bodies, |space| rows::body_key(space, 1, 0));
    }),
    ("rows of generation", |db, _| {
        leave(db, Family::Spool, Space::new(SHARD, 2).key());
    }),
    ("swept too much", |db, _| {
        // The current generation is marked as one that goes.
        let doomed = Key::new().bytes(b"doomed/").u32(SHARD.get());
        leave(db, Family::Meta, doomed.u32(Space::FIRST_GENERATION));
    }),
];

#[tokio::test(flavor = "multi_thread")]
async fn whatever_a_fault_would_break_is_seen() {
    let mut scene = Scene::new();
    scene.vote(2).await;
    scene.append(1, 0..=4).await;
    scene.append(2, 5..=6).await;
    scene.apply(4).await;
    let known = scene.recorder.known.lock().unwrap().clone();
    let left = || scene.guard.db.image_of_kill().directory;
    assert_eq!(broken(left(), &known).await, [""; 0]);
    for (what, mutant) in MUTANTS {
        let (left, mut known) = (left(), known.clone());
        let db = Db::open(left.path(), &DbSettings::default()).unwrap();
        mutant(&db, &mut known);
        drop(db);
        let found = broken(left, &known).await;
        let is_seen = found.iter().any(|broken| broken.contains(what));
        assert!(is_seen, "{what} is not seen in {found:#?}");
    }
}
