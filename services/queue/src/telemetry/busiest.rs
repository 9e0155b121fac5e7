//! The metrics of the busiest sites and customers.

use std::time::Duration;

use postino_telemetry::Registry;
use postino_telemetry::metric::{Buckets, Busiest, Durations};

use crate::telemetry::metrics::OUTCOMES;
use crate::work::result::RecipientResult;

/// Attempted recipients by site or customer, and by outcome. Clones share the counts.
#[derive(Debug, Clone)]
pub(super) struct NamedOutcomes(Busiest<[u64; OUTCOMES.len()]>);

impl NamedOutcomes {
    /// Adds the counter `metric` to a registry, with at most `limit` names in `label`.
    pub(super) fn new(
        registry: &Registry,
        metric: &'static str,
        help: &'static str,
        label: &'static str,
        limit: usize,
    ) -> Self {
        let table = Busiest::new(limit, || [0_u64; OUTCOMES.len()]);
        let written = table.clone();
        registry.source(move |exposition| {
            let mut samples = exposition.counter(metric, help);
            written.read(|all| {
                for &(name, recipients) in all {
                    for (outcome, count) in OUTCOMES.into_iter().zip(recipients) {
                        samples.put(&[(label, name), ("outcome", outcome)], count);
                    }
                }
            });
        });
        Self(table)
    }

    /// Counts the results of an attempt.
    pub(super) fn count(&self, name: &str, results: &[RecipientResult]) {
        if results.is_empty() {
            // A paused site does not keep its place.
            return;
        }
        self.0.count(name, results.len() as u64, |recipients| {
            for result in results {
                recipients[result.outcome as usize] += 1;
            }
        });
    }
}

/// The total delay of deliveries, by site. Clones share the counts.
#[derive(Debug, Clone)]
pub(super) struct SiteDelays(Busiest<Durations>);

impl SiteDelays {
    /// Adds the histogram to a registry, with at most `limit` sites by name.
    pub(super) fn new(registry: &Registry, limit: usize) -> Self {
        let table = Busiest::new(limit, || Durations::new(Buckets::SITES));
        let written = table.clone();
        registry.source(move |exposition| {
            written.read(|all| {
                let labels = Vec::from_iter(all.iter().map(|it| [("site", it.0)]));
                let series = labels.iter().zip(all);
                exposition.durations(
                    "postino_queue_site_delay_seconds",
                    "Time from MAIL to a recipient's delivery, by site; less frequent sites are counted as others",
                    series.map(|(labels, it)| (labels.as_slice(), it.1)),
                );
            });
        });
        Self(table)
    }

    /// Counts one recipient's delivery.
    pub(super) fn observe(&self, site: &str, delay: Duration) {
        self.0.count(site, 1, |delays| delays.observe(delay));
    }
}

#[cfg(test)]
mod tests {
    use postino_telemetry::MetricsFormat;
    use postino_types::Reply;

    use super::*;

    #[test]
    fn fifty_thousand_sites_have_as_many_series_as_two() {
        let registry = Registry::new();
        let outcomes = NamedOutcomes::new(&registry, "tried", "Tried", "site", 2);
        let delays = SiteDelays::new(&registry, 2);
        let results = [250, 451].map(|code| RecipientResult::ours(0, &Reply::plain(code, "x")));
        let text_after = |sites: std::ops::Range<u32>| {
            for site in sites.map(|number| format!("{number}.test")) {
                outcomes.count(&site, &results);
                delays.observe(&site, Duration::from_secs(2));
            }
            registry.encode(MetricsFormat::Text)
        };
        outcomes.count("paused.test", &[]);
        let (few, many) = (text_after(0..2), text_after(2..50_000));
        assert_eq!(few.lines().count(), many.lines().count());
        for line in [
            r#"tried_total{site="1.test",outcome="delivered"} 1"#,
            r#"tried_total{site="1.test",outcome="permanent"} 0"#,
            r#"tried_total{site="others",outcome="temporary"} 49998"#,
            r#"postino_queue_site_delay_seconds_bucket{site="0.test",le="5.0"} 1"#,
            r#"postino_queue_site_delay_seconds_count{site="others"} 49998"#,
        ] {
            assert!(many.lines().any(|it| it == line), "{line}\n{many}");
        }
    }
}
