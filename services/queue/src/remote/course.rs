//! How far the attempt of one letter at a site has come: who still needs a host, and what the hosts
//! said so far.
//!
//! RFC 5321 section 5.1: a client tries the hosts of the plan in order until an attempt succeeds. That
//! holds for each recipient by itself: whom one host took or refused for good needs no other host;
//! all others go on to the next one, and only when there is none left does the last word count.
//! A rate limit is the exception: the hosts of a site share it, so no other one is tried at first.
//! At most [`TRANSFERS`] hosts get the content.
//!
//! A message may skip a host that was recently down. That alone must not bounce it, so the permanent refusal
//! of a worse host counts only after the better ones have failed again. If a better host has deferred the
//! recipient, only an unknown mailbox counts: a backup may be stale.

use postino_proto::store::v1::{RefusalScope, SmtpStage};
use postino_scheduler::site::Kind;
use postino_smtp::client::Stage;
use postino_types::{EmailAddress, EnhancedStatus, Reply, ReplyClass, Scope};

use super::attempt::Target;
use super::options::lacks_tls;
use super::pushback::Pushback;
use crate::outcome::Outcome;
use crate::work::result::RecipientResult;

/// The hosts that get the content in one attempt, as with Postfix's `smtp_mx_session_limit`.
const TRANSFERS: u32 = 2;

/// What a host's transaction means for one recipient.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Verdict {
    /// No other host is to be asked.
    Final(RecipientResult),
    /// Another host may take the letter; if there is none, this is the result.
    Open(RecipientResult),
    /// The refusal may be about another recipient, so this one needs a transaction of its own.
    RetryAlone,
    /// The connection ended for a reason that does not concern this recipient. It counts no attempt.
    Untried,
}

/// Why a host does not take part at all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Failure {
    /// What it said, or what we know instead.
    pub(super) reply: Reply,
    /// The host, if the reply is its own; else empty.
    pub(super) remote: String,
    /// Set if a limit of the site may be the cause.
    pub(super) pushback: Option<Pushback>,
    pub(super) stage: Option<Stage>,
    pub(super) scope: Scope,
}

impl Failure {
    /// What we know of a host that said nothing of use.
    pub(super) fn ours(reply: Reply) -> Self {
        Self {
            reply,
            remote: String::new(),
            pushback: None,
            stage: None,
            scope: Scope::Host,
        }
    }

    /// The host cannot meet the message's REQUIRETLS.
    pub(super) fn without_tls(target: &Target) -> Self {
        Self::ours(lacks_tls(&target.host)).at(Stage::StartTls, Scope::Message)
    }

    /// Whether it says nothing about the host's health.
    fn is_narrow(&self) -> bool {
        self.scope <= Scope::Sender
            || self
                .pushback
                .as_ref()
                .is_some_and(|it| it.kind == Kind::Closing)
    }

    pub(super) fn at(self, stage: Stage, scope: Scope) -> Self {
        Self {
            stage: Some(stage),
            scope,
            ..self
        }
    }

    pub(super) fn result(&self, recipient: u32) -> RecipientResult {
        let result = RecipientResult::ours(recipient, &self.reply);
        RecipientResult {
            remote: self.remote.clone(),
            ..result.with_stage(self.stage).with_scope(self.scope)
        }
    }

    /// The host's own refusal.
    pub(super) fn theirs(reply: Reply, target: &Target) -> Self {
        Self {
            remote: target.host.clone(),
            ..Self::ours(reply)
        }
    }
}

/// One letter's way through the hosts of a site.
#[derive(Debug)]
pub(super) struct Course {
    open: Vec<Open>,
    ended: Vec<RecipientResult>,
    /// The recipients with [`Verdict::RetryAlone`]. They get no result.
    alone: Vec<(u32, EmailAddress)>,
    tried: Vec<Target>,
    took_part: bool,
    failures: Vec<Failure>,
    /// The last rate reply.
    rate: Option<Pushback>,
    /// Whether that ends the course.
    shares_rate: bool,
    /// The MX preference of the current host.
    preference: u32,
    /// From the last host that took part.
    last_pushback: Option<Pushback>,
    /// The hosts that have got the content.
    transfers: u32,
    untried: usize,
    /// Whether a host was left out because its proxies failed.
    has_skipped: bool,
}

