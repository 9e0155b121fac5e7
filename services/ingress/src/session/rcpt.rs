//! `RCPT`: where does mail for this recipient go?

use std::time::Instant;

use postino_client::CallError;
use postino_proto::mail::v1::Recipient as Target;
use postino_proto::routing::v1::resolve_response::Verdict as Answer;
use postino_proto::routing::v1::{ResolveRequest, ResolveResponse};
use postino_smtp::server::{Event, Ticket, Verdict};
use postino_smtp::{RcptCommand, RecipientOptions};
use postino_telemetry::in_current_role;
use postino_types::{EmailAddress, EnhancedStatus, Reply};

use super::failure::Failure;
use super::mail::Transaction;
use super::private::not_hosted;
use super::reports::{self, Full};
use super::tracking::alias_of;
use super::{Session, probe, unavailable};
use crate::checks::may_report;
use crate::copies::Place;
use crate::server::Port;

/// The ways to each target, on average, that a transaction with the most targets keeps in memory.
const MAX_WAYS: usize = 20;

/// An address that the client or a milter has named, and where routing leads it.
pub(super) struct Named {
    pub(super) address: String,
    options: RecipientOptions,
    /// The end of data takes them.
    pub(super) targets: Vec<Target>,
    /// An account on the way forwards, so the targets may depend on the author.
    pub(super) has_forwarding: bool,
    /// A milter has named it, so the sender must not learn of it.
    pub(super) is_added: bool,
}

impl Named {
    /// It has no targets yet.
    pub(super) fn new(
        address: String,
        options: RecipientOptions,
        answer: &Result<ResolveResponse, CallError>,
    ) -> Self {
        Self {
            address,
            options,
            targets: Vec::new(),
            has_forwarding: answer.as_ref().is_ok_and(|it| it.has_forwarding),
            is_added: false,
        }
    }

    /// Replaces the targets, and gives them the DSN options.
    pub(super) fn lead_to(&mut self, mut targets: Vec<Target>) {
        super::options::apply(&self.options, &mut targets);
        self.targets = targets;
    }

    /// The address as its own target, for a DSN.
    pub(super) fn itself(&self) -> Target {
        let mut target = Target {
            address: self.address.clone(),
            original: self.address.clone(),
            ..Target::default()
        };
        super::options::apply(&self.options, std::slice::from_mut(&mut target));
        target
    }
}

/// What routing said of a recipient.
pub(super) struct Resolved {
    ticket: Ticket,
    recipient: String,
    options: RecipientOptions,
    answer: Result<ResolveResponse, CallError>,
    full: Option<Box<Full>>,
}

impl Session {
    /// Asks routing, and does not wait for it: pipelined recipients are resolved concurrently.
    pub(super) async fn check_recipient(&mut self, ticket: Ticket, rcpt: &RcptCommand) {
        if let Some(reply) = self.network_deferral().await {
            return self.answer_recipient(ticket, Err(reply));
        }
        let routing = self.server.clients.routing.clone();
        let durations = self.server.metrics.rcpt.clone();
        let recipient = rcpt.recipient.to_string();
        let request = ResolveRequest {
            recipient: recipient.clone(),
            authenticated_account: self.relaying_account(),
            announced: (!self.awaits_room())
                .then(|| self.transaction.as_ref().map_or(0, |mail| mail.announced)),
            handover: self
                .transaction
                .as_ref()
                .and_then(|it| it.options.handover()),
            ..ResolveRequest::default()
        };
        let options = self.machine.recipient_options().clone();
        let sender = self.transaction.as_ref().map(|it| &it.reverse_path);
        let may_be_report = self.user.is_none() && sender.is_some_and(may_report);
        let again = may_be_report.then(|| (self.server.clone(), request.clone()));
        let resolving = async move {
            let began = Instant::now();
            let answer = routing.resolve(request).await;
            let mut full = None;
            if let (Some((server, request)), Ok(answer)) = (again, &answer) {
                let found = Box::pin(reports::full_mailbox(&server.clients, request, answer));
                full = found.await.map(Box::new);
            }
            durations.since(began);
            Resolved {
                ticket,
                recipient,
                options,
                answer,
                full,
            }
        };
        let resolving = self.timer().run(resolving);
        self.resolving.spawn(in_current_role(resolving));
    }

