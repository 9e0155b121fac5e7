//! Gathers what the fate of each recipient's copies depends on, at the end of data. `copies` decides.

use std::collections::HashMap;
use std::time::Duration;

use postino_client::CallError;
use postino_message::{Structure, claims_domain_of};
use postino_milter::EnvelopeChange;
use postino_proto::mail::v1::{
    Assessment, Passage, Recipient as Target, SenderVerdict, TreatmentKind,
};
use postino_proto::passage::{Author, Earlier, Facts, ReturnPath, Verdict, return_path};
use postino_proto::routing::v1::{ResolveRequest, ResolveResponse, RewriteRequest};
use postino_smtp::RecipientOptions;
use postino_types::Reply;
use tokio::time::{Instant, timeout_at};

use super::mail::Transaction;
use super::private::APPLICATION;
use super::rcpt::{Named, verdict};
use super::{Session, unavailable};
use crate::checks::{self, Outcome};
use crate::copies::{Copies, Decided, Exit, merge, outward_link};
use crate::server::Port;

/// After this time without an answer about block lists, the message is forwarded.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// What is known of a message, whoever its recipients are.
#[derive(Clone, Copy)]
pub(super) struct Message<'a> {
    pub(super) structure: &'a Structure,
    pub(super) outcome: &'a Outcome,
    pub(super) assessment: &'a Assessment,
    /// A client of the relay listener only forwards it, so aliases and accounts pass it on as an outsider's.
    pub(super) is_passed_on: bool,
}

/// By the domain that passes a copy on; `None` for copies that keep their sender.
type Exits = HashMap<Option<String>, Exit>;

impl Session {
    /// The reverse-path and the copies of a message. There are none if milters have removed every recipient.
    pub(super) async fn gather_copies(
        &self,
        transaction: &mut Transaction,
        message: Message<'_>,
    ) -> Result<(String, Copies), Reply> {
        let is_disowned = self.review_handover(transaction, message).await?;
        if !message.outcome.envelope_changes.is_empty() {
            Box::pin(self.readdress(transaction, &message.outcome.envelope_changes)).await?;
        }
        let owns = self.review_passage(transaction, message).await?;
        let (sender, options) = (transaction.reverse_path.to_string(), &transaction.options);
        let announced = transaction.announced;
        let verdict_of_all = self.verdict_on(message.outcome);
        let (deadline, mut exits) = (Instant::now() + BLOCK_TIMEOUT, Exits::new());
        let mut decided = Vec::new();
        for (named, own) in transaction.named.iter_mut().zip(owns) {
            let passage = options.passage.with(&own);
            let mut facts = passage.facts(&sender);
            facts.verdict = verdict_of_all.unwrap_or(facts.verdict);
            let is_stale = named.depends_on(&passage)
                || (named.has(|it| it.split.is_some()) && !options.handover.marks.is_empty())
                || (named.has(|it| it.group().is_some()) && is_disowned);
            let mut withheld = Vec::new();
            if is_stale || (named.has_forwarding && !message.assessment.author.is_empty()) {
                let asking = Box::pin(self.server.clients.routing.resolve(ResolveRequest {
                    recipient: named.address.clone(),
                    authenticated_account: match named.is_added {
                        true => APPLICATION,
                        false => self.relaying_account(),
                    },
                    author: message.assessment.author.clone(),
                    handover: options.handover(),
                    passage: Some(passage),
                    accepted_size: Some(announced),
                    ..ResolveRequest::default()
                }));
                let answer = match is_stale {
                    true => Some(asking.await),
                    false => timeout_at(deadline, asking).await.ok(),
                };
                let is_new = |it: &Result<_, _>| is_stale || is_blocked(it);
                if let Some(mut answer) = answer.filter(is_new) {
                    withheld.extend(answer.iter_mut().flat_map(|it| it.withheld.drain(..)));
                    match verdict(answer) {
                        Ok(targets) => named.lead_to(targets),
                        Err(reply) if reply.code() < 500 => return Err(reply),
                        Err(reply) => {
                            let kind = match named.is_added {
                                true => TreatmentKind::Drop,
                                false => TreatmentKind::Bounce,
                            };
                            decided.push(Decided::refused(named.itself(), kind, reply));
                            continue;
                        }
                    }
                }
            }
            let mut targets = Vec::new();
            for target in std::mem::take(&mut named.targets) {
                let exit = self
                    .exit(&mut exits, (&sender, facts), &target, message)
                    .await?;
                targets.push((target, exit));
            }
            decided.push(Decided::of(facts, &own, targets).with_withheld(&named.address, withheld));
        }
        transaction.targets = Vec::new();
        Ok((sender, merge(decided)?))
    }

    /// Whether the client's mail may go anywhere, with its own sender.
    fn is_trusted_to_send(&self) -> bool {
        self.user.is_some() || self.port == Port::Relay
    }