/// A recipient that no host has taken or refused for good.
#[derive(Debug)]
struct Open {
    index: u32,
    address: EmailAddress,
    last: Option<RecipientResult>,
    /// The class of that refusal, if it is about our source address.
    of_source: Option<ReplyClass>,
    /// The preference and the permanent refusal of a host that was asked before a better one.
    unconfirmed: Option<(u32, RecipientResult)>,
    /// The preference of the best working host that has deferred it; `u32::MAX` if none has.
    deferred_at: u32,
}

impl Course {
    /// No host was asked yet.
    pub(super) fn new(recipients: &[(u32, EmailAddress)]) -> Self {
        let open = |(index, address): &(u32, EmailAddress)| Open {
            index: *index,
            address: address.clone(),
            last: None,
            of_source: None,
            unconfirmed: None,
            deferred_at: u32::MAX,
        };
        Self {
            open: recipients.iter().map(open).collect(),
            ended: Vec::new(),
            alone: Vec::new(),
            tried: Vec::new(),
            took_part: false,
            failures: Vec::new(),
            rate: None,
            shares_rate: true,
            preference: 0,
            last_pushback: None,
            transfers: 0,
            untried: 0,
            has_skipped: false,
        }
    }

    /// The recipients for the next host.
    pub(super) fn recipients(&self) -> Vec<(u32, EmailAddress)> {
        let recipient = |open: &Open| (open.index, open.address.clone());
        self.open.iter().map(recipient).collect()
    }

    /// For a message that a rate has deferred before: the limit may be that of one host.
    pub(super) fn go_on_after_rate(&mut self) {
        self.shares_rate = false;
    }

    /// Whether no further host is tried.
    pub(super) fn is_over(&self) -> bool {
        self.open.is_empty()
            || self.transfers >= TRANSFERS
            || (self.rate.is_some() && self.shares_rate)
    }

    /// The number of recipients with [`Verdict::Untried`].
    pub(super) fn untried(&self) -> usize {
        self.untried
    }

    /// Whether a recipient has its final result.
    pub(super) fn has_results(&self) -> bool {
        !self.ended.is_empty()
    }

    /// Whether a host has taken the letter for somebody.
    pub(super) fn has_taken(&self) -> bool {
        let mut ended = self.ended.iter();
        ended.any(|result| result.outcome == Outcome::Delivered)
    }

    /// Whether a host took the letter for as many as it takes in one transaction. The others go in the
    /// next one (RFC 5321 section 4.5.3.1.10).
    pub(super) fn has_filled(&self) -> bool {
        let is_too_many = |said: &RecipientResult| said.reply.starts_with("452 4.5.3");
        let mut open = self.open.iter();
        self.has_taken() && open.any(|open| open.last.as_ref().is_some_and(is_too_many))
    }

    /// Whether a host was asked, from any source.
    pub(super) fn has_tried(&self, target: &Target) -> bool {
        self.tried.iter().any(|tried| tried.is_same_host(target))
    }

    /// The next host has this MX preference.
    pub(super) fn turn_to(&mut self, preference: u32) {
        self.preference = preference;
    }

    /// A host took part; a verdict for each of the [`recipients`](Self::recipients), in their order.
    pub(super) fn answered(&mut self, target: &Target, verdicts: Vec<Verdict>) {
        self.tried.push(target.clone());
        self.took_part = true;
        let is_late = |it: &Verdict| matches!(it, Verdict::Open(it) if it.record.stage() == SmtpStage::EndOfData);
        self.transfers += u32::from(verdicts.iter().any(is_late));
        let open = std::mem::take(&mut self.open);
        for (mut recipient, verdict) in open.into_iter().zip(verdicts) {
            recipient.unconfirmed = None;
            let is_backup = recipient.deferred_at < self.preference;
            match verdict {
                Verdict::Final(said) if is_backup && self.may_be_stale(&said) => {
                    self.open.push(recipient)
                }
                Verdict::Untried => self.untried += 1,
                Verdict::Final(attempted) => self.ended.push(attempted),
                Verdict::Open(attempted) => {
                    if attempted.outcome == Outcome::Temporary {
                        recipient.defer(self.preference);
                    }
                    let is_of_source = attempted.record.scope() == RefusalScope::Source;
                    let class = is_of_source.then(|| ReplyClass::of(&attempted.reply));
                    recipient.note(attempted, class);
                    self.open.push(recipient);
                }
                Verdict::RetryAlone => self.alone.push((recipient.index, recipient.address)),
            }
        }
    }

