//! An event's log line, and the bounds on its texts.

use postino_proto::store::v1::{TrackingEvent, TrackingKind};

/// Bytes of an address or a name.
const NAME: usize = 320;
/// Bytes of a reply, a verdict or a Message-ID.
const TEXT: usize = 1000;
/// Rules in one event.
const RULES: usize = 100;
/// Targets of aliases in one event.
const TARGETS: usize = 1000;

/// Completes an event, and makes the texts of clients and remote hosts safe to print.
pub(super) fn prepare(event: &mut TrackingEvent) {
    event.at_ms = postino_clock::now_ms();
    if event.trace_id.is_empty() {
        event.trace_id = postino_telemetry::trace_id().unwrap_or_else(|| stand_in(&event.queue_id));
    }
    event.rules.truncate(RULES);
    let mut left = TARGETS;
    event.aliases.retain_mut(|alias| {
        alias.targets.truncate(left);
        left -= alias.targets.len();
        for name in alias.targets.iter_mut().chain([&mut alias.recipient]) {
            clean(name, NAME);
        }
        !alias.targets.is_empty()
    });
    let names = [
        &mut event.helo,
        &mut event.user,
        &mut event.header_from,
        &mut event.original_recipient,
        &mut event.remote,
        &mut event.mailbox,
    ];
    let addresses = event.sender.iter_mut().chain(&mut event.recipients);
    for name in names.into_iter().chain(addresses) {
        clean(name, NAME);
    }
    for text in [
        &mut event.message_id,
        &mut event.reason,
        &mut event.authentication,
        &mut event.spam,
    ] {
        clean(text, TEXT);
    }
}

/// A trace id for a process that exports no spans. All events of a message get the same one.
pub(super) fn stand_in(queue_id: &str) -> String {
    match queue_id {
        "" => format!("{:032x}", fastrand::u128(1..)),
        id => blake3::hash(id.as_bytes()).to_hex()[..32].to_owned(),
    }
}

fn clean(text: &mut String, limit: usize) {
    if text.len() > limit {
        let end = (0..=limit).rfind(|end| text.is_char_boundary(*end));
        *text = text[..end.unwrap_or(0)].to_owned();
    }
    let is_unsafe =
        |c: char| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    if text.contains(is_unsafe) {
        *text = text.replace(is_unsafe, " ");
    }
}

fn domain(address: &str) -> Option<&str> {
    address.rsplit_once('@').map(|(_, domain)| domain)
}

fn given(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// Texts are recorded as strings, which both log formats quote and escape. Of addresses, only the
/// domain is logged, unless `telemetry.log_addresses` is on.
pub(super) fn log(event: &TrackingEvent) {
    let message = match event.kind() {
        TrackingKind::Accepted => "message accepted",
        TrackingKind::Refused | TrackingKind::Unspecified => "client refused",
        TrackingKind::Deferred => "message deferred",
        TrackingKind::Delivered => "message delivered",
        TrackingKind::Bounced => "message bounced",
        TrackingKind::TlsFailed => "TLS handshake failed",
        TrackingKind::Discarded => "message discarded",
        TrackingKind::Cancelled => "message cancelled",
        TrackingKind::Complained => "complaint received",
        TrackingKind::SlowCommit => "slow commit",
    };
    let recipients = event.recipients.len();
    let retry_in_s = event.next_attempt_ms.saturating_sub(event.at_ms) / 1000;
    let delay = event.delay();
    let delays = delay.map(ToString::to_string);
    let full = postino_telemetry::logs_addresses().then_some(event);
    let to = full.map(|it| it.recipients.join(", "));
    let targets = full.map(|it| Vec::from_iter(it.targets().map(String::as_str)).join(", "));
    tracing::info!(
        target: "tracking",
        event = event.kind().name(),
        queue_id = given(&event.queue_id),
        message_id = given(&event.message_id),
        client = given(&event.client),
        helo = given(&event.helo),
        stage = given(&event.stage),
        sender_domain = event.sender.as_deref().and_then(domain),
        recipient_domain = event.recipients.first().and_then(|to| domain(to)),
        recipients = (recipients > 1).then_some(recipients),
        size = (event.size > 0).then_some(event.size),
        authentication = given(&event.authentication),
        spam = given(&event.spam),
        remote = given(&event.remote),
        attempt = (event.attempt > 0).then_some(event.attempt),
        retry_in_s = (event.next_attempt_ms > 0).then_some(retry_in_s),
        mailbox = given(&event.mailbox),
        delay = delay.map(|it| it.total_ms() as f64 / 1000.0),
        delays = delays.as_deref().and_then(given),
        reason = event.reason.as_str(),
        trace_id = event.trace_id.as_str(),
        sender = full.and_then(|it| it.sender.as_deref()),
        recipient_addresses = to.as_deref().and_then(given),
        original_recipient = full.and_then(|it| given(&it.original_recipient)),
        targets = targets.as_deref().and_then(given),
        user = full.and_then(|it| given(&it.user)),
        "{message}"
    );
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::RecipientTargets;

    use super::*;

    #[test]
    fn the_targets_of_aliases_are_bounded_and_stay_with_their_recipient() {
        let recipients = Vec::from_iter((0..150).map(|number| format!("r{number}@a.test")));
        let alias = |number: usize| RecipientTargets {
            recipient: recipients[number].clone(),
            targets: vec!["t@a.test".to_owned(); 600],
        };
        let mut event = TrackingEvent {
            aliases: [0, 120, 121].map(alias).into(),
            recipients: recipients.clone(),
            ..TrackingEvent::default()
        };
        prepare(&mut event);
        let mut parts = Vec::new();
        event.into_stored(|part| parts.push((part.aliases.len(), part.targets().count())));
        assert_eq!(parts, [(1, 600), (1, 400)]);
    }

    #[test]
    fn foreign_text_is_one_bounded_line() {
        let mut event = TrackingEvent {
            queue_id: "Q".into(),
            helo: "a\r\nINFO b\u{1b}[2J\u{2028}\u{202e}".into(),
            recipients: vec![format!("x{}", "é".repeat(500))],
            ..TrackingEvent::default()
        };
        prepare(&mut event);
        assert_eq!(event.helo, "a  INFO b [2J  ");
        assert_eq!(event.recipients[0].len(), NAME - 1);
        assert_eq!((event.trace_id.len(), event.trace_id), (32, stand_in("Q")));
    }
}
