//! The moment of responsibility: a letter's last step, repeated until its outcome is known.

use std::borrow::Cow;
use std::time::Duration;

use bytes::Bytes;
use postino_client::{AcceptUpload, CallError, Stopwatch, UploadError};
use postino_message::{Limits, Scanner};
use postino_proto::mail::v1::{DelayStep, EmailContent, Envelope, Recipient, Screening};
use postino_proto::store::v1::{AcceptResponse, ResolveAcceptRequest, TrackingEvent};
use postino_proto::{Fault, FaultKind, Reason};
use postino_smtp::server::HandOver;
use postino_smtp::{BodyKind, DataSummary};
use postino_types::{EnhancedStatus, Permanence, QueueId, Reply};
use tokio::time::{Instant, timeout};
use tonic::Code;
use tracing::Instrument;

use super::data::Letter;
use super::fates::Message;
use super::finish::Finish;
use super::from::Authorship;
use super::header::replace_header;
use super::mail::Transaction;
use super::rules::Content;
use super::{Session, unavailable};
use crate::checks::{Edit, Outcome, Verdict, edited};
use crate::copies::Arrival;

/// Before a shard that may have a letter gets it again: it may be busy.
const PAUSE: Duration = Duration::from_millis(500);
/// How long a shard that has failed for a whole call may take to say whether it has the message.
const LAST_QUESTION: Duration = Duration::from_secs(2);
/// The cause if a shard says that an attempt without an answer was not committed.
const GIVEN_UP: &str = "the store has not committed the message in time";

impl Session {
    /// Begins an upload. Only a delegated message must keep its id, and so its shard.
    pub(super) fn begin_upload(&self, id: QueueId, size: u64, to: &[Recipient]) -> AcceptUpload {
        let mut upload = self.server.clients.store.accept(id, size);
        // A group counts too: it names shard 0, and its members are on any.
        let mut local = to.iter().filter_map(|target| target.local.as_ref());
        if local.any(|local| local.shard != id.shard().get()) {
            upload = upload.shared();
        }
        match self.delegation {
            Some(_) => upload,
            None => upload.on_any_shard(),
        }
    }

    /// Hands a whole letter over. Only when this says "accepted" is it ours (RFC 5321 section 6.1).
    pub(super) async fn hand_over(
        &mut self,
        mut letter: Letter,
        mut transaction: Transaction,
        summary: DataSummary,
    ) -> HandOver {
        let checked = self.run_final_checks(&mut letter).await;
        self.link_client_trace(&transaction.span, &letter.header.block());
        self.track_message(&letter.header.block());
        let handed = match checked {
            Ok(outcome) => self.store(letter, &mut transaction, summary, outcome).await,
            Err(reply) => Err(reply),
        };
        match handed {
            Ok(id) => HandOver::Accepted(id),
            Err(reply) => HandOver::Refused(reply),
        }
    }

    async fn run_final_checks(&mut self, letter: &mut Letter) -> Result<Outcome, Reply> {
        let checks = self.checks.as_mut().ok_or_else(unavailable)?;
        if let Some(header) = letter.header.close() {
            checks.header(&header).await?;
        }
        let (id, header) = (letter.upload.queue_id(), letter.header.block());
        let outcome = checks.end(id, &header).await?;
        self.confirm_login().await?;
        Ok(outcome)
    }

