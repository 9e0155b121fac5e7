//! Prints the longest outages of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::ops::Range;

use super::outage::{Outage, length, overlap, without};
use super::timeline::{PENDING, Service, Span, Timeline, as_seconds};

/// The services whose slowest single attempt is shown. It has no limit while later ones succeed.
const SINGLE: [Service; 2] = [Service::Smtp, Service::Delivery];

/// The longest outage of each service, and then the slowest attempts.
#[derive(Debug, Default)]
struct Row([u64; Service::ALL.len() + SINGLE.len()]);

impl Row {
    fn note(&mut self, column: usize, time: &Range<u64>) {
        self.0[column] = self.0[column].max(length(time));
    }
}

impl Timeline {
    /// The waits of single attempts, without those that were refused.
    fn singles(&self, service: Service) -> Vec<Outage<'_>> {
        let (gaps, mut waits) = (self.without_quorum(), Vec::new());
        for (account, services) in &self.attempts {
            for attempt in services.get(&service).into_iter().flatten() {
                let end = match &attempt.outcome {
                    Ok(end) => *end,
                    Err(error) if error == PENDING => self.end,
                    Err(_) => continue,
                };
                let parts = without(attempt.start..end, &gaps).into_iter();
                waits.extend(parts.map(|time| Outage {
                    account,
                    service,
                    time,
                    error: "",
                }));
            }
        }
        waits
    }

    /// Outages without a key are left out.
    fn rows(&self, key: impl Fn(&Outage) -> Option<String>) -> BTreeMap<String, Row> {
        let outages = self.outages().into_iter();
        let outages = outages.map(|outage| (outage.service as usize, outage));
        let singles = (Service::ALL.len()..)
            .zip(SINGLE)
            .flat_map(|(column, service)| {
                self.singles(service)
                    .into_iter()
                    .map(move |wait| (column, wait))
            });
        let mut rows: BTreeMap<String, Row> = BTreeMap::new();
        for (column, outage) in outages.chain(singles) {
            if let Some(key) = key(&outage) {
                rows.entry(key).or_default().note(column, &outage.time);
            }
        }
        rows
    }

    /// The kind of the fault that covers most of `time`, and of one that overlaps it there.
    fn kinds(&self, time: &Range<u64>) -> String {
        let main = self
            .active(time)
            .max_by_key(|span| overlap(&span.time, time));
        let is_beside = |span: &&Span| main.is_some_and(|main| overlap(&main.time, &span.time) > 0);
        let spans = self.active(time).filter(is_beside);
        let kinds: BTreeSet<&str> = spans.map(|span| span.kind.as_str()).collect();
        match kinds.is_empty() {
            true => "(no fault)".to_owned(),
            false => Vec::from_iter(kinds).join("+"),
        }
    }

    /// One line with the longest outages that ended after `start`; `None` without probes.
    pub(super) fn since(&self, start: u64) -> Option<String> {
        let rows = self.rows(|outage| (outage.time.end > start).then(String::new));
        let columns = Service::ALL.iter().zip(rows.values().next()?.0);
        let cell = |(service, longest)| format!("{service:?} {:.1} s", as_seconds(longest));
        Some(columns.map(cell).collect::<Vec<_>>().join(", "))
    }
}

fn table(f: &mut Formatter<'_>, title: &str, rows: &BTreeMap<String, Row>) -> fmt::Result {
    write!(f, "{title:<32}")?;
    for service in Service::ALL {
        write!(f, "{:>10}", format!("{service:?}"))?;
    }
    writeln!(f, "  | slowest 250, delivery")?;
    for (key, row) in rows {
        write!(f, "  {key:<30}")?;
        for longest in row.0 {
            write!(f, "{:>10.1}", as_seconds(longest))?;
        }
        writeln!(f)?;
    }
    Ok(())
}

impl Display for Timeline {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.attempts.is_empty() {
            return writeln!(f, "service: not probed");
        }
        let accounts = self.rows(|outage| Some(outage.account.to_owned()));
        table(f, "longest outage by account, s", &accounts)?;
        let kinds = self.rows(|outage| Some(self.kinds(&outage.time)));
        table(f, "longest outage by fault, s", &kinds)?;
        for span in &self.faults {
            let (what, start) = (&span.what, span.time.start);
            if span.visible.is_some() || !span.seen.is_empty() {
                write!(f, "status of {what} at {:.1} s:", as_seconds(start))?;
                for seen in &span.seen {
                    let delay = as_seconds(seen.at.saturating_sub(start));
                    let (health, cause) = (&seen.health.health, &seen.health.cause);
                    write!(f, " {health} after {delay:.1} s [{cause}]")?;
                }
                writeln!(f, "{}", if span.seen.is_empty() { " up" } else { "" })?;
            }
        }
        for violation in self.violations() {
            writeln!(f, "violation: {violation}")?;
        }
        let lost = self.without_quorum().iter().map(length).sum();
        writeln!(
            f,
            "service: {:.1} s without a healthy quorum are not counted; {}",
            as_seconds(lost),
            self.machine(&(0..self.end))
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::timeline::Attempt;

    #[test]
    fn an_outage_belongs_to_its_main_fault_and_a_slow_attempt_is_shown() {
        let span = |kind: &str, time| Span {
            kind: kind.to_owned(),
            time,
            ..Span::default()
        };
        let attempt = |(start, end)| Attempt {
            start,
            outcome: Ok(end),
        };
        let attempts = [(900, 9000), (3000, 3100), (30_000, 34_000)].map(attempt);
        let services = [(Service::Smtp, attempts.to_vec())].into();
        let timeline = Timeline {
            faults: vec![
                span("kill", 0..1000),
                span("port", 1500..20_000),
                span("hung", 25_000..40_000),
                span("frozen", 31_000..50_000),
            ],
            attempts: [("a@example.org".to_owned(), services)].into(),
            end: 60_000,
            ..Timeline::default()
        };
        let rows = timeline.rows(|outage| Some(timeline.kinds(&outage.time)));
        let rows: Vec<_> = rows.iter().map(|(key, row)| (&**key, row.0)).collect();
        let expected = [
            ("frozen+hung", [4000, 0, 0, 0, 4000, 0]),
            ("port", [2200, 0, 0, 0, 8100, 0]),
        ];
        assert_eq!(rows, expected);
    }
}
