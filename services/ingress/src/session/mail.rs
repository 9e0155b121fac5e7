//! `MAIL`: may this client use this sender?

use std::collections::HashSet;
use std::time::{Duration, Instant};

use postino_client::Stopwatch;
use postino_proto::mail::v1::{DelayStep, Recipient as Target};
use postino_proto::routing::v1::CheckSenderRequest;
use postino_proto::store::v1::AccountState;
use postino_proto::store::v1::lookup_response::Entry;
use postino_smtp::server::{Event, Verdict};
use postino_smtp::{BodyKind, Internationalized, MailCommand};
use postino_telemetry::mark;
use postino_types::{AccountId, EmailAddress, EnhancedStatus, Reply, ReversePath};
use tokio::time::timeout;
use tracing::{Instrument, Span};

use super::Session;
use super::options::Options;
use super::rcpt::Named;
use super::sender_spf::SenderSpf;
use crate::checks::{Client, Mail};
use crate::copies::Place;
use crate::server::Port;

/// How long a sender check waits for this process's directory cache before it asks routing.
const DIRECTORY_WAIT: Duration = Duration::from_millis(200);

/// A letter's envelope as it comes to be, and the span that is the root of its trace.
pub(super) struct Transaction {
    pub(super) span: Span,
    pub(super) stopwatch: Stopwatch,
    pub(super) reverse_path: ReversePath,
    /// The reverse-path is not the user's own, and a grant covers it.
    pub(super) is_sender_granted: bool,
    pub(super) body: BodyKind,
    /// `SIZE`, or 0.
    pub(super) announced: u64,
    /// The accepted recipients, each with all its targets.
    pub(super) named: Vec<Named>,
    /// The targets of `RCPT`, each place once. The end of data takes them.
    pub(super) targets: Vec<Target>,
    /// The places of `RCPT`.
    pub(super) places: HashSet<Place>,
    /// The number of further ways to them.
    pub(super) repeated: usize,
    pub(super) options: Box<Options>,
    /// The first recipient's mailbox is full. It was accepted because the message may be a report.
    pub(super) quota_deferral: Option<Reply>,
    /// What was refused last.
    pub(super) refusal: Option<Reply>,
}

/// Why a user may send from an address.
#[derive(PartialEq, Eq)]
enum Entitlement {
    Own,
    Granted,
}

impl Transaction {
    /// The addresses of the accepted recipients.
    pub(super) fn accepted(&self) -> Vec<String> {
        self.named.iter().map(|it| it.address.clone()).collect()
    }

    /// Ends without a letter.
    pub(super) fn end(self) {
        // Shows the last step, if it is a long one.
        self.span.in_scope(|| self.stopwatch.read());
        match &self.refusal {
            Some(reply) => refused(&self.span, reply),
            None => {
                self.span.record("mail.outcome", "abandoned");
            }
        }
    }
}

/// Notes on a transaction's span that it was refused. That is a failure of ours only where the client
/// may come again.
pub(super) fn refused(span: &Span, reply: &Reply) {
    mark::refusal(span, reply);
}

/// RFC 5321 section 4.2.2: 450 is also for what is blocked for a while by policy.
/// Only a user is told the limit.
fn too_many_letters(user_limit: Option<u32>) -> Reply {
    let limit = user_limit.map_or_else(String::new, |it| format!(" ({it} per minute)"));
    let text = format!("Message rate limit exceeded{limit}, try again later");
    Reply::new(450, EnhancedStatus::temporary(7, 1), text)
}

impl Session {
    pub(super) async fn check_sender(&mut self, mail: MailCommand) {
        let stopwatch = Stopwatch::start(DelayStep::Checks);
        let beginning = self.begin_transaction(mail, stopwatch.clone());
        stopwatch.timing(beginning).await;
    }

