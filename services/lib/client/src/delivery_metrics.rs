//! The delay of deliveries, and whether they meet the objective.
//!
//! Ingress delivers in the accepting commit, and the queue delivers the rest. Both count into the same series, so a
//! query needs no sum over roles.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use postino_config::objective::ObjectiveConfig;
use postino_proto::mail::v1::{Delay, DelayStep};
use postino_proto::store::v1::{OutcomeCause, TrackingEvent, TrackingKind};
use postino_telemetry::Registry;
use postino_telemetry::metric::{Buckets, Counter, Durations, Exposition};

/// How many late messages are remembered, so that each counts once for all its recipients.
const REMEMBERED: usize = 64;

/// The metrics of a process's deliveries. Clones share them.
#[derive(Debug, Clone)]
pub struct DeliveryMetrics(Arc<Counts>);

#[derive(Debug)]
struct Counts {
    objective: ObjectiveConfig,
    local: Deliveries,
    remote: Deliveries,
    /// Milliseconds.
    steps: Vec<(DelayStep, Counter)>,
    late_messages: Counter,
    /// Queue ids, the oldest first.
    recently_late: Mutex<VecDeque<String>>,
}

/// The local or the remote deliveries.
#[derive(Debug)]
struct Deliveries {
    labels: [(&'static str, &'static str); 1],
    total: Durations,
    own: Durations,
    on_time: Counter,
    late: Counter,
}

impl DeliveryMetrics {
    /// Adds the metrics to a registry. A process does that once, for all its roles.
    pub fn new(registry: &Registry, objective: &ObjectiveConfig) -> Self {
        let steps = (0_i32..).map_while(|number| DelayStep::try_from(number).ok());
        let counts = Arc::new(Counts {
            objective: objective.clone(),
            local: Deliveries::new("local"),
            remote: Deliveries::new("remote"),
            steps: steps.map(|step| (step, Counter::default())).collect(),
            late_messages: Counter::default(),
            recently_late: Mutex::default(),
        });
        let read = Arc::clone(&counts);
        registry.source(move |exposition| {
            read.write_delays(exposition);
            read.write_objective(exposition);
        });
        Self(counts)
    }

    /// Counts a committed event if it is a recipient's delivery, and then returns its total delay.
    pub fn observe(&self, event: &TrackingEvent) -> Option<Duration> {
        let (counts, delay) = (&*self.0, delay_of(event)?);
        let deliveries = match event.remote.is_empty() {
            true => &counts.local,
            false => &counts.remote,
        };
        let [total, own] = [delay.total_ms(), delay.own_ms()].map(Duration::from_millis);
        deliveries.total.observe(total);
        deliveries.own.observe(own);
        if own > counts.objective.own_delay.get() {
            deliveries.late.inc();
            counts.count_late_message(event);
        } else {
            deliveries.on_time.inc();
        }
        for part in &delay.parts {
            let step = part.step();
            if let Some((_, ms)) = counts.steps.iter().find(|it| it.0 == step) {
                ms.inc_by(part.ms);
            }
        }
        Some(total)
    }
}

/// The delay of a delivery. `None` for other events, and if another message makes the delivery.
fn delay_of(event: &TrackingEvent) -> Option<&Delay> {
    let record = event.record.as_ref()?;
    let is_passed_on = matches!(
        record.cause(),
        OutcomeCause::GroupPage
            | OutcomeCause::GroupExpanded
            | OutcomeCause::Resubmitted
            | OutcomeCause::Duplicate
    );
    let is_delivery = event.kind() == TrackingKind::Delivered && !is_passed_on;
    record.delay.as_ref().filter(|_| is_delivery)
}

impl Deliveries {
    fn new(to: &'static str) -> Self {
        Self {
            labels: [("to", to)],
            total: Durations::new(Buckets::DELIVERIES),
            own: Durations::new(Buckets::DELIVERIES),
            on_time: Counter::default(),
            late: Counter::default(),
        }
    }
}

impl Counts {
    fn count_late_message(&self, event: &TrackingEvent) {
        let id = event.first_id();
        let recent = self.recently_late.lock();
        let mut recent = recent.unwrap_or_else(PoisonError::into_inner);
        if recent.iter().any(|it| it == id) {
            return;
        }
        if recent.len() == REMEMBERED {
            recent.pop_front();
        }
        recent.push_back(id.to_owned());
        self.late_messages.inc();
    }

    fn write_delays(&self, exposition: &mut Exposition) {
        let both = [&self.local, &self.remote];
        exposition.durations(
            "postino_queue_delivery_delay_seconds",
            "Time from MAIL to a recipient's delivery, by the queue or at acceptance",
            both.map(|it| (it.labels.as_slice(), &it.total)),
        );
        exposition.durations(
            "postino_delivery_own_delay_seconds",
            "The part of a delivery's delay that the cluster caused",
            both.map(|it| (it.labels.as_slice(), &it.own)),
        );
        let mut samples = exposition.counter(
            "postino_delivery_step_seconds",
            "The delay of all deliveries by step, and whether the cluster causes that step",
        );
        for (step, ms) in &self.steps {
            let own = if step.is_own() { "true" } else { "false" };
            let seconds = ms.get() as f64 / 1000.0;
            samples.put(&[("step", step.name()), ("own", own)], seconds);
        }
    }

