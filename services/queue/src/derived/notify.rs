//! Notifications: what the sender is told of failures, delays and successes (RFC 3461, 3464).

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::StreamExt;
use postino_message::dsn::{
    self, Action, Extras, Handed, Original, RecipientReport, Report, Success,
};
use postino_message::{Limits, Scanner, deliver, return_path_field};
use postino_proto::mail::v1::{Delay, Envelope, Origin, Recipient, ReturnContent, TraceContext};
use postino_proto::passage::Dsn;
use postino_proto::store::v1::{Letter, NewLetter};
use postino_resolver::is_plus_form;
use postino_rules::Stage;
use postino_telemetry::propagate;
use postino_types::{Domain, EmailAddress, EnhancedStatus, QueueId, Reply, ReversePath};
use tracing::{Instrument, Span};

use crate::derived::evaluation::{Evaluator, Source};
use crate::derived::ids::Parent;
use crate::dkim::Keyring;
use crate::outcome::{Decision, status_of};
use crate::ports::{CallError, Routing, Store};
use crate::telemetry::metrics::{Metrics, Notified};
use crate::telemetry::spans::notification_span;
use crate::work::result::RecipientResult;
use postino_scheduler::schedule::{Notice, Schedule};

/// The reason that a DSN gives in place of one that could reveal a forwarding address.
const FORWARDING_FAILED: &str = "the message could not be forwarded from this address";

/// Makes notifications.
pub(crate) struct Notifier {
    /// Where letters are read from.
    pub(crate) store: Arc<dyn Store>,
    /// Who the sender is.
    pub(crate) routing: Arc<dyn Routing>,
    /// Which domains can sign a notification.
    pub(crate) keyring: Keyring,
    /// Our host name.
    pub(crate) hostname: Domain,
    /// When letters expire.
    pub(crate) schedule: Schedule,
    /// Up to this size a letter comes back whole, in octets.
    pub(crate) returned_message: u64,
    /// Most of a header that comes back, in octets.
    pub(crate) returned_header: u64,
    /// Counters.
    pub(crate) metrics: Metrics,
}

/// What is reported of one recipient.
pub(crate) struct Reported<'a> {
    /// The recipient, as the envelope has it.
    pub(crate) recipient: &'a Recipient,
    /// How its attempt ended.
    pub(crate) attempted: &'a RecipientResult,
    /// What was decided.
    pub(crate) decision: &'a Decision,
}

impl Reported<'_> {
    /// Whether the sender wants a DSN for this outcome, and gets it from us (RFC 3461 section 5.2).
    pub(crate) fn is_wanted(&self) -> bool {
        let notify = self.recipient.notified();
        match self.decision {
            Decision::Delivered => notify.success && !self.attempted.record.dsn_passed_on,
            Decision::Deferred { notice, .. } => notify.delay && *notice == Notice::Due,
            Decision::Bounced(_) => notify.failure,
        }
    }

    /// What the sender of the message may be told.
    pub(crate) fn dsn(&self, letter: &Letter) -> Dsn {
        let facts = letter.envelope.as_ref().map(Envelope::facts);
        facts.unwrap_or_default().sender.dsn()
    }

    /// What distinguishes this report from the message's others.
    fn fact(&self) -> String {
        let action = match self.decision {
            Decision::Delivered => "delivered",
            Decision::Deferred { .. } => "delayed",
            Decision::Bounced(_) => "failed",
        };
        format!("{} {action}", self.attempted.recipient)
    }

    /// The server and the reason in the report of a failure or a delay. A server's name and reply can
    /// reveal the target of an alias or of forwarding, so the sender gets only the status of those.
    fn cause(&self) -> (Option<&str>, Option<&str>) {
        let (remote, reason) = (&self.attempted.remote, diagnostic(self.attempted));
        let names = |target: EmailAddress| reason.contains(target.domain().as_str());
        match forwarding_target(self.recipient).is_some_and(|it| !remote.is_empty() || names(it)) {
            true => (None, Some(FORWARDING_FAILED)),
            false => (non_empty(remote), non_empty(reason)),
        }
    }

    /// The report of a success. It does not name the server of a forwarding target.
    fn success<'a>(&'a self, address: &'a EmailAddress) -> Success<'a> {
        let RecipientResult { remote, reply, .. } = self.attempted;
        Success {
            original: non_empty(&self.recipient.orcpt),
            address,
            handed: match self.recipient.local {
                Some(_) => Handed::Delivered,
                None => Handed::Relayed,
            },
            remote: self
                .recipient
                .is_relayed()
                .then_some((remote.as_str(), reply.as_str())),
        }
    }
}

