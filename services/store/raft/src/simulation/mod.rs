//! A deterministic simulation: replicas of a shard in one thread, on virtual time, with everything
//! that is drawn coming from one seed. The same seed gives the same history, event for event.
//!
//! Real: openraft, the log and its rows, votes, group commit, the messages and their encoding, apply,
//! the database with its write-ahead log, and what a power cut leaves of it. Clients send letters
//! through the spool into a mailbox, and change what is in it; the feature level rises meanwhile.
//! The log is short, and purged as it is in production: whoever was away for some seconds gets a
//! snapshot. Now and then a new node takes the place of one that lives, or that lost its disk, or a
//! replica lets its rows go and begins anew under its id.
//!
//! Nodes adopt the arrival order of bodies at once, midway or never, and convert and reclaim between entries.
//!
//! Leaders read under leases, on clocks that drift, and are suspended or cut off meanwhile.
//!
//! Simulated: the clock, which task goes on next, the network, when a sync is made and told of, and
//! the pauses between the steps of a change of members (`members`). Snapshots travel whole (`parcel`).
//! Left out: the threads that production runs apply, snapshots and syncs in.
//!
//! A seed should take about a second, 40 s of virtual time; the tests say how long theirs took.
//!
//! A second world (`cluster`) shares the executor and the history. It runs whole nodes with several shards, and
//! checks progress.
//!
//! `tests/simulate.sh` runs more seeds, and one seed again.

mod bridge;
mod chance;
mod cluster;
mod executor;
mod faults;
mod history;
mod members;
mod parcel;
mod pulse;
mod replica;
mod runtime;
pub(crate) mod shims;
mod wire;
mod world;

pub(crate) use cluster::{Connection, Fix, lacks, mutated, sync_on};
pub(crate) use executor::is_simulated;
pub(crate) use runtime::Runtime;

use std::time::{Duration, Instant};

use history::{Broken, Event, History};
use world::{Mutant, Plan, simulate, simulate_fault};

/// Seeds that every run of the tests takes.
const SEEDS: std::ops::Range<u64> = 0..8;
/// Seeds that run twice, and must give the same history again.
const REPEATED_SEEDS: std::ops::Range<u64> = 0..3;
/// Seeds with which a mutant must be found.
const MUTANT_SEEDS: std::ops::Range<u64> = 0..40;

const PLAN: Plan = Plan {
    nodes: 3,
    length: Duration::from_secs(40),
    mutant: None,
};

/// A number in an environment variable.
fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().expect("a number"))
}

