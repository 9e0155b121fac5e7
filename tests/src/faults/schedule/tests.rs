use super::timing::{LONGEST, REPAIR, least};
use super::*;

const STORES: usize = 3;

fn long(seed: u64, kinds: &[Kind]) -> Vec<Step> {
    plan(
        seed,
        Duration::from_secs(3600),
        STORES,
        kinds,
        Pace::default(),
    )
}

#[test]
fn a_seed_makes_the_same_faults_again_and_another_others() {
    let kinds = Kind::value_variants();
    let steps = long(7, kinds);
    assert_eq!(steps, long(7, kinds));
    assert_ne!(steps, long(8, kinds));
    let total: Duration = steps.iter().map(Step::duration).sum();
    let length = Duration::from_secs(3600);
    assert!(total <= length && total > length - (2 * LONGEST + REPAIR));
    assert_eq!(long(7, &[]), []);
}

#[test]
fn each_kind_comes_as_often_as_another_and_no_other_comes() {
    let some = [Kind::Cut, Kind::Clock, Kind::Kill];
    for kinds in [Kind::value_variants(), &some] {
        let mut steps = long(7, kinds);
        let is_asked_for = |fault: Fault| kinds.contains(&fault.kind());
        assert!(steps.iter().flat_map(Step::faults).all(is_asked_for));
        steps.iter_mut().for_each(|step| step.second = None);
        let each = |kind: &Kind| if *kind == Kind::Frozen { 4 } else { 1 };
        for (wanted, count) in count(Kind::value_variants(), &steps) {
            let turns = steps.len() / kinds.iter().map(each).sum::<usize>();
            let expected = match kinds.contains(&wanted) {
                true => turns * each(&wanted)..=(turns + 1) * each(&wanted),
                false => 0..=0,
            };
            assert!(expected.contains(&count), "{wanted:?}: {count}");
        }
    }
}

#[test]
fn the_first_half_of_a_minute_has_each_brief_kind_whatever_the_seed() {
    let (kinds, half) = (
        &Kind::value_variants()[..=Kind::Full as usize],
        Duration::from_secs(30),
    );
    for seed in 0..1000 {
        let mut elapsed = Duration::ZERO;
        let mut early = Vec::new();
        for step in plan(seed, 2 * half, STORES, kinds, Pace::default()) {
            let [quiet, lasting] = least(step.fault);
            assert!(step.after >= quiet && step.lasting >= lasting, "{step:?}");
            if elapsed + step.after < half {
                early.push(step);
            }
            elapsed += step.after + step.lasting;
        }
        let counts = count(kinds, &early);
        let rarest = counts.values().min();
        assert!(rarest > Some(&0), "{seed}: {counts:?}");
    }
}

#[test]
fn victims_are_there_and_every_way_between_stores_is_hit() {
    let steps: Vec<Step> = many().collect();
    let is_there = |number| (1..=STORES).contains(&number);
    let mut hit = std::collections::BTreeSet::new();
    for step in &steps {
        match step.fault {
            Fault::Kill(Victim::Store(store))
            | Fault::Terminate(Victim::Store(store))
            | Fault::Stop(Victim::Store(store))
            | Fault::Clock(Victim::Store(store), _)
            | Fault::Deaf(store)
            | Fault::Mute(store) => assert!(is_there(store), "{step:?}"),
            Fault::Cut(ways) => {
                for (from, to) in (1..=STORES).flat_map(|a| (1..=STORES).map(move |b| (a, b))) {
                    if from != to && ways.has(from, to) {
                        hit.insert((from, to));
                    }
                }
            }
            _ => {}
        }
    }
    assert_eq!(hit.len(), STORES * (STORES - 1));
    let cuts = steps.iter().any(|s| s.fault == Fault::Kill(Victim::Stores));
    assert!(cuts, "no power cut");
}

fn many() -> impl Iterator<Item = Step> {
    (0..200).flat_map(|seed| long(seed, Kind::value_variants()))
}