    /// Gathers the facts about a message, has its copies decided, and stores it.
    async fn store(
        &self,
        mut letter: Letter,
        transaction: &mut Transaction,
        mut summary: DataSummary,
        mut outcome: Outcome,
    ) -> Result<QueueId, Reply> {
        let first = letter.upload.queue_id();
        if outcome.verdict == Verdict::Discard {
            self.track_discarded(first).await?;
            return Ok(first);
        }
        let discarded_for = outcome.discarded_for;
        let is_over_quota = transaction.check_quota(discarded_for)?;
        if self.is_probe() {
            // A filter may refuse it, but not copy it elsewhere, or send it to Junk or the quarantine.
            outcome = Outcome::default();
        }
        let chunk = self.server.config.chunk.as_usize();
        if letter.sent > 0 {
            let flushed = letter.flush(chunk, 1).await;
            flushed.map_err(|error| self.fail_upload(&error))?;
        }
        let mut winmail = letter.scanner.take_winmail();
        let scanner = std::mem::replace(&mut letter.scanner, Scanner::new(Limits::default()));
        let (mut structure, mut part_headers) = scanner.finish_with_headers();
        let granted = self.granted_author(transaction, &structure).await?;
        let is_passed_on = self.may_use_any_sender()
            && Box::pin(self.is_passed_on(&transaction.reverse_path, &structure)).await?;
        let authorship = match (&granted, self.list_domain(&transaction.reverse_path)) {
            _ if is_passed_on => {
                letter.origin.relay_listener = false;
                // Nor does the client vouch for the author as an internal server.
                if std::mem::take(&mut outcome.is_internal) {
                    outcome.confirmed_domain = None;
                }
                Authorship::Outside
            }
            (Some(_), _) => Authorship::Own,
            (None, Some(list)) => {
                Box::pin(self.mark_list_mail(list, &structure, &mut letter.origin)).await?;
                Authorship::Outside
            }
            (None, None) => self.check_from(transaction, &structure).await?,
        };
        let (mut edits, outcome) = (std::mem::take(&mut outcome.edits), outcome);
        let assessment = self.assess(&structure, &outcome, authorship);
        let message = Message {
            structure: &structure,
            outcome: &outcome,
            assessment: &assessment,
            is_passed_on,
        };
        let (reverse_path, mut copies) = Box::pin(self.gather_copies(transaction, message)).await?;
        if copies.targets.is_empty() {
            self.track_discarded(first).await?;
            return Ok(first);
        }
        self.admit_remote(&copies.targets).await?;
        let mut recipients = std::mem::take(&mut copies.targets);
        if let Some(granted) = granted {
            edits.extend(Box::pin(self.use_grant(granted, &mut letter, &mut recipients)).await?);
        }
        let mut header = letter.header.block();
        let edited = edited(&header, &edits);
        let mut eight_bit = transaction.body == BodyKind::EightBitMime
            || summary.content == postino_smtp::Content::EightBit
            || !edited.top.is_ascii()
            || edited.header.as_ref().is_some_and(|h| !h.is_ascii());
        if let Some(new) = edited.header {
            replace_header(&mut structure, &header, &new);
            header = new.into();
        }
        let body = edits.iter().rev().find_map(|edit| match edit {
            Edit::ReplaceBody(body) => Some(body),
            _ => None,
        });
        if let Some(body) = body {
            (structure, winmail) = self
                .replace_body(&mut letter, &recipients, &header, body)
                .await?;
            summary.size = structure.size;
            eight_bit |= !body.is_ascii();
            part_headers.clear();
        }
        let envelope = Envelope {
            reverse_path,
            recipients,
            eight_bit,
            awaits_room: self.awaits_room() || is_over_quota,
            spam: outcome.is_junk(),
            origin: Some(letter.origin),
            assessment: Some(assessment),
            screening: Some(Screening {
                may_be_forged: outcome.may_be_forged,
                dmarc_failed: !outcome.dmarc_failures.is_empty(),
            }),
            ..Envelope::default()
        };
        let arrival = Arrival {
            quarantine: outcome.quarantine.as_deref(),
            discarded_for,
            is_header_whole: structure.root().header.len() <= structure.header.len() as u64 + 2,
        };
        let content = Content {
            structure: &structure,
            top: &edited.top,
            part_headers,
            winmail,
            whole: (letter.sent == 0).then_some([&header[..], &letter.pending[..]]),
        };
        let deciding =
            self.decide_with_rules(envelope, copies, arrival, content, &transaction.span);
        let mut decision = deciding.await?;
        // If no byte has gone to the store, the header can still lead the chunks.
        let kept = (letter.sent == 0).then(|| {
            let whole = Bytes::from([&std::mem::take(&mut header)[..], &letter.pending].concat());
            let pieces = whole.chunks(chunk).map(|piece| whole.slice_ref(piece));
            pieces.collect::<Vec<_>>()
        });
        drop((letter.header, letter.pending));
        let origin = decision.envelope.origin.as_ref();
        decision.envelope.customer = self.customer(origin, &transaction.reverse_path).await;
        let finish = Finish {
            session: self,
            transaction,
            structure: &structure,
            summary,
            decision: &decision,
            trace: &letter.trace,
            top: &edited.top,
            header: &header,
        };
        let mut id = first;
        let handed = self
            .submit(letter.upload, finish, kept.as_deref(), &mut id)
            .await;
        finish.describe(id);
        handed.map(|()| id)
    }

