//! Compiled rules, and their conditions.

use std::collections::HashMap;

use postino_message::text::casemap;
use postino_proto::mail::v1::{Rule, RuleActions, RuleAddress, RuleConditions, RuleMatch};
use postino_proto::store::v1::RuleScope;

use crate::attachments::UNREADABLE;
use crate::glob::Glob;
use crate::legs::Leg;
use crate::message::Reading;
use crate::parties::{End, Sender};

/// For an account or group, the groups around it.
pub(crate) type Groups = HashMap<u64, Vec<u64>>;

/// The global rules, or a domain with its rules.
#[derive(Default)]
pub(crate) struct Scope {
    /// The hosted domain, also for its aliases; empty for the global scope, and if it is not hosted.
    pub(crate) domain: String,
    pub(crate) organisation: String,
    pub(crate) rules: Vec<Compiled>,
    /// Some rule has a condition on the header or on attachments.
    pub(crate) reads_message: bool,
    pub(crate) has_members: bool,
    pub(crate) has_footers: bool,
    pub(crate) has_copies: bool,
}

impl Scope {
    pub(crate) fn compile(scope: &RuleScope) -> Self {
        let enabled = scope.rules.iter().filter(|rule| !rule.disabled);
        let rules: Vec<Compiled> = enabled.map(|it| Compiled::new(it, &scope.domain)).collect();
        let any = |test: fn(&Compiled) -> bool| rules.iter().any(test);
        Self {
            domain: scope.domain.clone(),
            organisation: scope.organisation.clone(),
            reads_message: any(|it| !it.headers.is_empty() || !it.attachments.is_empty()),
            has_members: any(|it| {
                !it.conditions.members.is_empty() || !it.conditions.except_members.is_empty()
            }),
            has_footers: any(|it| it.actions.footer.is_some()),
            has_copies: any(|it| !it.actions.copy.is_empty()),
            rules,
        }
    }
}

/// One value of a condition on senders or recipients.
enum Address {
    /// A principal that was removed.
    Nobody,
    /// Its id and its current address.
    Principal(u64, String),
    Pattern(Glob),
}

impl Address {
    fn list(addresses: &[RuleAddress]) -> Vec<Self> {
        let one = |address: &RuleAddress| match address.principal {
            _ if address.gone => Self::Nobody,
            0 => Self::Pattern(Glob::new(&address.text.to_ascii_lowercase())),
            id => Self::Principal(id, address.text.to_ascii_lowercase()),
        };
        addresses.iter().map(one).collect()
    }

    fn matches(&self, end: &End<'_>) -> bool {
        match self {
            Self::Nobody => false,
            Self::Principal(id, _) if end.id != 0 => end.id == *id,
            Self::Principal(_, address) => end.names.contains(address),
            Self::Pattern(glob) => end.names.iter().any(|name| glob.matches(name)),
        }
    }
}

fn is_listed(list: &[Address], end: &End<'_>) -> bool {
    list.iter().any(|address| address.matches(end))
}

/// A rule whose patterns are parsed.
pub(crate) struct Compiled {
    pub(crate) named: RuleMatch,
    pub(crate) actions: RuleActions,
    pub(crate) secret: Vec<u8>,
    conditions: RuleConditions,
    senders: Vec<Address>,
    except_senders: Vec<Address>,
    recipients: Vec<Address>,
    except_recipients: Vec<Address>,
    headers: Vec<(String, Glob)>,
    attachments: Vec<Glob>,
}

impl Compiled {
    fn new(rule: &Rule, domain: &str) -> Self {
        let conditions = rule.conditions.clone().unwrap_or_default();
        let actions = rule.actions.clone().unwrap_or_default();
        let headers = conditions.headers.iter().map(|header| {
            let contained = format!("*{}*", casemap(&header.value));
            (header.name.clone(), Glob::new(&contained))
        });
        let attachments = conditions.attachments.iter();
        Self {
            named: RuleMatch {
                id: rule.id,
                name: rule.name.clone(),
                domain: domain.to_owned(),
                actions: action_names(&actions),
            },
            secret: rule.secret.to_vec(),
            senders: Address::list(&conditions.senders),
            except_senders: Address::list(&conditions.except_senders),
            recipients: Address::list(&conditions.recipients),
            except_recipients: Address::list(&conditions.except_recipients),
            headers: headers.collect(),
            attachments: attachments.map(|it| Glob::new(&casemap(it))).collect(),
            actions,
            conditions,
        }
    }

    pub(crate) fn stops_delivery(&self) -> bool {
        self.actions.reject.is_some() || self.actions.quarantine.is_some()
    }

    pub(crate) fn has_edits(&self) -> bool {
        has_edits(&self.actions)
    }

    /// Whether it may match a group and spare some of its members.
    pub(crate) fn excepts_recipients(&self) -> bool {
        !self.except_recipients.is_empty() || !self.conditions.except_members.is_empty()
    }

