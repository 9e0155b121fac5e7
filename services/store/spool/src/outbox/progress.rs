//! The delivery state of a message as its sender may see it.
//!
//! A remote recipient that the sender named shows its own state and reply. A hosted address shows only
//! whether a mailbox has the message: not its members, its forwarding or their replies.

mod children;
mod itip;

use std::collections::HashMap;

use postino_clock::now_ms;
use postino_proto::NEVER_MS;
use postino_proto::mail::v1::{Envelope, Recipient};
use postino_proto::store::v1::{
    DeliveryState, LetterFate, MessageProgress, MessageStage, OutcomeCause, RecipientProgress,
    RecipientState, RecipientStatus,
};
use postino_store_db::{DbError, Space};
use postino_store_state::model::Rows;
use postino_types::QueueId;

use crate::{letter, trace};

/// What the spool and the delivery history hold of one message.
#[derive(Debug, Default)]
pub(crate) struct Known {
    fate: LetterFate,
    /// `None` if the message was delivered on acceptance, or the history did not keep it.
    envelope: Option<Envelope>,
    /// A recipient without a state was delivered on acceptance.
    states: HashMap<u32, RecipientState>,
    remote_held: bool,
}

/// Whether this account has submitted the message.
pub(crate) fn is_of(envelope: &Envelope, account: u64) -> bool {
    let origin = envelope.origin.as_ref();
    account != 0 && origin.is_some_and(|origin| origin.authenticated_account == account)
}

impl Known {
    fn read_own(rows: &impl Rows, space: Space, id: &QueueId) -> Result<Self, DbError> {
        if let Some(letter) = letter::read(rows, space, id)? {
            let states = letter.recipients.into_iter();
            return Ok(Self {
                fate: LetterFate::Accepted,
                envelope: letter.envelope,
                states: states.map(|state| (state.recipient, state)).collect(),
                remote_held: letter.remote_held,
            });
        }
        let history = trace::story(rows, space, id)?;
        let mut states = HashMap::new();
        for end in history.story.iter().flat_map(|entry| &entry.ends) {
            states.extend(
                end.recipients
                    .iter()
                    .map(|index| (*index, end.state_of(*index))),
            );
        }
        Ok(Self {
            fate: history.fate(),
            envelope: history.envelope,
            states,
            remote_held: false,
        })
    }

    pub(crate) fn envelope(&self) -> Option<&Envelope> {
        self.envelope.as_ref()
    }

