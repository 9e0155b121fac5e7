//! `DATA`: the letter on its way into the store.

use std::time::Instant as Clock;

use bytes::{Bytes, BytesMut};
use postino_client::{AcceptUpload, UploadError};
use postino_message::{Limits as ScanLimits, Scanner};
use postino_net::{LetterShare, TlsInfo};
use postino_proto::mail::v1::Origin;
use postino_smtp::server::{Event, HandOver, Verdict};
use postino_smtp::{DataFault, DataSummary};
use postino_types::{Reply, ShardId};
use tokio::time::Instant;

use super::header::{Header, Rest};
use super::mail::{Transaction, refused};
use super::separator::Separator;
use super::{Session, unavailable};
use crate::checks::SessionChecks;
use crate::config::SyntaxMode;
use crate::rates::Reservation;
use crate::received::{Client, Login};
use crate::server::Port;
use crate::waiting::Waiting;

/// A message in transfer is checked against `inbound.limits` each time it has grown by this many bytes.
const RESERVATION_STEP: u64 = 1 << 20;

/// A letter that comes in.
pub(super) struct Letter {
    pub(super) upload: AcceptUpload,
    pub(super) scanner: Scanner,
    separator: Separator,
    pub(super) header: Header,
    /// The bytes after the header block that have not gone to the store.
    pub(super) pending: BytesMut,
    received: u64,
    /// Bytes that have gone to the store. None do while the message is small enough to replay.
    pub(super) sent: u64,
    pub(super) memory: LetterShare,
    /// Keeps parallel transfers within `inbound.limits`.
    reservation: Reservation,
    pub(super) origin: Origin,
    /// The trace field, once the id is known.
    pub(super) trace: Trace,
}

/// What the trace field is made from.
pub(super) struct Trace {
    hello: postino_smtp::server::Hello,
    tls: Option<TlsInfo>,
    login: Login,
    lmtp: bool,
    smtputf8: bool,
}

impl Letter {
    /// Takes the next bytes in, and shows them to the checks.
    async fn take(&mut self, chunk: Bytes, checks: &mut SessionChecks) -> Result<(), Reply> {
        self.scanner.feed(&chunk);
        self.received += chunk.len() as u64;
        let Rest { separator, body } = self.header.feed(chunk)?;
        if let Some(separator) = separator {
            self.pending.extend_from_slice(&separator);
            checks.header(&self.header.block()).await?;
        }
        if !body.is_empty() {
            self.pending.extend_from_slice(&body);
            checks.body(&body).await?;
        }
        Ok(())
    }

    /// Takes memory for its structure, its header, the checks, and the other octets that are still here,
    /// which are `most` at most: the others have gone to the store. False if too little is left.
    fn reserve_memory(&mut self, most: u64, checks: &SessionChecks) -> bool {
        let most = most.saturating_add(self.header.len() as u64);
        let octets = usize::try_from(self.received.min(most)).unwrap_or(usize::MAX);
        let structure = self.scanner.memory() + checks.memory();
        self.memory.grow_to(octets.saturating_add(structure))
    }

    /// Sends pending bytes in chunks of up to `size`, as long as `least` are pending.
    pub(super) async fn flush(&mut self, size: usize, least: usize) -> Result<(), UploadError> {
        if self.pending.len() < least {
            return Ok(());
        }
        let _waiting = Waiting::for_store();
        while self.pending.len() >= least {
            let chunk = self.pending.split_to(size.min(self.pending.len()));
            self.sent += chunk.len() as u64;
            self.upload.chunk(chunk.freeze()).await?;
        }
        Ok(())
    }
}

impl Session {
    pub(super) async fn open_body(&mut self, tls: Option<&TlsInfo>) {
        let (span, began) = (self.span(), Clock::now());
        let begun = self.timer().checks(self.begin_letter(tls)).await;
        span.in_scope(|| self.server.metrics.data.since(began));
        let verdict = match begun {
            Ok(letter) => {
                self.letter = Some(letter);
                self.whole_by = Instant::now() + self.server.config.message_timeout.get();
                Verdict::Accept
            }
            Err(reply) => {
                self.server.metrics.letter_refused(&reply);
                self.note_refusal(&reply);
                Verdict::Refuse(reply)
            }
        };
        self.machine.handle(Event::Open(verdict));
    }

