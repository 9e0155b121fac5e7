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
use tracing::Instrument;

use super::mail::Transaction;
use super::private::not_hosted;
use super::reports::{self, Full};
use super::{Session, probe, unavailable};
use crate::checks::may_report;
use crate::server::Port;

/// What routing said of a recipient.
pub(super) struct Resolved {
    ticket: Ticket,
    recipient: String,
    options: RecipientOptions,
    answer: Result<ResolveResponse, CallError>,
    full: Option<Box<Full>>,
}

impl Session {
    /// Asks routing, and does not wait: recipients that came together are asked for together.
    pub(super) fn check_recipient(&mut self, ticket: Ticket, rcpt: &RcptCommand) {
        if let Some(reply) = self.network_deferral() {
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
        self.resolving
            .spawn(in_current_role(resolving.instrument(self.span())));
    }

    pub(super) async fn on_resolved(&mut self, resolved: Resolved) {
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
        if let Ok(answer) = &answer {
            self.track_dead_targets(&recipient, &answer.dead_targets);
        }
        let limit = self.server.config.max_targets;
        let has_forwarding = answer.as_ref().is_ok_and(|answer| answer.has_forwarding);
        let targets = verdict(answer).and_then(|it| probe::confine(self.is_probe(), it));
        let mut targets = self.limit_recipient(targets).await;
        if let Ok(accepted) = &targets
            && self.exceeds_srs_rate(&recipient, accepted)
            && self.server.inbound.has_limits().await.unwrap_or(true)
        {
            self.server.metrics.letter_limited("srs");
            let text = "Rate limit exceeded for this SRS address, try again later";
            targets = Err(Reply::new(450, EnhancedStatus::temporary(7, 1), text));
        }
        let (Some(transaction), Some(checks)) = (&mut self.transaction, &mut self.checks) else {
            return;
        };
        if has_forwarding {
            transaction.forwarded.push(recipient.clone());
        }
        let refusal = match targets {
            Ok(targets) if self.port == Port::Lmtp && targets.iter().any(is_foreign) => {
                Err(not_hosted())
            }
            Ok(mut targets) => {
                transaction.options.apply(&options, &mut targets);
                let checked = checks.rcpt(&recipient).instrument(transaction.span.clone());
                let checked = checked.await;
                checked.and_then(|()| transaction.add(recipient, targets, limit))
            }
            Err(reply) => Err(reply),
        };
        if is_first && refusal.is_ok() {
            transaction.quota_deferral = deferral;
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
pub(super) fn is_foreign(target: &Target) -> bool {
    target.is_relayed() && !target.is_hosted()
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
    /// Adds where a recipient's mail goes; a mailbox that is reached twice gets one copy.
    pub(super) fn add(
        &mut self,
        recipient: String,
        mut targets: Vec<Target>,
        limit: usize,
    ) -> Result<(), Reply> {
        // The target that carries them may be dropped.
        let held: Vec<_> = targets
            .iter_mut()
            .flat_map(|it| std::mem::take(&mut it.held))
            .collect();
        let is_remote_only = targets.iter().all(|target| !target.is_hosted());
        let (mut known, new): (Vec<_>, Vec<_>) = targets
            .into_iter()
            .map(|target| (Place::of(&target), target))
            .partition(|(place, _)| self.places.contains(place));
        if self.targets.len() + new.len() > limit {
            // RFC 5321 section 4.5.3.1.10.
            let text = "Too many recipients after aliases";
            return Err(Reply::new(452, EnhancedStatus::temporary(5, 3), text));
        }
        // Spam for a relay domain is passed on.
        let is_relayed = new.iter().any(|(_, target)| target.is_relayed());
        for (place, target) in new {
            if self.places.insert(place) {
                self.targets.push(target);
            }
        }
        self.options.merge(&mut self.targets, &mut known);
        for (place, mut target) in known {
            self.ruling.repeat(place, std::mem::take(&mut target.paths));
            self.originals.add(target);
        }
        self.has_remote_only |= is_remote_only && !is_relayed;
        self.held
            .extend(held.into_iter().map(|it| (it.account, it)));
        self.accepted.push(recipient);
        Ok(())
    }
}

/// Where a copy of a letter goes.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) enum Place {
    /// To this account.
    Account(u64),
    /// Elsewhere, to this address.
    Address(String),
}

impl Place {
    pub(super) fn of(target: &Target) -> Self {
        if let Some(account) = target.principal() {
            return Self::Account(account);
        }
        if target.is_hosted() {
            return Self::Address(target.address.to_ascii_lowercase());
        }
        // In one spelling, but for case in the local part: only its host knows whether that matters
        // (RFC 5321 section 2.4).
        let parsed = target.address.parse::<EmailAddress>();
        Self::Address(parsed.map_or_else(|_| target.address.clone(), |address| address.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use postino_proto::mail::v1::LocalTarget;
    use postino_proto::passage::Verdict::Spam;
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

    fn transaction() -> Transaction {
        Transaction {
            span: tracing::Span::none(),
            reverse_path: ReversePath::Null,
            body: postino_smtp::BodyKind::SevenBit,
            announced: 0,
            targets: Vec::new(),
            has_remote_only: false,
            forwarded: Vec::new(),
            held: Default::default(),
            is_sender_granted: false,
            places: HashSet::new(),
            originals: Default::default(),
            ruling: Default::default(),
            accepted: Vec::new(),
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
                .add(recipient.to_owned(), vec![target], 9)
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
        assert_eq!(transaction.accepted.len(), 6);
    }

    /// Each was compared with all before it, which took minutes.
    #[test]
    fn very_many_recipients_take_no_time() {
        let mut transaction = transaction();
        for number in 0..50_000 {
            let address = format!("u{number}@example.net");
            let added = transaction.add(address.clone(), vec![remote(&address)], 50_000);
            added.expect("room");
        }
        assert_eq!(transaction.targets.len(), 50_000);
    }

    #[test]
    fn spam_reaches_local_members_only_and_is_never_dropped_silently() {
        let (bob, far) = (|| local("bob@example.org", 8), || remote("x@example.net"));
        let with = |recipients: Vec<Vec<Target>>| {
            let mut transaction = transaction();
            for targets in recipients {
                transaction.add("alias".into(), targets, 9).expect("room");
            }
            let dropped = transaction.drop_forwarding(Spam, "is classed as spam");
            dropped.map(|()| transaction.targets)
        };
        assert_eq!(with(vec![vec![far(), bob()]]), Ok(vec![bob()]));
        let beside_a_mailbox = with(vec![vec![far()], vec![bob()]]);
        assert_eq!(beside_a_mailbox.expect_err("refused").code(), 550);
        assert_eq!(with(vec![vec![far()]]).expect_err("refused").code(), 550);
    }

    #[test]
    fn spam_for_a_relay_domain_is_passed_on() {
        let address = "x@relayed.test";
        let relayed = Target {
            original: address.into(),
            ..remote(address)
        };
        let mut transaction = transaction();
        let added = transaction.add(address.into(), vec![relayed.clone()], 9);
        added.expect("room");
        assert_eq!(
            transaction.drop_forwarding(Spam, "is classed as spam"),
            Ok(())
        );
        assert_eq!(transaction.targets, [relayed]);
    }

    #[test]
    fn aliases_cannot_explode() {
        let mut transaction = transaction();
        let many = (0..3)
            .map(|n| remote(&format!("u{n}@example.net")))
            .collect();
        let refusal = transaction
            .add("all@example.org".into(), many, 2)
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
