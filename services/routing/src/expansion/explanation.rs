//! Records what an expansion does with each address, for `postino address show`.

use std::collections::{HashMap, HashSet};

use postino_proto::mail::v1::Recipient as Target;
use postino_proto::routing::v1::{AddressStep, ExplainAddressRequest};
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{DeferredAlias, GroupSenders, LookupResponse};
use postino_resolver::{Form, Taker};
use postino_types::EmailAddress;

use super::{Expansion, Fallback, Open};

/// The most steps that are shown for one address.
pub(crate) const MAX_STEPS: usize = 2_000;

/// The notes of one expansion. Keys are folded addresses, or `DOMAIN@` for a postmaster's fallback.
#[derive(Debug)]
pub(super) struct Explanation<'a> {
    request: &'a ExplainAddressRequest,
    root: Option<String>,
    notes: HashMap<String, Note>,
}

#[derive(Debug, Default)]
struct Note {
    address: String,
    /// The address without its tag, if that is what the directory has.
    untagged: Option<String>,
    /// As in `AddressStep`.
    kind: &'static str,
    detail: String,
    /// The account or group; 0: none.
    principal: u64,
    /// The address at the old server that gets the mail.
    passed_to: Option<String>,
    /// The keys of its targets.
    next: Vec<String>,
}

/// A step, and the group whose members follow it; 0: none.
pub(crate) struct Line {
    pub(crate) step: AddressStep,
    pub(crate) group: u64,
    /// For a recipient at an old server: what becomes of the copy if that server refuses the address.
    pub(crate) if_refused: Option<&'static str>,
}

impl Line {
    pub(crate) fn new(depth: u32, address: &str, kind: &str) -> Self {
        let step = AddressStep {
            depth,
            address: address.to_owned(),
            kind: kind.to_owned(),
            ..AddressStep::default()
        };
        Self {
            step,
            group: 0,
            if_refused: None,
        }
    }
}

fn key(open: &Open) -> String {
    match open.fallback {
        Some(_) => Fallback::Domain.question(&open.address),
        None => open.address.folded(),
    }
}

impl<'a> Expansion<'a> {
    /// Makes the expansion keep notes. Every group then admits the sender. Call it before the first answer.
    pub(crate) fn explain(&mut self, request: &'a ExplainAddressRequest) {
        self.explanation = Some(Box::new(Explanation {
            request,
            root: self.open.front().map(key),
            notes: HashMap::new(),
        }));
    }

    pub(super) fn is_restricted(&self) -> bool {
        let explanation = self.explanation.as_ref();
        explanation.is_some_and(|it| it.request.is_restricted)
    }

    /// Replaces an answer that the caller must not see. The address then counts as an outside one, so that no
    /// later step depends on what its domain holds.
    pub(super) fn hide(&mut self, open: &Open, found: &mut LookupResponse) -> bool {
        let Some(explanation) = &mut self.explanation else {
            return false;
        };
        let (request, domain) = (explanation.request, open.address.domain().as_str());
        let is_shown = open.fallback.is_none() && request.domains.iter().any(|it| it == domain);
        if !request.is_restricted || !found.domain_is_local || is_shown {
            return false;
        }
        *found = LookupResponse::default();
        let note = Note {
            kind: "hidden",
            ..Note::default()
        };
        explanation.notes.insert(key(open), note);
        true
    }

    /// Notes what takes an address, before the expansion acts on it.
    pub(super) fn note(&mut self, open: &Open, taker: &Taker, found: &mut LookupResponse) {
        let Some(explanation) = &mut self.explanation else {
            return;
        };
        let mut note = Note {
            address: open.address.to_string(),
            untagged: open.is_at(Form::WithoutTag).then(|| open.question()),
            ..Note::default()
        };
        let kind = match (taker, &mut found.entry) {
            (Taker::Account(id), Some(Entry::Account(account))) => {
                note.principal = *id;
                if !account.old_address.is_empty() && !self.returned.is_empty() {
                    note.detail = "the account waits, but the old server refuses it".to_owned();
                }
                if open.fallback.is_some() {
                    note.address.clone_from(&account.address);
                }
                match account.forward.as_ref().is_some_and(|it| it.no_copy) {
                    true => "forwarding",
                    false => "mailbox",
                }
            }
            (Taker::Group(id), Some(Entry::Group(group))) => {
                note.principal = *id;
                note.detail = policy(group.senders()).to_owned();
                group.set_senders(GroupSenders::Anyone);
                "group"
            }
            (Taker::Alias(_), _) if open.is_at(Form::CatchAll) => {
                note.detail = open.question();
                "catch-all"
            }
            // See `subaddress::alias_of`.
            (Taker::Alias(_), Some(Entry::Alias(alias))) if alias.address.is_empty() => "tag",
            (Taker::Alias(_), _) => "alias",
            (Taker::Outside, _) => "remote",
            (Taker::Postmaster, _) => "postmaster",
            _ => "unknown",
        };
        note.kind = match self.accounts.contains_key(&note.principal) {
            true => "repeated",
            false => kind,
        };
        explanation.notes.insert(key(open), note);
    }

    fn note_of(&mut self, open: &Open) -> Option<&mut Note> {
        self.explanation.as_mut()?.notes.get_mut(&key(open))
    }

