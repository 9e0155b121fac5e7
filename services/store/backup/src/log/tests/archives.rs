//! Archives in a directory: routes, windows, following, replay and pruning.

use std::path::PathBuf;
use std::sync::Mutex;

use bytes::Bytes;
use postino_store_db::{Bodies, BodyId, Db, DbSettings};
use postino_store_raft::{ApplyHalt, CommittedEntry, Machine, Progress};
use postino_types::ShardId;
use tempfile::TempDir;

use super::{body, heartbeat, indexes, positions, run, segment};
use crate::Location;
use crate::log::continuity::Continuity;
use crate::log::layout::DAY_MS;
use crate::log::{
    Archive, Catalog, Claim, Damage, End, Fork, Need, Part, Run, Scrub, Tails, Target,
};
use crate::tests::fixture::{keys, take};

const HOUR: u64 = 3_600_000;

struct Fixture {
    archive: Archive,
    directory: TempDir,
}

impl Fixture {
    /// With the history `a`.
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let root = Location::Directory(directory.path().to_owned());
        let archive = Archive::open(&root, Some(keys(&[1]))).unwrap();
        let fixture = Self { archive, directory };
        fixture.claim(1, "a", None);
        fixture
    }

    fn claim(&self, epoch: u64, history: &str, fork: Option<Fork>) {
        let claim = Claim {
            epoch,
            history: history.to_owned(),
            fork,
            ..Claim::default()
        };
        assert!(self.archive.claim(&claim).unwrap());
    }

    /// A base of shard 0 alone. Its index is also its time.
    fn base(&self, history: &str, index: u64) {
        let path = self
            .directory
            .path()
            .join(format!("{history}/base/{index}"));
        std::fs::create_dir_all(&path).unwrap();
        take(&path, None, None, &[], index);
    }

    fn upload(&self, history: &str, time_ms: u64, runs: Vec<Run>) -> PathBuf {
        let uploaded = self.archive.upload(segment(history, time_ms, runs));
        let history = self.directory.path().join(history);
        history.join(uploaded.unwrap().name)
    }

    fn catalog(&self) -> Catalog {
        Catalog::new(self.archive.clone())
    }

    /// The index of the base, then that of each leg's end.
    fn route(&self, target: Target) -> Result<Vec<u64>, String> {
        let route = self.catalog().route(target).map_err(|it| it.to_string())?;
        let ends = route.legs.iter().map(|leg| leg.ends.shards[0].index);
        Ok(std::iter::once(route.base.taken_ms).chain(ends).collect())
    }

    fn intervals(&self) -> Vec<(u64, u64)> {
        let intervals = self.archive.window().unwrap().intervals.into_iter();
        intervals.map(|it| (it.from_ms, it.to_ms)).collect()
    }
}

/// Records the entries that it applies.
struct Recorder {
    db: Db,
    applied: Mutex<Vec<(u32, u64)>>,
}

impl Machine for Recorder {
    fn apply(
        &self,
        shard: ShardId,
        entries: Vec<CommittedEntry>,
        progress: Progress,
    ) -> Result<Vec<Vec<Bytes>>, ApplyHalt> {
        let entries = entries.iter().map(|entry| (shard.get(), entry.index));
        self.applied.lock().unwrap().extend(entries);
        let mut batch = self.db.batch();
        progress.put(&mut batch);
        self.db.write(batch)?;
        Ok(Vec::new())
    }
}

fn damage_content(path: &std::path::Path) {
    let mut file = std::fs::read(path).unwrap();
    *file.last_mut().unwrap() ^= 1;
    std::fs::write(path, file).unwrap();
}

#[test]
fn entries_that_need_lost_ones_of_another_shard_are_left_behind() {
    let it = Fixture::new();
    it.base("a", 10);
    let needy = Run {
        needs: vec![Need {
            at: 18,
            shard: 1,
            upto: 5,
        }],
        ..run(0, 9..=20, 21)
    };
    it.upload("a", 21, vec![needy, run(1, 1..=3, 4)]);
    let left_behind = || {
        let mut catalog = it.catalog();
        let route = catalog.route(Target::Latest).unwrap();
        assert_eq!(route.legs[0].ends.gap_ms, None);
        let left = catalog.left_behind(&route.legs[0], &[]).unwrap();
        left.map(|left| left.entries)
    };
    assert_eq!(left_behind(), Some(3));
    it.upload("a", 22, vec![run(1, 4..=5, 22)]);
    assert_eq!(left_behind(), None);
}