    async fn begin_letter(&self, tls: Option<&TlsInfo>) -> Result<Letter, Reply> {
        let (Some(transaction), Some(hello)) = (&self.transaction, self.machine.hello()) else {
            return Err(unavailable());
        };
        let store = &self.server.clients.store;
        let id = match &self.delegation {
            Some(delegation) => Ok(delegation.queue_id),
            None => store.mint_queue_id(transaction.only_shard()).await,
        };
        let id = match id {
            Ok(id) => id,
            Err(error) => {
                tracing::warn!(%error, "the store is not accepting messages");
                return Err(self.fail(error));
            }
        };
        let trace = Trace {
            hello: hello.clone(),
            tls: tls.cloned(),
            lmtp: self.port == Port::Lmtp,
            smtputf8: transaction.options.smtputf8,
            login: match self.user {
                Some(_) if self.server.config.hide_client => Login::HiddenUser,
                Some(_) => Login::User,
                None => Login::None,
            },
        };
        let user = self.user.as_ref();
        let origin = Origin {
            client_address: self.peer.to_string(),
            helo: hello.name().as_str().to_owned(),
            protocol: trace.client(self.peer).protocol().to_owned(),
            authenticated_account: user.map_or(0, |user| user.account.get()),
            authenticated_address: user.map(|u| u.address.to_string()).unwrap_or_default(),
            ingress: self.server.surroundings.hostname.to_string(),
            relay_listener: self.port == Port::Relay,
            list_signer: String::new(),
            mailing_list: false,
            set_domain: String::new(),
            grant: None,
        };
        Ok(Letter {
            upload: self.begin_upload(id, transaction.announced, &transaction.targets),
            scanner: Scanner::new(ScanLimits::default()).reading_winmail(),
            separator: match self.server.config.syntax {
                SyntaxMode::Strict if !self.port.is_submission() => Separator::off(),
                SyntaxMode::Strict | SyntaxMode::Lenient => Separator::new(),
            },
            header: Header::Open(Vec::new()),
            pending: BytesMut::new(),
            received: 0,
            sent: 0,
            memory: self.server.memory.share(self.peer.ip()),
            reservation: Reservation::default(),
            origin,
            trace,
        })
    }

    pub(super) async fn body_chunk(&mut self, chunk: Bytes) {
        // The client's step goes on unless a filter or the store is waited for, so that a slow transfer is one span.
        if let Err(reply) = self.timer().run(self.take_chunk(chunk)).await {
            self.server.metrics.letter_refused(&reply);
            self.note_refusal(&reply);
            self.letter = None;
            self.reset_checks();
            self.machine.handle(Event::RefuseBody(reply));
        }
    }

    /// Renews the message's reservation if `more` bytes take it over a step.
    async fn grow_reservation(&mut self, more: u64) -> Result<(), Reply> {
        let (Some(letter), Some(transaction)) = (&mut self.letter, &self.transaction) else {
            return Ok(());
        };
        let size = letter.received + more;
        if size / RESERVATION_STEP > letter.received / RESERVATION_STEP {
            letter.reservation = Reservation::default();
            let reservation = Box::pin(self.reserve_message(&transaction.targets, size)).await?;
            if let Some(letter) = &mut self.letter {
                letter.reservation = reservation;
            }
        }
        Ok(())
    }

    async fn take_chunk(&mut self, chunk: Bytes) -> Result<(), Reply> {
        self.grow_reservation(chunk.len() as u64).await?;
        let (Some(letter), Some(checks)) = (&mut self.letter, &mut self.checks) else {
            return Ok(());
        };
        let chunk = letter.separator.feed(chunk);
        if letter.received == 0 && matches!(chunk.first(), Some(b' ' | b'\t')) {
            // Such a line would go on with our trace field (RFC 5322 section 2.2.3). It is none of a
            // header, so the letter has none.
            letter.take(Bytes::from_static(b"\r\n"), checks).await?;
        }
        letter.take(chunk, checks).await?;
        let size = self.server.config.chunk;
        let limit = match self.delegation.is_some() && !self.server.config.milters.is_empty() {
            // A body that is replaced after its upload has begun would need another queue id.
            true => u64::MAX,
            false => self.server.clients.store.config().replay_limit.get(),
        };
        let sent = match letter.reserve_memory(limit.saturating_add(size.get()), checks) {
            false => Err(self.no_memory()),
            true if letter.received <= limit => Ok(()),
            true => letter.flush(size.as_usize(), size.as_usize()).await,
        };
        sent.map_err(|error| {
            tracing::warn!(%error, "a message was not accepted");
            self.fail_upload(&error)
        })
    }