#[test]
fn half_an_hour_has_each_kind_alone_for_over_20_seconds_and_then_pairs() {
    let (kinds, length) = (Kind::value_variants(), Duration::from_secs(1800));
    for seed in 0..200 {
        let steps = plan(seed, length, STORES, kinds, Pace::default());
        let (first, later) = steps.split_at(kinds.len() + 3);
        assert!(count(kinds, first).values().all(|count| *count > 0));
        let is_watched = |step: &Step| step.second.is_none() && step.lasting.as_secs() > 20;
        assert!(first.iter().all(is_watched), "{seed}");
        assert!(later.iter().any(|step| step.second.is_some()), "{seed}");
    }
    let seconds = many().filter_map(|step| step.second).map(|it| it.lasting);
    let longest = many().map(|step| step.lasting).chain(seconds).max();
    assert_eq!(longest, Some(Duration::from_secs(60)));
}

#[test]
fn the_needed_length_has_each_kind() {
    let all = Kind::value_variants();
    let paces = [None, Some(Duration::from_secs(25))].into_iter();
    let paces = paces.flat_map(|fixed| [false, true].map(|pairs| Pace { fixed, pairs }));
    for (seed, pace) in (0..200).zip(paces.cycle()) {
        for kinds in all.chunks(1).chain(all.chunks(5)).chain([all]) {
            let steps = plan(seed, needed(kinds, pace), STORES, kinds, pace);
            let counts = count(kinds, &steps);
            assert!(
                counts.values().all(|count| *count > 0),
                "{seed}: {counts:?}"
            );
        }
    }
}

#[test]
fn a_fixed_length_gives_one_fault_of_that_length() {
    let fixed = Duration::from_secs(25);
    let pace = Pace {
        fixed: Some(fixed),
        pairs: false,
    };
    for kind in [Kind::Hung, Kind::OldVolume] {
        let steps = plan(1, needed(&[kind], pace), STORES, &[kind], pace);
        let steps: Vec<_> = steps.iter().map(|it| (it.lasting, it.second)).collect();
        assert_eq!(steps, [(fixed, None)]);
    }
}

#[test]
fn two_faults_overlap_and_leave_a_copy_and_a_process_of_each_role() {
    let mut without_quorum = 0;
    for step in many() {
        let Some(second) = step.second else { continue };
        assert!(second.after < step.lasting, "{step:?}");
        let faults = [step.fault, second.fault];
        let stores = faults.map(|fault| fault.impaired(STORES));
        let on_stores = stores.iter().filter(|it| !it.is_empty()).count();
        without_quorum += usize::from(on_stores == 2 && stores[0] != stores[1]);
        let destroys = |fault: &Fault| matches!(fault, Fault::Corrupt(_) | Fault::OldVolume(..));
        assert!(!faults.iter().any(destroys) || on_stores == 1, "{step:?}");
        let processes = faults.map(|fault| fault.processes(STORES)).concat();
        for role in STATELESS {
            let hit = processes
                .iter()
                .filter(|name| role.contains(&name.as_str()));
            assert!(hit.count() <= 1, "{step:?}");
        }
    }
    assert!(without_quorum > 0);
}

#[test]
fn faults_that_would_undo_each_other_do_not_overlap() {
    use Fault::*;
    for (one, other, expected) in [
        (Hung(1), Kill(Victim::Store(2)), true),
        (Hung(1), Port(1), true),
        (Corrupt(1), Frozen("queue-1"), true),
        (Hung(1), Kill(Victim::Store(1)), false),
        (Hung(1), Eio(1), false),
        (Hung(3), Full(Left::Half), false),
        (Hung(1), Kill(Victim::Stores), false),
        (Deaf(1), Mute(2), false),
        (Readers(Speed::Stopped), Corrupt(1), true),
        (Receivers(Speed::Slow), Receivers(Speed::Stopped), false),
        (Cut(Ways::From(1)), Stall(Ways::To(2)), false),
        (Corrupt(1), OldVolume(2, None), false),
        (OldVolume(1, None), Port(2), false),
        (Frozen("access-2"), Kill(Victim::Process("access-1")), false),
    ] {
        let both = [
            one.may_overlap(other, STORES),
            other.may_overlap(one, STORES),
        ];
        assert_eq!(both, [expected; 2], "{one:?} and {other:?}");
    }
}
