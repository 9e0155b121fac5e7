//! Where the shards end.

use std::collections::BTreeSet;

use postino_store_raft::Mark;

use super::{entry, heartbeat, indexes, positions, run};
use crate::log::chain::Runs;
use crate::log::ends::{Aim, Start, ends};
use crate::log::header::{Header, RunHeader};
use crate::log::layout::SegmentFile;
use crate::log::{Ends, Need, Run, Stalled, Tails, schedule};

const LATEST: Aim = Aim::Furthest(Tails::Include);
const DAY: u64 = 86_400_000;

/// A segment's time and runs.
type Upload = (u64, Vec<Run>);

fn archive(segments: &[Upload]) -> Runs {
    let mut all = Runs::default();
    for (number, (time_ms, runs)) in segments.iter().enumerate() {
        let file = SegmentFile {
            time_ms: *time_ms,
            name: number.to_string(),
            size: 1,
        };
        let header = Header {
            runs: runs.iter().map(RunHeader::of).collect(),
            ..Header::default()
        };
        all.add(file, header);
    }
    all
}

fn cut(runs: &Runs, from: &[u64], aim: Aim) -> Ends {
    let (positions, damaged) = (positions(from), BTreeSet::new());
    let start = Start {
        positions: &positions,
        time_ms: 0,
        fork: None,
        damaged: &damaged,
        now_ms: DAY / 2,
    };
    ends(runs, start, aim)
}

fn needing(mut run: Run, at: u64, shard: u32, upto: u64) -> Run {
    run.needs.push(Need { at, shard, upto });
    run
}

/// A tail after entry 2, with entries of these terms.
fn tail(terms: &[u64]) -> Run {
    let entries = (3..).zip(terms);
    let entries = entries.map(|(index, term)| entry(*term, index, index, b"", b""));
    Run {
        entries: entries.collect(),
        is_tentative: true,
        ..heartbeat(0, 2, 0)
    }
}

#[test]
fn a_time_is_extended_until_the_needs_hold() {
    let runs = vec![
        needing(run(0, 1..=9, 20), 2, 1, 5),
        needing(run(1, 1..=9, 20), 5, 2, 7),
        run(2, 1..=9, 20),
    ];
    let runs = archive(&[(20, runs)]);
    assert_eq!(indexes(&cut(&runs, &[0; 3], Aim::Time(1))), [1, 1, 1]);
    assert_eq!(indexes(&cut(&runs, &[0; 3], Aim::Time(3))), [3, 5, 7]);
}

#[test]
fn a_stalled_shard_is_named_and_the_others_go_on() {
    let first = (5, vec![run(0, 1..=4, 5), run(1, 1..=4, 5)]);
    let runs = archive(&[first, (90_000, vec![run(0, 5..=9, 90_000)])]);
    let (shard, reach_ms) = (1, 5);
    for aim in [LATEST, Aim::Time(60_000)] {
        let ends = cut(&runs, &[0; 2], aim);
        assert_eq!((indexes(&ends), ends.gap_ms), (vec![9, 4], None));
        assert_eq!(ends.stalled, [Stalled { shard, reach_ms }]);
    }
}

#[test]
fn a_hole_is_a_gap_and_stops_the_shards_that_need_it() {
    let later = vec![run(0, 7..=9, 20), needing(run(1, 1..=9, 20), 8, 0, 6)];
    let runs = archive(&[(5, vec![run(0, 1..=4, 5)]), (20, later)]);
    let ends = cut(&runs, &[0; 2], LATEST);
    assert_eq!((indexes(&ends), ends.gap_ms), (vec![4, 7], Some(5)));
    assert_eq!(cut(&runs, &[0; 2], Aim::Time(5)).gap_ms, None);
    assert_eq!(cut(&runs, &[0; 2], Aim::Time(6)).gap_ms, Some(5));
    assert_eq!(indexes(&cut(&runs, &[6, 6], LATEST)), [9, 9]);
}

#[test]
fn a_run_of_another_log_does_not_continue_the_chain() {
    let mut other = run(0, 5..=9, 20);
    other.before.stamp_ms = 3;
    let runs = archive(&[(5, vec![run(0, 1..=4, 5)]), (20, vec![other])]);
    let ends = cut(&runs, &[0], LATEST);
    assert_eq!((indexes(&ends), ends.gap_ms), (vec![4], Some(5)));
}