#[test]
fn a_time_outside_the_window_or_in_a_gap_is_refused_with_the_possible_times() {
    let it = Fixture::new();
    assert!(
        it.route(Target::Latest)
            .unwrap_err()
            .contains("no complete base")
    );
    it.base("a", 10);
    it.upload("a", 21, vec![run(0, 9..=20, 21)]);
    let resumed = Run {
        gap_upto: 30,
        ..run(0, 31..=40, 41)
    };
    it.upload("a", 41, vec![resumed]);
    let latest = it.catalog().route(Target::Latest).unwrap();
    let ends = &latest.legs[0].ends;
    assert_eq!((indexes(ends), ends.gap_ms), (vec![20], Some(21)));

    it.base("a", 35);
    assert_eq!(it.intervals(), [(10, 21), (35, 41)]);
    assert_eq!(it.route(Target::Time(15)), Ok(vec![10, 15]));
    assert_eq!(it.route(Target::Time(37)), Ok(vec![35, 37]));
    assert_eq!(it.route(Target::Latest), Ok(vec![35, 40]));
    let window = it.archive.window().unwrap().to_string();
    assert!(window.starts_with("from 1970-01-01T00:00:00.01Z to "));
    for (time_ms, why) in [(9, "that old"), (22, "a gap"), (42, "does not reach")] {
        let refusal = it.route(Target::Time(time_ms)).unwrap_err();
        assert!(
            refusal.contains(why) && refusal.ends_with(&window),
            "{refusal}"
        );
    }
}

#[test]
fn a_refusal_offers_no_time_after_a_deleted_segment() {
    let it = Fixture::new();
    it.base("a", 10);
    it.upload("a", 21, vec![run(0, 11..=20, 21)]);
    it.upload("a", 41, vec![run(0, 31..=40, 41)]);
    let refusal = it.route(Target::Time(33)).unwrap_err();
    assert!(
        refusal.ends_with(" to 1970-01-01T00:00:00.021Z"),
        "{refusal}"
    );
}

#[test]
fn a_search_for_recent_holes_trusts_the_markers_for_older_ones() {
    let it = Fixture::new();
    it.base("a", 10);
    let base = it.archive.bases("a").unwrap().remove(0);
    let hole = |since_ms, end| it.catalog().recent_hole(&base, since_ms, &[end]).unwrap();
    it.upload("a", HOUR, vec![run(0, 11..=20, HOUR)]);
    it.upload("a", 3 * HOUR, vec![run(0, 31..=40, 3 * HOUR)]);
    assert!(hole(0, 40).is_some() && hole(HOUR, 40).is_some());
    assert_eq!(hole(2 * HOUR, 40), None);
    assert!(hole(2 * HOUR, 41).is_some());

    let resumed = Run {
        gap_upto: 30,
        ..run(0, 31..=40, 3 * HOUR)
    };
    it.upload("a", 3 * HOUR + 1, vec![resumed]);
    assert!(hole(2 * HOUR, 40).is_some());
}

#[test]
fn a_route_finds_late_uploads_and_reads_no_later_headers() {
    let it = Fixture::new();
    it.base("a", 10);
    it.upload("a", HOUR, vec![run(0, 11..=20, HOUR)]);
    let later = it.upload("a", 9 * HOUR, vec![heartbeat(0, 20, 9 * HOUR)]);
    std::fs::write(later, "damaged").unwrap();
    let mut catalog = it.catalog();
    let route = catalog.route(Target::Time(15)).unwrap();
    assert_eq!(indexes(&route.legs[0].ends), [15]);
    assert!(catalog.damaged().is_empty());
    catalog.route(Target::Latest).unwrap();
    assert_eq!(catalog.damaged().len(), 1);
}

