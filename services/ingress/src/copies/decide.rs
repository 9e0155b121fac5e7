//! The final treatment of each copy of a message.

use std::collections::BTreeMap;

use postino_message::rewrite::HeaderEdits;
use postino_proto::mail::v1::{Envelope, LocalTarget, TreatmentKind};
use postino_proto::passage::Stop;
use postino_rules::Decision as Ruling;

use super::{Copies, Originals, clear_success, is_copy_for};

/// Why a report is not delivered, for `postino trace`.
const DISCARDED: &str = "the report is recorded as an event, and the account discards reports";

/// The facts about a message that its envelope lacks.
#[derive(Clone, Copy)]
pub(crate) struct Arrival<'a> {
    /// Why a check asks for quarantine.
    pub(crate) quarantine: Option<&'a str>,
    /// The message is a report, and this account discards reports.
    pub(crate) discarded_for: Option<u64>,
    /// The scanner has kept the whole header, so it can be edited at acceptance.
    pub(crate) is_header_whole: bool,
}

/// What is stored, unless `ruling` has a refusal.
pub(crate) struct Decision {
    /// It has every copy, each with its treatment.
    pub(crate) envelope: Envelope,
    pub(crate) ruling: Ruling,
    /// The edits that all local copies share. They are made at acceptance.
    pub(crate) local_edits: Option<Box<HeaderEdits>>,
    pub(crate) originals: Originals,
    /// The accounts on legal hold that get no copy of their own.
    pub(crate) held: BTreeMap<u64, LocalTarget>,
}

/// Gives each copy its treatment; a later step overrides an earlier one. The envelope has taken the targets of
/// `copies`. `rules` evaluates the mail flow rules, if any apply.
pub(crate) fn decide(
    mut envelope: Envelope,
    mut copies: Copies,
    arrival: Arrival<'_>,
    rules: Option<impl FnOnce(&mut Envelope) -> Ruling>,
) -> Decision {
    let may_be_forged = envelope.screening.is_some_and(|it| it.may_be_forged);
    // Tracking must see the targets as they are stored, or it misses their delivery.
    if may_be_forged || envelope.spam || envelope.reverse_path.is_empty() {
        clear_success(&mut envelope.recipients);
    }
    let mut ruling = Ruling::default();
    match rules {
        Some(evaluate) => ruling = evaluate(&mut envelope),
        None => postino_rules::without_rules(&mut envelope),
    }
    // The quarantine leaves a copy that a rule has bounced or dropped.
    if let Some(reason) = arrival.quarantine {
        postino_rules::quarantine_all(&mut envelope, reason);
    } else if !copies.quarantined.is_empty() {
        postino_rules::quarantine(&mut envelope, Stop::Spam.reason(), &|it| {
            !it.is_hosted() && copies.quarantined.contains(&it.address)
        });
    }
    let local_edits = match arrival.is_header_whole {
        true => take_local_edits(&mut envelope).map(Box::new),
        false => None,
    };
    // An account with a copy needs no hidden one for its legal hold.
    for target in &envelope.recipients {
        if let Some(local) = target.local.filter(|_| !envelope.is_sent_copy(target)) {
            copies.held.remove(&local.account);
        }
    }
    let (recipients, flow) = (&mut envelope.recipients, &mut envelope.flow);
    // The queue records the copies that routing or forwarding has ended.
    for (treatment, mut target) in copies.ended {
        target.treatment = flow.get_or_insert_default().add_treatment(treatment);
        recipients.push(target);
    }
    if let Some(account) = arrival.discarded_for
        && let Some(report) = recipients.iter_mut().find(|it| is_copy_for(it, account))
    {
        let flow = flow.get_or_insert_default();
        flow.stop(report, TreatmentKind::Drop, "", DISCARDED);
    }
    Decision {
        envelope,
        ruling,
        local_edits,
        originals: copies.originals,
        held: copies.held,
    }
}

/// Takes the treatment from the local recipients, if it is the same for all and edits only the header. They
/// then need no child message.
fn take_local_edits(envelope: &mut Envelope) -> Option<HeaderEdits> {
    let mut local = envelope.recipients.iter().filter(|it| it.local.is_some());
    let first = local.next()?;
    let treatment = envelope.treatment_of(first)?;
    let edits = treatment.edits.as_ref()?;
    if treatment.kind() != TreatmentKind::Edit
        || !edits.footers.is_empty()
        || !edits.sender.is_empty()
        || local.any(|other| other.treatment != first.treatment)
    {
        return None;
    }
    let edits = postino_rules::header_edits(edits);
    let all = envelope.recipients.iter_mut();
    for recipient in all.filter(|it| it.local.is_some()) {
        recipient.treatment = 0;
    }
    if !envelope.has_treatments() {
        envelope.flow.as_mut()?.treatments.clear();
    }
    Some(edits)
}