    /// The letter breaks a limit or a rule; the client learns it once it has sent all.
    pub(super) fn body_refused(&mut self, fault: DataFault) {
        tracing::debug!(%fault, "message refused");
        self.server.metrics.letter_faulty();
        self.letter = None;
        self.reset_checks();
        if let Some(transaction) = self.transaction.take() {
            transaction.span.record("mail.outcome", "refused");
            postino_telemetry::mark::text(&transaction.span, "mail.reason", fault);
        }
    }

    pub(super) fn note_refusal(&mut self, reply: &Reply) {
        if let Some(transaction) = &mut self.transaction {
            transaction.refusal = Some(reply.clone());
        }
    }

    /// Only an accepted message counts, so retries during an outage cost the client nothing.
    async fn hand_over_within_limits(
        &mut self,
        mut letter: Letter,
        transaction: Transaction,
        summary: DataSummary,
    ) -> HandOver {
        letter.reservation = Reservation::default();
        let reservation = match self
            .reserve_message(&transaction.targets, summary.size)
            .await
        {
            Ok(reservation) => reservation,
            Err(reply) => return HandOver::Refused(reply),
        };
        let outcome = self.hand_over(letter, transaction, summary).await;
        if matches!(outcome, HandOver::Accepted(_)) {
            reservation.spend(Clock::now());
        }
        outcome
    }

    pub(super) async fn body_end(&mut self, summary: DataSummary) {
        let (span, began) = (self.span(), Clock::now());
        let timer = self.timer();
        let outcome = match (self.letter.take(), self.transaction.take()) {
            (Some(letter), Some(transaction)) => {
                let summary = DataSummary {
                    // With the empty line that may have been put in front.
                    size: letter.received,
                    ..summary
                };
                let stopwatch = transaction.stopwatch.clone();
                let handing = self.hand_over_within_limits(letter, transaction, summary);
                let outcome = timer.checks(handing).await;
                // The last step of an accepted message is shown with its deliveries, or by the queue.
                if matches!(outcome, HandOver::Refused(_)) {
                    span.in_scope(|| stopwatch.read());
                }
                outcome
            }
            _ => HandOver::Refused(unavailable()),
        };
        self.reset_checks();
        span.in_scope(|| self.server.metrics.acceptance.since(began));
        match &outcome {
            HandOver::Accepted(_) => {
                self.accepted_by = Instant::now() + self.server.config.session_timeout.get();
                span.record("mail.outcome", "accepted");
                span.record("smtp.reply_code", 250);
                self.server.metrics.letter_accepted(summary.size);
            }
            HandOver::Refused(reply) => {
                refused(&span, reply);
                self.server.metrics.letter_refused(reply);
            }
        }
        self.machine.handle(Event::HandOver(outcome));
    }
}

impl Trace {
    pub(super) fn client(&self, address: std::net::SocketAddr) -> Client<'_> {
        Client {
            address,
            hello: &self.hello,
            tls: self.tls.as_ref(),
            login: self.login,
            lmtp: self.lmtp,
            smtputf8: self.smtputf8,
        }
    }
}

impl Transaction {
    /// The shard of all recipients, if all are local and live on one: there, accepting the letter
    /// is delivering it.
    fn only_shard(&self) -> Option<ShardId> {
        let mut shards = self
            .targets
            .iter()
            .map(|t| t.local.as_ref().map(|local| local.shard));
        // A group is on shard 0, which has no spool.
        let first = shards.next()?.filter(|shard| *shard != 0)?;
        shards
            .all(|shard| shard == Some(first))
            .then(|| ShardId::new(first))
    }
}
