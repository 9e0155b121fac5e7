//! Tracking events of a session. The machine reports every refusal, whoever decided it; this file adds
//! what is known of the client and the message.

use std::net::SocketAddr;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use postino_client::{Tracker, outcome_spans};
use postino_message::{AddressItem, addresses, first_field, message_ids};
use postino_net::{TlsError, Unserved};
use postino_proto::mail::v1::RuleMatch;
use postino_proto::routing::v1::ResolveResponse;
use postino_proto::routing::v1::resolve_response::Verdict;
use postino_proto::store::v1::{AcceptResponse, RecipientTargets, TrackingEvent, TrackingKind};
use postino_smtp::server::{Action, Subject};
use postino_types::{QueueId, Reply, ReversePath};
use tracing::Span;

use super::Session;
use super::failure::Failure;
use super::finish::Finish;
use crate::checks::Findings;
use crate::waiting::Waiting;

/// Bytes of a From field that are parsed.
const FROM_BYTES: usize = 4096;
/// Refused aliases that wait for the event of their reply.
const REFUSED_ALIASES: usize = 100;
/// A commit stores its deliveries with the delay before it. If it takes longer than this, an event corrects that.
const PROMPT_COMMIT: Duration = Duration::from_millis(40);

/// What is known of a transaction. It lasts until the last reply, which the transaction does not.
pub(super) struct Tracked {
    span: Span,
    sender: String,
    /// Empty if it is the same as `sender`.
    header_from: String,
    /// The accepted recipients, from the start of the message.
    recipients: Vec<String>,
    /// Where the accepted recipients lead.
    aliases: Vec<RecipientTargets>,
    refused_aliases: Vec<RecipientTargets>,
    message_id: String,
    findings: Findings,
    rules: OnceLock<Vec<RuleMatch>>,
    /// Waits for the event of its reply.
    failure: Mutex<Option<Failure>>,
}

/// The first address in the From field. It need not be valid: an operator searches for what the user saw.
fn author(header: &[u8]) -> Option<String> {
    let value = first_field(header, "From")?.unfolded();
    let items = addresses(&value[..value.len().min(FROM_BYTES)]);
    items.into_iter().find_map(|item| {
        let AddressItem::Mailbox(mailbox) = item else {
            return None;
        };
        let domain = mailbox.domain.filter(|domain| !domain.is_empty())?;
        let address = [mailbox.local, domain].join(&b'@');
        Some(String::from_utf8_lossy(&address).into_owned())
    })
}

/// The other addresses to which routing leads a recipient; `None` if there are none.
pub(super) fn alias_of(recipient: &str, answer: &ResolveResponse) -> Option<RecipientTargets> {
    let accepted = match &answer.verdict {
        Some(Verdict::Targets(targets)) => targets.recipients.as_slice(),
        _ => &[],
    };
    let all = accepted.iter().map(|it| &it.address);
    let all = all.chain(&answer.full_targets);
    let others = all.filter(|it| !it.eq_ignore_ascii_case(recipient));
    let targets = Vec::from_iter(others.cloned());
    (!targets.is_empty()).then(|| RecipientTargets {
        recipient: recipient.to_owned(),
        targets,
    })
}

/// Records a connection that got no session.
pub(crate) fn unserved(tracker: &Tracker, peer: SocketAddr, why: &Unserved) {
    let (kind, reason) = match why {
        Unserved::Refused(refusal) => (TrackingKind::Refused, refusal.to_string()),
        Unserved::Tls(error) => (TrackingKind::TlsFailed, error.to_string()),
    };
    tracker.record(TrackingEvent {
        kind: kind.into(),
        client: peer.ip().to_canonical().to_string(),
        stage: "connect".to_owned(),
        reason,
        ..TrackingEvent::default()
    });
}

impl Session {
    /// The machine's next action, after the refusals up to it are recorded.
    pub(super) fn next_action(&mut self) -> Option<Action> {
        self.track_refusals();
        let action = self.machine.next_action();
        self.track_refusals();
        if let (Some(Action::OpenBody), Some(tracked), Some(transaction)) =
            (&action, &mut self.tracked, &self.transaction)
        {
            tracked.recipients = transaction.accepted();
        }
        if let (Some(Action::BodyRefused(_)), Some(letter)) = (&action, &self.letter) {
            self.track_message(&letter.header.block());
        }
        action
    }

    /// Starts to track a transaction, whose root span is `span`.
    pub(super) fn track_transaction(&mut self, span: &Span, sender: &ReversePath) {
        self.tracked = Some(Box::new(Tracked {
            span: span.clone(),
            sender: sender.to_string(),
            header_from: String::new(),
            recipients: Vec::new(),
            aliases: Vec::new(),
            refused_aliases: Vec::new(),
            message_id: String::new(),
            findings: Findings::default(),
            rules: OnceLock::new(),
            failure: Mutex::default(),
        }));
    }