    /// Submits the last step, and the whole letter again as long as that may help. `kept` is the
    /// letter if it is small; `upload` has none of it then. `latest` gets the id of each attempt.
    async fn submit(
        &self,
        mut upload: AcceptUpload,
        finish: Finish<'_>,
        kept: Option<&[Bytes]>,
        latest: &mut QueueId,
    ) -> Result<(), Reply> {
        let store = &self.server.clients.store;
        let stopwatch = &finish.transaction.stopwatch;
        let size = finish.structure.size;
        let is_whole = kept.is_some();
        let submitted = Instant::now();
        let deadline = submitted + self.server.config.hand_over_timeout.get();
        let mut tie = Tie::Loose;
        let (id, event, response) = loop {
            stopwatch.enter(DelayStep::Store);
            let pushed = push(&mut upload, kept.unwrap_or_default()).await;
            let id = upload.queue_id();
            *latest = id;
            let began = Instant::now();
            let event = self.acceptance(id, &finish);
            match (pushed, tie) {
                (Ok(()), _) => {}
                (Err(error), Tie::Loose) => return Err(self.fail_upload(&error)),
                // The failure of this copy says nothing of the first.
                (Err(error), Tie::Tied) => {
                    begin_failover(stopwatch);
                    break (id, event, self.outcome_of(id, &error).await?);
                }
            }
            let sent = send(upload, finish, id, &event).await;
            let error = match sent {
                Ok(response) => break (id, event, response),
                Err(error) => error,
            };
            if let Some(reply) = rejection(&error).filter(|_| tie == Tie::Loose) {
                return Err(reply);
            }
            if tie == Tie::Loose && self.is_for_application() && needs_new_id(&error) {
                tracing::debug!(%error, mail.queue_id = %id, "the store refused an application's message");
                return Err(self.fail(&error));
            }
            let retry = tie.after(&error);
            if tie == Tie::Tied || retry != Retry::Never {
                begin_failover(stopwatch);
            }
            let is_over = !is_whole || Instant::now() >= deadline || retry == Retry::Never;
            let took = began.elapsed() + PAUSE;
            let is_failover_over = took >= store.config().call_timeout.get();
            if retry == Retry::AnyShard && !is_over && !is_failover_over {
                tracing::info!(%error, mail.queue_id = %id, "a message is passed to another shard");
            } else {
                tracing::warn!(%error, mail.queue_id = %id, "a message could not be passed to the store");
            }
            // A restart or a slow disk is waited for. Stores that run without quorum may never get it back.
            if tie == Tie::Tied && is_failover_over && store.has_lost_some_stores() {
                let outcome = timeout(LAST_QUESTION, self.outcome_of(id, &error)).await;
                let outcome = outcome.unwrap_or_else(|_| Err(self.unknown_outcome(id, &error)));
                break (id, event, outcome?);
            }
            if is_over {
                match tie {
                    Tie::Tied => break (id, event, self.outcome_of(id, &error).await?),
                    Tie::Loose => return Err(self.fail_upload(&error)),
                }
            }
            let next = match retry {
                Retry::AnyShard if self.delegation.is_none() => {
                    // Without a preference, a burst of messages would stay on the shard that failed.
                    let shards = store.mail_shards().await.map_err(|it| self.fail(it))?;
                    let other = postino_types::ShardId::new(id.shard().get() % shards.max(1) + 1);
                    let next = store.mint_queue_id(Some(other)).await;
                    next.map_err(|it| self.fail(it))?
                }
                Retry::AnyShard | Retry::SameShard | Retry::Never => {
                    tokio::time::sleep(PAUSE).await;
                    id
                }
            };
            upload = match tie {
                Tie::Loose => self.begin_upload(next, size, &finish.decision.envelope.recipients),
                // The first copy can still be committed, so this one must keep its id.
                Tie::Tied => store.accept(next, size),
            };
        };
        self.track_accepted(id, event, &finish, &response, submitted.elapsed());
        Ok(())
    }