    /// Whether it may spare some members of a group from the later rules.
    pub(crate) fn stops_for_recipients(&self) -> bool {
        self.actions.stop && !(self.recipients.is_empty() && self.conditions.members.is_empty())
    }

    /// The conditions on who sends and who receives.
    pub(crate) fn matches_leg(&self, leg: &Leg<'_>, sender: &Sender<'_>, groups: &Groups) -> bool {
        let conditions = &self.conditions;
        let direction = i32::from(leg.direction);
        let is_to = |list: &[Address]| leg.to.iter().any(|end| is_listed(list, end));
        let is_member = |list: &[RuleAddress]| {
            let mut listed = list.iter().filter(|it| !it.gone && it.principal != 0);
            listed.any(|it| leg.own_side().any(|end| is_in(end, it.principal, groups)))
        };
        (conditions.directions.is_empty() || conditions.directions.contains(&direction))
            && conditions.forwarded.is_none_or(|it| it == leg.is_forwarded)
            && (self.recipients.is_empty() || is_to(&self.recipients))
            && !is_to(&self.except_recipients)
            && (self.senders.is_empty() || self.names_sender(leg, sender))
            && (self.except_senders.is_empty() || !self.excepts_sender(leg, sender))
            && (conditions.members.is_empty() || is_member(&conditions.members))
            && !is_member(&conditions.except_members)
    }

    fn names_sender(&self, leg: &Leg<'_>, sender: &Sender<'_>) -> bool {
        let is_named = |end: &End<'_>| is_listed(&self.senders, end);
        leg.from.iter().any(|end| is_named(end))
            || (leg.is_from_sender && sender.claimed.iter().any(is_named))
    }

    /// An outsider cannot earn an exception by a From field alone, nor by the address of a hosted account.
    fn excepts_sender(&self, leg: &Leg<'_>, sender: &Sender<'_>) -> bool {
        let list = &self.except_senders;
        if !leg.from.is_empty() {
            return leg.from.iter().any(|end| is_listed(list, end));
        }
        let fits_pattern = |end: &End<'_>| {
            let mut patterns = list.iter().filter(|it| matches!(it, Address::Pattern(_)));
            patterns.any(|pattern| pattern.matches(end))
        };
        let is_plausible = !sender.may_be_forged && !sender.claimed.is_empty();
        let author = sender.claimed.last().filter(|_| sender.is_author_confirmed);
        author.is_some_and(|author| is_listed(list, author))
            || (is_plausible && sender.claimed.iter().all(fits_pattern))
    }

    /// The conditions on the message itself.
    pub(crate) fn matches_message(&self, reading: &Reading<'_>) -> bool {
        let conditions = &self.conditions;
        let has_field =
            |(name, glob): &(String, Glob)| reading.has_field(name, |text| glob.matches(text));
        (conditions.larger_than == 0 || reading.message.size > conditions.larger_than)
            && conditions.spam.is_none_or(|it| it == reading.is_spam)
            && (self.headers.is_empty() || self.headers.iter().any(has_field))
            && (self.attachments.is_empty() || self.matches_attachment(reading))
    }

    /// Parts that cannot be read may have any name. They do not earn an exemption by `stop`.
    fn matches_attachment(&self, reading: &Reading<'_>) -> bool {
        let mut names = reading.attachments().iter().filter(|it| *it != UNREADABLE);
        let is_exemption = self.actions.stop && !self.stops_delivery();
        names.any(|name| self.attachments.iter().any(|glob| glob.matches(name)))
            || (!is_exemption && reading.has_unreadable_parts())
    }
}

fn is_in(end: &End<'_>, principal: u64, groups: &Groups) -> bool {
    let around = groups.get(&end.id);
    end.id == principal || around.is_some_and(|it| it.contains(&principal))
}

pub(crate) fn has_edits(actions: &RuleActions) -> bool {
    !actions.tag.is_empty()
        || !actions.set_headers.is_empty()
        || !actions.remove_headers.is_empty()
        || !actions.set_sender.is_empty()
        || actions.footer.is_some()
}

/// The names of all actions, in `RuleMatch::actions` and in the metric.
pub(crate) const ACTIONS: [&str; 9] = [
    "reject",
    "quarantine",
    "copy",
    "header",
    "remove-header",
    "sender",
    "tag",
    "footer",
    "stop",
];

pub(crate) fn action_names(actions: &RuleActions) -> Vec<String> {
    let present = [
        actions.reject.is_some(),
        actions.quarantine.is_some(),
        !actions.copy.is_empty(),
        !actions.set_headers.is_empty(),
        !actions.remove_headers.is_empty(),
        !actions.set_sender.is_empty(),
        !actions.tag.is_empty(),
        actions.footer.is_some(),
        actions.stop,
    ];
    let named = ACTIONS.into_iter().zip(present).filter(|(_, is)| *is);
    named.map(|(name, _)| name.to_owned()).collect()
}