    /// Notes where a recipient leads, so that a search for a target finds mail that is not delivered.
    pub(super) fn track_alias(&mut self, alias: RecipientTargets, verdict: &Result<(), Reply>) {
        let Some(tracked) = &mut self.tracked else {
            return;
        };
        if verdict.is_ok() {
            tracked.aliases.push(alias);
        } else if tracked.refused_aliases.len() < REFUSED_ALIASES {
            tracked.refused_aliases.push(alias);
        }
    }

    /// Notes the Message-ID and the author in a header block, and what the checks have found.
    pub(super) fn track_message(&mut self, header: &[u8]) {
        let (Some(tracked), Some(checks)) = (&mut self.tracked, &mut self.checks) else {
            return;
        };
        let field = first_field(header, "Message-ID");
        let id = field.and_then(|field| message_ids(&field.unfolded(), 1).pop());
        tracked.message_id = id.unwrap_or_default();
        let author = author(header).filter(|it| !it.eq_ignore_ascii_case(&tracked.sender));
        tracked.header_from = author.unwrap_or_default();
        tracked.findings = checks.take_findings();
    }

    /// Notes the mail flow rules that have matched the message.
    pub(super) fn track_rules(&self, matches: Vec<RuleMatch>) {
        if let Some(tracked) = &self.tracked {
            tracked.rules.get_or_init(|| matches);
        }
    }

    /// Notes the cause of the temporary error that the client gets next.
    pub(super) fn track_failure(&self, failure: Failure) {
        if let Some(tracked) = &self.tracked {
            let noted = tracked.failure.lock();
            *noted.unwrap_or_else(PoisonError::into_inner) = Some(failure);
        }
    }

    /// The event of an acceptance under this id, for the commit to record.
    pub(super) fn acceptance(&self, id: QueueId, finish: &Finish<'_>) -> TrackingEvent {
        let mut event = TrackingEvent {
            queue_id: id.to_string(),
            message_id: finish.message_id(id).unwrap_or_default(),
            size: finish.summary.size,
            customer: finish.decision.envelope.customer.clone(),
            release_ms: self.release_ms(),
            reason: "250 2.0.0 queued".to_owned(),
            ..self.event(TrackingKind::Accepted)
        };
        Tracker::prepare(&mut event);
        event
    }

    /// Logs an acceptance and its deliveries, and stores them unless the commit has. `took` is the time since
    /// the first attempt, which may be the one that was committed.
    pub(super) fn track_accepted(
        &self,
        id: QueueId,
        event: TrackingEvent,
        finish: &Finish<'_>,
        response: &AcceptResponse,
        took: Duration,
    ) {
        let envelope = &finish.decision.envelope;
        let mailbox = if envelope.spam { "Junk" } else { "INBOX" };
        let (tracker, targets) = (&self.server.tracker, &envelope.recipients);
        if let Some(flow) = &envelope.flow {
            outcome_spans::quarantined(&event.queue_id, &flow.quarantined(targets));
        }
        // The queue delivers a scheduled message or a probe's, and records that.
        let targets = if self.release_ms() > 0 || self.is_probe() {
            &[][..]
        } else {
            &targets[..]
        };
        let (filtered, stopwatch) = (&response.filtered, Some(&finish.transaction.stopwatch));
        let events =
            Tracker::report_accepted(event, id.shard(), targets, mailbox, filtered, stopwatch);
        for event in &events {
            self.server.surroundings.deliveries.observe(event);
        }
        if !response.tracked {
            events.into_iter().for_each(|event| tracker.store(event));
        } else if took > PROMPT_COMMIT
            && let Some((accepted, deliveries)) = events.split_first()
            && let Some(event) = accepted.slow_commit(deliveries)
        {
            tracker.store_slow_commit(event);
        }
    }

    /// Records the targets of a recipient that do not exist. The client does not learn of them.
    pub(super) fn track_dead_targets(&self, recipient: &str, dead: &[String]) {
        let (Some(tracked), false) = (&self.tracked, dead.is_empty()) else {
            return;
        };
        let event = TrackingEvent {
            stage: "rcpt".to_owned(),
            recipients: dead.to_vec(),
            original_recipient: recipient.to_owned(),
            reason: "dead alias target: no such account or alias".to_owned(),
            ..self.event(TrackingKind::Refused)
        };
        tracked.span.in_scope(|| self.server.tracker.record(event));
    }

    /// Stores the event of a discard, which is the message's only record, or gives a temporary error.
    pub(super) async fn track_discarded(&self, id: QueueId) -> Result<(), Reply> {
        let event = TrackingEvent {
            queue_id: id.to_string(),
            reason: "discarded by a filter".to_owned(),
            ..self.event(TrackingKind::Discarded)
        };
        let (tracker, store) = (&self.server.tracker, &self.server.clients.store);
        let _waiting = Waiting::for_store();
        let recorded = tracker.record_durably(store, id.shard(), event).await;
        recorded.map_err(|error| {
            tracing::warn!(%error, mail.queue_id = %id, "a discard could not be recorded");
            self.fail(error)
        })
    }