    /// The targets of an address that the sender named, as far as they have a state.
    pub(crate) fn states_of<'a>(
        &'a self,
        named: &'a str,
    ) -> impl Iterator<Item = (&'a Recipient, &'a RecipientState)> {
        let targets = self.envelope.iter().flat_map(move |it| targets(it, named));
        targets.filter_map(|(index, target)| Some((target, self.states.get(&index)?)))
    }

    /// The recipients whose latest attempt has ended with the same reply at the same stage.
    pub(crate) fn count_alike(&self, state: &RecipientState) -> usize {
        let is_alike = |it: &&RecipientState| {
            it.last_reply == state.last_reply && it.record().stage() == state.record().stage()
        };
        self.states.values().filter(is_alike).count()
    }

    pub(crate) fn progress(&self, account: u64, recipients: &[String]) -> MessageProgress {
        let stage = self.stage(account);
        let alike = |state| vec![plain(state); recipients.len()];
        let mut shown = match (stage, &self.envelope) {
            (MessageStage::Forgotten | MessageStage::Unseen | MessageStage::Abandoned, _) => {
                Vec::new()
            }
            (MessageStage::Scheduled, _) => alike(DeliveryState::Scheduled),
            (MessageStage::Canceled, _) => alike(DeliveryState::Canceled),
            (MessageStage::Released, None) if self.fate == LetterFate::Filed => {
                alike(DeliveryState::Delivered)
            }
            (MessageStage::Released, None) => alike(DeliveryState::Unknown),
            (MessageStage::Released, Some(envelope)) => {
                let named = recipients.iter();
                named.map(|named| self.recipient(envelope, named)).collect()
            }
        };
        if self.states.values().any(RecipientState::is_quarantined) {
            for (progress, named) in shown.iter_mut().zip(recipients) {
                if matches!(
                    progress.state(),
                    DeliveryState::Scheduled | DeliveryState::Queued
                ) && let Some(quarantined) = self.quarantined(named)
                {
                    *progress = quarantined;
                }
            }
        }
        MessageProgress {
            stage: stage.into(),
            recipients: shown,
        }
    }

    /// The progress of an address whose targets are all quarantined, and past their release time. The
    /// sender does not learn of another domain's rule.
    fn quarantined(&self, named: &str) -> Option<RecipientProgress> {
        let envelope = self.envelope.as_ref()?;
        let sender = envelope.origin.as_ref()?.authenticated_address.as_str();
        let sender_domain = sender.rsplit('@').next();
        let mut is_told = None;
        for (index, _) in targets(envelope, named) {
            let state = self.states.get(&index)?;
            let why = state
                .quarantine
                .as_ref()
                .filter(|_| state.release_ms <= now_ms())?;
            let is_own =
                why.rule_domain.is_empty() || sender_domain == Some(why.rule_domain.as_str());
            is_told = Some(is_told.unwrap_or(true) && why.bounce && is_own);
        }
        Some(RecipientProgress {
            held_for_review: is_told?,
            ..plain(DeliveryState::Queued)
        })
    }

    fn stage(&self, account: u64) -> MessageStage {
        let is_canceled =
            |state: &RecipientState| state.record().cause() == OutcomeCause::CancelledBySender;
        match self.fate {
            _ if self.envelope.as_ref().is_some_and(|it| !is_of(it, account)) => {
                MessageStage::Forgotten
            }
            LetterFate::Unspecified | LetterFate::Forgotten => MessageStage::Forgotten,
            LetterFate::NeverSeen => MessageStage::Unseen,
            LetterFate::GivenUp => MessageStage::Abandoned,
            _ if self.states.values().any(|state| state.scheduled) => MessageStage::Scheduled,
            _ if self.states.values().any(is_canceled) => MessageStage::Canceled,
            LetterFate::Accepted | LetterFate::Filed => MessageStage::Released,
        }
    }

    fn recipient(&self, envelope: &Envelope, named: &str) -> RecipientProgress {
        let mut mailboxes = Vec::new();
        let mut is_removed = false;
        for (index, target) in targets(envelope, named) {
            let state = self.states.get(&index);
            let status = state.map_or(RecipientStatus::Delivered, RecipientState::status);
            match (&target.local, state) {
                // The sender may know that the mailbox is full: RCPT would have said so.
                (Some(_), Some(state))
                    if envelope.awaits_room
                        && status != RecipientStatus::Delivered
                        && state.record().status == "4.2.2" =>
                {
                    return self.remote(state);
                }
                (Some(_), _) => mailboxes.push(status),
                (None, Some(state)) if target.address == named => return self.remote(state),
                // Without an attempt, the state says nothing of the forwarding target.
                (None, Some(state)) => {
                    is_removed |= status == RecipientStatus::Removed && state.attempts == 0;
                }
                (None, None) => {}
            }
        }
        plain(if mailboxes.contains(&RecipientStatus::Delivered) {
            DeliveryState::Delivered
        } else if mailboxes.contains(&RecipientStatus::Pending) {
            DeliveryState::Queued
        } else if mailboxes.contains(&RecipientStatus::Unspecified) {
            DeliveryState::Unknown
        } else if mailboxes.is_empty() && !is_removed {
            DeliveryState::Delivered
        } else {
            DeliveryState::Failed
        })
    }

    fn remote(&self, state: &RecipientState) -> RecipientProgress {
        if state.is_quarantined() {
            return plain(DeliveryState::Queued);
        }
        let is_held = self.remote_held || state.next_attempt_ms == NEVER_MS;
        let (shown, next_attempt_ms) = match state.status() {
            RecipientStatus::Unspecified => (DeliveryState::Unknown, 0),
            RecipientStatus::Delivered => (DeliveryState::Relayed, 0),
            RecipientStatus::Bounced | RecipientStatus::Removed => (DeliveryState::Failed, 0),
            RecipientStatus::Pending if is_held => (DeliveryState::Held, 0),
            RecipientStatus::Pending if state.attempts == 0 => (DeliveryState::Queued, 0),
            RecipientStatus::Pending => (DeliveryState::Deferred, state.next_attempt_ms),
        };
        RecipientProgress {
            state: shown.into(),
            reply: state.last_reply.clone(),
            remote: state.last_remote.clone(),
            attempts: state.attempts,
            next_attempt_ms,
            held_for_review: false,
        }
    }
}

/// The recipients that an address stands for, with their indexes.
fn targets<'a>(
    envelope: &'a Envelope,
    named: &'a str,
) -> impl Iterator<Item = (u32, &'a Recipient)> {
    (0_u32..).zip(&envelope.recipients).filter(move |(_, it)| {
        (it.address == named || it.original == named) && !envelope.is_journal(it)
    })
}

