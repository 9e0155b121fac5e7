//! Judges the service during faults: outages, and how soon `cluster status` shows a fault.
//!
//! An outage lasts from the start of an attempt to the first success of that attempt or a later one.
//! Attempts overlap, so one that hangs until its timeout does not prolong the outage.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Result, ensure};

use super::timeline::{Attempt, Service, Span, Timeline, as_seconds};

/// The longest outage that is allowed while a quorum is healthy, milliseconds.
pub const OUTAGE_LIMIT: u64 = 10_000;
/// The time within which `cluster status` must show a store's fault, milliseconds.
pub const STATUS_LIMIT: u64 = 20_000;

/// A time in which an account had no service although a quorum was healthy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage<'a> {
    /// The account.
    pub account: &'a str,
    /// The service.
    pub service: Service,
    /// When.
    pub time: Range<u64>,
    /// The error of the first attempt; empty if that was only slow.
    pub error: &'a str,
}

pub(super) fn length(time: &Range<u64>) -> u64 {
    time.end.saturating_sub(time.start)
}

pub(super) fn overlap(one: &Range<u64>, other: &Range<u64>) -> u64 {
    length(&(one.start.max(other.start)..one.end.min(other.end)))
}

/// The parts of `time` that lie outside `gaps`, which are sorted and disjoint.
pub(super) fn without(time: Range<u64>, gaps: &[Range<u64>]) -> Vec<Range<u64>> {
    let (mut parts, mut start) = (Vec::new(), time.start);
    for gap in gaps.iter().filter(|gap| overlap(gap, &time) > 0) {
        parts.push(start..gap.start);
        start = gap.end;
    }
    parts.push(start..time.end);
    parts.retain(|part| !part.is_empty());
    parts
}

/// For each success that ends a wait, the earliest attempt that had to wait for it.
fn waits(attempts: &[Attempt], end: u64) -> BTreeMap<u64, &Attempt> {
    let mut attempts: Vec<&Attempt> = attempts.iter().collect();
    attempts.sort_by_key(|attempt| attempt.start);
    let (mut waits, mut served) = (BTreeMap::new(), end);
    for attempt in attempts.into_iter().rev() {
        served = served.min(*attempt.outcome.as_ref().unwrap_or(&end));
        waits.insert(served, attempt);
    }
    waits
}

impl Timeline {
    /// The times in which a shard may have had no healthy quorum.
    pub fn without_quorum(&self) -> Vec<Range<u64>> {
        let edges = self.faults.iter().map(|span| &span.time);
        let edges: BTreeSet<u64> = edges.flat_map(|time| [time.start, time.end]).collect();
        let periods = edges.iter().zip(edges.iter().skip(1));
        let periods = periods.map(|(start, end)| *start..*end);
        periods.filter(|time| !self.has_quorum(time)).collect()
    }

    /// Whether doing without one store, or without none, avoids every active fault.
    fn has_quorum(&self, time: &Range<u64>) -> bool {
        let impaired: Vec<_> = self.active(time).flat_map(|it| &it.impaired).collect();
        let avoids_all = |store: &usize| impaired.iter().all(|stores| stores.contains(store));
        let first = impaired.first();
        first.is_none_or(|stores| self.spare > 0 && stores.iter().any(avoids_all))
    }

    pub(super) fn active(&self, time: &Range<u64>) -> impl Iterator<Item = &Span> {
        let faults = self.faults.iter();
        faults.filter(move |span| overlap(&span.time, time) > 0)
    }

    /// All outages, however short. One that a lost quorum interrupts counts as two.
    pub fn outages(&self) -> Vec<Outage<'_>> {
        let (gaps, mut outages) = (self.without_quorum(), Vec::new());
        for (account, services) in &self.attempts {
            for (&service, attempts) in services {
                for (served, attempt) in waits(attempts, self.end) {
                    let parts = without(attempt.start..served, &gaps).into_iter();
                    outages.extend(parts.map(|time| Outage {
                        account,
                        service,
                        time,
                        error: attempt.outcome.as_ref().err().map_or("", String::as_str),
                    }));
                }
            }
        }
        outages
    }

    /// The faults that were active, or else the last one before.
    fn blame(&self, time: &Range<u64>) -> String {
        let name = |span: &Span| format!("{} at {:.1} s", span.what, as_seconds(span.time.start));
        let active: Vec<String> = self.active(time).map(name).collect();
        if !active.is_empty() {
            return format!("during {}", active.join(" and "));
        }
        let last = self.faults.iter().rfind(|it| it.time.start < time.start);
        last.map_or("before any fault".to_owned(), |span| {
            format!("after {}", name(span))
        })
    }

    /// How starved the machine was.
    pub(super) fn machine(&self, time: &Range<u64>) -> String {
        let stalls = self.stalls.iter().map(|stall| overlap(stall, time));
        let (total, longest) = (stalls.clone().sum(), stalls.max().unwrap_or(0));
        let load = self.load.iter().filter(|(at, _)| time.contains(at));
        format!(
            "the runner stalled for {:.1} s (longest {:.1} s), load average up to {:.1}",
            as_seconds(total),
            as_seconds(longest),
            load.map(|(_, load)| *load).fold(0.0, f64::max)
        )
    }

    /// One line for each fault and service that broke a limit.
    pub fn violations(&self) -> Vec<String> {
        let mut groups: BTreeMap<_, Vec<Outage>> = BTreeMap::new();
        for outage in self.outages() {
            if length(&outage.time) > OUTAGE_LIMIT {
                let key = (self.blame(&outage.time), outage.service);
                groups.entry(key).or_default().push(outage);
            }
        }
        let mut lines = Vec::new();
        for ((blame, service), outages) in &groups {
            let accounts: BTreeSet<&str> = outages.iter().map(|it| it.account).collect();
            let longest = outages.iter().max_by_key(|outage| length(&outage.time));
            lines.extend(longest.map(|Outage { account, time, error, .. }| {
                let line = format!(
                    "no {service:?} for {} of {} accounts {blame}: {account} for {:.1} s from {:.1} s \
                     [{error}]; {}",
                    accounts.len(),
                    self.attempts.len(),
                    as_seconds(length(time)),
                    as_seconds(time.start),
                    self.machine(time)
                );
                (time.start, line)
            }));
        }
        lines.extend(self.faults.iter().filter_map(|span| self.late_status(span)));
        lines.sort();
        lines.into_iter().map(|(_, line)| line).collect()
    }

    fn late_status(&self, span: &Span) -> Option<(u64, String)> {
        let visible = span.visible.as_ref()?;
        let time = visible.start..visible.start + STATUS_LIMIT;
        let is_seen = span.seen.first().is_some_and(|seen| seen.at <= time.end);
        // With a second fault on a store, the status may have no quorum to answer.
        let is_alone = self
            .active(&time)
            .all(|it| it == span || it.impaired.is_empty());
        let is_late = length(visible) >= STATUS_LIMIT && is_alone && !is_seen;
        is_late.then(|| {
            let (what, at) = (&span.what, as_seconds(time.start));
            let (limit, machine) = (as_seconds(STATUS_LIMIT), self.machine(&time));
            let late = format!("cluster status did not show {what} at {at:.1} s within {limit} s");
            (time.start, format!("{late}; {machine}"))
        })
    }

    /// An error if the run has limits and broke them.
    pub fn check(&self) -> Result<()> {
        let violations = self.violations();
        ensure!(
            !self.has_limits || violations.is_empty(),
            "{} violations of the service's limits",
            violations.len()
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests;