    pub(super) fn track_tls_failure(&self, error: &TlsError) {
        self.server.tracker.record(TrackingEvent {
            stage: "starttls".to_owned(),
            reason: error.to_string(),
            ..self.event(TrackingKind::TlsFailed)
        });
    }

    /// Records the end of a session during `DATA` or `BDAT`. False if no message was arriving.
    pub(super) fn track_interruption(&mut self, reason: &str) -> bool {
        if !self.machine.is_receiving_letter() || self.tracked.is_none() {
            return false;
        }
        if let Some(header) = self.letter.as_ref().map(|letter| letter.header.block()) {
            self.track_message(&header);
        }
        let event = TrackingEvent {
            stage: "data".to_owned(),
            reason: reason.to_owned(),
            ..self.event(TrackingKind::Refused)
        };
        if let Some(tracked) = self.tracked.take() {
            tracked.span.in_scope(|| self.server.tracker.record(event));
        }
        true
    }

    /// Records the machine's refusals, and forgets a transaction that has had its last reply.
    fn track_refusals(&mut self) {
        for (subject, reply) in self.machine.take_refusals() {
            // The authenticator logs a wrong password.
            if self.is_silent || (subject == Subject::Auth && reply.code() == 535) {
                continue;
            }
            let event = self.refusal(subject, &reply);
            let record = || self.server.tracker.record(event);
            match &self.tracked {
                Some(tracked) => tracked.span.in_scope(record),
                None => record(),
            }
        }
        if self.transaction.is_none() && !self.machine.is_receiving_letter() {
            self.tracked = None;
        }
    }

    fn refusal(&mut self, subject: Subject, reply: &Reply) -> TrackingEvent {
        let mut event = self.event(TrackingKind::Refused);
        let is_of_recipient = matches!(subject, Subject::Rcpt(_));
        let stage = match subject {
            Subject::Hello(name) => {
                event.helo = name;
                "helo"
            }
            Subject::StartTls => "starttls",
            Subject::Auth => "auth",
            Subject::Mail(sender) => {
                event.sender = Some(sender);
                "mail"
            }
            Subject::Rcpt(recipient) => {
                let is_own =
                    |it: &mut RecipientTargets| it.recipient.eq_ignore_ascii_case(&recipient);
                let own = self.tracked.as_mut();
                let own = own.and_then(|it| it.refused_aliases.extract_if(.., is_own).next());
                event.aliases = Vec::from_iter(own);
                event.recipients = vec![recipient];
                "rcpt"
            }
            Subject::Data => "data",
            _ => "session",
        };
        (event.stage, event.reason) = (stage.to_owned(), reply.to_string());
        if let Some(tracked) = &mut self.tracked
            && reply.code() < 500
            && let Ok(failure) = tracked.failure.get_mut()
            && let Some(failure) = failure.take()
        {
            failure.describe(&mut event);
            if !is_of_recipient {
                failure.mark(&tracked.span);
            }
        }
        event
    }

    /// An event with all that is known of the client and the transaction.
    fn event(&self, kind: TrackingKind) -> TrackingEvent {
        let helo = self.machine.hello().map(|hello| hello.name().as_str());
        let user = self.user.as_ref().map(|user| user.address.to_string());
        let mut event = TrackingEvent {
            kind: kind.into(),
            client: self.peer.ip().to_canonical().to_string(),
            helo: helo.unwrap_or_default().to_owned(),
            user: user.unwrap_or_default(),
            ..TrackingEvent::default()
        };
        if let Some(tracked) = &self.tracked {
            event.sender = Some(tracked.sender.clone());
            event.header_from.clone_from(&tracked.header_from);
            event.recipients.clone_from(&tracked.recipients);
            if !tracked.recipients.is_empty() {
                event.aliases.clone_from(&tracked.aliases);
            }
            event.message_id.clone_from(&tracked.message_id);
            event.authentication = tracked.findings.authentication.clone();
            event.spam.clone_from(&tracked.findings.spam);
            event.rules = tracked.rules.get().cloned().unwrap_or_default();
        }
        event
    }
}

#[cfg(test)]
mod tests {
    use super::author;

    #[test]
    fn the_author_is_the_first_address_and_not_the_display_name() {
        for (field, expected) in [
            (
                "from: \"ceo@a.test\"\r\n <Bill@b.test>, c@d",
                Some("Bill@b.test"),
            ),
            ("From: team: nobody, a@b.test;", Some("a@b.test")),
            ("From: <>", None),
            ("Sender: a@b.test", None),
        ] {
            let header = format!("{field}\r\n\r\n");
            assert_eq!(author(header.as_bytes()).as_deref(), expected, "{field}");
        }
    }
}
