//! Which recipients of a letter are tried together, and how that ended.

use std::collections::{BTreeMap, BTreeSet};

use postino_proto::mail::v1::{Recipient, TreatmentKind};
use postino_proto::store::v1::{Cause, FilterReport, Letter, RecipientState, RecipientStatus};
use postino_types::{Domain, EmailAddress};

use crate::remote::sites::Postponed;
use crate::telemetry::metrics::To;
use crate::work::Next;
use crate::work::result::RecipientResult;

/// Recipients of one letter that are tried together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Group {
    /// Mailboxes on one shard. On shard 0 they are groups: see `fan_out`.
    Local { shard: u32, recipients: Vec<u32> },
    /// Addresses of one domain, as many as go into one transaction.
    Remote {
        domain: Domain,
        recipients: Vec<u32>,
    },
    /// Recipients with the same treatment by the rules, released from the quarantine, or mailboxes after a
    /// long delay: see `treatment`.
    Treated { recipients: Vec<u32> },
    /// Addresses that are none: they cannot be delivered.
    Broken { recipients: Vec<u32> },
    /// An operator wants the letter returned to its sender: nobody is asked any more.
    Cancelled { recipients: Vec<u32> },
}

impl Group {
    pub(crate) fn recipients(&self) -> &[u32] {
        match self {
            Self::Local { recipients, .. }
            | Self::Remote { recipients, .. }
            | Self::Treated { recipients }
            | Self::Broken { recipients }
            | Self::Cancelled { recipients } => recipients,
        }
    }

    pub(crate) fn is_remote(&self) -> bool {
        matches!(self, Self::Remote { .. })
    }

    pub(crate) fn destination(&self) -> String {
        match self {
            Self::Local { .. } => "local".to_owned(),
            Self::Remote { domain, .. } => domain.to_string(),
            Self::Treated { .. } => "rules".to_owned(),
            Self::Broken { .. } => "invalid".to_owned(),
            Self::Cancelled { .. } => "cancelled".to_owned(),
        }
    }

    /// What its attempt is counted as; `None` if it makes none.
    pub(crate) fn to(&self) -> Option<To> {
        match self {
            Self::Local { shard: 0, .. } => None,
            Self::Local { .. } => Some(To::Local),
            Self::Remote { .. } | Self::Broken { .. } => Some(To::Remote),
            Self::Treated { .. } | Self::Cancelled { .. } => None,
        }
    }
}

/// How the attempt of a group ended.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct GroupEnd {
    /// Results of the recipients that were tried.
    pub(crate) results: Vec<RecipientResult>,
    /// No attempt was made for the others.
    pub(crate) postponed: Option<Postponed>,
    /// What the scripts of local recipients did.
    pub(crate) filtered: Vec<FilterReport>,
    /// By local recipient, the log entry that has its delivery.
    pub(crate) causes: BTreeMap<u32, Cause>,
    /// The site of a remote attempt.
    pub(crate) site: Option<Box<str>>,
}

impl GroupEnd {
    /// All were tried.
    pub(crate) fn results(results: Vec<RecipientResult>) -> Self {
        Self {
            results,
            postponed: None,
            filtered: Vec::new(),
            causes: BTreeMap::new(),
            site: None,
        }
    }

    /// None was tried.
    pub(crate) fn postponed(postponed: Postponed) -> Self {
        Self {
            results: Vec::new(),
            postponed: Some(postponed),
            filtered: Vec::new(),
            causes: BTreeMap::new(),
            site: None,
        }
    }

    /// Names the site of the attempt.
    pub(crate) fn at_site(mut self, site: &str) -> Self {
        self.site = Some(site.into());
        self
    }

    /// Whether none was tried.
    pub(crate) fn is_postponed(&self) -> bool {
        self.results.is_empty() && self.postponed.is_some()
    }

    /// Whether a recipient was tried.
    pub(crate) fn tried(&self, recipient: u32) -> bool {
        self.results
            .iter()
            .any(|result| result.recipient == recipient)
    }
}