#[test]
fn a_promoted_history_is_restored_through_its_parent_until_it_has_a_base() {
    let it = Fixture::new();
    it.base("a", 10);
    it.upload("a", 18, vec![run(0, 11..=18, 18)]);
    let tail = Run {
        is_tentative: true,
        ..run(0, 19..=20, 0)
    };
    it.upload("a", 20, vec![tail]);
    let ends = it
        .catalog()
        .advance("a", &positions(&[10]), 10, Tails::Include);
    let fork = Fork {
        history: "a".to_owned(),
        time_ms: 25,
        ends: ends.unwrap().shards,
    };
    it.claim(2, "b", Some(fork));
    assert_eq!(it.route(Target::Latest), Ok(vec![10, 20, 20]));
    // The old primary goes on, with other entries.
    let mut late = run(0, 19..=50, 50);
    late.entries.iter_mut().for_each(|entry| entry.term = 2);
    it.upload("a", 50, vec![late]);
    it.base("a", 45);
    it.upload("b", 40, vec![run(0, 21..=40, 40)]);
    assert_eq!(it.route(Target::Time(15)), Ok(vec![10, 15]));
    assert_eq!(it.route(Target::Time(30)), Ok(vec![10, 20, 30]));

    let (mut catalog, mut terms) = (it.catalog(), Vec::new());
    let route = catalog.route(Target::Latest).unwrap();
    let (from, ends) = (&route.base.positions, &route.legs[0].ends.shards);
    let read = catalog.read("a", from, ends, &mut |_, entries| {
        terms.extend(entries.iter().map(|entry| entry.term));
        Ok(())
    });
    read.unwrap();
    assert_eq!(terms, [1; 10]);
    it.base("b", 35);
    assert_eq!(it.route(Target::Latest), Ok(vec![35, 40]));
}

#[test]
fn a_follower_reads_each_header_once_and_finds_a_segment_of_a_slow_clock() {
    let (it, time_ms) = (Fixture::new(), 2 * DAY_MS);
    let (mut catalog, mut from) = (it.catalog(), positions(&[0]));
    let mut advance = || {
        let ends = catalog.advance("a", &from, time_ms, Tails::Omit).unwrap();
        from = ends.positions();
        catalog.forget("a", &from);
        assert!(catalog.damaged().is_empty() && ends.gap_ms.is_none());
        (indexes(&ends), ends.time_ms)
    };
    assert_eq!(advance(), (vec![0], 0));
    let first = it.upload("a", time_ms, vec![run(0, 1..=3, time_ms)]);
    assert_eq!(advance(), (vec![3], time_ms));
    std::fs::write(first, "damaged").unwrap();
    assert_eq!(advance(), (vec![3], time_ms));
    it.upload("a", time_ms - DAY_MS, vec![run(0, 4..=5, 0)]);
    it.upload("a", time_ms + HOUR, vec![run(0, 6..=7, time_ms + HOUR)]);
    assert_eq!(advance(), (vec![7], time_ms + HOUR));
}

#[test]
fn replay_resumes_and_takes_an_overlapping_run_for_a_damaged_one() {
    let it = Fixture::new();
    it.upload("a", 3, vec![run(0, 1..=3, 3), run(1, 1..=3, 3)]);
    let second = it.upload("a", 6, vec![run(0, 4..=6, 6), run(1, 4..=6, 6)]);
    it.upload("a", 7, vec![run(0, 4..=7, 7), run(1, 4..=7, 7)]);
    let last = it.upload("a", 9, vec![run(0, 8..=9, 9)]);
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
    let machine = Recorder {
        db: db.clone(),
        applied: Mutex::default(),
    };
    let (mut catalog, from) = (it.catalog(), positions(&[0, 0]));
    let ends = catalog.advance("a", &from, 0, Tails::Omit).unwrap();
    let replay = |catalog: &Catalog, ends: &[End], goes_on: bool| {
        let replayed = catalog.replay("a", ends, &db, &machine, &|_| goes_on);
        replayed.map_err(|error| error.to_string())
    };
    assert!(
        replay(&catalog, &ends.shards, false)
            .unwrap_err()
            .contains("interrupted")
    );
    damage_content(&second);
    damage_content(&last);
    let refusal = replay(&catalog, &ends.shards, true).unwrap_err();
    assert!(refusal.contains("lacks entry 8 of shard 0"), "{refusal}");

    let ends = catalog.advance("a", &from, 0, Tails::Omit).unwrap();
    assert_eq!((indexes(&ends), ends.gap_ms), (vec![7, 7], Some(7)));
    replay(&catalog, &ends.shards, true).unwrap();
    let applied = machine.applied.lock().unwrap().clone();
    for shard in 0..2 {
        let own = applied.iter().filter(|it| it.0 == shard).map(|it| it.1);
        assert!(own.eq(1..=7), "{applied:?}");
        let (view, space) = db.view(ShardId::new(shard)).unwrap();
        let stored = Bodies::of(space).get(&view, BodyId::new(5, 0)).unwrap();
        assert_eq!(stored.unwrap(), body(shard, 5));
    }
    assert!(replay(&catalog, &[End::default()], true).is_err());
}