#[test]
fn a_wrong_clock_neither_hides_entries_nor_adds_later_ones() {
    let stamped = |index, stamp_ms, reach_ms| Run {
        entries: vec![entry(1, index, stamp_ms, b"", b"")],
        ..run(0, index..=index, reach_ms)
    };
    let mut after = heartbeat(0, 3, 30);
    after.before.stamp_ms = DAY;
    let start = (2, vec![run(0, 1..=2, 2)]);
    let ahead = [start, (DAY, vec![stamped(3, DAY, 0)]), (30, vec![after])];
    assert_eq!(indexes(&cut(&archive(&ahead), &[0], Aim::Time(30))), [3]);
    assert_eq!(cut(&archive(&ahead[..2]), &[0], LATEST).time_ms, 2);

    let behind = [(50, vec![run(0, 1..=2, 50)]), (60, vec![stamped(3, 1, 60)])];
    assert_eq!(indexes(&cut(&archive(&behind), &[0], Aim::Time(40))), [2]);
}

#[test]
fn an_added_shard_starts_empty() {
    let added = Run {
        entries: vec![entry(1, 1, 40, b"", b"")],
        ..run(1, 1..=1, 50)
    };
    let runs = archive(&[(50, vec![run(0, 1..=2, 50), added])]);
    assert_eq!(indexes(&cut(&runs, &[0], Aim::Time(30))), [2]);
    assert_eq!(indexes(&cut(&runs, &[0], Aim::Time(45))), [2, 1]);
}

#[test]
fn the_newest_tail_counts_unless_it_is_contradicted_or_vetoed() {
    let end = |mut runs: Vec<Run>, aim| {
        runs.push(run(0, 1..=2, 2));
        let ends = cut(&archive(&[(9, runs)]), &[0], aim);
        (ends.shards[0].term, ends.shards[0].index)
    };
    let resigned = |resigned_term| Run {
        resigned_term,
        ..heartbeat(0, 2, 0)
    };
    assert_eq!(end(vec![tail(&[1, 1])], Aim::Furthest(Tails::Omit)), (1, 2));
    assert_eq!(end(vec![tail(&[1, 1])], Aim::Time(9)), (1, 2));
    assert_eq!(end(vec![tail(&[1]), tail(&[1, 1])], LATEST), (1, 4));
    assert_eq!(end(vec![tail(&[2]), tail(&[1, 1])], LATEST), (2, 3));
    let committed = Run {
        is_tentative: false,
        ..tail(&[2])
    };
    assert_eq!(end(vec![committed, tail(&[1, 1])], LATEST), (2, 3));
    assert_eq!(end(vec![tail(&[1, 1]), resigned(1)], LATEST), (1, 2));
    // The first leader may have acknowledged entry 3.
    assert_eq!(end(vec![tail(&[1, 2]), resigned(2)], LATEST), (1, 3));
    assert_eq!(end(vec![tail(&[1, 2]), resigned(1)], LATEST), (2, 4));
    assert_eq!(end(vec![needing(tail(&[1, 1]), 4, 1, 1)], LATEST), (1, 3));
}

/// A linear congruential generator.
struct Chance(u64);

impl Chance {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.0 >> 33) % limit
    }
}

struct Logged {
    mark: Mark,
    true_ms: u64,
    need: Option<Need>,
}

const SHARDS: usize = 3;
const DURATION: u64 = 120;

