//! The order and duration of a run's faults.

use std::time::Duration;

use fastrand::Rng;

use super::{Kind, QUIET, STATELESS, Second, Step, lasting, step, turn};

/// The longest brief fault.
const BRIEF: Duration = Duration::from_secs(6);
/// The longest fault.
pub(super) const LONGEST: Duration = Duration::from_secs(60);
/// A run is at least this many times as long as its longest fault.
const SHARE: u32 = 30;
/// The time that is planned for the repair of a damaged store.
pub(super) const REPAIR: Duration = Duration::from_secs(30);
/// The quiet time before a fault of a fixed length.
const SETTLE: Duration = Duration::from_secs(4);
/// Draws for a second fault. The kinds may allow none.
const DRAWS: usize = 20;

/// Options that replace drawn values.
#[derive(Debug, Clone, Copy, Default)]
pub struct Pace {
    /// The duration of every fault.
    pub fixed: Option<Duration>,
    /// Whether every fault overlaps a second one.
    pub pairs: bool,
}

impl Step {
    /// The time that is planned for it.
    pub(super) fn duration(&self) -> Duration {
        let second = self.second.map(|second| second.after + second.lasting);
        let repairs = self.faults().filter(|fault| fault.kind().destroys());
        self.after + self.lasting.max(second.unwrap_or_default()) + REPAIR * repairs.count() as u32
    }
}

/// The length of a run that has a fault of each kind.
pub fn needed(kinds: &[Kind], pace: Pace) -> Duration {
    let minute = Duration::from_secs(60);
    let is_quick = |kind: &Kind| *kind <= Kind::Full;
    if pace.fixed.is_none() && !pace.pairs && kinds.iter().all(is_quick) {
        return minute;
    }
    let lasting = pace.fixed.unwrap_or(BRIEF);
    let each = SETTLE + if pace.pairs { lasting * 3 / 2 } else { lasting };
    let time = |kind: &Kind| match kind {
        Kind::Frozen => each * STATELESS.len() as u32,
        _ if kind.destroys() => each + REPAIR,
        _ => each,
    };
    let total: Duration = kinds.iter().map(time).sum();
    match pace.fixed {
        Some(_) => total,
        None => total.max(minute),
    }
}

/// The faults of a run of this length. Kinds come in turn, shuffled each time.
///
/// In a short run faults are brief and single. Its first turn takes half of the run at most, so that a
/// minute has all kinds, although to undo them takes time, too. In a long run the first turn has
/// single faults of medium length. Later faults have any length, and every other one has a second.
pub fn plan(seed: u64, length: Duration, stores: usize, kinds: &[Kind], pace: Pace) -> Vec<Step> {
    let mut random = Rng::with_seed(seed);
    let longest = Some((length / SHARE).min(LONGEST)).filter(|longest| *longest > BRIEF);
    let has_all_kinds = length >= needed(kinds, pace);
    let (mut steps, mut elapsed) = (Vec::new(), Duration::ZERO);
    while !kinds.is_empty() {
        let (mut turn, is_first) = (turn(&mut random, stores, kinds), steps.is_empty());
        if is_first && longest.is_none() {
            shorten(&mut turn, length / 2);
        }
        for mut step in turn {
            let mut has_second = pace.pairs;
            if let Some(fixed) = pace.fixed {
                (step.after, step.lasting) = (SETTLE, fixed);
            } else if let Some(longest) = longest {
                step.lasting = match is_first {
                    true => longest.mul_f64(0.37 + random.f64() * 0.2),
                    false => any_length(&mut random, step.lasting, longest),
                };
                has_second |= !is_first && steps.len().is_multiple_of(2);
            }
            if has_second {
                step.second = second(&mut random, &step, stores, kinds);
            }
            elapsed += step.duration();
            if elapsed > length && !(is_first && has_all_kinds) {
                return steps;
            }
            steps.push(step);
        }
    }
    steps
}

fn any_length(random: &mut Rng, brief: Duration, longest: Duration) -> Duration {
    match random.u32(..4) {
        0 => brief,
        1 => longest,
        _ => longest.mul_f64(0.2 + random.f64() * 0.8),
    }
}

/// It begins in the first half of the step's fault, and lasts at least half as long.
fn second(random: &mut Rng, first: &Step, stores: usize, kinds: &[Kind]) -> Option<Second> {
    let draw = |_| {
        let kind = kinds[random.usize(..kinds.len())];
        step(random, kind, stores).fault
    };
    let mut faults = (0..DRAWS).map(draw);
    let fault = faults.find(|fault| fault.may_overlap(first.fault, stores))?;
    Some(Second {
        after: first.lasting.mul_f64(random.f64() / 2.0),
        fault,
        lasting: first.lasting.mul_f64(0.5 + random.f64() / 2.0),
    })
}

/// Has steps take no more than this time, as far as each fault can still be noticed.
fn shorten(steps: &mut [Step], within: Duration) {
    let needed: Duration = steps.iter().flat_map(|step| least(step.fault)).sum();
    let drawn: Duration = steps.iter().map(|step| step.after + step.lasting).sum();
    let (spare, wanted) = (within.saturating_sub(needed), drawn.saturating_sub(needed));
    if wanted <= spare {
        return;
    }
    let share = spare.div_duration_f64(wanted);
    for step in steps {
        let [quiet, lasting] = least(step.fault);
        step.after = quiet + (step.after - quiet).mul_f64(share);
        step.lasting = lasting + (step.lasting - lasting).mul_f64(share);
    }
}

/// The shortest quiet time before a fault, and the shortest time that it lasts.
pub(super) fn least(fault: super::Fault) -> [Duration; 2] {
    [QUIET, lasting(fault.kind())].map(|range| Duration::from_millis(range.start))
}
