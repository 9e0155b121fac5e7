//! Which followers a commit does not need. On a busy node they get their entries in batches.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;

use crate::types::Membership;

/// A follower whose acknowledgements take this much longer than another's is not relied on in its place.
const PROMPT: Duration = Duration::from_millis(15);
/// Differences in latency below this are noise.
const NOISE: Duration = Duration::from_millis(3);
/// The same for serial commits, each of which waits for the difference.
const SERIAL_NOISE: Duration = Duration::from_micros(250);

/// The followers of one shard, as its leader sees them.
#[derive(Default)]
pub(crate) struct Spares {
    followers: Mutex<Followers>,
    /// The highest index that a read on a follower was told to wait for.
    awaited: watch::Sender<u64>,
}

#[derive(Default)]
struct Followers {
    /// The other voters, in the order in which the leader relies on them.
    ranked: Vec<u64>,
    /// Each follower's last acknowledged index, and how long its acknowledgements take.
    acknowledged: BTreeMap<u64, (u64, Duration)>,
}

impl Spares {
    fn followers(&self) -> MutexGuard<'_, Followers> {
        self.followers
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a read on a follower waits for `index`.
    pub(crate) fn await_index(&self, index: u64) {
        self.awaited.send_if_modified(|awaited| {
            let is_higher = index > *awaited;
            *awaited = index.max(*awaited);
            is_higher
        });
    }

    pub(super) fn awaited(&self) -> watch::Receiver<u64> {
        self.awaited.subscribe()
    }

    /// Ranks the voters by id, from the leader on, so that every node is relied on by some leader. No follower
    /// is spare while the members change.
    pub(crate) fn rank(&self, leader: u64, members: &Membership) {
        let mut followers = self.followers();
        followers.ranked.clear();
        if let [voters] = members.get_joint_config().as_slice()
            && voters.contains(&leader)
        {
            let ring = voters.range(leader..).skip(1).chain(voters.range(..leader));
            followers.ranked.extend(ring);
        }
    }

    pub(super) fn acknowledged(&self, follower: u64, index: u64, took: Duration) {
        let mut followers = self.followers();
        let known = followers.acknowledged.entry(follower);
        let known = known.or_insert((index, took));
        *known = (index, (known.1 * 3 + took) / 4);
    }

    /// Whether the leader has a quorum without this follower: enough higher-ranked followers have acknowledged
    /// `previous`, and are about as quick.
    pub(super) fn is_spare(&self, follower: u64, previous: u64) -> bool {
        self.is_spare_within(follower, previous, |own| own * 2 + NOISE)
    }

    /// The same, if relying on the others adds almost nothing to the latency of a commit.
    pub(super) fn is_spare_without_delay(&self, follower: u64, previous: u64) -> bool {
        self.is_spare_within(follower, previous, |own| own * 5 / 4 + SERIAL_NOISE)
    }

    /// `limit` gives the latency that the others may have, from this follower's own.
    fn is_spare_within(
        &self,
        follower: u64,
        previous: u64,
        limit: fn(Duration) -> Duration,
    ) -> bool {
        let followers = self.followers();
        let place = followers.ranked.iter().position(|id| *id == follower);
        let (Some(place), Some((_, own))) = (place, followers.acknowledged.get(&follower)) else {
            return false;
        };
        let limit = limit(*own).min(*own + PROMPT);
        let before = followers.ranked[..place].iter();
        let before = before.filter_map(|id| followers.acknowledged.get(id));
        let reliable = before.filter(|(index, took)| *index >= previous && *took <= limit);
        reliable.count() >= followers.ranked.len().div_ceil(2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spares(leader: u64, voters: &[u64]) -> Spares {
        let spares = Spares::default();
        let members = Membership::new_with_defaults(vec![voters.iter().copied().collect()], [9]);
        spares.rank(leader, &members);
        for follower in voters.iter().chain(&[9]) {
            spares.acknowledged(*follower, 10, Duration::from_millis(1));
        }
        spares
    }

    #[test]
    fn the_followers_after_a_quorum_are_spare() {
        let spare = |leader, voters: &[u64]| -> Vec<u64> {
            let spares = spares(leader, voters);
            (1..=9).filter(|id| spares.is_spare(*id, 10)).collect()
        };
        assert_eq!(spare(1, &[1, 2, 3]), [3]);
        assert_eq!(spare(3, &[1, 2, 3]), [2]);
        assert_eq!(spare(4, &[1, 2, 3, 4, 5]), [2, 3]);
        assert_eq!(spare(1, &[1, 2, 3, 4]), [4]);
        assert!(spare(1, &[1, 2]).is_empty());
    }

    #[test]
    fn a_follower_is_spare_if_load_slows_all_alike() {
        let spares = spares(1, &[1, 2, 3]);
        let take = |follower: u64, millis: u64| {
            for _ in 0..30 {
                spares.acknowledged(follower, 11, Duration::from_millis(millis));
            }
        };
        take(2, 40);
        take(3, 40);
        assert!(spares.is_spare(3, 11));
        take(2, 60);
        assert!(!spares.is_spare(3, 11));
    }

    #[test]
    fn no_follower_is_spare_beside_one_that_lags_or_is_slow() {
        let spares = spares(1, &[1, 2, 3]);
        assert!(!spares.is_spare(3, 11));
        spares.acknowledged(2, 11, Duration::from_millis(1));
        assert!(spares.is_spare(3, 11) && spares.is_spare_without_delay(3, 11));
        spares.acknowledged(2, 11, Duration::from_millis(5));
        assert!(spares.is_spare(3, 11) && !spares.is_spare_without_delay(3, 11));
        spares.acknowledged(2, 11, Duration::from_millis(30));
        assert!(!spares.is_spare(3, 11));
    }
}
