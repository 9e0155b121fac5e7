//! Merges the copies of all recipients. A target gets one copy, and the mildest fate wins.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::mem;

use bytes::Bytes;
use postino_proto::mail::v1::{LocalTarget, Notify, Recipient as Target, Treatment, TreatmentKind};
use postino_types::Reply;

use super::{Decided, Place, Treated};

/// Second ways to targets that one message keeps for the rules.
const MAX_REPEATED: usize = 10_000;
/// Further addresses that are recorded for one mailbox. Groups could multiply them without a bound.
const MAX_FURTHER: usize = 15;

/// The copies of an accepted message.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// Those that the rules see.
    pub(crate) targets: Vec<Target>,
    /// The addresses among them whose copies go to the quarantine.
    pub(crate) quarantined: HashSet<String>,
    /// Those that are bounced or discarded.
    pub(crate) ended: Vec<(Treatment, Target)>,
    pub(crate) originals: Originals,
    /// The accounts on legal hold that forward the message.
    pub(crate) held: BTreeMap<u64, LocalTarget>,
}

/// By account, the RCPT addresses that led to a mailbox which was a target already.
#[derive(Debug, Default)]
pub(crate) struct Originals(HashMap<u64, Vec<String>>);

impl Originals {
    /// Notes a target that gets no second copy.
    fn add(&mut self, target: Target) {
        let Some(local) = target.local else {
            return;
        };
        let further = self.0.entry(local.account).or_default();
        if further.len() < MAX_FURTHER && !further.contains(&target.original) {
            further.push(target.original);
        }
    }

    /// The header fields of each target's own copy.
    pub(crate) fn delivery_fields(&self, targets: &[Target]) -> Vec<Bytes> {
        let fields = |target: &Target| {
            let local = target.local.as_ref();
            let further = local.and_then(|local| self.0.get(&local.account));
            let mut further = further.cloned().unwrap_or_default();
            further.retain(|original| *original != target.original);
            target.delivery_fields(&further)
        };
        targets.iter().map(fields).collect()
    }
}

/// Fails if every recipient is refused. SMTP has one reply for all of them.
pub(crate) fn merge(mut recipients: Vec<Decided>) -> Result<Copies, Reply> {
    if recipients.iter().all(|it| it.refusal.is_some())
        && let Some(refusal) = recipients.pop().and_then(|it| it.refusal)
    {
        return Err(refusal);
    }
    let (mut copies, mut repeated) = (Copies::default(), 0);
    let (mut merged, mut places) = (Vec::<Treated>::new(), HashMap::new());
    for mut copy in recipients.into_iter().flat_map(|it| it.copies) {
        // The target that carries them may get no copy.
        let held = mem::take(&mut copy.1.held).into_iter();
        copies.held.extend(held.map(|it| (it.account, it)));
        let known = match places.entry(Place::of(&copy.1)) {
            Entry::Occupied(place) => &mut merged[*place.get()],
            Entry::Vacant(place) => {
                place.insert(merged.len());
                merged.push(copy);
                continue;
            }
        };
        if (severity(&copy), rank(&copy.1)) < (severity(known), rank(&known.1)) {
            mem::swap(known, &mut copy);
        }
        if copy.0 == known.0 {
            let (known, mut again) = (&mut known.1, copy.1);
            if repeated < MAX_REPEATED {
                repeated += again.paths.len().max(1);
                known.merge_paths(mem::take(&mut again.paths));
            }
            merge_notify(known, &mut again);
            // A postmaster's mail is exempt from the quota.
            known.awaits_room &= again.awaits_room;
            copies.originals.add(again);
        }
    }
    for (treatment, mut target) in merged {
        match treatment {
            None => {}
            Some(it) if it.kind() == TreatmentKind::Quarantine => {
                copies.quarantined.insert(target.address.clone());
            }
            Some(it) => {
                (target.paths, target.overrides) = (Vec::new(), None);
                copies.ended.push((*it, target));
                continue;
            }
        }
        copies.targets.push(target);
    }
    copies.forget_served();
    sort_groups(&mut copies.targets);
    Ok(copies)
}

impl Copies {
    /// Routing withholds hosted addresses too, which may get the message by another way.
    fn forget_served(&mut self) {
        if self.ended.is_empty() {
            return;
        }
        let hosted = self.targets.iter().filter(|it| it.is_hosted());
        let served: HashSet<String> = hosted.map(|it| it.address.to_ascii_lowercase()).collect();
        let ended = self.ended.iter().map(|(_, it)| it);
        let all = self.targets.iter().chain(ended);
        let named: HashSet<String> = all.map(|it| it.original.to_ascii_lowercase()).collect();
        self.ended.retain(|(treatment, it)| {
            let address = it.address.to_ascii_lowercase();
            // The sender would read this record as the status of an address that they have named.
            let is_named = named.contains(&address) && !it.original.eq_ignore_ascii_case(&address);
            treatment.kind() == TreatmentKind::Bounce || !(is_named || served.contains(&address))
        });
    }
}

/// Orders copies: sent, quarantined, bounced, dropped.
fn severity((treatment, _): &Treated) -> Option<(bool, i32, &str, &str)> {
    let it = treatment.as_deref()?;
    let is_ended = it.kind() != TreatmentKind::Quarantine;
    Some((is_ended, it.kind, it.status.as_str(), it.reason.as_str()))
}

/// The lower, the milder. Among equals, the smallest recipient address gives a copy its sender.
fn rank(target: &Target) -> (Option<bool>, bool, &str) {
    let own = target.own();
    let has_sender = !target.is_hosted() || target.group().is_some();
    let recipient = if has_sender { &target.original[..] } else { "" };
    (own.local_members_only, !own.spam.is_empty(), recipient)
}

/// The first group in the envelope gives a shared member its copy, so that must be the mildest.
fn sort_groups(targets: &mut [Target]) {
    let mut places = Vec::from_iter(0..targets.len());
    places.retain(|it| targets[*it].group().is_some());
    let mut groups = Vec::from_iter(places.iter().map(|it| mem::take(&mut targets[*it])));
    groups.sort_by(|one, other| rank(one).cmp(&rank(other)));
    for (place, group) in places.into_iter().zip(groups) {
        targets[place] = group;
    }
}

/// A target that is reached twice gets the DSNs that either recipient asked for.
fn merge_notify(target: &mut Target, again: &mut Target) {
    if target.notify.is_none() && again.notify.is_none() {
        return;
    }
    let (first, second) = (target.notified(), again.notified());
    if second.success && !first.success {
        // The DSN names the recipient that asked for it.
        mem::swap(&mut target.original, &mut again.original);
        mem::swap(&mut target.orcpt, &mut again.orcpt);
    }
    target.notify = Some(Notify {
        success: first.success || second.success,
        failure: first.failure || second.failure,
        delay: first.delay || second.delay,
    });
}
