//! Who gets a letter for one address: the expansion of aliases, as a machine without I/O.
//!
//! [`Expansion::step`] names the address to look up next, [`Expansion::answer`] takes what the
//! directory holds for it. The resolver's `Search` decides the order of lookups for each address. If
//! nothing takes a postmaster's message, the module `postmaster` finds a recipient.

mod deferred;
pub(crate) mod explanation;
mod group;
mod postmaster;
mod reach;
mod split;
pub(crate) mod subaddress;
mod trail;
mod way;

use std::collections::{HashMap, HashSet, VecDeque};

use postino_proto::mail::v1::{
    Handover, LocalTarget, Overrides, Passage, Recipient as Target, SenderVerdict, Withheld,
};
use postino_proto::passage::{By, Listing};
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{
    AccountEntry, AccountState, DeferredAlias, LookupResponse, SplitDomain,
};
use postino_resolver::{Answer, Form, Name, Purpose, Search, Taker};
use postino_types::{EmailAddress, EnhancedStatus, Recipient, Reply};

pub(crate) use self::deferred::removed_alias;
use self::explanation::Explanation;
use self::postmaster::Fallback;
pub(crate) use self::postmaster::no_postmaster;
use self::reach::Reach;
use self::trail::Trail;
use self::way::Way;
use crate::transport::Transports;

/// Dead targets that are reported for one recipient.
const DEAD_TARGETS: usize = 100;

/// What the expansion needs to know beside the directory.
#[derive(Debug, Clone)]
pub struct Rules {
    /// Our own host name: `postmaster` there is ours, and `<postmaster>` means it.
    pub hostname: String,
    /// Literals of these addresses are us (RFC 5321 section 4.1.3).
    pub own_addresses: Vec<std::net::IpAddr>,
    /// Where a postmaster's mail goes that has no account, alias or catch-all of its own.
    pub postmaster: Option<EmailAddress>,
    /// How deep aliases may lead to aliases.
    pub depth: usize,
    /// Most targets, and most look-ups, of one address.
    pub targets: usize,
}

/// Whether mail to domains that are not ours may pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relay {
    /// The sender is authenticated, or is ourselves.
    Allowed,
    /// Only aliases lead outside.
    Denied,
}

/// What may keep a message out of a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    /// The account has a quota. Its shard knows whether the message fits.
    Quota,
    /// The account's domain has reached its storage limit.
    DomainFull,
}

impl Limit {
    /// `None` if the mailbox takes any message.
    pub(crate) fn of(entry: &AccountEntry) -> Option<Self> {
        match entry.domain_full {
            true => Some(Self::DomainFull),
            false => (entry.quota_octets > 0 || entry.quota_messages > 0).then_some(Self::Quota),
        }
    }
}

/// What to do next.
#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    /// Look this address up (as in `LookupRequest`) and call [`Expansion::answer`].
    Lookup(String),
    /// The targets; never empty.
    Targets(Vec<Target>),
    /// The recipient is refused.
    Refused(Reply),
}

#[derive(Debug, Clone)]
struct Open {
    address: EmailAddress,
    /// 0 is the address of the RCPT command.
    depth: usize,
    search: Search,
    /// Set if the question is for an oldest account instead, as the last resort for a postmaster.
    fallback: Option<Fallback>,
    /// Whether the directory has said that the address's domain is hosted.
    is_hosted: bool,
    /// The first unexpired deferral among the answers so far.
    deferred: Option<DeferredAlias>,
    way: Way,
}