/// The notification cannot be made at the moment; neither can what it reports be settled.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a DSN cannot be created now: {0}")]
pub(crate) struct NotNow(String);

impl From<CallError> for NotNow {
    fn from(error: CallError) -> Self {
        Self(error.to_string())
    }
}

/// The address with a `+tag` by which routing has resolved a subaddress that has another delimiter.
fn plus_form(folded: &str, recipients: &[Recipient]) -> Option<EmailAddress> {
    let hops = recipients
        .iter()
        .flat_map(|it| &it.paths)
        .flat_map(|it| &it.hops);
    let targets = recipients.iter().map(|it| &it.address);
    let mut passed = hops.map(|it| &it.address).chain(targets);
    passed.find(|it| is_plus_form(it, folded))?.parse().ok()
}

/// A DSN's recipients without the account that discards reports, if its events tell all that the DSN does.
fn without_discarded(
    letter: &Letter,
    reported: &[Reported<'_>],
    mut recipients: Vec<Recipient>,
) -> Vec<Recipient> {
    if letter.discards_reports != 0 && reported.iter().all(|it| it.recipient.is_relayed()) {
        // A recipient may carry the hidden copies of other accounts.
        let account = Some(letter.discards_reports);
        recipients.retain(|it| it.local.map(|it| it.account) != account || !it.held.is_empty());
    }
    recipients
}

impl Notifier {
    /// Whether the sender's address led to an account at `accepted_ms` and now leads only to others. A DSN
    /// returns the message, which a later holder of the address must not read.
    async fn has_changed_hands(
        &self,
        sender: &EmailAddress,
        recipients: &[Recipient],
        accepted_ms: u64,
    ) -> Result<bool, CallError> {
        let address = sender.folded();
        // An address that is relayed as it is belongs to another server.
        let is_remote =
            |it: &Recipient| it.local.is_none() && it.address.eq_ignore_ascii_case(&address);
        if recipients.iter().any(is_remote) {
            return Ok(false);
        }
        let mut holder = self.store.past_holder(&address, accepted_ms).await?;
        let plus_form = plus_form(&address, recipients);
        if holder.is_none()
            && let Some(plain) = plus_form.as_ref().unwrap_or(sender).without_tag()
        {
            holder = self.store.past_holder(&plain.folded(), accepted_ms).await?;
        }
        let mut mailboxes = recipients.iter().filter_map(Recipient::principal);
        Ok(holder.is_some_and(|holder| !mailboxes.any(|it| it == holder)))
    }

    /// The notification about some recipients of a letter; `None` if none is to be sent: never for
    /// a letter with the null reverse-path (RFC 5321 section 4.5.5), and not to a sender that does
    /// not exist.
    pub(crate) async fn notification(
        &self,
        id: QueueId,
        letter: &Letter,
        reported: &[Reported<'_>],
        now_ms: u64,
    ) -> Result<Option<NewLetter>, NotNow> {
        let mut envelope = letter.envelope.clone().unwrap_or_default();
        // RFC 3461 section 4.3: only a failure returns the body.
        if !reported.iter().any(|r| {
            matches!(r.decision, Decision::Bounced(_)) && r.dsn(letter) == Dsn::AsRequested
        }) {
            envelope.set_return_content(ReturnContent::Headers);
        }
        let to = match envelope.parsed_reverse_path() {
            Ok(ReversePath::Address(address)) => address,
            Ok(ReversePath::Null) => {
                tracing::info!(queue_id = %id, "no DSN is sent for a message with a null sender");
                self.metrics.notified(Notified::NullReversePath);
                return Ok(None);
            }
            Err(error) => {
                tracing::warn!(queue_id = %id, %error, "the envelope sender is not a valid address");
                self.metrics.notified(Notified::Undeliverable);
                return Ok(None);
            }
        };
        let recipients = match self.routing.resolve(None, &to.to_string()).await? {
            Ok(recipients) => recipients,
            Err(reply) if is_temporary(&reply) => return Err(NotNow(reply.to_string())),
            Err(reply) => {
                tracing::warn!(queue_id = %id, %reply, "a failure cannot be reported to any sender");
                self.metrics.notified(Notified::Undeliverable);
                return Ok(None);
            }
        };
        // A child may be made long after its parent, such as on a release from the quarantine.
        let first_id = envelope.child_of.parse::<QueueId>();
        let sent_ms = first_id.map_or(envelope.accepted_ms, |it| it.unix_millis());
        if self.has_changed_hands(&to, &recipients, sent_ms).await? {
            tracing::info!(queue_id = %id, "no DSN is sent: the sender's address has a new holder");
            self.metrics.notified(Notified::Undeliverable);
            return Ok(None);
        }
        let recipients = without_discarded(letter, reported, recipients);
        if recipients.is_empty() {
            tracing::info!(queue_id = %id, "no DSN is sent: the account discards reports");
            return Ok(None);
        }
        let author = self.author(&to, &recipients, reported).await?;
        let span = notification_span(letter, &to, recipients.len());
        let making = async {
            let original = self.original(id, letter, &envelope).await?;
            let facts = Facts {
                id,
                letter,
                envelope: &envelope,
                author: &author,
                to: &to,
                now_ms,
            };
            let message = self.compose(&facts, reported, &original);
            let parent = Parent {
                id,
                letter,
                lifetime: self.schedule.lifetime,
            };
            let new_id = parent.child_id("dsn", reported.iter().map(Reported::fact), &recipients);
            let mut made = new_id.map(|new| self.new_letter(new, id, recipients, message, now_ms));
            // RFC 8689 section 5.
            if let Some(new) = made.as_mut().and_then(|made| made.envelope.as_mut())
                && envelope.requires_tls()
            {
                new.tls = envelope.tls;
            }
            if let Some(made) = &mut made {
                self.journal(made, &envelope, &to, reported).await?;
            }
            self.metrics.notified(Notified::Sent);
            Ok(made)
        };
        making.instrument(span).await
    }

    /// Applies the rules that copy mail. A DSN is sent on behalf of the sender's domain if that is ours, and
    /// otherwise of the domain that the sender has addressed.
    async fn journal(
        &self,
        dsn: &mut NewLetter,
        about: &Envelope,
        to: &EmailAddress,
        reported: &[Reported<'_>],
    ) -> Result<(), CallError> {
        let Some(envelope) = &mut dsn.envelope else {
            return Ok(());
        };
        let sender = about.flow.as_ref().and_then(|it| it.sender.as_ref());
        let is_ours = sender.is_some_and(|it| it.ours)
            || envelope.recipients.iter().any(|it| it.local.is_some());
        let addressed = reported.first().filter(|_| !is_ours);
        let addressed = addressed.map(|it| named(it.recipient, &self.hostname));
        let from = format!("postmaster@{}", addressed.as_ref().unwrap_or(to).domain());
        let source = Source::Composed(dsn.message.clone());
        let mut evaluator = Evaluator::new(&*self.store, &self.metrics, source);
        evaluator
            .annotate(envelope, Stage::Dsn { from: &from })
            .await
    }

    /// The domain of the From field: the host name, unless the notification leaves for another server
    /// and only a domain of the original message can give it an aligned DKIM signature.
    async fn author(
        &self,
        to: &EmailAddress,
        recipients: &[Recipient],
        reported: &[Reported<'_>],
    ) -> Result<Domain, NotNow> {
        if recipients.iter().any(|recipient| recipient.local.is_none()) {
            let addressed = reported.first().map(|r| named(r.recipient, &self.hostname));
            let addressed = addressed.as_ref().map(EmailAddress::domain);
            for domain in [Some(&self.hostname), addressed, Some(to.domain())]
                .into_iter()
                .flatten()
            {
                match self.keyring.enclosing(domain).await {
                    Ok(Some(_)) => return Ok(domain.clone()),
                    // A damaged key must not hold up the outcome that is reported.
                    Ok(None) | Err(CallError::Refused(_)) => {}
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(self.hostname.clone())
    }

    /// What of the letter comes back: its header, or all of it if the sender asked for that
    /// (RFC 3461 section 4.3) and it is small.
    async fn original(
        &self,
        id: QueueId,
        letter: &Letter,
        envelope: &Envelope,
    ) -> Result<Returned, NotNow> {
        let full = envelope.return_content() == ReturnContent::Full
            && letter.size <= self.returned_message;
        let length = match full {
            true => letter.size,
            false => self.returned_header.min(letter.size),
        };
        let mut octets = BytesMut::new();
        if length > 0 {
            let mut body = self.store.body(id, 0, length).await?;
            while let Some(chunk) = body.next().await {
                octets.extend_from_slice(&chunk?);
            }
        }
        let octets = octets.freeze();
        match full {
            true => Ok(Returned::Message(octets)),
            false => Ok(Returned::Header(header_of(octets))),
        }
    }

    fn compose(
        &self,
        facts: &Facts<'_>,
        reported: &[Reported<'_>],
        original: &Returned,
    ) -> Vec<u8> {
        let expiry_ms = |r: &Reported<'_>| {
            let history = crate::work::record::history(facts.letter, r.attempted.recipient);
            self.schedule.expiry_ms(history.accepted_ms)
        };
        let addresses: Vec<EmailAddress> = reported
            .iter()
            .map(|r| named(r.recipient, &self.hostname))
            .collect();
        let all = reported.iter().zip(&addresses);
        let (delivered, others): (Vec<_>, Vec<_>) =
            all.partition(|(r, _)| *r.decision == Decision::Delivered);
        let successes: Vec<Success<'_>> = delivered
            .into_iter()
            .map(|(r, address)| r.success(address))
            .collect();
        let recipients: Vec<RecipientReport<'_>> = others
            .into_iter()
            .map(|(reported, address)| {
                let (remote_mta, diagnostic) = reported.cause();
                RecipientReport {
                    original: non_empty(&reported.recipient.orcpt),
                    address,
                    action: match reported.decision {
                        Decision::Deferred { .. } => Action::Delayed {
                            will_retry_until: seconds(expiry_ms(reported)),
                        },
                        Decision::Delivered | Decision::Bounced(_) => Action::Failed,
                    },
                    status: status_of(&reported.attempted.reply, reported.decision),
                    remote_mta,
                    diagnostic,
                    last_attempt: Some(seconds(facts.now_ms)),
                }
            })
            .collect();
        let report = Report {
            reporting_mta: &self.hostname,
            queue_id: &facts.envelope.first_id(&facts.id.to_string()),
            envelope_id: non_empty(&facts.envelope.envelope_id),
            arrival: seconds(facts.envelope.accepted_ms),
            now: seconds(facts.now_ms),
            unique: &format!("{}.{:016x}", facts.id, fastrand::u64(..)),
            to: facts.to,
            recipients: &recipients,
            original: original.as_original(),
        };
        let extras = Extras {
            successes: &successes,
            global: facts.envelope.smtputf8,
        };
        dsn::compose(&report, facts.author, extras)
    }

    fn new_letter(
        &self,
        id: QueueId,
        about: QueueId,
        recipients: Vec<Recipient>,
        message: Vec<u8>,
        now_ms: u64,
    ) -> NewLetter {
        let mut scanner = Scanner::new(Limits::default());
        scanner.feed(&message);
        let structure = scanner.finish();
        let message_id = structure.message_id().unwrap_or_default();
        let span = Span::current();
        span.record("mail.queue_id", tracing::field::display(id));
        span.record("email.message_id", message_id.as_str());
        span.record("mail.size", message.len());
        let (traceparent, tracestate) = propagate::to_record();
        let is_local = recipients.iter().any(|recipient| recipient.local.is_some());
        let email = is_local.then(|| {
            let return_path = return_path_field(&ReversePath::Null);
            deliver(&structure, b"", return_path.as_bytes()).into()
        });
        tracing::debug!(queue_id = %id, about = %about, "DSN created");
        NewLetter {
            queue_id: id.to_string(),
            envelope: Some(Envelope {
                delivery_fields: recipients
                    .iter()
                    .map(|to| to.delivery_fields(&[]))
                    .collect(),
                recipients,
                eight_bit: !message.is_ascii(),
                accepted_ms: now_ms,
                // Not from `now_ms`, which is before the DSN's trace begins.
                delay: Some(Delay::since(postino_clock::now_ms())),
                origin: Some(Origin {
                    ingress: self.hostname.to_string(),
                    ..Origin::default()
                }),
                message_id,
                ..Envelope::default()
            }),
            message: message.into(),
            email,
            trace: Some(TraceContext {
                traceparent,
                tracestate,
            }),
            ..NewLetter::default()
        }
    }
}

struct Facts<'a> {
    id: QueueId,
    letter: &'a Letter,
    envelope: &'a Envelope,
    author: &'a Domain,
    to: &'a EmailAddress,
    now_ms: u64,
}

enum Returned {
    Header(Bytes),
    Message(Bytes),
}

impl Returned {
    fn as_original(&self) -> Original<'_> {
        match self {
            Self::Header(octets) => Original::Header(octets),
            Self::Message(octets) => Original::Message(octets),
        }
    }
}

pub(crate) fn is_temporary(reply: &Reply) -> bool {
    reply.code() < 500
}

fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// What is told of an attempt: a server's reply as it is, our own words without the code that only
/// stands for a reply in them.
fn diagnostic(attempted: &RecipientResult) -> &str {
    let reply = attempted.reply.as_str();
    if !attempted.remote.is_empty() {
        return reply;
    }
    let is_code = |word: &str| word.len() == 3 && word.bytes().all(|b| b.is_ascii_digit());
    let is_status = |word: &str| word.parse::<EnhancedStatus>().is_ok();
    match reply.split_once(' ') {
        Some((code, rest)) if is_code(code) => match rest.split_once(' ') {
            Some((status, words)) if is_status(status) => words,
            _ => rest,
        },
        _ => reply,
    }
}

fn seconds(millis: u64) -> i64 {
    i64::try_from(millis / 1000).unwrap_or(i64::MAX)
}

/// The address that a notification names: the one the sender gave, not where an alias led.
fn named(recipient: &Recipient, hostname: &Domain) -> EmailAddress {
    let given = recipient
        .original
        .parse()
        .or_else(|_| recipient.address.parse());
    given.unwrap_or_else(|_| {
        // A bare <postmaster>.
        let postmaster = format!("postmaster@{hostname}").parse();
        postmaster.expect("postmaster is a local part, and a Domain is a domain")
    })
}

/// A recipient's remote address, unless the sender has given it.
fn forwarding_target(recipient: &Recipient) -> Option<EmailAddress> {
    let given: EmailAddress = recipient.original.parse().ok()?;
    let target: EmailAddress = recipient.address.parse().ok()?;
    (recipient.local.is_none() && target.folded() != given.folded()).then_some(target)
}

/// The whole lines of the header at the front of some octets.
fn header_of(octets: Bytes) -> Bytes {
    let end = match octets.windows(4).position(|four| four == b"\r\n\r\n") {
        Some(empty_line) => empty_line + 2,
        // Cut off within the header: up to the last line end.
        None => octets
            .windows(2)
            .rposition(|two| two == b"\r\n")
            .map_or(0, |at| at + 2),
    };
    octets.slice(..end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subaddress_is_known_by_its_plus_form() {
        for (target, is_form) in [
            ("Bob+shop@a.test", true),
            ("bob+other@a.test", false),
            ("bob+shop@b.test", false),
            ("bob-shop@a.test", false),
        ] {
            let recipient = Recipient {
                address: target.to_owned(),
                ..Recipient::default()
            };
            let found = plus_form("bob-shop@a.test", &[recipient]);
            assert_eq!(found.is_some(), is_form, "{target}");
        }
    }

    #[test]
    fn our_own_words_are_told_without_a_code() {
        for (reply, remote, expected) in [
            ("451 4.4.1 cannot connect", "mx", "451 4.4.1 cannot connect"),
            ("451 4.4.1 cannot connect", "", "cannot connect"),
            ("451 cannot connect", "", "cannot connect"),
            ("cannot connect", "", "cannot connect"),
            ("451", "", "451"),
            ("", "", ""),
        ] {
            let attempted = RecipientResult {
                recipient: 0,
                outcome: crate::outcome::Outcome::Temporary,
                reply: reply.to_owned(),
                remote: remote.to_owned(),
                record: Default::default(),
            };
            assert_eq!(diagnostic(&attempted), expected);
        }
    }

    #[test]
    fn a_report_does_not_reveal_a_forwarding_target() {
        let (unknown, no_host) = ("550 5.1.1 <ann@b.test>: unknown", "b.test has no mail host");
        let hidden = (None, Some(FORWARDING_FAILED));
        for (original, reply, remote, expected) in [
            ("Ann@B.test", unknown, "mx", (Some("mx"), Some(unknown))),
            ("ann@b.test", no_host, "", (None, Some(no_host))),
            ("alias@a.test", unknown, "mx", hidden),
            ("alias@a.test", no_host, "", hidden),
            ("alias@a.test", "mail loop", "", (None, Some("mail loop"))),
        ] {
            let recipient = Recipient {
                address: "ann@b.test".to_owned(),
                original: original.to_owned(),
                ..Recipient::default()
            };
            let attempted = RecipientResult {
                recipient: 0,
                outcome: crate::outcome::Outcome::Temporary,
                reply: reply.to_owned(),
                remote: remote.to_owned(),
                record: Default::default(),
            };
            let reported = Reported {
                recipient: &recipient,
                attempted: &attempted,
                decision: &Decision::Bounced(crate::outcome::Reason::Refused),
            };
            assert_eq!(reported.cause(), expected, "{original}: {reply}");
        }
    }

    #[test]
    fn notify_chooses_the_outcomes_that_are_reported() {
        use postino_proto::mail::v1::Notify;
        let deferred = |notice| Decision::Deferred {
            next_attempt_ms: 1,
            notice,
        };
        let result = |code| RecipientResult::ours(0, &Reply::plain(code, "x"));
        let mut passed_on = result(250);
        passed_on.pass_dsn_on();
        let outcomes = [
            (result(250), Decision::Delivered),
            (passed_on, Decision::Delivered),
            (result(451), deferred(Notice::Due)),
            (result(451), deferred(Notice::NotDue)),
            (
                result(550),
                Decision::Bounced(crate::outcome::Reason::Refused),
            ),
        ];
        let asked = |success, failure, delay| {
            Some(Notify {
                success,
                failure,
                delay,
            })
        };
        for (notify, expected) in [
            (None, [false, false, true, false, true]),
            (asked(false, false, false), [false; 5]),
            (
                asked(true, false, false),
                [true, false, false, false, false],
            ),
            (
                asked(false, true, false),
                [false, false, false, false, true],
            ),
            (
                asked(false, false, true),
                [false, false, true, false, false],
            ),
        ] {
            let recipient = Recipient {
                notify,
                ..Recipient::default()
            };
            let wanted = outcomes.each_ref().map(|(attempted, decision)| {
                Reported {
                    recipient: &recipient,
                    attempted,
                    decision,
                }
                .is_wanted()
            });
            assert_eq!(wanted, expected, "{notify:?}");
        }
    }

    #[test]
    fn a_header_is_whole_lines() {
        for (octets, header) in [
            (
                &b"A: 1\r\nB: 2\r\n\r\nbody\r\n\r\n"[..],
                &b"A: 1\r\nB: 2\r\n"[..],
            ),
            (b"A: 1\r\nB: cut", b"A: 1\r\n"),
            (b"no line", b""),
            (b"", b""),
        ] {
            assert_eq!(header_of(Bytes::copy_from_slice(octets)), header);
        }
    }

    #[test]
    fn a_notification_names_what_the_sender_gave() {
        let hostname: Domain = "mx.example.org".parse().expect("domain");
        let recipient = |original: &str| Recipient {
            address: "target@example.net".into(),
            original: original.into(),
            ..Recipient::default()
        };
        for (original, expected) in [
            ("alias@example.org", "alias@example.org"),
            ("postmaster", "target@example.net"),
        ] {
            assert_eq!(named(&recipient(original), &hostname).to_string(), expected);
        }
        let bare = named(&Recipient::default(), &hostname);
        assert_eq!(bare.to_string(), "postmaster@mx.example.org");
    }
}
