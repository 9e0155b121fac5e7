//! Spools the messages of a calendar change, and keeps delivered ones until they are processed.

use postino_proto::store::v1::{
    AcceptCommand, BodySource, DeliverTarget, RefusalKind, SchedulingPlan, SpecialUse,
};
use postino_store_db::{DbError, Family};

use crate::apply::backup::{restored, undo_leave};
use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::apply::mailboxes::filing::Opened;
use crate::apply::queue::spool::{mark_of, queue_id, submit};
use crate::levels;
use crate::model::account::{self, Standing};
use crate::model::scheduling::{self, PendingRow};
use crate::model::{Rows, fixed};
use crate::notify::Change;

/// Pending messages of one account. Further ones are only delivered. A change needs a feature level.
pub(in crate::apply) const MAX_PENDING: u32 = 10_000;

/// Whether the plan names an incoming message that is no longer pending.
pub(super) fn is_processed(
    commit: &Commit<'_>,
    account: u64,
    plan: &SchedulingPlan,
) -> Result<bool, DbError> {
    Ok(plan.processed != 0
        && scheduling::find(&commit.rows, commit.space(), account, plan.processed)?.is_none())
}

/// Carries out the plan of a change that has succeeded.
pub(super) fn apply(commit: &mut Commit<'_>, account: u64, plan: SchedulingPlan) -> Outcome<()> {
    let pending = match plan.processed {
        0 => None,
        key => scheduling::find(&commit.rows, commit.space(), account, key)?,
    };
    let is_restored = pending.is_some_and(|row| row.restored);
    for message in plan.messages {
        let id = queue_id(&message.queue_id)?;
        if mark_of(commit, &id)?.is_some() {
            return Err(refuse(RefusalKind::Invalid, "the queue id is in use"));
        }
        let body = commit.take_source(Some(BodySource {
            offset: message.offset,
            length: message.length,
            separate: message.separate,
            ..BodySource::default()
        }))?;
        let command = AcceptCommand {
            queue_id: message.queue_id,
            envelope: message.envelope,
            recipients: message.recipients,
            size: message.length,
            trace: message.trace,
            ..AcceptCommand::default()
        };
        submit(commit, command, body)?;
        undo_leave::note_spooled(commit, account);
        if is_restored {
            restored::inherit(commit, &id)?;
        }
    }
    Ok(remove(commit, account, plan.processed)?)
}

/// Whether a copy in this mailbox makes the message pending.
pub(in crate::apply) fn is_wanted(
    commit: &Commit<'_>,
    target: &DeliverTarget,
    opened: &Opened,
) -> bool {
    let junk = i32::from(SpecialUse::Junk);
    let mut destination = target.destination.iter();
    destination.any(|to| !to.itip.is_empty() && to.special_use != junk)
        && opened.mailbox.special_use != junk
        && commit.shard.level() >= levels::CALENDARS
}

/// Makes a message pending. If this returns true, the caller must count a reference to its email.
pub(in crate::apply) fn add(
    commit: &mut Commit<'_>,
    account: u64,
    row: &PendingRow,
) -> Result<bool, DbError> {
    let space = commit.space();
    let mut state = scheduling::find_state(&commit.rows, space, account)?;
    if state.count >= MAX_PENDING {
        return Ok(false);
    }
    state.count += 1;
    state.last += 1;
    commit.put(Family::Mailbox, scheduling::state(space, account), &state);
    commit.put(
        Family::Mailbox,
        scheduling::pending(space, account, state.last),
        row,
    );
    index(commit, account, state.last, row);
    Ok(true)
}

/// Indexes the pending messages of an account that has moved here.
pub(in crate::apply) fn arrive(commit: &mut Commit<'_>, account: u64) -> Result<(), DbError> {
    for (key, row) in scheduling::oldest(&commit.rows, commit.space(), account, usize::MAX)? {
        index(commit, account, key, &row);
    }
    Ok(())
}

fn index(commit: &mut Commit<'_>, account: u64, key: u64, row: &PendingRow) {
    let by_age = scheduling::by_age(commit.space(), row.delivered_ms, account, key);
    commit.rows.put(Family::Spool, by_age, fixed(&[]));
    commit.tell_change(account, Change::Itip, 0);
}

fn remove(commit: &mut Commit<'_>, account: u64, key: u64) -> Result<(), DbError> {
    let space = commit.space();
    let Some(row) = scheduling::find(&commit.rows, space, account, key)? else {
        return Ok(());
    };
    commit
        .rows
        .delete(Family::Mailbox, scheduling::pending(space, account, key));
    commit.rows.delete(
        Family::Spool,
        scheduling::by_age(space, row.delivered_ms, account, key),
    );
    let mut state = scheduling::find_state(&commit.rows, space, account)?;
    let next = scheduling::oldest(&commit.rows, space, account, 1)?.pop();
    state.floor = next.map_or(state.last + 1, |(key, _)| key);
    state.count = state.count.saturating_sub(1);
    commit.put(Family::Mailbox, scheduling::state(space, account), &state);
    commit.tell_change(account, Change::Itip, 0);
    commit.drop_email(row.email)
}

/// Removes up to `limit` messages that were delivered before a time. True if there may be more.
pub(in crate::apply) fn expire(
    commit: &mut Commit<'_>,
    before_ms: u64,
    limit: usize,
) -> Result<bool, DbError> {
    let range = scheduling::delivered_before(commit.space(), before_ms);
    let mut removed = 0;
    for (row, _) in commit.rows.page(Family::Spool, &range, limit)? {
        let (id, key) = scheduling::parse_by_age(&row)?;
        match account::standing(&commit.rows, commit.space(), id)? {
            // Its rows are being copied.
            Standing::Moving => continue,
            Standing::Here(_) => remove(commit, id, key)?,
            Standing::Absent | Standing::Moved(_) => {}
        }
        commit.rows.delete_raw(Family::Spool, row);
        removed += 1;
    }
    Ok(removed == limit)
}