#[test]
fn pruning_goes_by_index_and_not_by_name() {
    let it = Fixture::new();
    let old = it.upload("a", 5, vec![run(0, 1..=5, 5)]);
    let misnamed = it.upload("a", 6, vec![run(0, 6..=12, 0)]);
    let damaged = it.upload("a", 7, vec![heartbeat(0, 5, 7)]);
    let new = it.upload("a", 3 * DAY_MS, vec![heartbeat(0, 5, 0)]);
    std::fs::write(&damaged, "damaged").unwrap();
    let prune = |before_ms| it.archive.prune_log("a", &positions(&[10]), before_ms);
    let left = || [&old, &misnamed, &damaged, &new].map(|path| path.exists());
    assert_eq!(prune(HOUR).unwrap().segments, 1);
    assert_eq!(left(), [false, true, true, true]);
    prune(2 * DAY_MS).unwrap();
    assert_eq!(left(), [false, true, false, true]);
    assert_eq!(it.archive.delete_log("a").unwrap().segments, 2);
    assert!(!it.directory.path().join("a/log").exists());
}

fn parts(damage: &[Damage]) -> Vec<Part> {
    damage.iter().map(|it| it.part).collect()
}

#[test]
fn a_deleted_or_truncated_segment_is_a_hole_and_its_record_is_a_gap() {
    let it = Fixture::new();
    it.base("a", 10);
    it.upload("a", 21, vec![run(0, 9..=20, 21)]);
    let middle = it.upload("a", 31, vec![run(0, 21..=30, 31)]);
    it.upload("a", 41, vec![heartbeat(0, 30, 41)]);
    let holes = |log: &mut Continuity| log.holes(&(10, positions(&[10])), None).unwrap();
    let new = || Continuity::new(it.archive.clone(), "a");
    let (mut log, whole) = (new(), std::fs::read(&middle).unwrap());
    assert!(holes(&mut log).is_empty());
    let hole = [Part::Log {
        shard: 0,
        index: 21,
    }];
    std::fs::write(&middle, &whole[..whole.len() - 1]).unwrap();
    assert_eq!(parts(&holes(&mut log)), hole);
    assert_eq!(parts(&holes(&mut new())), hole);
    std::fs::remove_file(&middle).unwrap();
    let found = holes(&mut log);
    assert_eq!(parts(&found), hole);

    assert_eq!(it.intervals(), [(10, 41)]);
    it.archive.record(&found[0]).unwrap();
    assert_eq!(it.archive.recorded("a").unwrap(), found);
    assert_eq!(it.intervals(), [(10, 21)]);
    it.base("a", 30);
    assert_eq!(it.intervals(), [(10, 21), (30, 41)]);
}

#[test]
fn misnamed_segments_and_given_up_entries_are_no_damage() {
    let (it, time_ms) = (Fixture::new(), 2 * DAY_MS);
    it.upload("a", time_ms - DAY_MS, vec![run(0, 11..=20, 0)]);
    it.upload("a", time_ms, vec![run(0, 21..=25, time_ms)]);
    let resumed = Run {
        gap_upto: 30,
        ..run(0, 31..=40, time_ms + 1)
    };
    it.upload("a", time_ms + 1, vec![resumed]);
    let mut log = Continuity::new(it.archive.clone(), "a");
    let holes = log.holes(&(time_ms, positions(&[10])), None);
    assert_eq!(holes.unwrap(), []);
    assert!(it.archive.recorded("a").unwrap().is_empty());
}

