//! Matches the rules against the legs of one path.

use std::collections::HashMap;

use postino_proto::mail::v1::{Edits, JournalLine, Path, Recipient, RuleDirection, ScriptOrigin};

use crate::edits::{self, Allowance, Reach};
use crate::journal::Reports;
use crate::legs::{Leg, legs};
use crate::message::Reading;
use crate::parties::{End, Sender};
use crate::prepare::Prepared;
use crate::rule::{Compiled, Scope};

/// A rule that rejects or quarantines.
pub(super) struct Stop<'a> {
    pub(super) rule: &'a Compiled,
    /// The hosted domain that it acts for.
    pub(super) side: String,
    pub(super) is_forwarded: bool,
    /// The place in the path's hops of the account that forwards; `None` also for a redirect.
    pub(super) forwarder: Option<usize>,
}

/// From the mildest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Delivered,
    Quarantined,
    NotForwarded,
    Rejected,
}

/// What the rules say about one path.
#[derive(Default)]
pub(super) struct Finding<'a> {
    /// In the order of the legs.
    pub(super) stops: Vec<Stop<'a>>,
    pub(super) edits: Edits,
}

impl<'a> Finding<'a> {
    pub(super) fn rejections(&self) -> impl Iterator<Item = &Stop<'a>> {
        let stops = self.stops.iter();
        stops.filter(|stop| stop.rule.actions.reject.is_some())
    }

    /// It precedes any other rejection, so that a release from the quarantine forwards nothing.
    pub(super) fn forbidden_forwarding(&self) -> Option<&Stop<'a>> {
        self.rejections().find(|stop| stop.is_forwarded)
    }

    pub(super) fn severity(&self) -> Severity {
        match self.rejections().next() {
            Some(_) if self.forbidden_forwarding().is_some() => Severity::NotForwarded,
            Some(_) => Severity::Rejected,
            None if self.stops.is_empty() => Severity::Delivered,
            None => Severity::Quarantined,
        }
    }
}

/// The kinds of actions that apply to a message.
#[derive(Debug, Clone, Copy)]
pub(super) struct Applying {
    pub(super) stops: bool,
    pub(super) copies: bool,
    pub(super) edits: bool,
}

/// The evaluation of one message.
pub(super) struct Evaluation<'a> {
    pub(super) prepared: &'a Prepared,
    pub(super) sender: &'a Sender<'a>,
    pub(super) reading: Reading<'a>,
    pub(super) redirect: Option<ScriptOrigin>,
    pub(super) applying: Applying,
    /// The rules that have copied the message of which this is a page or a returning report.
    pub(super) copied: Vec<u64>,
    /// The rules whose edits the body has.
    pub(super) applied: Vec<u64>,
    /// Whether every copy is spam.
    pub(super) is_spam: bool,
    /// By rule and spam verdict: whether its conditions on the message hold.
    pub(super) known: HashMap<(u64, bool), bool>,
    /// Each once, in the order of the first match.
    pub(super) matched: Vec<&'a Compiled>,
    pub(super) reports: Reports<'a>,
}

