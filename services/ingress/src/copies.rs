//! The copies of one message, without I/O. [`Decided::of`] says which of a recipient's copies may be passed on
//! (decisions/passing-on.md), [`merge()`] leaves one copy for each target, and [`decide()`] gives each its treatment.

mod decide;
mod merge;
#[cfg(test)]
mod tests;

use postino_proto::mail::v1::{Overrides, Recipient as Target, Treatment, TreatmentKind, Withheld};
use postino_proto::passage::{
    Author, By, Disposal, Facts, Link, Next, Remainder, Stop, disposal, fate, keepers,
};
use postino_proto::split;
use postino_types::{Domain, EmailAddress, EnhancedStatus, Reply};

pub(crate) use self::decide::{Arrival, Decision, decide};
pub(crate) use self::merge::{Copies, Originals, merge};

/// Where a copy of a message goes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Place {
    /// To this account.
    Account(u64),
    /// Elsewhere, to this address.
    Address(String),
}

impl Place {
    pub(crate) fn of(target: &Target) -> Self {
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

/// How a copy would leave the cluster.
#[derive(Debug, Clone, Default)]
pub(crate) struct Exit {
    /// Its SRS sender; empty if the sender stays as it is.
    pub(crate) forward_path: String,
    /// A domain in From that fails DMARC here, and would pass with this sender.
    pub(crate) aligned: Option<Domain>,
}

/// The step by which a target's copy may leave. A group stands for its outside members.
pub(crate) fn outward_link(target: &Target) -> Option<Link> {
    (!target.is_hosted() || target.group().is_some()).then(|| Link {
        to: Next::Outside,
        ..target.link()
    })
}

pub(crate) fn is_copy_for(target: &Target, account: u64) -> bool {
    target.local.is_some_and(|it| it.account == account)
}

/// Withdraws NOTIFY=SUCCESS. A DSN to a forged sender would be backscatter.
pub(crate) fn clear_success(targets: &mut [Target]) {
    for notify in targets.iter_mut().filter_map(|it| it.notify.as_mut()) {
        notify.success = false;
    }
}

/// A target, and its treatment unless it simply gets the message.
type Treated = (Option<Box<Treatment>>, Target);

fn treated(target: Target, kind: TreatmentKind, status: String, reason: String) -> Treated {
    let treatment = Treatment {
        kind: kind.into(),
        status,
        reason,
        ..Treatment::default()
    };
    (Some(Box::new(treatment)), target)
}

/// The copies for one recipient.
#[derive(Debug, Clone)]
pub(crate) struct Decided {
    /// The reply to a message that has only this recipient, if that is a refusal.
    refusal: Option<Reply>,
    copies: Vec<Treated>,
}

impl Decided {
    /// Routing has accepted the recipient at `RCPT`, and refuses it now that it knows the header. `kind` says
    /// whether the sender gets a bounce.
    pub(crate) fn refused(recipient: Target, kind: TreatmentKind, reply: Reply) -> Self {
        let status = reply.status().filter(|_| kind == TreatmentKind::Bounce);
        let status = status.map(|it| it.to_string()).unwrap_or_default();
        Self {
            copies: vec![treated(recipient, kind, status, reply.lines().join(" "))],
            refusal: Some(reply),
        }
    }

    /// Decides one recipient's targets, each with its exit. `own` holds for all of them.
    pub(crate) fn of(facts: Facts, own: &Overrides, targets: Vec<(Target, Exit)>) -> Self {
        let (mut passed, mut stopped, mut links) = (Vec::new(), Vec::new(), Vec::new());
        let mut refusal = None;
        for (mut target, exit) in targets {
            if !own.spam.is_empty() {
                clear_success(std::slice::from_mut(&mut target));
            }
            let (mut own, mut link) = (own.clone(), outward_link(&target));
            if let Some(link) = &mut link {
                own.forward_path = chooses_sender(*link).then_some(exit.forward_path);
                if exit.aligned.is_some() {
                    link.author = Author::Aligned;
                    // An older queue could give it to another copy.
                    own.forward_path.iter_mut().for_each(String::clear);
                }
            }
            let mut stop = link.and_then(|it| Some((fate(facts, it).stop()?, it)));
            if target.group().is_some() {
                own.local_members_only = Some(stop.take().is_some());
            }
            target.set_own(own);
            match stop {
                None => passed.push(target),
                Some((stop, link)) => {
                    refusal.get_or_insert_with(|| reply_to(stop, link.by, exit.aligned.as_ref()));
                    stopped.push((target, stop));
                    links.push(link);
                }
            }
        }
        let is_served = !passed.is_empty();
        if is_served {
            let has_looped = |it: &Target| it.split.is_some_and(|leg| leg.looped);
            let looped = || Reply::new(554, EnhancedStatus::permanent(4, 6), split::LOOP);
            refusal = passed.iter().all(has_looped).then(looped);
        }
        passed.extend(keepers(&passed, &stopped));
        let mut copies = Vec::from_iter(passed.into_iter().map(|it| (None, it)));
        for ((target, stop), link) in stopped.into_iter().zip(links) {
            let mut hops = target.paths.iter().flat_map(|it| &it.hops);
            let remainder = match is_served || hops.any(|it| it.is_account()) {
                true => Remainder::Somebody,
                false => Remainder::Nobody,
            };
            let kind = match disposal(stop, link, remainder) {
                Disposal::Quarantined => TreatmentKind::Quarantine,
                Disposal::Discarded => TreatmentKind::Drop,
            };
            copies.push(treated(target, kind, String::new(), stop.reason().into()));
        }
        Self { refusal, copies }
    }

    /// Adds the addresses that routing has withheld the message from.
    pub(crate) fn with_withheld(mut self, recipient: &str, withheld: Vec<Withheld>) -> Self {
        for Withheld { address, reason } in withheld {
            let target = Target {
                address,
                original: recipient.to_owned(),
                ..Target::default()
            };
            let dropped = treated(target, TreatmentKind::Drop, String::new(), reason);
            self.copies.push(dropped);
        }
        self
    }
}

/// Whether the copy's sender is chosen at all. Otherwise it is always the original one.
fn chooses_sender(link: Link) -> bool {
    !matches!(link.by, By::Relay | By::SrsReturn)
}

/// So that the sender of a false positive learns of it.
fn reply_to(stop: Stop, by: By, aligned: Option<&Domain>) -> Reply {
    let cause = match (stop, aligned) {
        (Stop::Spoofed, Some(domain)) => format!("fails DMARC for {domain}"),
        _ => "is classed as spam".to_owned(),
    };
    let verb = match by {
        By::Relay => "relayed",
        _ => "forwarded",
    };
    let text = format!("This message {cause}, and is not {verb}");
    Reply::new(550, EnhancedStatus::permanent(7, 1), text)
}
