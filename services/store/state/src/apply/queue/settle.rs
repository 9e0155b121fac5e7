//! Outcomes of attempts. The legal moves are the table in `spool`.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::recipient_outcome::Outcome as Attempt;
use postino_proto::store::v1::{
    Done, RecipientOutcome, RecipientState, RecipientStatus, SettleCommand, SettledLetter,
};
use postino_store_db::{DbError, Family};
use postino_types::QueueId;

use super::spool::{accept_letter, drop_expired_mark, put_progress, queue_id};
use super::{control, lease, pending_events, story};
use crate::apply::backup::{hold, restored, undo_delivery};
use crate::apply::batch::commit::{Commit, Outcome};
use crate::levels;
use crate::model::Rows;
use crate::model::spool::{self, LetterRow, ProgressRow, StoryRow};

/// Milliseconds after which the body of a letter has most likely come into a file. One that leaves
/// sooner never takes room there.
const IN_FILES: u64 = 60_000;

/// Records outcomes, if the lease is still the one they were made under.
pub(in crate::apply) fn settle(commit: &mut Commit<'_>, command: SettleCommand) -> Outcome {
    lease::check(commit, &command.holder, command.lease_epoch)?;
    if command.letters.iter().any(files_locally) {
        hold::check(commit)?;
    }
    for letter in command.letters {
        settle_letter(commit, letter)?;
    }
    Ok(Answer::Done(Done {}))
}

/// Whether a recipient is settled because another shard may hold the letter by now. A local delivery
/// names no remote host. A page of group members counts too: a restored cluster would repeat it.
fn files_locally(letter: &SettledLetter) -> bool {
    letter
        .recipients
        .iter()
        .any(|recipient| match &recipient.outcome {
            Some(Attempt::Delivered(done)) => done.remote.is_empty(),
            Some(Attempt::Deferred(later)) => !later.expanded_to.is_empty(),
            _ => false,
        })
}

pub(in crate::apply) fn settle_letter(
    commit: &mut Commit<'_>,
    settled: SettledLetter,
) -> Outcome<()> {
    let id = queue_id(&settled.queue_id)?;
    let key = spool::progress(commit.space(), &id);
    let Some(old) = commit.rows.row::<ProgressRow>(Family::Spool, key)? else {
        // Settled before, with its notifications; this is a repetition.
        return Ok(());
    };
    let (mut moved, mut causes) = (Vec::new(), Vec::new());
    for outcome in &settled.recipients {
        let Some(state) = settle_recipient(commit, &id, outcome)? else {
            continue;
        };
        if commit.is_archived() && state.status() != RecipientStatus::Pending {
            causes.extend(outcome.cause.map(|cause| (cause, outcome.recipient)));
        }
        moved.push(state);
    }
    if !causes.is_empty() {
        undo_delivery::keep(commit, &id, &causes)?;
    }
    // A repetition must not notify twice. Notifications have their own queue-ids, but a repeated
    // settle may come with new ones.
    if moved.is_empty() {
        return Ok(());
    }
    pending_events::settled(commit, &id, settled.events, &moved)?;
    let told = story::told(commit, &moved, &settled.notifications);
    for notification in settled.notifications {
        let derived = queue_id(&notification.queue_id)?;
        accept_letter(commit, notification)?;
        drop_expired_mark(commit, &derived);
        if old.restored {
            restored::inherit(commit, &derived)?;
        }
    }
    close_or_plan(commit, &id, &old, told)
}