    /// The verdict that holds for every copy, if there is one. The quarantine holds forwarded copies too.
    fn verdict_on(&self, outcome: &Outcome) -> Option<Verdict> {
        let is_spam = outcome.verdict == checks::Verdict::Spam
            && outcome.quarantine.is_none()
            && !self.is_trusted_to_send();
        is_spam.then(|| match outcome.is_unsigned_dsn() {
            true => Verdict::UnsignedDsn,
            false => Verdict::Spam,
        })
    }

    /// Makes the changes that milters ask for.
    async fn readdress(
        &self,
        transaction: &mut Transaction,
        changes: &[EnvelopeChange],
    ) -> Result<(), Reply> {
        let mut added = Vec::<&String>::new();
        for change in changes {
            match change {
                EnvelopeChange::AddRecipient(address) => added.push(address),
                EnvelopeChange::RemoveRecipient(address) => {
                    let named = &mut transaction.named;
                    named.retain(|it| !it.address.eq_ignore_ascii_case(address));
                    added.retain(|it| !it.eq_ignore_ascii_case(address));
                }
                EnvelopeChange::Sender(sender) => transaction.reverse_path = sender.clone(),
            }
        }
        let mut refusal = None;
        for address in added {
            // The operator's milter may add any address.
            let request = ResolveRequest {
                recipient: address.clone(),
                authenticated_account: APPLICATION,
                handover: transaction.options.handover(),
                accepted_size: Some(transaction.announced),
                ..ResolveRequest::default()
            };
            let answer = self.server.clients.routing.resolve(request).await;
            let mut named = Named::new(address.clone(), RecipientOptions::default(), &answer);
            named.is_added = true;
            let limit = self.server.config.max_targets;
            match verdict(answer).and_then(|it| transaction.add(named, it, limit)) {
                Ok(()) => {}
                Err(reply) if reply.code() < 500 => return Err(reply),
                Err(reply) => {
                    tracing::warn!(%reply, "a recipient that a milter has added is refused");
                    refusal = Some(reply);
                }
            }
        }
        let refusal = refusal.filter(|_| transaction.named.is_empty());
        refusal.map_or(Ok(()), Err)
    }

    /// How a target's copy would leave. Fails while that is unknown.
    async fn exit(
        &self,
        known: &mut Exits,
        (sender, facts): (&str, Facts),
        target: &Target,
        message: Message<'_>,
    ) -> Result<Exit, Reply> {
        let keeps_sender = self.is_trusted_to_send() && !message.is_passed_on;
        let Some(mut link) = outward_link(target).filter(|_| !keeps_sender) else {
            return Ok(Exit::default());
        };
        let is_rewritten = return_path(facts.sender, link) != ReturnPath::Unchanged;
        let domain = target.original.rsplit('@').next().filter(|_| is_rewritten);
        let domain = domain.map(str::to_ascii_lowercase);
        if let Some(exit) = known.get(&domain) {
            return Ok(exit.clone());
        }
        if !message.assessment.authenticated
            && claims_domain_of(message.structure.fields(), &target.original)
        {
            link.author = Author::ClaimsOurs;
        }
        let mut exit = Exit::default();
        let path = return_path(facts.sender, link);
        if path != ReturnPath::Unchanged {
            let request = RewriteRequest {
                sender: sender.to_owned(),
                recipient: target.original.clone(),
                without_return: path == ReturnPath::SrsWithoutReturn,
            };
            exit.forward_path = Box::pin(self.rewrite(request)).await?;
        }
        let used = Some(&exit.forward_path[..]).filter(|it| !it.is_empty());
        let failures = &message.outcome.dmarc_failures;
        match self.find_aligned(used.unwrap_or(sender), failures).await? {
            Some(failure) if failure.is_temporary => return Err(unavailable()),
            failure => exit.aligned = failure.map(|it| it.domain.clone()),
        }
        known.insert(domain, exit.clone());
        Ok(exit)
    }

    /// The SRS address; empty if the sender stays as it is.
    async fn rewrite(&self, request: RewriteRequest) -> Result<String, Reply> {
        match self.server.clients.routing.rewrite(request).await {
            Ok(rewritten) => Ok(rewritten.reverse_path),
            Err(error) => {
                tracing::warn!(%error, "the sender of a forwarded message cannot be rewritten");
                Err(unavailable())
            }
        }
    }
}

fn is_blocked(answer: &Result<ResolveResponse, CallError>) -> bool {
    answer.as_ref().is_ok_and(|it| it.is_author_blocked)
}

impl Named {
    fn has(&self, is_wanted: fn(&Target) -> bool) -> bool {
        self.targets.iter().any(is_wanted)
    }

    /// Whether a passage may change the targets that `RCPT` has found.
    fn depends_on(&self, passage: &Passage) -> bool {
        let is_suspect =
            passage.junk || passage.author_confirmed || passage.sender() == SenderVerdict::Forged;
        let mut via = self.targets.iter().flat_map(|it| &it.via);
        (is_suspect && self.has_forwarding) || via.any(|it| passage.earlier(it) != Earlier::Never)
    }
}