/// The expansion of one recipient.
#[derive(Debug)]
pub struct Expansion<'a> {
    rules: &'a Rules,
    relay: Relay,
    original: String,
    open: VecDeque<Open>,
    /// Addresses met so far: a loop of aliases ends here.
    seen: HashSet<String>,
    /// Those that were met only on a way that may not lead outside. Another way may.
    confined: HashSet<String>,
    lookups: usize,
    targets: Vec<Target>,
    /// Accounts and groups met so far, each with the folded address that first led to it.
    accounts: HashMap<u64, String>,
    /// The accounts met so far that have a limit.
    limits: HashMap<u64, Limit>,
    refusal: Option<Reply>,
    /// The postmaster of ours that the letter is for, or that an alias leads to.
    postmaster: Option<Open>,
    follows_forwarding: bool,
    /// For the addresses that have a route of their own.
    pub(crate) routes: Option<&'a Transports>,
    /// The address in From; empty if it is not known.
    pub(crate) author: String,
    /// Accounts that keep no copy. Each gets the message if its forwarding reaches nobody.
    bypassed: Vec<(Open, LocalTarget)>,
    /// Those of them that are on legal hold.
    held: Vec<LocalTarget>,
    reach: Reach,
    trail: Trail,
    dead_targets: Vec<String>,
    /// The ids of the authenticated sender and of its groups.
    sender: Vec<u64>,
    /// Whether that sender is outside the organisation of the group that is answered next.
    is_sender_outside: bool,
    /// For a sender address: the organisation of its domain.
    organisation: Option<String>,
    /// Why a group or a looping address takes no copy. It is the reply if there is no other target.
    partial_refusal: Option<Reply>,
    /// An address on the way has a deferral, which wins over `partial_refusal`.
    is_deferred: bool,
    /// When the expansion began, in Unix milliseconds.
    now_ms: u64,
    /// Set if the address that is being answered is in a split domain.
    split: Option<SplitDomain>,
    pub(crate) handover: Handover,
    pub(crate) passage: Passage,
    /// What the sender lists of the account that is answered next say about the author.
    pub(crate) listing: Listing,
    withheld: Vec<Withheld>,
    /// A folded address that the old server has handed over or refused; may be empty.
    pub(crate) returned: String,
    /// Set only for `postino address show`.
    explanation: Option<Box<Explanation<'a>>>,
}

impl<'a> Expansion<'a> {
    /// Begins with the recipient of the RCPT command.
    pub fn new(rules: &'a Rules, recipient: &Recipient, relay: Relay) -> Self {
        let mut expansion = Self {
            rules,
            relay,
            original: recipient.to_string(),
            open: VecDeque::new(),
            seen: HashSet::new(),
            confined: HashSet::new(),
            lookups: 0,
            targets: Vec::new(),
            accounts: HashMap::new(),
            limits: HashMap::new(),
            refusal: None,
            postmaster: None,
            follows_forwarding: true,
            routes: None,
            author: String::new(),
            bypassed: Vec::new(),
            held: Vec::new(),
            reach: Reach::default(),
            trail: Trail::default(),
            dead_targets: Vec::new(),
            sender: Vec::new(),
            is_sender_outside: false,
            organisation: None,
            partial_refusal: None,
            is_deferred: false,
            now_ms: postino_clock::now_ms(),
            split: None,
            handover: Handover::default(),
            passage: Passage::default(),
            listing: Listing::Unlisted,
            withheld: Vec::new(),
            returned: String::new(),
            explanation: None,
        };
        match rules.starting_point(recipient) {
            Some(address) => expansion.push(address, 0, Way::default()),
            None => expansion.refuse(unknown_user()),
        }
        expansion
    }

    /// Stops at accounts. To receive an account's forwarded mail is no right to send from its address.
    #[must_use]
    pub(crate) fn without_forwarding(mut self) -> Self {
        self.follows_forwarding = false;
        self
    }

    /// What to do next. Calling it again without an answer gives the same step.
    pub fn step(&self) -> Step {
        if let Some(refusal) = &self.refusal {
            return Step::Refused(refusal.clone());
        }
        match self.open.front() {
            Some(open) => Step::Lookup(open.question()),
            None if self.targets.is_empty() => Step::Refused(match self.postmaster {
                // Neither refused for good nor lost: the letter stays with its sender.
                Some(_) => no_postmaster(),
                None if self.is_deferred => removed_alias(),
                None => self.partial_refusal.clone().unwrap_or_else(unknown_user),
            }),
            None => {
                let mut targets = self.targets.clone();
                targets[0].held.clone_from(&self.held);
                self.trail.add_paths(&mut targets);
                Step::Targets(targets)
            }
        }
    }