    /// Notes a target of the address; `None` is the oldest account.
    pub(super) fn note_link(&mut self, from: &Open, to: Option<&EmailAddress>) {
        if let Some(note) = self.note_of(from) {
            let fallback = || Fallback::Domain.question(&from.address);
            let to = to.map_or_else(fallback, EmailAddress::folded);
            if note.next.last() != Some(&to) {
                note.next.push(to);
            }
        }
    }

    /// The postmaster of our own host name is not in a hosted domain.
    pub(super) fn note_postmaster(&mut self, open: &Open) {
        if let Some(note) = self.note_of(open).filter(|it| it.kind == "remote") {
            note.kind = "postmaster";
        }
    }

    /// The postmaster's mail goes to the quarantine.
    pub(super) fn note_unclaimed(&mut self, open: &Open) {
        let explanation = self.explanation.as_mut();
        if let Some(note) = explanation.and_then(|it| it.notes.get_mut(&open.address.folded())) {
            note.detail = "it has no mailbox, so its mail goes to the quarantine".to_owned();
        }
    }

    /// The sample's placeholder gets no mail.
    pub(super) fn note_placeholder(&mut self, open: &Open) {
        if let Some(note) = self.note_of(open) {
            note.kind = "unknown";
        }
    }

    /// A restricted caller learns the removed alias only if it is in one of the caller's domains.
    pub(super) fn note_deferral(&mut self, open: &Open, deferred: &DeferredAlias) {
        let Some(explanation) = &mut self.explanation else {
            return;
        };
        let request = explanation.request;
        let domain = deferred.address.rsplit('@').next().unwrap_or_default();
        let alias = match !request.is_restricted || request.domains.iter().any(|it| it == domain) {
            true => deferred.address.as_str(),
            false => "an alias",
        };
        let seconds = i64::try_from(deferred.until_ms / 1000).unwrap_or_default();
        let until = jiff::Timestamp::from_second(seconds).unwrap_or_default();
        if let Some(note) = explanation.notes.get_mut(&key(open)) {
            note.kind = "deferred";
            note.detail = format!("until {until}, because an import has removed {alias}");
        }
    }

    pub(super) fn note_pass(&mut self, open: &Open, to: &EmailAddress) {
        if let Some(note) = self.note_of(open) {
            note.passed_to = Some(to.to_string());
            note.detail.clear();
            note.kind = match note.principal {
                0 => "split",
                _ => "waiting",
            };
        }
    }

    /// The steps of a finished expansion, depth first; none unless it is explained. Stops after `MAX_STEPS`.
    pub(crate) fn lines(&self) -> Vec<Line> {
        let Some(explanation) = &self.explanation else {
            return Vec::new();
        };
        let mut open = Vec::from_iter(explanation.root.as_deref().map(|root| (0, root)));
        let mut path: Vec<(u32, &str)> = Vec::new();
        let (mut lines, mut seen) = (Vec::new(), HashSet::new());
        while lines.len() <= MAX_STEPS
            && let Some((depth, key)) = open.pop()
        {
            // A refusal ends the expansion before all addresses have a note.
            let Some(note) = explanation.notes.get(key) else {
                continue;
            };
            path.retain(|it| it.0 < depth);
            if !seen.insert(key) && note.kind != "hidden" {
                let is_loop = path.iter().any(|it| it.1 == key);
                let kind = if is_loop { "loop" } else { "repeated" };
                lines.push(Line::new(depth, &note.address, kind));
                continue;
            }
            path.push((depth, key));
            let below = self.add_lines(note, depth, &mut lines) + 1;
            open.extend(note.next.iter().rev().map(|it| (below, it.as_str())));
        }
        lines
    }

    /// Returns the depth of the step that the note's targets follow.
    fn add_lines(&self, note: &Note, mut depth: u32, lines: &mut Vec<Line>) -> u32 {
        if note.untagged.is_some() {
            lines.push(Line::new(depth, &note.address, "tag"));
            depth += 1;
        }
        let is_accepted = self.refusal.is_none();
        let is_its = |it: &Target| it.local.is_some_and(|it| it.account == note.principal);
        let is_target = is_accepted && self.targets.iter().any(is_its);
        let kind = match note.kind {
            // Its forwarding reaches nobody.
            "forwarding" if is_target => "mailbox",
            kind => kind,
        };
        let address = note.untagged.as_ref().unwrap_or(&note.address);
        let mut line = Line::new(depth, address, kind);
        line.step.detail.clone_from(&note.detail);
        match kind {
            "mailbox" => line.step.is_recipient = is_target,
            "remote" => line.step.is_recipient = is_accepted,
            "group" if is_target => line.group = note.principal,
            _ => {}
        }
        lines.push(line);
        if let Some(address) = &note.passed_to {
            let mut line = Line::new(depth + 1, address, "old-server");
            line.if_refused = Some(match note.principal {
                0 => "bounces",
                _ => "is delivered here",
            });
            line.step.is_recipient = is_accepted;
            lines.push(line);
        }
        depth
    }
}

fn policy(senders: GroupSenders) -> &'static str {
    match senders {
        GroupSenders::Anyone => "anyone",
        GroupSenders::Internal | GroupSenders::Unspecified => "internal",
        GroupSenders::Members => "members",
        GroupSenders::Named => "named",
    }
}