fn sound(seed: u64, plan: Plan) -> History {
    let history = simulate(seed, plan);
    let broken = history.check();
    assert!(
        broken.is_empty(),
        "seed {seed} of {} nodes (tests/simulate.sh --seed {seed}): {broken:#?}",
        plan.nodes
    );
    history
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn no_seed_breaks_a_promise() {
    let seeds = match (number("POSTINO_SEED"), number("POSTINO_SEEDS")) {
        (Some(seed), _) => seed..seed + 1,
        (None, Some(count)) => 0..count,
        (None, None) => SEEDS,
    };
    let (mut told, mut read, mut crashed) = (0, 0, 0);
    let (mut installed, mut replaced, mut renewed) = (0, 0, 0);
    let (mut letters, mut changed, mut raised) = (0, 0, 0);
    let (mut leased, mut suspended) = (0, 0);
    let mut previous = None;
    let began = Instant::now();
    for seed in seeds.clone() {
        let nodes = if seed % 4 == 3 { 5 } else { 3 };
        let plan = Plan { nodes, ..PLAN };
        let history = sound(seed, plan);
        if REPEATED_SEEDS.contains(&seed) {
            assert_eq!(history.difference(&sound(seed, plan)), None, "seed {seed}");
        }
        if let Some(previous) = &previous {
            assert_ne!(history.difference(previous), None, "seed {seed}");
        }
        told += history.count(|event| matches!(event, Event::Acknowledged { .. }));
        read += history.count(|event| matches!(event, Event::Read { .. }));
        leased += history.count(|event| matches!(event, Event::Leased));
        suspended += history.count(|event| matches!(event, Event::Suspended));
        crashed += history.count(|event| matches!(event, Event::Crashed { .. }));
        installed += history.count(|event| matches!(event, Event::Installed { .. }));
        replaced += history.count(|event| matches!(event, Event::Replaced { .. }));
        renewed += history.count(|event| matches!(event, Event::BegunAnew { .. }));
        letters += history.count(|event| matches!(event, Event::Accepted { .. }));
        changed += history.count(|event| matches!(event, Event::Changed { .. }));
        raised += history.count(|event| matches!(event, Event::Raised));
        previous = Some(history);
    }
    println!(
        "seeds {seeds:?} in {:?}: {told} commands, {letters} letters, {changed} changes, \
         {read} reads ({leased} under a lease), {suspended} suspensions, \
         {crashed} crashes, {installed} snapshots, {replaced} nodes replaced, \
         {renewed} replicas begun anew, {raised} shards raised to the highest level",
        began.elapsed()
    );
    // A simulation in which nothing happens proves nothing.
    assert!(told > 20 && read > 20 && crashed > 0 && letters > 0 && changed > 0);
    // One seed alone need not have everything.
    let rare = [leased, suspended, installed, replaced, renewed, raised];
    assert!(seeds.end - seeds.start == 1 || !rare.contains(&0));
}

/// Whether some seed shows that one of these promises is broken.
fn found(mutant: Mutant, promises: &[Broken]) -> bool {
    // A seed that is known to find the mutant comes first, since each takes seconds.
    let known = match mutant {
        Mutant::ForgottenVote => 46,
        Mutant::OldIdentity => 3,
        Mutant::StoppedClock => 2,
        Mutant::UnaskedReads => 1,
        _ => 0,
    };
    // After a change of timing, `POSTINO_SEEDS` widens the search for a new known seed.
    let seeds = number("POSTINO_SEEDS").map_or(MUTANT_SEEDS, |count| 0..count);
    let others = seeds.filter(|seed| *seed != known);
    std::iter::once(known).chain(others).any(|seed| {
        println!("seed {seed}");
        let plan = Plan {
            mutant: Some(mutant),
            ..PLAN
        };
        let broken = simulate_fault(seed, plan).check();
        promises.iter().any(|promise| broken.contains_key(promise))
    })
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_log_that_is_not_synced_is_found() {
    let lost = [Broken::OnceAndKept, Broken::SameEntries, Broken::OneVote];
    assert!(found(Mutant::UnsyncedLog, &lost));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_vote_that_is_forgotten_is_found() {
    assert!(found(
        Mutant::ForgottenVote,
        &[Broken::OneVote, Broken::OneLeader]
    ));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_read_that_asks_nobody_is_found() {
    assert!(found(Mutant::UnaskedReads, &[Broken::FreshReads]));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_lease_that_outlasts_a_suspension_is_found() {
    assert!(found(Mutant::StoppedClock, &[Broken::FreshReads]));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn an_apply_that_looks_around_is_found() {
    assert!(found(Mutant::ImpureApply, &[Broken::SameState]));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_snapshot_that_misses_what_was_applied_last_is_found() {
    assert!(found(Mutant::ShortSnapshots, &[Broken::SameState]));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_purge_of_what_others_need_is_found() {
    assert!(found(Mutant::UnsentSnapshots, &[Broken::Alive]));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn an_empty_disk_under_an_old_id_is_found() {
    let lost = [
        Broken::OnceAndKept,
        Broken::SameEntries,
        Broken::OneVote,
        Broken::OneLeader,
    ];
    assert!(found(Mutant::OldIdentity, &lost));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_replica_that_begins_anew_and_votes_at_once_is_found() {
    let lost = [Broken::OnceAndKept, Broken::SameEntries, Broken::FreshReads];
    assert!(found(Mutant::ForgottenPlace, &lost));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_letter_that_is_lost_from_the_spool_is_found() {
    assert!(found(Mutant::LostLetters, &[Broken::LettersKept]));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_letter_that_is_filed_twice_is_found() {
    assert!(found(Mutant::ForgottenFilings, &[Broken::LettersKept]));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_uid_that_is_given_twice_is_found() {
    assert!(found(Mutant::ReusedUids, &[Broken::RisingUids]));
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs an optimised build")]
fn a_mod_sequence_that_is_given_twice_is_found() {
    assert!(found(Mutant::ReusedModSeqs, &[Broken::RisingModSeqs]));
}
