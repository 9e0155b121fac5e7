//! Late bounces, complaints and unknown outcomes, as lines of a delivery history. Only the tracking history has them.

use std::collections::HashSet;

use postino_proto::admin::v1::Timeline;
use postino_proto::store::v1::TrackingKind;

use super::event::Event;

pub(super) fn of(timeline: &Timeline) -> Vec<Event> {
    let mut lines = Vec::new();
    let mut delivered: HashSet<Vec<String>> = HashSet::new();
    for event in &timeline.events {
        let is_late = event.attempt == 0 && delivered.contains(&event.recipients);
        let what = match event.kind() {
            TrackingKind::Delivered => {
                delivered.insert(event.recipients.clone());
                continue;
            }
            TrackingKind::Bounced if is_late => "bounced after delivery",
            TrackingKind::Complained => "complained",
            TrackingKind::Refused if event.is_outcome_unknown() => "outcome unknown to the client",
            _ => continue,
        };
        lines.push(Event {
            recipient: event.recipients.join(", "),
            reply: event.reason.clone(),
            ..Event::new(event.at_ms, what)
        });
    }
    lines
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::TrackingEvent;

    use super::*;

    #[test]
    fn only_reports_give_lines() {
        let events = [
            (TrackingKind::Delivered, "a"),
            (TrackingKind::Bounced, "b"),
            (TrackingKind::Complained, "a"),
            (TrackingKind::Bounced, "a"),
        ];
        let events = events.map(|(kind, to)| TrackingEvent {
            kind: kind.into(),
            recipients: vec![to.to_owned()],
            ..TrackingEvent::default()
        });
        let lines = of(&Timeline {
            events: events.into(),
            ..Timeline::default()
        });
        let lines = Vec::from_iter(
            lines
                .iter()
                .map(|it| format!("{} {}", it.recipient, it.what)),
        );
        assert_eq!(lines, ["a complained", "a bounced after delivery"]);
    }
}
