//! What a letter's record says of its recipients, and what an attempt adds to it and to its span.

use postino_proto::store::v1::recipient_outcome::Outcome;
use postino_proto::store::v1::{
    Bounced, Cause, Deferred, Delivered, Letter, RecipientOutcome, RecipientState, RecipientStatus,
};
use postino_types::Flow;

use crate::outcome::Decision;
use crate::state::{Commit, Event, State};
use crate::work::result::RecipientResult;
use postino_scheduler::schedule::{History, Notice};

/// The flow in which a message takes its turns.
pub(crate) fn flow(letter: &Letter) -> Flow {
    let envelope = letter.envelope.as_ref();
    envelope.map(|it| it.flow()).unwrap_or_default()
}

/// What the letter's record says of a recipient.
pub(crate) fn state_of(letter: &Letter, recipient: u32) -> Option<&RecipientState> {
    let mut states = letter.recipients.iter();
    states.find(|state| state.recipient == recipient)
}

/// Whether a recipient is still to be sent to by this next hop: it was not held, suspended, rerouted or removed.
pub(crate) fn is_wanted(letter: &Letter, recipient: u32, next_hop: &str) -> bool {
    state_of(letter, recipient).is_some_and(|state| {
        state.status() == RecipientStatus::Pending
            && !(state.held || state.suspended || state.cancelled)
            && state.next_hop == next_hop
    })
}

/// Whether the sender has had any DSN for this outcome: it is the success of a recipient that a restore or
/// promotion has made pending again. A failure or delay may be new.
pub(crate) fn is_reported(letter: &Letter, recipient: u32, decision: &Decision) -> bool {
    *decision == Decision::Delivered
        && state_of(letter, recipient).is_some_and(|state| state.repeated)
}

/// The history of a recipient that is being tried.
pub(crate) fn history(letter: &Letter, recipient: u32) -> History {
    let state = state_of(letter, recipient);
    let envelope = letter.envelope.as_ref();
    // Time on hold or in suspension does not age a message.
    let paused_ms = state.map_or(0, |state| state.paused_ms);
    History {
        attempts: attempt(letter, recipient),
        accepted_ms: envelope.map_or(0, |envelope| envelope.accepted_ms.saturating_add(paused_ms)),
        delay_notified: state.is_some_and(|state| state.delay_notified),
    }
}

/// The number of the attempt that is under way for a recipient, from 1.
fn attempt(letter: &Letter, recipient: u32) -> u32 {
    let state = state_of(letter, recipient);
    state.map_or(0, |state| state.attempts).saturating_add(1)
}

/// Whether every outcome may be settled, as the table of states has it.
pub(crate) fn all_legal(
    letter: &Letter,
    results: &[RecipientResult],
    decisions: &[Decision],
) -> bool {
    let legal = |(result, decision): (&RecipientResult, &Decision)| {
        let state = state_of(letter, result.recipient);
        let state = state.and_then(|state| State::of(state.status()));
        let event = match decision {
            Decision::Delivered => Event::Delivered,
            Decision::Deferred { .. } => Event::Deferred,
            Decision::Bounced(_) => Event::Failed,
        };
        let after = state.and_then(|state| state.after(event));
        after.is_some_and(|(_, commit)| commit == Commit::Settle)
    };
    results.iter().zip(decisions).all(legal)
}

/// What is recorded of a recipient.
pub(crate) fn outcome_of(
    letter: &Letter,
    result: &RecipientResult,
    decision: &Decision,
    cause: Option<Cause>,
) -> RecipientOutcome {
    let (reply, remote) = (result.reply.clone(), result.remote.clone());
    let outcome = match decision {
        Decision::Delivered => Outcome::Delivered(Delivered { reply, remote }),
        Decision::Deferred {
            next_attempt_ms,
            notice,
        } => Outcome::Deferred(Deferred {
            next_attempt_ms: *next_attempt_ms,
            reply,
            remote,
            delay_notified: *notice == Notice::Due,
            ..Deferred::default()
        }),
        Decision::Bounced(_) => Outcome::Bounced(Bounced { reply, remote }),
    };
    let mut record = result.record_for(decision);
    // Only a further attempt needs it. The event has it in any case.
    record.delay = record
        .delay
        .filter(|_| matches!(outcome, Outcome::Deferred(_)));
    RecipientOutcome {
        recipient: result.recipient,
        outcome: Some(outcome),
        attempt: attempt(letter, result.recipient),
        cause,
        record: Some(record),
    }
}

/// One word for what was decided of a recipient.
fn name(decision: &Decision) -> &'static str {
    match decision {
        Decision::Delivered => "delivered",
        Decision::Deferred { .. } => "deferred",
        Decision::Bounced(_) => "bounced",
    }
}

/// The same of several: the worst.
pub(crate) fn worst(decisions: &[Decision]) -> &'static str {
    let weight = |decision: &&Decision| match decision {
        Decision::Delivered => 0,
        Decision::Deferred { .. } => 1,
        Decision::Bounced(_) => 2,
    };
    decisions
        .iter()
        .max_by_key(weight)
        .map_or("postponed", name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Reason;

    #[test]
    fn a_repeated_recipient_gets_a_dsn_for_a_failure_but_not_for_a_success() {
        let state = |recipient| RecipientState {
            recipient,
            repeated: recipient == 1,
            ..RecipientState::default()
        };
        let letter = Letter {
            recipients: vec![state(0), state(1)],
            ..Letter::default()
        };
        assert!(!is_reported(&letter, 0, &Decision::Delivered));
        assert!(is_reported(&letter, 1, &Decision::Delivered));
        assert!(!is_reported(
            &letter,
            1,
            &Decision::Bounced(Reason::Refused)
        ));
    }

    #[test]
    fn a_group_is_what_its_worst_recipient_is() {
        let deferred = || Decision::Deferred {
            next_attempt_ms: 1,
            notice: Notice::NotDue,
        };
        let bounced = Decision::Bounced(Reason::Refused);
        assert_eq!(worst(&[Decision::Delivered]), "delivered");
        assert_eq!(worst(&[deferred(), Decision::Delivered]), "deferred");
        assert_eq!(worst(&[deferred(), bounced, deferred()]), "bounced");
    }
}