impl<'a> Evaluation<'a> {
    /// Judges one path to a target. Adds the ids of the rules that match to `ids`.
    pub(super) fn judge(&mut self, to: &Recipient, path: &Path, ids: &mut Vec<u64>) -> Finding<'a> {
        self.reading.is_spam = self.is_spam || !to.own().spam.is_empty();
        let redirecting = self.redirect.as_ref().map(|script| script.account);
        // The account keeps a message that it has received before. Only its edits are made again.
        let is_kept = redirecting.is_some() && to.local.map(|it| it.account) == redirecting;
        let first = usize::from(redirecting.is_some() && !is_kept);
        let ends = self.ends(to, path, is_kept);
        let mut finding = Finding::default();
        let mut may_copy = self.applying.copies && !is_kept;
        for leg in legs(self.sender, &ends)
            .iter()
            .filter(|it| it.place >= first)
        {
            let is_group = to.group().is_some() && leg.place + 1 == ends.len();
            let matches = self.matches(leg, is_group && leg.direction != RuleDirection::Outgoing);
            let before = finding.stops.len();
            for &(scope, rule, may_stop) in &matches {
                let is_waived = is_kept || path.waived.contains(&rule.named.id);
                if self.applying.stops && rule.stops_delivery() && may_stop && !is_waived {
                    finding.stops.push(Stop {
                        rule,
                        side: side(scope, leg).to_owned(),
                        is_forwarded: leg.is_forwarded,
                        forwarder: leg.forwarder.and_then(|place| place.checked_sub(first)),
                    });
                    self.note(rule, ids);
                }
            }
            let stops = &finding.stops[before..];
            let is_rejected = stops.iter().any(|it| it.rule.actions.reject.is_some());
            // What may not leave an organisation must not reach the archive of the next one.
            let ends_copies =
                is_rejected || (!stops.is_empty() && leg.direction == RuleDirection::Outgoing);
            may_copy &= !(is_rejected && leg.is_forwarded);
            for &(scope, rule, _) in &matches {
                let id = rule.named.id;
                if may_copy && !rule.actions.copy.is_empty() && !self.copied.contains(&id) {
                    let line = line(leg, &ends);
                    self.reports.add((scope, rule), side(scope, leg), &line);
                    self.note(rule, ids);
                }
                let edits = self.applying.edits && to.group().is_none() && rule.has_edits();
                if edits
                    && !self.applied.contains(&id)
                    && let Some(allowance) = self.allowance(scope, leg, &ends)
                    && allowance.is_used_by(rule)
                {
                    edits::add(&mut finding.edits, rule, allowance);
                    self.note(rule, ids);
                }
                if rule.actions.stop && (rule.actions.copy.is_empty() || may_copy) {
                    self.note(rule, ids);
                }
            }
            may_copy &= !ends_copies;
        }
        finding
    }

    /// The account that redirects, the hops, and the target.
    fn ends(&self, to: &Recipient, path: &Path, is_kept: bool) -> Vec<End<'a>> {
        let prepared = self.prepared;
        let hosted = |address: &str, id: u64, is_account: bool| End {
            is_account,
            ..prepared.end(address, id)
        };
        let mut ends = Vec::with_capacity(path.hops.len() + 2);
        if !is_kept {
            let redirect = self.redirect.iter();
            ends.extend(redirect.map(|it| hosted(&it.address, it.account, true)));
            let hops = path.hops.iter();
            ends.extend(hops.map(|it| hosted(&it.address, it.principal, it.is_account())));
        }
        ends.push(match to.local {
            Some(local) => hosted(&to.address, local.account, to.group().is_none()),
            None if to.split.is_some() => hosted(&to.address, to.principal().unwrap_or(0), true),
            None => End::outside(&to.address),
        });
        ends
    }

    /// The rules that match a leg, in order, each with whether it may reject or quarantine now. A group is
    /// not stopped as a whole by a rule that may spare some of its members: each page is judged again.
    fn matches(&mut self, leg: &Leg<'_>, is_group: bool) -> Vec<(&'a Scope, &'a Compiled, bool)> {
        let prepared = self.prepared;
        let mut scopes: Vec<&'a Scope> = vec![&*prepared.global];
        for domain in leg.own_side().map(|end| end.domain()) {
            if scopes.iter().all(|known| known.domain != domain) {
                scopes.extend(prepared.scopes().find(|scope| scope.domain == domain));
            }
        }
        let mut matches = Vec::new();
        for scope in scopes {
            let mut may_spare = false;
            for rule in &scope.rules {
                if rule.matches_leg(leg, self.sender, &prepared.groups) && self.fits(rule) {
                    let waits = is_group && (may_spare || rule.excepts_recipients());
                    matches.push((scope, rule, !waits));
                    if rule.actions.stop {
                        break;
                    }
                }
                may_spare |= rule.stops_for_recipients();
            }
        }
        matches
    }

    fn fits(&mut self, rule: &Compiled) -> bool {
        let reading = &self.reading;
        let known = self.known.entry((rule.named.id, reading.is_spam));
        *known.or_insert_with(|| rule.matches_message(reading))
    }

    fn note(&mut self, rule: &'a Compiled, ids: &mut Vec<u64>) {
        let id = rule.named.id;
        if !ids.contains(&id) {
            ids.push(id);
        }
        if self.matched.iter().all(|known| known.named.id != id) {
            self.matched.push(rule);
        }
    }

    /// What a rule that matches this leg may change in the target's copy.
    fn allowance(&self, scope: &Scope, leg: &Leg<'_>, ends: &[End<'_>]) -> Option<Allowance> {
        let (_, hops) = ends.split_last()?;
        let is_own = self.prepared.sender.ours && leg.direction != RuleDirection::Incoming;
        let is_forwarded = leg.is_forwarded || hops.iter().any(|it| it.is_account);
        // A domain's rule also sees the mail that colleagues in other domains send to it.
        let author = self.sender.author().map_or("", |end| end.domain());
        let is_in_scope = scope.domain.is_empty() || scope.domain == author;
        Some(Allowance {
            reach: self.reach(scope, leg, ends)?,
            received: is_own,
            sender: is_own && self.sender.is_replaceable && !is_forwarded && is_in_scope,
        })
    }

    fn reach(&self, scope: &Scope, leg: &Leg<'_>, ends: &[End<'_>]) -> Option<Reach> {
        let (target, is_global) = (ends.last()?, scope.domain.is_empty());
        let is_foreign = match leg.from.first() {
            Some(from) => !leg.is_from_sender && !self.sender.is_beside(from),
            None => false,
        };
        if leg.direction != RuleDirection::Outgoing {
            if target.scope.is_none() {
                // Mail for a relay domain has no other leg.
                return (ends.len() == 1).then_some(Reach::AddedFields);
            }
            if !is_global && target.domain() != scope.domain {
                return None;
            }
        }
        let author = self.sender.author().map_or("", |end| end.domain());
        let is_other_domain = !is_global && !author.is_empty() && author != scope.domain;
        Some(match leg.direction {
            _ if is_foreign => Reach::AddedFields,
            RuleDirection::Outgoing if is_other_domain => Reach::Header,
            _ => Reach::Everything,
        })
    }
}

fn side<'a>(scope: &'a Scope, leg: &Leg<'a>) -> &'a str {
    match scope.domain.is_empty() {
        true => leg.side(),
        false => &scope.domain,
    }
}

/// The recipient of a leg in a journal report. It names no hop in another organisation.
fn line(leg: &Leg<'_>, ends: &[End<'_>]) -> JournalLine {
    let own = leg.own_side().last();
    let forwarder = leg.forwarder.and_then(|place| ends.get(place));
    let forwarder = forwarder.filter(|it| own.is_some_and(|own| own.is_beside(it)));
    let alias = match leg.direction {
        RuleDirection::Outgoing => leg.from.last().copied().filter(|_| leg.is_forwarded),
        _ => leg.to.first().filter(|_| leg.to.len() > 1),
    };
    let address = |end: Option<&End<'_>>| end.map(|it| it.address.clone()).unwrap_or_default();
    JournalLine {
        address: address(leg.to.last()),
        via: address(forwarder.or(alias)),
        forwarded: forwarder.is_some(),
    }
}
