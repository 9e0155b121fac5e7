//! What the queue has done for a mail flow rule, as lines of a delivery history.

use postino_proto::child::ChildKind;
use postino_proto::mail::v1::{Envelope, RuleMatch, TreatmentKind};
use postino_proto::store::v1::{AttemptEnd, RecipientStatus};

/// Where a child message comes from.
pub(super) fn origin(child: &Envelope) -> String {
    let rule = child.flow.as_ref().and_then(|it| it.journal_of.as_ref());
    let parent = &child.child_of;
    match rule {
        Some(rule) => format!(
            "journal report of the rule {}, made from {parent}",
            rule.full_name()
        ),
        None => format!(
            "made from {parent} by a rule, by split delivery, by a release from the quarantine, or at its scheduled time"
        ),
    }
}

/// How a treatment has ended for a recipient; `None` for an ordinary attempt.
pub(super) fn ended(envelope: &Envelope, recipient: u32, end: &AttemptEnd) -> Option<String> {
    let treatment = envelope.treatment(recipient);
    let rule = treatment.and_then(|it| it.rule.as_ref());
    let rule = rule.map(RuleMatch::full_name).unwrap_or_default();
    if let Some((kind, _)) = end.record().moved_to() {
        return Some(match kind {
            ChildKind::Edited => "queued with changes".to_owned(),
            ChildKind::Released => "queued after its release".to_owned(),
            ChildKind::Scheduled => "queued at its scheduled time".to_owned(),
            ChildKind::Reclaimed => {
                "not taken by the old server; queued for the mailbox".to_owned()
            }
            ChildKind::Journal => format!("journalled by the rule {rule}"),
        });
    }
    match (treatment?.kind(), end.status()) {
        (TreatmentKind::Bounce, RecipientStatus::Bounced) if !rule.is_empty() => {
            Some(format!("rejected by the rule {rule}"))
        }
        (TreatmentKind::Drop, RecipientStatus::Bounced) if rule.is_empty() => {
            Some(format!("discarded: {}", treatment?.reason))
        }
        (TreatmentKind::Drop, RecipientStatus::Bounced) => {
            Some(format!("not passed on, by the rule {rule}"))
        }
        _ => None,
    }
}