    /// Whether a backup's refusal may only mean that it no longer serves the domain. An unknown mailbox is
    /// believed, unless the backup was asked only because of a rate.
    fn may_be_stale(&self, said: &RecipientResult) -> bool {
        let is_unknown = ReplyClass::is_unknown_user(&said.reply);
        said.outcome == Outcome::Permanent && (!is_unknown || self.rate.is_some())
    }

    /// Like [`answered`](Self::answered), for a host that was asked before a better one. Its permanent
    /// refusals wait for [`confirm`](Self::confirm).
    pub(super) fn answered_early(&mut self, target: &Target, verdicts: Vec<Verdict>) {
        let (mut refused, mut others) = (Vec::new(), Vec::new());
        for (mut recipient, verdict) in std::mem::take(&mut self.open).into_iter().zip(verdicts) {
            match verdict {
                Verdict::Final(said)
                    if said.outcome == Outcome::Permanent
                        && recipient.deferred_at >= self.preference =>
                {
                    recipient.unconfirmed = Some((self.preference, said));
                    refused.push(recipient);
                }
                verdict => {
                    self.open.push(recipient);
                    others.push(verdict);
                }
            }
        }
        self.answered(target, others);
        self.open.extend(refused);
    }

    /// Makes the refusals final for which no better host is left. `best` is the lowest preference value
    /// among the untried hosts. After a rate reply, the recipients are deferred instead.
    pub(super) fn confirm(&mut self, best: Option<u32>) {
        let stands = |(preference, _): &mut (u32, RecipientResult)| {
            self.rate.is_none() && best.is_none_or(|best| *preference <= best)
        };
        self.open.retain_mut(|open| {
            let Some((_, refusal)) = open.unconfirmed.take_if(stands) else {
                return true;
            };
            self.ended.push(refusal);
            false
        });
    }

    /// Whether a refusal waits for the answer of a better host.
    pub(super) fn has_unconfirmed(&self) -> bool {
        self.open.iter().any(|open| open.unconfirmed.is_some())
    }

    /// Notes what the host has said of limits whose verdicts were just given.
    pub(super) fn note_pushback(&mut self, pushback: Option<Pushback>) {
        self.note_rate(pushback.as_ref());
        self.last_pushback = pushback;
    }

    fn note_rate(&mut self, pushback: Option<&Pushback>) {
        if let Some(rate) = pushback.filter(|it| it.is_rate()) {
            self.rate = Some(rate.clone());
        }
    }

    /// Whether every recipient was deferred for our source address, other than by a limit or by greylisting.
    pub(super) fn is_source_blocked(&self) -> bool {
        let blocks =
            |it: &Open| matches!(it.of_source, Some(ReplyClass::Policy | ReplyClass::Other));
        self.ended.is_empty()
            && self.alone.is_empty()
            && !self.open.is_empty()
            && self.open.iter().all(blocks)
    }

    pub(super) fn took_part(&self) -> bool {
        self.took_part
    }

