//! Which nodes should not lead: verdicts with hysteresis. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use postino_proto::cluster::v1::NodeHealth;

/// How long a fault must last before it counts. Vitals cross each other when a link comes up.
pub(super) const ONSET: Duration = Duration::from_millis(750);
/// How long a node must be healthy again before it gets leadership back.
const RECOVERY: Duration = Duration::from_secs(10);

/// How suitable a node is as a leader. Better ones are less.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fitness {
    Fit,
    /// It was sick lately. It leads only in place of a sick node.
    Recovering,
    /// It gives its leadership away.
    Sick,
}

/// The history of each node that is or was sick.
#[derive(Default)]
pub(super) struct Demotions {
    /// Since when each node's verdict is bad.
    suspected: BTreeMap<u64, Duration>,
    /// When each node was last demoted.
    demoted: BTreeMap<u64, Duration>,
    now: Duration,
}

fn demotes(health: NodeHealth) -> bool {
    use NodeHealth::{Down, LinkDown, Unspecified, Up};
    !matches!(health, Unspecified | Up | Down | LinkDown)
}

/// Whether load or the network can give all nodes this health, sooner or later.
fn may_be_shared(health: NodeHealth) -> bool {
    use NodeHealth::{SlowDisk, Stalled, Unreachable};
    matches!(health, SlowDisk | Stalled | Unreachable)
}

impl Demotions {
    pub(super) fn update(&mut self, healths: &BTreeMap<u64, NodeHealth>, now: Duration) {
        let bad = healths.iter().filter(|(_, health)| demotes(**health));
        let since = |id: u64| (id, self.suspected.get(&id).copied().unwrap_or(now));
        self.suspected = bad.map(|(id, _)| since(*id)).collect();
        self.now = now;
        self.demoted.retain(|_, at| now < *at + RECOVERY);
        let running = healths.values().filter(|it| **it != NodeHealth::Down);
        let running = running.count();
        let has_heir = self.suspected.len() < running;
        let shared = healths.values().filter(|it| may_be_shared(**it)).count();
        // When most disks are slow, moving leaders helps nobody.
        let counts =
            |health: NodeHealth| has_heir && !(may_be_shared(health) && shared * 2 > running);
        for (id, health) in healths {
            match self.suspected.get(id) {
                Some(_) if !counts(*health) => _ = self.demoted.remove(id),
                Some(since) if now >= *since + ONSET => _ = self.demoted.insert(*id, now),
                _ => {}
            }
        }
    }

    pub(super) fn fitness(&self, node: u64) -> Fitness {
        match self.demoted.get(&node) {
            None => Fitness::Fit,
            Some(at) if *at == self.now => Fitness::Sick,
            Some(_) => Fitness::Recovering,
        }
    }
}

#[cfg(test)]
mod tests {
    use Fitness::{Fit, Recovering, Sick};
    use NodeHealth::{Down, LinkDown, SlowDisk, Up};

    use super::*;

    fn at(demotions: &mut Demotions, ms: u64, healths: [NodeHealth; 3]) -> [Fitness; 3] {
        demotions.update(&(1..).zip(healths).collect(), Duration::from_millis(ms));
        [1, 2, 3].map(|node| demotions.fitness(node))
    }

    #[test]
    fn a_lasting_fault_demotes_until_the_node_has_recovered() {
        let state = &mut Demotions::default();
        assert_eq!(at(state, 0, [SlowDisk, Up, Up]), [Fit; 3]);
        assert_eq!(at(state, 400, [Up, Up, Up]), [Fit; 3]);
        assert_eq!(at(state, 800, [SlowDisk, Up, Up]), [Fit; 3]);
        assert_eq!(at(state, 1600, [SlowDisk, Up, Up]), [Sick, Fit, Fit]);
        assert_eq!(at(state, 2000, [Up, SlowDisk, Up]), [Recovering, Fit, Fit]);
        assert_eq!(
            at(state, 11_000, [Up, SlowDisk, Up]),
            [Recovering, Sick, Fit]
        );
        assert_eq!(at(state, 11_600, [Up, SlowDisk, Down]), [Fit, Sick, Fit]);
    }

    #[test]
    fn a_lesser_fault_elsewhere_does_not_keep_a_broken_node_in_the_lead() {
        let state = &mut Demotions::default();
        let healths = [NodeHealth::ClientsCutOff, NodeHealth::ReadErrors, Up];
        at(state, 0, healths);
        assert_eq!(at(state, 800, healths), [Sick, Sick, Fit]);
    }

    /// As when the link between two machines breaks that each run all roles.
    #[test]
    fn leadership_goes_to_the_one_node_that_all_clients_reach() {
        let (state, cut) = (&mut Demotions::default(), NodeHealth::ClientsCutOff);
        at(state, 0, [cut, cut, Up]);
        assert_eq!(at(state, 800, [cut, cut, Up]), [Sick, Sick, Fit]);
        assert_eq!(at(state, 1200, [cut; 3]), [Fit; 3]);
    }

    #[test]
    fn a_majority_is_never_demoted() {
        let state = &mut Demotions::default();
        for healths in [[SlowDisk, SlowDisk, Up], [LinkDown, LinkDown, Up]] {
            at(state, 0, healths);
            assert_eq!(at(state, 5000, healths), [Fit; 3]);
        }
    }
}