    /// What the next steps look up, the current one first. It may name addresses that are not needed.
    pub(crate) fn upcoming(&self) -> impl Iterator<Item = String> {
        self.open.iter().flat_map(|open| {
            let untagged = open.is_at_tag().then(|| open.address.without_tag());
            std::iter::once(open.question()).chain(untagged.flatten().map(|it| it.folded()))
        })
    }

    /// Whether the address of the current step is looked up again without its tag if it is absent.
    pub(crate) fn is_at_tag(&self) -> bool {
        self.open.front().is_some_and(Open::is_at_tag)
    }

    /// The limits of the accounts on the way. A postmaster's mail is taken in any case.
    pub fn limits(&self) -> HashMap<u64, Limit> {
        match self.is_for_postmaster() {
            true => HashMap::new(),
            false => self.limits.clone(),
        }
    }

    /// The targets of aliases and forwarding that do not exist.
    pub(crate) fn into_dead_targets(self) -> Vec<String> {
        self.dead_targets
    }

    /// Whether the address of the current step goes to another server, whatever the directory holds for it:
    /// its domain only sends, or it has a route. Both leave the right to send from it alone.
    pub(crate) fn is_sent_on(&self, found: &LookupResponse) -> bool {
        let open = self.open.front().filter(|it| it.fallback.is_none());
        self.follows_forwarding
            && open.is_some_and(|it| found.send_only || self.has_route(&it.address))
    }

    fn has_route(&self, address: &EmailAddress) -> bool {
        self.routes
            .is_some_and(|it| it.find_address(address).is_some())
    }

    /// Takes what the directory holds for the address that [`step`](Self::step) named.
    pub fn answer(&mut self, mut found: LookupResponse) {
        let is_sent_on = self.is_sent_on(&found);
        let Some(mut open) = self.open.pop_front() else {
            return;
        };
        self.lookups += 1;
        match open.fallback {
            None => open.is_hosted = found.domain_is_local,
            Some(_) if !self.is_restricted() && !open.accepts(&found) => {
                self.pass_over(open, &found);
                return self.conclude();
            }
            // A store of 0.6.0 does not know every such question.
            Some(_) => found.domain_is_local = true,
        }
        // An alias passes mail to another organisation, but no right to send from its address.
        if !self.follows_forwarding && found.domain_is_local {
            let own = self
                .organisation
                .get_or_insert_with(|| found.organisation.clone());
            if *own != found.organisation {
                return;
            }
        }
        let is_hidden = self.hide(&open, &mut found);
        let takes_anyone = found.domain_is_local && !found.send_only;
        if is_sent_on {
            found = LookupResponse::default();
        }
        // Postmaster of our own name is ours, though the name need not be a mail domain.
        let is_ours = !is_hidden
            && (found.domain_is_local || open.address.domain().as_str() == self.rules.hostname);
        if is_ours && open.is_postmaster() {
            self.postmaster.get_or_insert_with(|| open.clone());
        }
        self.take_deferral(&mut open, &mut found);
        let taker = open.search.answer(Answer::from(&found));
        if let Some(taker) = taker.as_ref().filter(|_| !is_hidden) {
            self.note(&open, taker, &mut found);
        }
        self.split = found.split.filter(|_| self.follows_forwarding);
        match (taker, found.entry) {
            (Some(Taker::Outside), _) => {
                let relay = if takes_anyone {
                    Relay::Allowed
                } else {
                    self.relay
                };
                self.remote(&open, is_ours, relay)
            }
            (Some(Taker::Account(_)), Some(Entry::Account(account))) => {
                self.account(&open, &account)
            }
            (Some(Taker::Group(_)), Some(Entry::Group(group))) => self.group(&open, &group),
            (Some(Taker::Alias(targets)), _) => self.alias(&open, &targets),
            (Some(Taker::Postmaster), _) => self.postmaster(&open),
            (Some(Taker::OldServer), _) if self.pass_unknown(&open) => {}
            (Some(_), _) => self.nobody(&open),
            (None, _) => self.open.push_front(open),
        }
        self.conclude();
    }

