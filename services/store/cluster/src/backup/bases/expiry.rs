//! Which bases and histories the window no longer needs. It does no I/O.

use postino_store_backup::catalog::{Listed, State};
use postino_store_backup::log::Claim;

use super::Complete;

/// What a prune keeps of a history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Keep {
    All,
    /// This base, and all that follows it.
    From(Complete),
    Nothing,
}

/// Decides for each history, oldest first, given its complete bases. The window starts in the newest
/// history that has a verified base at or before `start_ms`. Until a child has one, it needs its parent.
///
/// `former` is the cluster whose mail an open merge awaits. The end of its last history stays restorable.
pub(super) fn decide(
    histories: &[(&Claim, Vec<Complete>)],
    start_ms: u64,
    former: Option<&str>,
) -> Vec<Keep> {
    let mut kept = vec![Keep::All; histories.len()];
    let is_former = |it: &(&Claim, Vec<Complete>)| former == Some(it.0.cluster.as_str());
    let awaited = histories.iter().rposition(is_former);
    // Without a base, nothing is left to merge.
    let awaited = awaited.filter(|at| histories[..=*at].iter().any(|it| !it.1.is_empty()));
    for (at, (claim, bases)) in histories.iter().enumerate().rev() {
        let follows_awaited = awaited.is_some_and(|awaited| at > awaited);
        // While its parent stays, the window offers all times from its fork on.
        if follows_awaited && claim.fork.is_some() {
            continue;
        }
        let forks = histories
            .iter()
            .filter_map(|(child, _)| child.fork.as_ref());
        let forks = forks.filter(|fork| fork.history == claim.history);
        let ends: Vec<_> = forks.flat_map(|fork| &fork.ends).collect();
        // A primary that was cut off may have gone on. Its child does not continue those bases.
        let precedes_forks = |base: &Complete| {
            ends.iter().all(|end| {
                let place = base.positions.get(&end.shard);
                place.is_none_or(|place| place.index <= end.index)
            })
        };
        let first = bases
            .iter()
            .rfind(|base| base.is_verified && base.taken_ms <= start_ms && precedes_forks(base));
        if let Some(first) = first {
            kept[at] = Keep::From(first.clone());
            if !follows_awaited {
                kept[..at].fill(Keep::Nothing);
                break;
            }
        }
    }
    kept
}

/// The bases to delete, of a history's `all`, oldest first. Of those that failed, only the newest stays.
pub(super) fn expired(all: &[Listed], keep: &Keep) -> Vec<Listed> {
    let is_expired = |(at, base): &(usize, &Listed)| {
        let is_old = match keep {
            Keep::All => false,
            Keep::From(first) => base.time_ms < first.taken_ms,
            Keep::Nothing => true,
        };
        let is_superseded = all[at + 1..].iter().any(|it| it.summary.is_some());
        match base.state {
            State::Complete => is_old,
            State::Unfinished | State::Damaged => is_old || is_superseded,
            _ => false,
        }
    };
    let expired = all.iter().enumerate().filter(is_expired);
    expired.map(|(_, base)| base.clone()).collect()
}

#[cfg(test)]
mod tests {
    use postino_store_raft::Place;

    use super::super::super::log::{End, Fork};
    use super::*;

    /// Shard 0 is at the log index of the base's time.
    fn base(taken_ms: u64) -> Complete {
        let place = Place {
            term: 1,
            index: taken_ms,
        };
        Complete {
            name: taken_ms.to_string(),
            taken_ms,
            positions: [(0, place)].into(),
            is_verified: true,
        }
    }

    fn claim(history: &str, fork: Option<Fork>) -> Claim {
        Claim {
            history: history.into(),
            cluster: history.to_uppercase(),
            fork,
            ..Claim::default()
        }
    }

    #[test]
    fn the_newest_verified_base_before_the_window_stays() {
        let (own, mut bases) = (claim("a", None), [10, 20, 30].map(base));
        let kept = |bases: &[Complete], start_ms| decide(&[(&own, bases.to_vec())], start_ms, None);
        assert_eq!(kept(&bases, 9), [Keep::All]);
        assert_eq!(kept(&bases, 29), [Keep::From(base(20))]);
        assert_eq!(kept(&bases, 99), [Keep::From(base(30))]);
        bases[2].is_verified = false;
        assert_eq!(kept(&bases, 99), [Keep::From(base(20))]);
    }

    #[test]
    fn a_parent_stays_until_its_child_has_a_base_before_the_window() {
        let end = End {
            index: 25,
            ..End::default()
        };
        let fork = Fork {
            history: "a".into(),
            time_ms: 25,
            ends: vec![end],
        };
        let (parent, child) = (claim("a", None), claim("b", Some(fork)));
        let kept = |own: &[u64], start_ms| {
            let own = own.iter().copied().map(base).collect();
            let old = [10, 20, 30].map(base).to_vec();
            decide(&[(&parent, old), (&child, own)], start_ms, None)
        };
        // The parent's last base is beyond the fork.
        assert_eq!(kept(&[], 99), [Keep::From(base(20)), Keep::All]);
        assert_eq!(kept(&[40], 39), [Keep::From(base(20)), Keep::All]);
        assert_eq!(kept(&[40], 40), [Keep::Nothing, Keep::From(base(40))]);
    }

    #[test]
    fn an_open_merge_keeps_the_end_of_the_former_history() {
        use Keep::{All, Nothing};
        let fork = Fork {
            history: "b".into(),
            ..Fork::default()
        };
        let (oldest, parent) = (claim("a", None), claim("b", None));
        let (adopted, promoted) = (claim("c", None), claim("c", Some(fork)));
        let kept = |child: &Claim, old: [&[u64]; 2], former: &str| {
            let bases = |times: &[u64]| Vec::from_iter(times.iter().copied().map(base));
            let histories = [
                (&oldest, bases(old[0])),
                (&parent, bases(old[1])),
                (child, bases(&[40, 50])),
            ];
            decide(&histories, 99, Some(former))
        };
        let from = |taken_ms| Keep::From(base(taken_ms));
        let old: [&[u64]; 2] = [&[10], &[20, 30]];
        assert_eq!(kept(&adopted, old, "B"), [Nothing, from(30), from(50)]);
        assert_eq!(kept(&promoted, old, "B"), [Nothing, from(30), All]);
        // The former history is in another archive, or was deleted earlier.
        assert_eq!(kept(&promoted, old, "X"), [Nothing, Nothing, from(50)]);
        let none: [&[u64]; 2] = [&[], &[]];
        assert_eq!(kept(&promoted, none, "B"), [Nothing, Nothing, from(50)]);
    }

    #[test]
    fn unreadable_bases_and_the_running_one_stay() {
        let states = [
            State::Complete,
            State::Unreadable,
            State::Damaged,
            State::Complete,
            State::Unfinished,
        ];
        let listed = |(time_ms, state): (u64, State)| {
            let mut listed = Listed::new(&time_ms.to_string(), state);
            listed.time_ms = time_ms;
            listed
        };
        let all: Vec<Listed> = (0..).zip(states).map(listed).collect();
        let names = |keep| String::from_iter(expired(&all, &keep).into_iter().map(|it| it.name));
        assert_eq!(names(Keep::All), "");
        assert_eq!(names(Keep::From(base(3))), "02");
        assert_eq!(names(Keep::Nothing), "0234");
    }
}