    fn is_for_application(&self) -> bool {
        let delegation = self.delegation.as_ref();
        delegation.is_some_and(|it| !it.application.is_empty())
    }

    /// Counts a letter for which no memory is left, and gives the error.
    pub(super) fn no_memory(&self) -> UploadError {
        self.server.metrics.letter_limited("memory");
        let fault = Fault::new(
            FaultKind::Overloaded,
            "no memory is left for incoming messages",
        );
        UploadError::NotAccepted(CallError::Fault(fault))
    }

    /// Asks what became of a letter that may lie on its shard. If it does not, it never will: the
    /// client may send it again. `cause` is the failure of the latest attempt.
    async fn outcome_of(&self, id: QueueId, cause: &UploadError) -> Result<AcceptResponse, Reply> {
        let request = ResolveAcceptRequest {
            queue_id: id.to_string(),
        };
        match self.server.clients.store.resolve_accept(request).await {
            Ok(resolved) => resolved.accepted.ok_or_else(|| self.fail(GIVEN_UP)),
            Err(error) => {
                tracing::debug!(%error, "the store does not say whether it has a message");
                Err(self.unknown_outcome(id, cause))
            }
        }
    }
}

/// Counts the attempt that has just failed as `failover`, and so the time until the next one.
fn begin_failover(stopwatch: &Stopwatch) {
    stopwatch.count_as(DelayStep::Failover, "", u64::MAX);
    stopwatch.enter(DelayStep::Failover);
}

/// Gives an upload the chunks of a message that was kept in memory.
async fn push(upload: &mut AcceptUpload, chunks: &[Bytes]) -> Result<(), UploadError> {
    for chunk in chunks {
        upload.chunk(chunk.clone()).await?;
    }
    Ok(())
}

/// Sends the end of a letter, and waits until the store has it.
async fn send(
    upload: AcceptUpload,
    finish: Finish<'_>,
    id: QueueId,
    accepted: &TrackingEvent,
) -> Result<AcceptResponse, UploadError> {
    let span = tracing::info_span!(
        "send mail.queue",
        otel.kind = "producer",
        mail.queue_id = %id,
        email.message_id = tracing::field::Empty,
    );
    let step = finish.step(id, accepted, &span);
    let session = finish.session;
    let mut memory = session.server.memory.share(session.peer.ip());
    // While it is sent, it is there twice.
    let octets = step.email.as_ref().map_or(0, EmailContent::measure) + finish.header.len();
    if !memory.grow_to(2 * octets) {
        return Err(session.no_memory());
    }
    if let Some(envelope) = &step.envelope {
        span.record("email.message_id", envelope.message_id.as_str());
    }
    let customer = step.envelope.as_ref().and_then(|it| it.customer());
    let customer = customer.map(Cow::into_owned);
    let response = upload.finish(step).instrument(span).await?;
    if let Some(customer) = customer {
        let (metrics, targets) = (
            &session.server.metrics,
            &finish.decision.envelope.recipients,
        );
        metrics.accepted_from(&customer, targets.len() as u64);
    }
    Ok(response)
}