    /// Ends an expansion that is too large, and finds a taker for one that has ended without any.
    fn conclude(&mut self) {
        if self.lookups > self.rules.targets.saturating_mul(3) && !self.open.is_empty() {
            self.refuse(too_many());
        }
        if self.open.is_empty() && self.refusal.is_none() {
            // No DSN would report that the only copy has failed at another server.
            let may_be_lost = self.passage.sender() == SenderVerdict::Forged
                && self
                    .targets
                    .iter()
                    .any(|it| !it.is_hosted() || it.group().is_some());
            for (open, local) in std::mem::take(&mut self.bypassed) {
                if may_be_lost || !self.reach.has_target(&open.address.folded()) {
                    self.held.retain(|held| *held != local);
                    self.target(&open.address, Some(local), &open.way);
                }
            }
            if self.targets.is_empty() {
                self.last_resort();
            }
        }
    }

    fn account(&mut self, open: &Open, entry: &AccountEntry) {
        if entry.state() == AccountState::Creating {
            return self.refuse(Reply::new(
                451,
                EnhancedStatus::temporary(2, 1),
                "the mailbox is being created, try again",
            ));
        }
        let local = LocalTarget {
            account: entry.account,
            shard: entry.shard,
        };
        if let Some(first) = self.accounts.get(&entry.account) {
            self.trail.same(first, &open.address);
            return self.reach.link(open.address.folded(), first.clone());
        }
        self.accounts.insert(entry.account, open.address.folded());
        if self.pass_waiting(open, entry) {
            return;
        }
        let forward = entry.forward.as_ref().filter(|_| self.follows_forwarding);
        self.limits
            .extend(Limit::of(entry).map(|it| (entry.account, it)));
        if forward.is_some_and(|forward| forward.no_copy) {
            self.bypassed.push((open.clone(), local));
            self.held.extend(entry.held.then_some(local));
        } else {
            self.target(&open.address, Some(local), &open.way);
        }
        if let Some(forward) = forward.filter(|_| self.refusal.is_none()) {
            self.trail.forwards(&open.address, local, forward.no_copy);
            let by = match forward.no_copy {
                true => By::Forwarding,
                false => By::ForwardingWithCopy,
            };
            self.pass_to(open, &entry.address, by, &forward.targets);
        }
    }

    fn alias(&mut self, open: &Open, targets: &[String]) {
        if targets.is_empty() {
            self.defer(open);
        }
        let address = match open.is_at(Form::WithoutTag) {
            true => open.question(),
            false => open.address.folded(),
        };
        let by = match targets {
            [_] => By::OtherName,
            _ => By::Alias,
        };
        self.pass_to(open, &address, by, targets);
    }

    /// Follows the targets of the alias or account at `address`.
    fn pass_to(&mut self, open: &Open, address: &str, by: By, targets: &[String]) {
        let Some(way) = self.way_through(&open.way, address, by, targets) else {
            return;
        };
        if open.depth >= self.rules.depth {
            return self.refuse(Reply::new(
                550,
                EnhancedStatus::permanent(4, 6),
                "aliases are nested too deeply",
            ));
        }
        for target in targets {
            match target.parse() {
                Ok(address) => self.follow(open, address, way.clone()),
                // The directory checks targets when they are added; one that an older version
                // let in must not cost the others their copy.
                Err(error) => {
                    tracing::warn!(%error, "an alias has a target that is not an address")
                }
            }
        }
    }

    /// Nothing in the directory takes the address.
    fn nobody(&mut self, open: &Open) {
        self.defer(open);
        // A target that is gone costs the other targets of its alias nothing; an expansion that
        // reaches nobody at all is refused by `step`.
        if open.depth > 0 && self.dead_targets.len() < DEAD_TARGETS {
            self.dead_targets.push(open.address.to_string());
        }
    }

    fn remote(&mut self, open: &Open, is_ours: bool, relay: Relay) {
        let (address, depth) = (&open.address, open.depth);
        if is_ours && open.is_postmaster() {
            return self.postmaster(open);
        }
        if self.is_placeholder(open) {
            return self.note_placeholder(open);
        }
        if depth == 0 && relay == Relay::Denied {
            return self.refuse(Reply::new(
                550,
                EnhancedStatus::permanent(7, 1),
                "relaying denied: authenticate to send to other domains",
            ));
        }
        match open.way.confined {
            Some(stop) => self.withhold(&address.to_string(), stop),
            None => self.target(address, None, &open.way),
        }
    }