    async fn begin_transaction(&mut self, mail: MailCommand, stopwatch: Stopwatch) {
        let span = tracing::info_span!(
            parent: None,
            "smtp.transaction",
            otel.kind = "server",
            client.address = %self.peer.ip(),
            mail.queue_id = tracing::field::Empty,
            mail.sender_domain = tracing::field::Empty,
            mail.recipients = tracing::field::Empty,
            mail.rules = tracing::field::Empty,
            mail.size = tracing::field::Empty,
            mail.outcome = tracing::field::Empty,
            email.message_id = tracing::field::Empty,
            smtp.protocol = tracing::field::Empty,
            smtp.reply_code = tracing::field::Empty,
        );
        span.follows_from(Span::current());
        if let ReversePath::Address(address) = &mail.reverse_path {
            span.record("mail.sender_domain", address.domain().as_str());
            mark::addresses(&span, "mail.sender", [address]);
        }
        self.sample_probe(&span);
        self.count_client();
        self.spf = SenderSpf::new(&mail.reverse_path);
        self.track_transaction(&span, &mail.reverse_path);
        if let Err(reply) = self.check_login().instrument(span.clone()).await {
            refused(&span, &reply);
            return self.machine.handle(Event::Sender(Verdict::Refuse(reply)));
        }
        let began = Instant::now();
        let account = self.user.as_ref().map(|user| user.account);
        let mut is_sender_granted = false;
        let verdict = match (&self.user, &mail.reverse_path) {
            _ if !self.server.rates.takes_letter(self.peer.ip(), account) => {
                let of = account.map_or("network", |_| "user");
                self.server.metrics.letter_limited(of);
                let limit = account.map(|_| self.server.config.rates.user_messages);
                Verdict::Refuse(too_many_letters(limit))
            }
            (None, ReversePath::Address(address)) if self.port == Port::Relay => {
                let checked = self.check_relay_sender(address).instrument(span.clone());
                checked
                    .await
                    .map_or_else(Verdict::Refuse, |()| Verdict::Accept)
            }
            // Notifications of the user's program, such as of having read something.
            (None, _) | (Some(_), ReversePath::Null) => Verdict::Accept,
            (Some(user), ReversePath::Address(address)) => {
                let checked = self.check_owner(user.account, address);
                let checked = checked.instrument(span.clone()).await;
                is_sender_granted = checked == Ok(Entitlement::Granted);
                checked.map_or_else(Verdict::Refuse, |_| Verdict::Accept)
            }
        };
        let verdict = match verdict {
            Verdict::Accept => {
                let checked = self.run_checks(&mail.reverse_path);
                checked.instrument(span.clone()).await
            }
            refusal => refusal,
        };
        span.in_scope(|| self.server.metrics.mail.since(began));
        match &verdict {
            Verdict::Accept => {
                let handover = self.handover(&mail.reverse_path);
                self.transaction = Some(Transaction {
                    span,
                    stopwatch,
                    is_sender_granted,
                    body: mail.body,
                    announced: mail.size.unwrap_or(0),
                    reverse_path: mail.reverse_path,
                    targets: Vec::new(),
                    named: Vec::new(),
                    repeated: 0,
                    places: HashSet::new(),
                    options: Options::new(
                        self.machine.mail_options(),
                        mail.internationalized == Internationalized::Yes,
                    )
                    .with_handover(handover),
                    quota_deferral: None,
                    refusal: None,
                });
            }
            Verdict::Refuse(reply) => refused(&span, reply),
        }
        self.machine.handle(Event::Sender(verdict));
    }

    /// Starts a transaction in the list of checks.
    async fn run_checks(&mut self, reverse_path: &ReversePath) -> Verdict {
        let helo = self.machine.hello().map(|hello| hello.name().as_str());
        let user = self.user.as_ref();
        let client = Client {
            address: self.peer,
            port: self.port,
            peer: self.server.inbound.peer(self.peer.ip(), self.port),
            helo: helo.unwrap_or_default().to_owned(),
            user: user.map(|user| (user.account, user.address.to_string())),
        };
        let open = || Box::new(self.server.checks.open(client.clone()));
        let checks = self.checks.get_or_insert_with(open);
        let mail = Mail {
            client,
            reverse_path: reverse_path.clone(),
        };
        match checks.mail(mail).await {
            Ok(()) => Verdict::Accept,
            Err(reply) => {
                checks.reset();
                self.server.metrics.letter_refused(&reply);
                Verdict::Refuse(reply)
            }
        }
    }

    /// Whether a user may send from an address. A letter that is put off here counts as one: its client never
    /// comes to name a recipient.
    async fn check_owner(
        &self,
        account: AccountId,
        address: &EmailAddress,
    ) -> Result<Entitlement, Reply> {
        let count = |reply: &Reply| self.server.metrics.letter_refused(reply);
        if self.owns(account, address).await.inspect_err(count)? {
            return Ok(Entitlement::Own);
        }
        let grant = self.send_grant(account, address).await.inspect_err(count)?;
        grant.map(|_| Entitlement::Granted).ok_or_else(not_yours)
    }

    /// Whether an address is the user's; the error is the reply while nobody can say.
    pub(super) async fn owns(
        &self,
        account: AccountId,
        address: &EmailAddress,
    ) -> Result<bool, Reply> {
        if self.is_main_address(account, address).await {
            return Ok(true);
        }
        let request = CheckSenderRequest {
            account: account.get(),
            address: address.to_string(),
        };
        let answer = self.server.clients.routing.check_sender(request).await;
        answer.map(|answer| answer.allowed).map_err(|error| {
            tracing::warn!(%error, "a sender cannot be checked");
            self.fail("routing cannot check the sender")
        })
    }

    /// Whether this is the address of the login, and the directory still has the account there. The login has cached
    /// that entry, which is as fresh as routing's. Routing decides on every other address, and on every refusal.
    async fn is_main_address(&self, account: AccountId, address: &EmailAddress) -> bool {
        if self
            .user
            .as_ref()
            .is_none_or(|user| user.address != *address)
        {
            return false;
        }
        let lookup = self.server.clients.store.cached_lookup(address.folded());
        let Ok(Ok(found)) = Box::pin(timeout(DIRECTORY_WAIT, lookup)).await else {
            return false;
        };
        let Some(Entry::Account(entry)) = &found.entry else {
            return false;
        };
        found.domain_is_local
            && entry.account == account.get()
            && entry.state() == AccountState::Active
    }
}

pub(super) fn not_yours() -> Reply {
    let text = "The sender address is not yours";
    Reply::new(553, EnhancedStatus::permanent(7, 1), text)
}
