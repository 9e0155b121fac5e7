//! Prints the longest outages of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::ops::Range;

use super::outage::{Outage, length, without};
use super::timeline::{Service, Timeline, as_seconds};

/// The longest outage of each service, and then the slowest delivery of one message.
#[derive(Debug, Default)]
struct Row([u64; Service::ALL.len() + 1]);

impl Row {
    const SLOWEST: usize = Service::ALL.len();

    fn note(&mut self, column: usize, time: &Range<u64>) {
        self.0[column] = self.0[column].max(length(time));
    }
}

impl Timeline {
    /// The waits of single messages. These have no limit while later messages arrive.
    fn deliveries(&self) -> Vec<Outage<'_>> {
        let (gaps, mut waits) = (self.without_quorum(), Vec::new());
        for (account, services) in &self.attempts {
            for attempt in services.get(&Service::Delivery).into_iter().flatten() {
                let end = *attempt.outcome.as_ref().unwrap_or(&self.end);
                let parts = without(attempt.start..end, &gaps).into_iter();
                waits.extend(parts.map(|time| Outage {
                    account,
                    service: Service::Delivery,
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
        let deliveries = self.deliveries().into_iter().map(|it| (Row::SLOWEST, it));
        let mut rows: BTreeMap<String, Row> = BTreeMap::new();
        for (column, outage) in outages.chain(deliveries) {
            if let Some(key) = key(&outage) {
                rows.entry(key).or_default().note(column, &outage.time);
            }
        }
        rows
    }

    fn kinds(&self, time: &Range<u64>) -> String {
        let kinds: BTreeSet<&str> = self.active(time).map(|span| span.kind.as_str()).collect();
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
    writeln!(f, "  slowest message")?;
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