    fn write_objective(&self, exposition: &mut Exposition) {
        let mut samples = exposition.counter(
            "postino_deliveries",
            "Deliveries per recipient, by whether their own delay exceeded objective.own_delay",
        );
        for it in [&self.local, &self.remote] {
            samples.put(&[it.labels[0], ("result", "on_time")], it.on_time.get());
            samples.put(&[it.labels[0], ("result", "late")], it.late.get());
        }
        let help = "Messages with at least one late delivery";
        let mut samples = exposition.counter("postino_delivery_late_messages", help);
        samples.put(&[], self.late_messages.get());
        let help = "The setting objective.own_delay";
        let mut samples = exposition.gauge("postino_delivery_objective_seconds", help);
        samples.put(&[], self.objective.own_delay.get().as_secs_f64());
        let help = "The setting objective.target";
        let mut samples = exposition.gauge("postino_delivery_objective_ratio", help);
        samples.put(&[], self.objective.target);
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::OutcomeRecord;
    use postino_telemetry::MetricsFormat;

    use super::*;

    fn delivery(id: &str, remote: &str, steps: &[(DelayStep, u64)]) -> TrackingEvent {
        let mut delay = Delay::since(0);
        for &(step, ms) in steps {
            let until_ms = delay.until_ms() + ms;
            delay.extend(step, "", until_ms);
        }
        TrackingEvent {
            kind: TrackingKind::Delivered.into(),
            queue_id: id.to_owned(),
            remote: remote.to_owned(),
            record: Some(OutcomeRecord {
                delay: Some(delay),
                ..OutcomeRecord::default()
            }),
            ..TrackingEvent::default()
        }
    }

    fn assert_shown(events: &[TrackingEvent], lines: &[&str]) {
        let registry = Registry::new();
        let metrics = DeliveryMetrics::new(&registry, &ObjectiveConfig::default());
        for event in events {
            metrics.observe(event);
        }
        let text = registry.encode(MetricsFormat::Text);
        for line in lines {
            assert!(text.lines().any(|it| it == *line), "{line}\n{text}");
        }
    }

    #[test]
    fn a_slow_or_deferring_site_makes_no_delivery_late() {
        let steps = [
            (DelayStep::Store, 500),
            (DelayStep::SiteLimit, 60_000),
            (DelayStep::Retry, 300_000),
            (DelayStep::EndOfData, 40_000),
        ];
        assert_shown(
            &[delivery("a", "mx.test", &steps)],
            &[
                r#"postino_queue_delivery_delay_seconds_bucket{to="remote",le="300.0"} 0"#,
                r#"postino_queue_delivery_delay_seconds_bucket{to="remote",le="600.0"} 1"#,
                r#"postino_delivery_own_delay_seconds_sum{to="remote"} 0.5"#,
                r#"postino_delivery_step_seconds_total{step="store",own="true"} 0.5"#,
                r#"postino_delivery_step_seconds_total{step="end_of_data",own="false"} 40"#,
                r#"postino_deliveries_total{to="remote",result="on_time"} 1"#,
                r#"postino_deliveries_total{to="remote",result="late"} 0"#,
                "postino_delivery_objective_seconds 30",
                "postino_delivery_objective_ratio 0.99",
            ],
        );
    }

    #[test]
    fn a_late_message_counts_once_for_all_its_recipients() {
        let after = |id, ms| delivery(id, "", &[(DelayStep::Turn, ms)]);
        let member = TrackingEvent {
            first_queue_id: "b".to_owned(),
            ..after("page", 40_000)
        };
        let (prompt, late) = (after("a", 30_000), after("b", 30_001));
        assert_shown(
            &[prompt, late.clone(), after("c", 40_000), late, member],
            &[
                r#"postino_deliveries_total{to="local",result="on_time"} 1"#,
                r#"postino_deliveries_total{to="local",result="late"} 4"#,
                "postino_delivery_late_messages_total 2",
            ],
        );
    }

    #[test]
    fn a_deferral_or_a_groups_expansion_is_no_delivery() {
        let mut deferred = delivery("a", "", &[(DelayStep::Store, 1)]);
        let mut expanded = deferred.clone();
        assert!(delay_of(&expanded).is_some());
        deferred.set_kind(TrackingKind::Deferred);
        let record = expanded.record.as_mut().expect("a record");
        record.set_cause(OutcomeCause::GroupExpanded);
        assert_eq!((delay_of(&deferred), delay_of(&expanded)), (None, None));
    }
}
