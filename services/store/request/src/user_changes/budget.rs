//! How many of a user's changes get an audit record of their own. The others share one.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use tokio::time::Instant;

/// Changes in a row that each get a record.
const BURST: u32 = 30;
/// The time in which a user regains one record.
pub(super) const REGAINED: Duration = Duration::from_secs(600);
/// Idle users are forgotten once this many are known.
const KNOWN: usize = 10_000;
/// Addresses in a summary.
const ADDRESSES: usize = 100;

/// The changes of one user that wait for their common record.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Summary {
    pub(super) changes: u64,
    pub(super) targets: BTreeSet<String>,
}

/// What becomes of a change.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Record,
    /// The caller takes the summary after [`REGAINED`], and records it.
    BeginsSummary,
    JoinsSummary,
}

struct User {
    /// When the whole burst is available again.
    regained: Instant,
    summary: Option<Summary>,
}

/// By the user's account, and the account that is changed.
#[derive(Default)]
pub(super) struct Budgets(HashMap<(u64, u64), User>);

impl Budgets {
    pub(super) fn count(&mut self, key: (u64, u64), targets: &[String], now: Instant) -> Verdict {
        if self.0.len() >= KNOWN && !self.0.contains_key(&key) {
            self.0
                .retain(|_, user| user.regained > now || user.summary.is_some());
        }
        let user = self.0.entry(key).or_insert(User {
            regained: now,
            summary: None,
        });
        let used = user.regained.saturating_duration_since(now);
        let verdict = match user.summary {
            Some(_) => Verdict::JoinsSummary,
            None if used + REGAINED <= REGAINED * BURST => Verdict::Record,
            None => Verdict::BeginsSummary,
        };
        if verdict != Verdict::JoinsSummary {
            user.regained = now + used + REGAINED;
        }
        if verdict != Verdict::Record {
            let summary = user.summary.get_or_insert_default();
            summary.changes += 1;
            let free = ADDRESSES.saturating_sub(summary.targets.len());
            summary.targets.extend(targets.iter().take(free).cloned());
        }
        verdict
    }

    pub(super) fn take(&mut self, key: (u64, u64)) -> Summary {
        let user = self.0.get_mut(&key);
        user.and_then(|it| it.summary.take()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_costs_one_record_in_each_period_and_hides_no_change() {
        let (mut budgets, mut now) = (Budgets::default(), Instant::now());
        let mut flood = |now| {
            let targets = |number: u32| [format!("{}@far.test", number / 999)];
            let verdicts = (0..1000).map(|it| budgets.count((1, 1), &targets(it), now));
            let records = verdicts.filter(|it| *it != Verdict::JoinsSummary).count();
            assert_eq!(budgets.count((2, 2), &[], now), Verdict::Record);
            let summary = budgets.take((1, 1));
            assert!(summary.targets.contains("1@far.test"));
            (records, summary.changes)
        };
        assert_eq!(flood(now), (31, 970));
        for _ in 0..3 {
            now += REGAINED;
            assert_eq!(flood(now), (1, 1000));
        }
    }
}