    pub(super) async fn on_resolved(&mut self, resolved: Resolved) {
        self.timer().checks(self.judge_recipient(resolved)).await;
        self.time_the_wait();
    }

    async fn judge_recipient(&mut self, resolved: Resolved) {
        let Resolved {
            ticket,
            recipient,
            options,
            answer,
            full,
        } = resolved;
        let is_first = self
            .transaction
            .as_ref()
            .is_some_and(|it| it.targets.is_empty());
        let (answer, deferral) = match full.filter(|_| is_first) {
            Some(full) => (Ok(full.answer), Some(full.deferral)),
            None => (answer, None),
        };
        match &answer {
            Ok(answer) => self.track_dead_targets(&recipient, &answer.dead_targets),
            Err(_) => self.track_failure(Failure::new("routing cannot resolve the recipient")),
        }
        let alias = answer.as_ref().ok();
        let alias = alias.and_then(|answer| alias_of(&recipient, answer));
        let limit = self.server.config.max_targets;
        let named = Named::new(recipient.clone(), options, &answer);
        let targets = verdict(answer).and_then(|it| probe::confine(self.is_probe(), it));
        let mut targets = self.limit_recipient(targets).await;
        if let Ok(accepted) = &targets
            && self.exceeds_srs_rate(&recipient, accepted)
            && self.server.inbound.has_limits()
        {
            self.server.metrics.letter_limited("srs");
            let text = "Rate limit exceeded for this SRS address, try again later";
            targets = Err(Reply::new(450, EnhancedStatus::temporary(7, 1), text));
        }
        let (Some(transaction), Some(checks)) = (&mut self.transaction, &mut self.checks) else {
            return;
        };
        let refusal = match targets {
            Ok(targets) if self.port == Port::Lmtp && targets.iter().any(is_foreign) => {
                Err(not_hosted())
            }
            Ok(targets) => {
                let checked = checks.rcpt(&recipient).await;
                checked.and_then(|()| transaction.add(named, targets, limit))
            }
            Err(reply) => Err(reply),
        };
        if is_first && refusal.is_ok() {
            transaction.quota_deferral = deferral;
        }
        if let Some(alias) = alias {
            self.track_alias(alias, &refusal);
        }
        self.answer_recipient(ticket, refusal);
    }

    fn answer_recipient(&mut self, ticket: Ticket, refusal: Result<(), Reply>) {
        self.server.metrics.recipient(refusal.as_ref().err());
        let verdict = match refusal {
            Ok(()) => Verdict::Accept,
            Err(reply) => {
                self.note_refusal(&reply);
                Verdict::Refuse(reply)
            }
        };
        self.machine.handle(Event::Recipient(ticket, verdict));
    }

    /// Counts an unauthenticated client's mail to an SRS address that routing has accepted.
    fn exceeds_srs_rate(&self, recipient: &str, targets: &[Target]) -> bool {
        let address = recipient.parse().ok().filter(EmailAddress::is_srs);
        let (Some(address), Some(transaction)) = (address, &self.transaction) else {
            return false;
        };
        let (client, sender) = (self.peer.ip(), &transaction.reverse_path);
        // The SRS addresses of a relay domain or an old server are not ours.
        let is_ours = !targets.iter().all(Target::is_relayed);
        let rates = &self.server.rates;
        is_ours && self.is_stranger() && !rates.takes_srs(client, sender, &address, Instant::now())
    }
}

/// Whether the client has named an address in a domain that is not hosted.
fn is_foreign(target: &Target) -> bool {
    target.is_relayed() && !target.is_hosted() && !target.has_route
}

pub(super) fn verdict(answer: Result<ResolveResponse, CallError>) -> Result<Vec<Target>, Reply> {
    match answer.map(|answer| answer.verdict) {
        Ok(Some(Answer::Targets(targets))) if !targets.recipients.is_empty() => {
            Ok(targets.recipients)
        }
        Ok(Some(Answer::Refusal(refusal))) => {
            Err(Reply::try_from(refusal).unwrap_or_else(|_| unavailable()))
        }
        Ok(_) => {
            tracing::error!("routing returned no result for a recipient");
            Err(unavailable())
        }
        Err(error) => {
            tracing::warn!(%error, "a recipient cannot be resolved");
            Err(unavailable())
        }
    }
}

