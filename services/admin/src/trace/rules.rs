//! The mail flow rules that have matched a message, as lines of its delivery history.

use postino_proto::admin::v1::{Timeline, TraceLetterResponse};
use postino_proto::mail::v1::RuleMatch;
use postino_types::QueueId;

use super::event::Event;

pub(super) fn matched(
    id: QueueId,
    known: &TraceLetterResponse,
    tracked: &[Timeline],
) -> Vec<Event> {
    let (at_ms, rules) = match super::envelope_of(known) {
        Some(envelope) => (envelope.accepted_ms, envelope.rule_matches()),
        // A message that was delivered at acceptance leaves no envelope.
        None => {
            let own = id.to_string();
            let mut events = tracked.iter().flat_map(|timeline| &timeline.events);
            let accepted = events.find(|it| it.is_acceptance() && it.queue_id == own);
            let rules = accepted.map(|it| it.rules.as_slice());
            (id.unix_millis(), rules.unwrap_or_default())
        }
    };
    let line = |rule: &RuleMatch| Event::new(at_ms, format!("rule {}", rule.with_actions()));
    rules.iter().map(line).collect()
}