#[test]
fn verify_finds_changed_bytes_before_the_last_base() {
    let it = Fixture::new();
    it.base("a", 10);
    let segment = it.upload("a", 21, vec![run(0, 11..=20, 21)]);
    it.base("a", 20);
    it.upload("a", 31, vec![run(0, 21..=30, 31)]);
    let verify = || it.archive.verify(&|_| {}).unwrap();
    let clean = verify();
    assert!(clean.intact.len() == 2 && clean.damage.is_empty() && clean.files.is_empty());

    damage_content(&segment);
    let chunks = it.directory.path().join("a/base/20/chunks/0000");
    for chunk in std::fs::read_dir(&chunks).unwrap() {
        std::fs::write(chunk.unwrap().path(), "damaged").unwrap();
    }
    let (found, base) = (verify(), Part::Base { taken_ms: 20 });
    let hole = Part::Log {
        shard: 0,
        index: 11,
    };
    assert_eq!(parts(&found.damage), [base, hole]);
    assert_eq!((found.intact.len(), found.files.len()), (1, 1));
    let check = |name| it.archive.check_base("a", name, 20).unwrap();
    assert!(check("10").is_none() && check("20").is_some() && check("gone").is_some());

    it.archive.record(&found.damage[0]).unwrap();
    assert_eq!(it.archive.damaged_bases("a").unwrap().len(), 1);
    it.archive.prune_log("a", &positions(&[30]), 30).unwrap();
    assert!(it.archive.damaged_bases("a").unwrap().is_empty());
}

#[test]
fn a_log_may_end_before_a_new_base_but_not_before_an_old_one() {
    let (it, now_ms) = (Fixture::new(), postino_clock::now_ms());
    it.upload("a", now_ms - 3 * DAY_MS, vec![run(0, 11..=15, 0)]);
    let holes = |to_ms: u64| {
        let from = (now_ms - 3 * DAY_MS, positions(&[10]));
        let mut log = Continuity::new(it.archive.clone(), "a");
        parts(&log.holes(&from, Some(&(to_ms, positions(&[20])))).unwrap())
    };
    assert_eq!(holes(now_ms), []);
    let (shard, index) = (0, 16);
    assert_eq!(holes(now_ms - 2 * DAY_MS), [Part::Log { shard, index }]);
}

#[test]
fn verify_follows_a_fork_and_an_adoption() {
    let it = Fixture::new();
    it.base("a", 10);
    let last = it.upload("a", 21, vec![run(0, 11..=20, 21)]);
    let end = End {
        term: 1,
        index: 22,
        committed: 20,
        ..End::default()
    };
    let fork = Fork {
        history: "a".to_owned(),
        time_ms: 25,
        ends: vec![end],
    };
    it.claim(2, "b", Some(fork));
    let first = it.upload("b", 31, vec![run(0, 23..=30, 31)]);
    it.base("b", 30);
    // An adopted history begins at any index.
    it.claim(3, "c", None);
    it.upload("c", 51, vec![run(0, 46..=55, 51)]);
    it.base("c", 50);
    let damage = || parts(&it.archive.verify(&|_| {}).unwrap().damage);
    assert_eq!(damage(), []);

    for segment in [last, first] {
        std::fs::remove_file(segment).unwrap();
    }
    let holes = [11, 23].map(|index| Part::Log { shard: 0, index });
    assert_eq!(damage(), holes);
    // As pruning does, before it deletes those segments.
    std::fs::remove_dir_all(it.directory.path().join("a/base")).unwrap();
    assert_eq!(damage(), []);
}

#[test]
fn older_bases_are_checked_in_turn_until_they_may_be_pruned() {
    let it = Fixture::new();
    for index in [10, 20, 30] {
        it.base("a", index);
    }
    let oldest = it.upload("a", 21, vec![run(0, 11..=20, 21)]);
    it.upload("a", 31, vec![run(0, 21..=30, 31)]);
    let mut scrub = Scrub::new(it.archive.clone(), "a");
    assert_eq!(scrub.newest("30", 30, positions(&[30])).unwrap(), []);
    let mut round = |keep_for_ms: u64| {
        let damage = scrub.older(30, keep_for_ms).unwrap();
        (parts(&damage), scrub.checked_from_ms(30))
    };
    assert_eq!(round(u64::MAX), (vec![], 20));
    assert_eq!(round(u64::MAX), (vec![], 10));

    std::fs::remove_file(oldest).unwrap();
    std::fs::remove_dir_all(it.directory.path().join("a/base/20")).unwrap();
    let (shard, index) = (0, 11);
    assert_eq!(round(u64::MAX), (vec![Part::Base { taken_ms: 20 }], 10));
    assert_eq!(round(u64::MAX), (vec![Part::Log { shard, index }], 10));
    assert_eq!(round(0), (vec![], 30));
}