impl Transaction {
    /// Adds a recipient. `limit` is that of distinct targets.
    pub(super) fn add(
        &mut self,
        mut named: Named,
        targets: Vec<Target>,
        limit: usize,
    ) -> Result<(), Reply> {
        let all = targets.iter().map(|target| (Place::of(target), target));
        let new = Vec::from_iter(all.filter(|(place, _)| !self.places.contains(place)));
        let repeated = self.repeated + targets.len() - new.len();
        if self.targets.len() + new.len() > limit || repeated > limit.saturating_mul(MAX_WAYS) {
            // RFC 5321 section 4.5.3.1.10.
            let text = format!("Too many recipients after aliases (the limit is {limit})");
            return Err(Reply::new(452, EnhancedStatus::temporary(5, 3), text));
        }
        for (place, target) in new {
            if self.places.insert(place) {
                self.targets.push(target.clone());
            }
        }
        self.repeated = repeated;
        named.lead_to(targets);
        self.named.push(named);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use postino_proto::mail::v1::LocalTarget;
    use postino_types::ReversePath;

    use super::*;

    fn local(address: &str, account: u64) -> Target {
        Target {
            address: address.into(),
            local: Some(LocalTarget { account, shard: 1 }),
            ..Target::default()
        }
    }

    fn remote(address: &str) -> Target {
        Target {
            address: address.into(),
            ..Target::default()
        }
    }

    fn named(address: &str) -> Named {
        let answer = Ok(ResolveResponse::default());
        Named::new(address.to_owned(), RecipientOptions::default(), &answer)
    }

    fn transaction() -> Transaction {
        Transaction {
            span: tracing::Span::none(),
            stopwatch: postino_client::Stopwatch::start(Default::default()),
            reverse_path: ReversePath::Null,
            body: postino_smtp::BodyKind::SevenBit,
            announced: 0,
            targets: Vec::new(),
            named: Vec::new(),
            repeated: 0,
            is_sender_granted: false,
            places: HashSet::new(),
            options: Box::default(),
            quota_deferral: None,
            refusal: None,
        }
    }

    #[test]
    fn two_aliases_of_one_mailbox_are_one_copy() {
        let mut transaction = transaction();
        let mut add = |recipient: &str, target| {
            transaction
                .add(named(recipient), vec![target], 9)
                .expect("room");
        };
        add("info@example.org", local("alice@example.org", 7));
        add("sales@example.org", local("alice@example.org", 7));
        add("bob@example.org", local("bob@example.org", 8));
        add("x@example.net", remote("x@example.net"));
        add("x@EXAMPLE.net", remote("x@EXAMPLE.net"));
        // Case in a foreign local part is not ours to judge.
        add("X@example.net", remote("X@example.net"));
        assert_eq!(transaction.targets.len(), 4);
        assert_eq!(transaction.named.len(), 6);
    }

    /// Each was compared with all before it, which took minutes.
    #[test]
    fn very_many_recipients_take_no_time() {
        let mut transaction = transaction();
        for number in 0..50_000 {
            let address = format!("u{number}@example.net");
            let added = transaction.add(named(&address), vec![remote(&address)], 50_000);
            added.expect("room");
        }
        assert_eq!(transaction.targets.len(), 50_000);
    }

    #[test]
    fn aliases_cannot_explode() {
        let mut transaction = transaction();
        let many = (0..3)
            .map(|n| remote(&format!("u{n}@example.net")))
            .collect();
        let refusal = transaction
            .add(named("all@example.org"), many, 2)
            .expect_err("too many");
        assert_eq!(refusal.code(), 452);
        assert!(transaction.targets.is_empty());
    }

    #[test]
    fn routing_that_cannot_be_reached_is_a_temporary_failure() {
        let refusal = verdict(Err(CallError::Unavailable("down".into()))).expect_err("refused");
        assert_eq!(refusal.to_string(), unavailable().to_string());
        let silent = verdict(Ok(ResolveResponse::default())).expect_err("refused");
        assert_eq!(silent.code(), 451);
    }
}
