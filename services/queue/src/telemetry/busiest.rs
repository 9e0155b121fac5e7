//! Outcomes by site, of a bounded number of sites: who sends mail may choose where it goes, and so
//! would choose how many time series there are.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use postino_telemetry::Registry;

use crate::outcome::Outcome;
use crate::telemetry::metrics::OUTCOMES;

/// A site that was not tried for so long gives its place to another one.
const IDLE: Duration = Duration::from_secs(3600);
/// The name of all sites that have no place.
const OTHERS: &str = "others";

/// Counts recipients by site and outcome; clones share the counts.
#[derive(Debug, Clone)]
pub(crate) struct SiteOutcomes(Arc<Mutex<Table>>);

#[derive(Debug)]
struct Table {
    places: usize,
    sites: Vec<Site>,
    others: [u64; OUTCOMES.len()],
}

#[derive(Debug)]
struct Site {
    name: String,
    recipients: [u64; OUTCOMES.len()],
    tried: Instant,
}

impl SiteOutcomes {
    /// Counts that `/metrics` shows, of up to `places` sites by name.
    pub(crate) fn new(registry: &Registry, places: usize) -> Self {
        let outcomes = Self(Arc::new(Mutex::new(Table {
            places,
            sites: Vec::new(),
            others: Default::default(),
        })));
        let written = outcomes.clone();
        registry.source(move |exposition| {
            let table = written.0.lock().unwrap_or_else(PoisonError::into_inner);
            let mut samples = exposition.counter(
                "postino_queue_site_recipients",
                "Delivery attempts per recipient, by site; less frequent sites are counted as others",
            );
            let named = table.sites.iter();
            let named = named.map(|site| (site.name.as_str(), &site.recipients));
            for (site, recipients) in named.chain([(OTHERS, &table.others)]) {
                for (outcome, count) in OUTCOMES.into_iter().zip(recipients) {
                    samples.put(&[("site", site), ("outcome", outcome)], count);
                }
            }
        });
        outcomes
    }

    /// Counts what came of an attempt.
    pub(crate) fn count(&self, site: &str, outcomes: &[Outcome], now: Instant) {
        if outcomes.is_empty() {
            // A site that only lets letters wait takes no place, and keeps none.
            return;
        }
        let mut table = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let recipients = table.place(site, now);
        for outcome in outcomes {
            recipients[*outcome as usize] += 1;
        }
    }
}

impl Table {
    fn place(&mut self, name: &str, now: Instant) -> &mut [u64; OUTCOMES.len()] {
        let known = self.sites.iter().position(|site| site.name == name);
        let place = known.or_else(|| {
            let new = Site {
                name: name.to_owned(),
                recipients: Default::default(),
                tried: now,
            };
            if self.sites.len() < self.places {
                self.sites.push(new);
                return Some(self.sites.len() - 1);
            }
            let idle = |site: &Site| now.saturating_duration_since(site.tried) >= IDLE;
            let free = self.sites.iter().position(idle)?;
            self.sites[free] = new;
            Some(free)
        });
        match place {
            Some(place) => {
                let site = &mut self.sites[place];
                site.tried = now;
                &mut site.recipients
            }
            None => &mut self.others,
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_telemetry::MetricsFormat;

    use super::*;

    #[test]
    fn there_are_only_so_many_sites() {
        use Outcome::{Delivered, Permanent, Temporary};
        let registry = Registry::new();
        let outcomes = SiteOutcomes::new(&registry, 2);
        let now = Instant::now();
        outcomes.count("waits", &[], now);
        outcomes.count("a", &[Delivered, Permanent], now);
        outcomes.count("b", &[Temporary], now + IDLE / 2);
        outcomes.count("c", &[Temporary, Temporary], now + IDLE / 2);
        let shows = |site: &str, outcome: &str, count: u64| {
            let text = registry.encode(MetricsFormat::Text);
            let sample = format!("{{site=\"{site}\",outcome=\"{outcome}\"}} {count}\n");
            assert!(text.contains(&sample), "{sample}{text}");
            text
        };
        shows("a", "delivered", 1);
        shows("a", "permanent", 1);
        shows("b", "temporary", 1);
        shows("others", "temporary", 2);
        // By then nobody has written to a for long.
        outcomes.count("c", &[Delivered], now + IDLE);
        shows("c", "delivered", 1);
        let text = shows("b", "temporary", 1);
        assert!(!text.contains("site=\"a\""), "{text}");
    }
}