/// Moves one recipient, and returns its new state; `None` if the old one is final, or the outcome is
/// recorded already.
fn settle_recipient(
    commit: &mut Commit<'_>,
    id: &QueueId,
    outcome: &RecipientOutcome,
) -> Outcome<Option<RecipientState>> {
    let key = spool::recipient(commit.space(), id, outcome.recipient);
    let state = commit.rows.row::<RecipientState>(Family::Spool, key)?;
    let Some(mut state) = state.filter(|state| state.status() == RecipientStatus::Pending) else {
        return Ok(None);
    };
    if is_repetition(&state, outcome) {
        return Ok(None);
    }
    state.attempts = state.attempts.saturating_add(1);
    state.last_attempt_ms = commit.now_ms();
    let (status, reply, remote) = match &outcome.outcome {
        Some(Attempt::Delivered(done)) => (RecipientStatus::Delivered, &done.reply, &done.remote),
        Some(Attempt::Bounced(done)) => (RecipientStatus::Bounced, &done.reply, &done.remote),
        Some(Attempt::Deferred(later)) => {
            // The attempt may have begun before a hold or a suspension.
            if !control::is_paused(&state) {
                state.next_attempt_ms = later.next_attempt_ms;
            }
            state.delay_notified |= later.delay_notified;
            if !later.expanded_to.is_empty() {
                state.expanded_to.clone_from(&later.expanded_to);
            }
            (RecipientStatus::Pending, &later.reply, &later.remote)
        }
        None => return Ok(None),
    };
    state.set_status(status);
    let was_quarantined = state.is_quarantined();
    if status != RecipientStatus::Pending {
        state.quarantine = None;
        control::clear(&mut state);
    }
    state.last_reply.clone_from(reply);
    state.last_remote.clone_from(remote);
    state.record = commit.storable(outcome.record.clone());
    // The next attempt continues the delay. The story gets none, so that equal outcomes still share an entry.
    let keeps_delay =
        status == RecipientStatus::Pending && commit.shard.level() >= levels::OUTCOME_DELAYS;
    if let Some(record) = state.record.as_mut().filter(|_| keeps_delay) {
        record.delay = outcome.record.as_ref().and_then(|it| it.delay.clone());
    }
    let key = spool::recipient(commit.space(), id, outcome.recipient);
    commit.put(Family::Spool, key, &state);
    if let Some(record) = &mut state.record {
        record.delay = None;
    }
    if was_quarantined {
        super::quarantine::index(commit, id)?;
    }
    Ok(Some(state))
}

/// Whether a deferral is recorded: its answer was lost, and the queue settles again. A final outcome
/// needs no such look, since it leaves PENDING; and it counts even if its attempt is an old one,
/// since what was delivered must not be tried again.
fn is_repetition(state: &RecipientState, outcome: &RecipientOutcome) -> bool {
    match &outcome.outcome {
        // By the number, since a Retry may have changed the time in between.
        Some(Attempt::Deferred(_)) if outcome.attempt > 0 => outcome.attempt <= state.attempts,
        Some(Attempt::Deferred(later)) => {
            state.attempts > 0 && later.next_attempt_ms == state.next_attempt_ms
        }
        _ => false,
    }
}

/// Removes a letter whose recipients are all settled, or gives it its next due time. Either way its
/// story goes on by what is told of this command.
pub(super) fn close_or_plan(
    commit: &mut Commit<'_>,
    id: &QueueId,
    old: &ProgressRow,
    told: StoryRow,
) -> Outcome<()> {
    pending_events::removed(commit, id, &told.ends)?;
    let states = spool::recipient_states(&commit.rows, commit.space(), id)?;
    if states.iter().any(RecipientState::is_quarantined) {
        super::quarantine::index(commit, id)?;
    }
    let story_id = story::id_of(commit, id, &states);
    let pending = states
        .iter()
        .filter(|state| state.status() == RecipientStatus::Pending);
    let due_ms = pending.clone().map(|state| state.next_attempt_ms).min();
    match due_ms {
        Some(due_ms) => {
            let pending = u32::try_from(pending.count()).unwrap_or(u32::MAX);
            let new = ProgressRow {
                due_ms,
                pending,
                story: story::keep(commit, &story_id, old.story, &told),
                restored: old.restored,
            };
            put_progress(commit, id, Some(old), new);
        }
        None => {
            let told = match remove(commit, id, old, &states)? {
                Some(letter) => story::last(told, letter),
                None => told,
            };
            story::keep(commit, &story_id, old.story, &told);
        }
    }
    Ok(())
}

/// Removes the rows of a letter, and returns the first of them.
fn remove(
    commit: &mut Commit<'_>,
    id: &QueueId,
    old: &ProgressRow,
    states: &[RecipientState],
) -> Outcome<Option<LetterRow>> {
    let space = commit.space();
    let key = || spool::letter(space, id);
    let letter: Option<LetterRow> = commit.rows.row(Family::Spool, key())?;
    if let Some(letter) = &letter
        && !undo_delivery::hide(commit, id, letter, old, states)?
    {
        drop_letter_body(commit, id, letter)?;
    }
    commit.rows.delete(Family::Spool, key());
    for state in states {
        let key = spool::recipient(space, id, state.recipient);
        commit.rows.delete(Family::Spool, key);
    }
    commit
        .rows
        .delete(Family::Spool, spool::progress(space, id));
    commit
        .rows
        .delete(Family::Spool, spool::due(space, old.due_ms, id));
    Ok(letter)
}

/// Drops a message's reference to its body.
pub(in crate::apply) fn drop_letter_body(
    commit: &mut Commit<'_>,
    id: &QueueId,
    letter: &LetterRow,
) -> Result<(), DbError> {
    match commit.now_ms().saturating_sub(id.unix_millis()) > IN_FILES {
        true => commit.drop_old_body(&letter.body),
        false => commit.drop_body(&letter.body),
    }
}