/// The reply if the only recipient's script rejects the message (RFC 5429 section 2.1.1).
fn rejection(error: &UploadError) -> Option<Reply> {
    match error {
        UploadError::NotAccepted(error) if error.reason() == Some(Reason::Rejected) => {
            let status = EnhancedStatus::permanent(7, 1);
            Some(Reply::new(550, status, error.to_string().as_str()))
        }
        _ => None,
    }
}

/// Whether the idempotency key is used, the account has moved, or a streamed message would have to be sent
/// again, as during a move. Access then looks up the key and the shard.
fn needs_new_id(error: &UploadError) -> bool {
    let UploadError::NotAccepted(error) = error else {
        return false;
    };
    error.fault() == Some(FaultKind::Moved)
        || matches!(error.code(), Some(Code::AlreadyExists | Code::Aborted))
}

/// Whether a letter is tied to the shard that its id names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tie {
    /// It is certainly nowhere.
    Loose,
    /// It may lie on its shard, so that no other may get it.
    Tied,
}

/// Where a letter that was not accepted is handed over next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Retry {
    /// Under the same id: the store knows it if it has the letter.
    SameShard,
    /// Under a new id.
    AnyShard,
    /// The answer is final.
    Never,
}

impl Tie {
    fn after(&mut self, error: &UploadError) -> Retry {
        match error {
            UploadError::Unknown(_) => {
                *self = Self::Tied;
                Retry::SameShard
            }
            UploadError::NotAccepted(error) => match (self, error) {
                (Self::Loose, CallError::Unavailable(_)) => Retry::AnyShard,
                (Self::Loose, _) => Retry::Never,
                // A refusal of the repetition says nothing of the first time.
                (Self::Tied, error) if error.permanence() == Permanence::Temporary => {
                    Retry::SameShard
                }
                (Self::Tied, _) => Retry::Never,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unavailable() -> UploadError {
        UploadError::NotAccepted(CallError::Unavailable("no leader".into()))
    }

    fn unknown() -> UploadError {
        UploadError::Unknown("connection lost".into())
    }

    fn refused(code: Code, text: &str) -> UploadError {
        let text = text.to_owned();
        UploadError::NotAccepted(CallError::Refused { code, text })
    }

    fn fault(kind: FaultKind) -> UploadError {
        UploadError::NotAccepted(CallError::Fault(Fault::new(kind, "why")))
    }

    #[test]
    fn a_letter_that_may_lie_on_a_shard_goes_to_no_other() {
        use Retry::{AnyShard, Never, SameShard};
        use Tie::{Loose, Tied};
        for (tie, error, retry, then) in [
            (Loose, unavailable(), AnyShard, Loose),
            (Loose, unknown(), SameShard, Tied),
            (Loose, fault(FaultKind::TooBig), Never, Loose),
            (Tied, unavailable(), SameShard, Tied),
            (Tied, unknown(), SameShard, Tied),
            (Tied, fault(FaultKind::Overloaded), SameShard, Tied),
            (Tied, fault(FaultKind::TooBig), Never, Tied),
            (Loose, fault(FaultKind::Overloaded), Never, Loose),
        ] {
            let mut after = tie;
            assert_eq!(after.after(&error), retry, "{tie:?} {error:?}");
            assert_eq!(after, then, "{tie:?} {error:?}");
        }
    }

    #[test]
    fn a_used_key_or_a_move_needs_a_new_id() {
        for (error, expected) in [
            (refused(Code::AlreadyExists, "the key is used"), true),
            (refused(Code::Aborted, "the leader changed"), true),
            (fault(FaultKind::Moved), true),
            (fault(FaultKind::TooBig), false),
            (unavailable(), false),
            (unknown(), false),
        ] {
            assert_eq!(needs_new_id(&error), expected, "{error:?}");
        }
    }
}