/// A recipient by its index in the envelope.
pub(crate) fn recipient(letter: &Letter, index: u32) -> Option<&Recipient> {
    letter.envelope.as_ref()?.recipient(index)
}

fn is_pending(state: &&RecipientState) -> bool {
    state.status() == RecipientStatus::Pending
}

/// Whether it is a recipient's turn: always once an operator has cancelled it, even if an attempt that was
/// under way has put it off since.
fn is_due(state: &RecipientState, now: u64) -> bool {
    state.cancelled || state.next_attempt_ms <= now
}

/// What the recipients of one child have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Treatments {
    number: u32,
    is_released: bool,
    is_local: bool,
    /// Each archive gets a report of its own.
    archive: Option<u32>,
}

impl Treatments {
    /// `None` for plain delivery.
    fn of(letter: &Letter, state: &RecipientState, recipient: &Recipient) -> Option<Self> {
        let is_journal = letter.envelope.iter().any(|it| it.is_journal(recipient));
        let is_mailbox = recipient.local.is_some() && recipient.group().is_none();
        let needs_new_id = is_mailbox && letter.envelope.iter().any(|it| it.has_long_delay());
        (recipient.treatment != 0 || state.released_ms != 0 || needs_new_id).then_some(Self {
            number: recipient.treatment,
            is_released: state.released_ms != 0,
            is_local: recipient.local.is_some(),
            archive: is_journal.then_some(state.recipient),
        })
    }
}

/// Whether a rule keeps the message from a recipient for good.
fn is_rejected(letter: &Letter, index: u32) -> bool {
    let treatment = letter.envelope.as_ref().and_then(|it| it.treatment(index));
    treatment.is_some_and(|it| matches!(it.kind(), TreatmentKind::Bounce | TreatmentKind::Drop))
}

/// The due recipients of a letter, grouped; `transaction` is how many a server gets at once. Each group
/// is settled by itself, so that a crash repeats no transaction that had ended. Recipients in flight are left out.
pub(crate) fn groups(
    letter: &Letter,
    now: u64,
    transaction: usize,
    in_flight: &BTreeSet<u32>,
) -> Vec<Group> {
    let mut local: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    // Addresses that need SMTPUTF8 go by themselves: a server without it would get none of the others.
    // So do those with a route of their own, those at an old server, and those that it has returned.
    // A transaction has one envelope sender, and names only the addresses that lead to all its recipients.
    // An old server gets them together, so that it can deliver once to each mailbox.
    let mut remote: BTreeMap<_, Vec<u32>> = BTreeMap::new();
    let mut treated: BTreeMap<Treatments, Vec<u32>> = BTreeMap::new();
    let (mut broken, mut cancelled, mut released) = (Vec::new(), Vec::new(), Vec::new());
    let pending = letter.recipients.iter().filter(is_pending);
    for state in pending.filter(|state| is_due(state, now) && !in_flight.contains(&state.recipient))
    {
        let index = state.recipient;
        if state.cancelled {
            cancelled.push(index);
            continue;
        }
        let Some(recipient) = recipient(letter, index) else {
            continue;
        };
        // A group's members get their treatments with each page.
        if state.released_ms != 0 && recipient.group().is_some() && !is_rejected(letter, index) {
            released.push(index);
            continue;
        }
        if let Some(key) = Treatments::of(letter, state, recipient) {
            treated.entry(key).or_default().push(index);
            continue;
        }
        match (&recipient.local, recipient.address.parse::<EmailAddress>()) {
            (Some(target), _) => local.entry(target.shard).or_default().push(index),
            (None, Ok(address)) => remote
                .entry((
                    address.domain().clone(),
                    address.needs_smtputf8(),
                    state.next_hop.as_str(),
                    recipient.has_route.then_some(&recipient.address),
                    recipient
                        .split
                        .map(|leg| (leg.looped, recipient.own().spam.is_empty())),
                    (!recipient.is_hosted()).then_some(&recipient.via),
                    letter
                        .envelope
                        .as_ref()
                        .map(|it| it.sender_for([recipient])),
                ))
                .or_default()
                .push(index),
            (None, Err(_)) => broken.push(index),
        }
    }
    let mut groups: Vec<Group> = local
        .into_iter()
        .map(|(shard, recipients)| Group::Local { shard, recipients })
        .collect();
    if !released.is_empty() {
        groups.push(Group::Local {
            shard: 0,
            recipients: released,
        });
    }
    groups.extend(
        treated
            .into_values()
            .map(|recipients| Group::Treated { recipients }),
    );
    // One message for all attendees, so that a person who is named twice gets one copy.
    if letter.envelope.iter().any(|it| it.is_unresolved_itip())
        && let Some(((domain, ..), mut recipients)) = remote.pop_first()
    {
        recipients.extend(std::mem::take(&mut remote).into_values().flatten());
        groups.push(Group::Remote { domain, recipients });
    }
    for ((domain, ..), recipients) in remote {
        let transactions = recipients.chunks(transaction);
        groups.extend(transactions.map(|recipients| Group::Remote {
            domain: domain.clone(),
            recipients: recipients.to_vec(),
        }));
    }
    if !broken.is_empty() {
        groups.push(Group::Broken { recipients: broken });
    }
    if !cancelled.is_empty() {
        groups.push(Group::Cancelled {
            recipients: cancelled,
        });
    }
    groups
}