    /// What the site learns from the course's failures.
    pub(super) fn pushback(&self) -> Option<Pushback> {
        let rate = self.rate.as_ref().filter(|_| !self.open.is_empty());
        if rate.is_some() || self.took_part {
            return rate.or(self.last_pushback.as_ref()).cloned();
        }
        // A host that has refused only this mail is not down.
        if let Some(narrow) = self.failures.iter().find(|it| it.is_narrow()) {
            return narrow.pushback.clone();
        }
        let is_kind = |it: &Failure, kind| it.pushback.as_ref().is_some_and(|it| it.kind == kind);
        // A host's own reply says more than a failed connection to another one.
        let telling = self.failures.iter().max_by_key(|it| {
            (
                it.pushback.as_ref().is_some_and(Pushback::is_overload),
                is_kind(it, Kind::NoSession),
                it.scope == Scope::Source,
            )
        });
        // Fewer connections do not mend a failure of TLS, of a login or of a proxy.
        if telling.is_some() && self.failures.iter().all(|it| it.pushback.is_some()) {
            return telling?.pushback.clone();
        }
        let reply = self
            .failures
            .last()
            .map_or_else(no_address, |it| it.reply.clone());
        (!self.has_skipped).then(|| Pushback::new(Kind::NoSession, Scope::Site, &reply))
    }

    /// The site has found a wider scope for the refusal of these recipients; of all, if none is named.
    pub(super) fn widen(&mut self, recipients: &[EmailAddress], scope: Scope) {
        let named = self
            .open
            .iter_mut()
            .filter(|it| recipients.is_empty() || recipients.contains(&it.address));
        for result in named.filter_map(|it| it.last.as_mut()) {
            result.record.set_scope(Some(scope).into());
        }
    }

    /// Takes the recipients that each need a transaction of their own.
    pub(super) fn take_alone(&mut self) -> Vec<(u32, EmailAddress)> {
        std::mem::take(&mut self.alone)
    }

    /// A host does not take part.
    pub(super) fn failed(&mut self, target: &Target, failure: &Failure) {
        self.tried.push(target.clone());
        // An unreachable address is tried last, and must not hide why a working host deferred.
        let is_silent = failure
            .pushback
            .as_ref()
            .is_some_and(|it| it.scope == Scope::Host);
        let is_up = failure
            .pushback
            .as_ref()
            .is_some_and(|it| failure.is_narrow() || it.is_overload());
        let of_source = failure
            .pushback
            .as_ref()
            .filter(|it| it.scope == Scope::Source);
        for recipient in &mut self.open {
            let last = recipient.last.as_ref();
            if is_silent && last.is_some_and(|it| it.outcome == Outcome::Temporary) {
                continue;
            }
            if is_up {
                recipient.defer(self.preference);
            }
            recipient.note(
                failure.result(recipient.index),
                of_source.map(|it| it.class),
            );
        }
        self.transfers += u32::from(failure.stage == Some(Stage::EndOfData));
        self.note_rate(failure.pushback.as_ref());
        self.failures.push(failure.clone());
    }

    /// No proxy led to a host, so nothing is known about it.
    pub(super) fn skipped(&mut self, target: &Target, reply: Reply) {
        self.failed(target, &Failure::ours(reply));
        self.has_skipped = true;
    }

    /// The results, once there is no host left.
    pub(super) fn end(self) -> Vec<RecipientResult> {
        let otherwise = self.rate.map_or_else(no_address, |rate| rate.reply);
        let last_word = |open: Open| {
            open.last
                .unwrap_or_else(|| RecipientResult::ours(open.index, &otherwise))
        };
        let mut results = self.ended;
        results.extend(self.open.into_iter().map(last_word));
        results
    }

    /// The results of those who need no other host, if we break off before the last one. The others
    /// begin anew: a host that was not asked may take the letter for them.
    pub(super) fn break_off(self) -> Vec<RecipientResult> {
        self.ended
    }
}

impl Open {
    fn defer(&mut self, preference: u32) {
        self.deferred_at = self.deferred_at.min(preference);
    }

    /// The last word counts, but nothing is for good while a host may take the letter tomorrow.
    fn note(&mut self, said: RecipientResult, of_source: Option<ReplyClass>) {
        let keeps = |last: &RecipientResult| {
            last.outcome == Outcome::Temporary && said.outcome == Outcome::Permanent
        };
        if !self.last.as_ref().is_some_and(keeps) {
            (self.last, self.of_source) = (Some(said), of_source);
        }
    }
}

fn no_address() -> Reply {
    let text = "the route has no usable address";
    Reply::new(451, EnhancedStatus::temporary(4, 4), text)
}

#[cfg(test)]
mod tests;