    fn target(&mut self, address: &EmailAddress, local: Option<LocalTarget>, way: &Way) {
        if self.targets.len() >= self.rules.targets {
            return self.refuse(too_many());
        }
        let original = self.original.clone();
        let has_route = local.is_none() && self.has_route(address);
        self.reach.mark(address.folded());
        self.targets.push(Target {
            address: address.to_string(),
            original,
            local,
            orcpt: String::new(),
            treatment: 0,
            paths: Vec::new(),
            notify: None,
            held: Vec::new(),
            split: None,
            via: way.via.clone(),
            has_route,
            awaits_room: false,
            overrides: (way.is_allowed && local.is_none()).then(|| {
                Box::new(Overrides {
                    allowed: true,
                    ..Overrides::default()
                })
            }),
        });
    }

    fn follow(&mut self, from: &Open, to: EmailAddress, way: Way) {
        self.reach.link(from.address.folded(), to.folded());
        self.trail.link(&from.address, &to);
        self.note_link(from, Some(&to));
        self.push(to, from.depth + 1, way);
    }

    fn push(&mut self, address: EmailAddress, depth: usize, way: Way) {
        // A loop of aliases, or a second way to the same address.
        let is_new = self.seen.insert(address.folded());
        match way.confined {
            Some(_) if is_new => self.confined.extend([address.folded()]),
            None if is_new || self.confined.remove(&address.folded()) => {}
            _ => return,
        }
        if self.seen.len() > self.rules.targets.saturating_mul(2) {
            return self.refuse(too_many());
        }
        self.open.push_back(Open {
            search: Search::new(Name::from(&address), Purpose::Delivery),
            address,
            depth,
            fallback: None,
            is_hosted: false,
            deferred: None,
            way,
        });
    }

    fn refuse(&mut self, reply: Reply) {
        self.open.clear();
        // Whoever was found up to here gets a postmaster's letter, or the last resort does.
        if self.is_for_postmaster() {
            return;
        }
        // A temporary refusal wins: the letter may still reach everybody later.
        let temporary = |reply: &Reply| reply.code() < 500;
        if self
            .refusal
            .as_ref()
            .is_none_or(|old| !temporary(old) && temporary(&reply))
        {
            self.refusal = Some(reply);
        }
    }
}

impl Open {
    fn question(&self) -> String {
        match self.fallback {
            Some(fallback) => fallback.question(&self.address),
            None => self.search.question().to_string(),
        }
    }

    /// Whether the question is for the address in this form.
    fn is_at(&self, form: Form) -> bool {
        self.fallback.is_none() && self.search.form() == form
    }

    fn is_at_tag(&self) -> bool {
        self.is_at(Form::Exact) && self.search.address().has_tag()
    }

    fn is_postmaster(&self) -> bool {
        self.search.address().is_postmaster()
    }
}

impl Rules {
    /// The address that a RCPT begins with; `None` for a literal of ours that is no postmaster.
    fn starting_point(&self, recipient: &Recipient) -> Option<EmailAddress> {
        let own = || {
            let at_host = format!("postmaster@{}", self.hostname).parse().ok();
            at_host.or_else(|| self.postmaster.clone())
        };
        match recipient {
            Recipient::Postmaster => own(),
            Recipient::Address(address) => match address.domain().literal_address() {
                Some(ip) if self.own_addresses.contains(&ip) => {
                    Name::from(address).is_postmaster().then(own).flatten()
                }
                _ => Some(address.clone()),
            },
        }
    }
}

fn unknown_user() -> Reply {
    Reply::new(550, EnhancedStatus::permanent(1, 1), "no such user here")
}

fn too_many() -> Reply {
    Reply::new(
        550,
        EnhancedStatus::permanent(5, 3),
        "the alias has too many targets",
    )
}

#[cfg(test)]
mod tests;