/// When the recipients come up that are not due yet.
pub(crate) fn later(letter: &Letter, now: u64) -> Next {
    let pending = letter.recipients.iter().filter(is_pending);
    let later = pending
        .filter(|state| !is_due(state, now))
        .map(|state| state.next_attempt_ms)
        .min();
    later.map_or(Next::Done, Next::Scheduled)
}

#[cfg(test)]
mod tests {
    use super::*;
    use postino_proto::mail::v1::{Envelope, LocalTarget};

    fn letter(recipients: &[(&str, u32)], states: &[(RecipientStatus, u64)]) -> Letter {
        let recipient = |&(address, shard): &(&str, u32)| Recipient {
            address: address.to_owned(),
            original: address.to_owned(),
            local: (shard > 0).then_some(LocalTarget { account: 1, shard }),
            orcpt: String::new(),
            treatment: 0,
            paths: Vec::new(),
            notify: None,
            held: Vec::new(),
            split: None,
            via: Vec::new(),
            overrides: None,
            has_route: false,
            awaits_room: false,
        };
        let state = |(index, &(status, next_attempt_ms)): (usize, &(RecipientStatus, u64))| {
            RecipientState {
                recipient: index as u32,
                status: status.into(),
                next_attempt_ms,
                ..RecipientState::default()
            }
        };
        Letter {
            envelope: Some(Envelope {
                recipients: recipients.iter().map(recipient).collect(),
                ..Envelope::default()
            }),
            recipients: states.iter().enumerate().map(state).collect(),
            ..Letter::default()
        }
    }

    #[test]
    fn due_recipients_are_grouped_by_shard_and_domain() {
        use RecipientStatus::{Bounced, Delivered, Pending};
        let letter = letter(
            &[
                ("a@example.org", 3),
                ("b@remote.example", 0),
                ("c@example.org", 3),
                ("d@REMOTE.example", 0),
                ("e@other.example", 0),
                ("broken", 0),
                ("f@example.org", 4),
                ("g@example.org", 3),
                ("h@remote.example", 0),
            ],
            &[
                (Pending, 10),
                (Pending, 10),
                (Pending, 5),
                (Pending, 0),
                (Pending, 11),
                (Pending, 0),
                (Delivered, 0),
                (Bounced, 0),
                (Pending, 10),
            ],
        );
        let domain: Domain = "remote.example".parse().expect("domain");
        assert_eq!(
            groups(&letter, 10, 2, &BTreeSet::new()),
            [
                Group::Local {
                    shard: 3,
                    recipients: vec![0, 2]
                },
                Group::Remote {
                    domain: domain.clone(),
                    recipients: vec![1, 3]
                },
                Group::Remote {
                    domain,
                    recipients: vec![8]
                },
                Group::Broken {
                    recipients: vec![5]
                },
            ]
        );
        assert_eq!(later(&letter, 10), Next::Scheduled(11));
        assert_eq!(later(&letter, 11), Next::Done);
    }