/// The true logs, and overlapping segments. With `has_faults`, clocks jump and segments are lost.
fn simulate(chance: &mut Chance, has_faults: bool) -> (Vec<Vec<Logged>>, Vec<Upload>) {
    let mut logs: Vec<Vec<Logged>> = (0..SHARDS).map(|_| Vec::new()).collect();
    let (mut uploaded, mut segments) = ([0_u64; SHARDS], Vec::new());
    for now in 1..=DURATION {
        let [shard, other] = [0; 2].map(|_| chance.below(SHARDS as u64) as usize);
        let index = logs[shard].len() as u64 + 1;
        let stamp_ms = match chance.below(8) {
            0 if has_faults => now + DAY,
            1 if has_faults => now.div_ceil(2),
            _ => now,
        };
        let (term, need) = (
            1,
            Need {
                at: index,
                shard: other as u32,
                upto: uploaded[other],
            },
        );
        logs[shard].push(Logged {
            mark: Mark {
                term,
                index,
                stamp_ms,
            },
            true_ms: now,
            need: (chance.below(3) == 0).then_some(need),
        });
        let mut runs = Vec::new();
        for (shard, log) in logs.iter().enumerate() {
            if chance.below(6) > 0 && now < DURATION {
                continue;
            }
            let after = uploaded[shard].saturating_sub(chance.below(3)) as usize;
            let entries = log[after..].iter().map(|it| it.mark);
            runs.push(Run {
                shard: shard as u32,
                before: log[..after].last().map_or(Mark::default(), |it| it.mark),
                entries: entries
                    .map(|it| entry(1, it.index, it.stamp_ms, b"", b""))
                    .collect(),
                reach_ms: now,
                needs: log[after..].iter().filter_map(|it| it.need).collect(),
                ..Run::default()
            });
            uploaded[shard] = log.len() as u64;
        }
        if !has_faults || chance.below(40) > 0 {
            segments.push((now, runs));
        }
    }
    (logs, segments)
}

/// The last entry of a shard up to which every entry is in some run.
fn available(segments: &[Upload], shard: usize) -> u64 {
    let runs = segments.iter().flat_map(|(_, runs)| runs);
    let runs = runs.filter(|run| run.shard as usize == shard);
    let all: BTreeSet<u64> = runs
        .flat_map(|run| &run.entries)
        .map(|it| it.index)
        .collect();
    (1..).take_while(|index| all.contains(index)).count() as u64
}

fn assert_is_read_once(runs: &Runs, ends: &Ends, seed: u64) {
    let pieces = schedule::pieces(runs, &positions(&[]), &ends.shards, &BTreeSet::new());
    let mut reached = vec![0_u64; SHARDS];
    for step in schedule::steps(pieces.unwrap()) {
        for piece in step.pieces {
            let index = &mut reached[piece.run.header.shard as usize];
            assert_eq!(
                std::mem::replace(index, piece.upto),
                piece.after,
                "seed {seed}"
            );
            assert_eq!(*piece.run.segment, *step.segment, "seed {seed}");
        }
    }
    assert_eq!(reached, indexes(ends), "seed {seed}");
}

#[test]
fn random_archives_have_closed_ends_that_lose_nothing_needlessly() {
    for seed in 0..200 {
        let (mut chance, has_faults) = (Chance(seed), seed % 2 == 1);
        let (logs, segments) = simulate(&mut chance, has_faults);
        let runs = archive(&segments);
        let is_met = |logged: &Logged, ends: &[u64]| {
            (logged.need).is_none_or(|need| need.upto <= ends[need.shard as usize])
        };
        let checked = |aim| {
            let ends = cut(&runs, &[0; SHARDS], aim);
            let indexes = indexes(&ends);
            for (shard, log) in logs.iter().enumerate() {
                assert!(indexes[shard] <= available(&segments, shard), "seed {seed}");
                let kept = &log[..indexes[shard] as usize];
                assert!(kept.iter().all(|it| is_met(it, &indexes)), "seed {seed}");
            }
            assert_is_read_once(&runs, &ends, seed);
            (ends, indexes)
        };
        let (_, furthest) = checked(LATEST);
        for (shard, log) in logs.iter().enumerate() {
            let is_whole = furthest[shard] == available(&segments, shard);
            assert!(
                is_whole || !is_met(&log[furthest[shard] as usize], &furthest),
                "seed {seed}"
            );
        }
        let mut earlier = vec![0; SHARDS];
        for time_ms in (1..=DURATION).step_by(7) {
            let (ends, indexes) = checked(Aim::Time(time_ms));
            for (shard, log) in logs.iter().enumerate() {
                let (index, limit) = (indexes[shard], furthest[shard]);
                assert!((earlier[shard]..=limit).contains(&index), "seed {seed}");
                let is_due = |it: &Logged| it.true_ms.max(it.mark.stamp_ms) <= time_ms;
                let due = log.iter().rposition(is_due).map_or(0, |it| it as u64 + 1);
                assert!(index >= due.min(limit), "seed {seed}");
                assert!(has_faults || index == due, "seed {seed}");
            }
            assert!(has_faults || ends.stalled.is_empty() && ends.gap_ms.is_none());
            earlier = indexes;
        }
    }
}