fn plain(state: DeliveryState) -> RecipientProgress {
    RecipientProgress {
        state: state.into(),
        ..RecipientProgress::default()
    }
}

#[cfg(test)]
mod tests {
    use RecipientStatus::{Bounced, Delivered, Pending};
    use postino_proto::mail::v1::{LocalTarget, Origin};

    use super::*;

    /// A message of account 7. Addresses that end in `@here` are mailboxes.
    fn known(targets: &[(&str, &str, RecipientStatus)]) -> Known {
        let mut known = Known {
            fate: LetterFate::Accepted,
            ..Known::default()
        };
        let mut envelope = Envelope {
            origin: Some(Origin {
                authenticated_account: 7,
                ..Origin::default()
            }),
            ..Envelope::default()
        };
        for (index, (original, address, status)) in (0..).zip(targets) {
            envelope.recipients.push(Recipient {
                address: (*address).to_owned(),
                original: (*original).to_owned(),
                local: address.ends_with("@here").then(LocalTarget::default),
                ..Recipient::default()
            });
            let state = RecipientState {
                status: (*status).into(),
                attempts: 1,
                next_attempt_ms: 9,
                last_reply: format!("reply for {address}"),
                ..RecipientState::default()
            };
            known.states.insert(index, state);
        }
        known.envelope = Some(envelope);
        known
    }

    #[test]
    fn a_hosted_address_shows_nothing_of_its_targets() {
        let known = known(&[
            ("team@here", "a@here", Bounced),
            ("team@here", "b@here", Delivered),
            ("team@here", "secret@far", Pending),
            ("forwards@here", "private@far", Bounced),
            ("slow@here", "slow@here", Pending),
            ("full@here", "full@here", Bounced),
        ]);
        for (named, state) in [
            ("team@here", DeliveryState::Delivered),
            ("forwards@here", DeliveryState::Delivered),
            ("slow@here", DeliveryState::Queued),
            ("full@here", DeliveryState::Failed),
        ] {
            let progress = known.progress(7, &[named.to_owned()]);
            assert_eq!(progress.recipients, [plain(state)], "{named}");
        }
    }

    #[test]
    fn an_archive_does_not_stand_for_a_recipient_with_its_address() {
        use postino_proto::mail::v1::{Treatment, TreatmentKind};
        let mut known = known(&[
            ("x@here", "x@here", Pending),
            ("x@here", "x@here", Delivered),
        ]);
        let envelope = known.envelope.as_mut().unwrap();
        let number = envelope
            .flow
            .get_or_insert_default()
            .add_treatment(Treatment {
                kind: TreatmentKind::Journal.into(),
                ..Treatment::default()
            });
        envelope.recipients[1].treatment = number;
        let progress = known.progress(7, &["x@here".to_owned()]);
        assert_eq!(progress.recipients, [plain(DeliveryState::Queued)]);
    }

    #[test]
    fn a_quarantined_message_is_held_for_review_once_its_time_has_come() {
        use postino_proto::store::v1::QuarantineState;
        for (release_ms, rule_domain, state, held_for_review) in [
            (1, "", DeliveryState::Queued, true),
            (1, "other.test", DeliveryState::Queued, false),
            (u64::MAX, "", DeliveryState::Scheduled, false),
        ] {
            let mut known = known(&[("x@here", "x@here", Pending)]);
            let stored = known.states.get_mut(&0).unwrap();
            (stored.scheduled, stored.release_ms) = (true, release_ms);
            stored.quarantine = Some(QuarantineState {
                rule_domain: rule_domain.to_owned(),
                bounce: true,
                ..QuarantineState::default()
            });
            let expected = RecipientProgress {
                held_for_review,
                ..plain(state)
            };
            let progress = known.progress(7, &["x@here".to_owned()]);
            assert_eq!(
                progress.recipients,
                [expected],
                "{release_ms} {rule_domain}"
            );
        }
    }

    #[test]
    fn a_remote_recipient_shows_its_reply_to_the_sender_only() {
        let known = known(&[("x@far", "x@far", Pending)]);
        let named = ["x@far".to_owned()];
        let deferred = RecipientProgress {
            reply: "reply for x@far".to_owned(),
            attempts: 1,
            next_attempt_ms: 9,
            ..plain(DeliveryState::Deferred)
        };
        assert_eq!(known.progress(7, &named).recipients, [deferred]);
        assert_eq!(known.progress(8, &named), MessageProgress::default());
    }
}