    #[test]
    fn who_was_cancelled_is_due_and_goes_alone() {
        let to = ["a@remote.example", "b@remote.example", "c@example.org"].map(|to| (to, 0));
        let mut letter = letter(&to, &[(RecipientStatus::Pending, 20); 3]);
        letter.recipients[1].cancelled = true;
        let recipients = vec![1];
        assert_eq!(
            groups(&letter, 10, 100, &BTreeSet::new()),
            [Group::Cancelled { recipients }]
        );
        assert_eq!(later(&letter, 10), Next::Scheduled(20));
        letter.recipients[1].set_status(RecipientStatus::Removed);
        assert_eq!(groups(&letter, 10, 100, &BTreeSet::new()), []);
    }

    #[test]
    fn treated_and_released_recipients_are_never_delivered_from_the_parent() {
        let to = [
            ("a@far.test", 0),
            ("b@far.test", 0),
            ("c@here.test", 3),
            ("d@here.test", 3),
        ];
        let mut letter = letter(&to, &[(RecipientStatus::Pending, 0); 4]);
        for recipient in &mut letter.envelope.as_mut().unwrap().recipients[..3] {
            recipient.treatment = 1;
        }
        letter.recipients[3].released_ms = 1;
        let expected =
            [vec![3], vec![0, 1], vec![2]].map(|recipients| Group::Treated { recipients });
        assert_eq!(groups(&letter, 0, 100, &BTreeSet::new()), expected);
    }

    #[test]
    fn mailboxes_get_a_message_with_a_long_delay_from_a_child() {
        let to = [("a@far.test", 0), ("b@here.test", 3), ("c@here.test", 4)];
        let mut letter = letter(&to, &[(RecipientStatus::Pending, 0); 3]);
        for (days, expected) in [(7, vec![]), (8, vec![1, 2]), (30, vec![1, 2])] {
            let envelope = letter.envelope.as_mut().unwrap();
            envelope.release_ms = envelope.accepted_ms + days * 86_400_000;
            let groups = groups(&letter, 0, 100, &BTreeSet::new());
            let treated = groups
                .iter()
                .filter(|it| matches!(it, Group::Treated { .. }));
            let treated: Vec<u32> = treated.flat_map(Group::recipients).copied().collect();
            assert_eq!(treated, expected, "{days} days");
        }
    }

    #[test]
    fn an_address_with_a_route_goes_alone() {
        let to = ["a@far.test", "b@far.test", "c@far.test", "d@far.test"].map(|it| (it, 0));
        let mut letter = letter(&to, &[(RecipientStatus::Pending, 0); 4]);
        for recipient in &mut letter.envelope.as_mut().unwrap().recipients[1..3] {
            recipient.has_route = true;
        }
        let groups = groups(&letter, 0, 100, &BTreeSet::new());
        let recipients: Vec<&[u32]> = groups.iter().map(Group::recipients).collect();
        assert_eq!(recipients, [&[0, 3][..], &[1], &[2]]);
    }

    /// They came back with the one that a server without SMTPUTF8 cannot have.
    #[test]
    fn addresses_in_ascii_do_not_go_with_others() {
        let addresses = ["a@remote.example", "ü@remote.example", "b@remote.example"];
        let to = addresses.map(|address| (address, 0));
        let letter = letter(&to, &[(RecipientStatus::Pending, 0); 3]);
        let groups = groups(&letter, 0, 100, &BTreeSet::new());
        let recipients: Vec<&[u32]> = groups.iter().map(Group::recipients).collect();
        assert_eq!(recipients, [&[0, 2][..], &[1]]);
    }
}
