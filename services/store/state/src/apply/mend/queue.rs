//! Repairs the queue and the histories of a mail shard that has gaps.

use std::collections::BTreeSet;

use postino_proto::mail::v1::Envelope;
use postino_proto::store::v1::{RecipientState, RecipientStatus};
use postino_store_db::{DbError, Family};
use prost::Message as _;

use super::{Findings, Shard};
use crate::apply::queue::spool::put_progress;
use crate::model::spool::{self, LetterRow, ProgressRow};
use crate::model::{Flow, Rows, applications, decode, quarantine, records, term_index, tracking};

pub(super) fn repair(shard: &Shard, findings: &mut Findings) -> Result<(), DbError> {
    drop_tracking(shard, findings)?;
    // A gap could leave a wrong count, or a message that never expires, so all of these rows go.
    if shard.may_lack_tags(Family::Spool, &[applications::OF_SHARD])
        && shard.clear(Family::Spool, &shard.tagged(applications::OF_SHARD))?
    {
        let what = "the records and waiting webhook events of applications' messages are lost";
        findings.lost(shard.number(), "", what);
    }
    for (family, tag, what) in [
        (Family::Spool, spool::LETTER, "queued messages"),
        (Family::Spool, spool::SUSPENSIONS, "the queue's suspensions"),
        (Family::Spool, spool::STORY, "delivery histories"),
        (Family::Directory, records::RECORD, "long SRS senders"),
        (
            Family::Dedupe,
            spool::FILED,
            "deduplication records, without which queued mail may arrive twice,",
        ),
    ] {
        if shard.may_lack_tags(family, &[tag]) {
            findings.lost(shard.number(), "", format!("{what} may be lost"));
        }
    }
    let queue = [spool::LETTER, spool::RECIPIENT, spool::DUE, spool::PROGRESS];
    let indexes = [quarantine::BY_ID, quarantine::BY_EXPIRY];
    if !shard.may_lack_tags(Family::Spool, &queue) && !shard.may_lack_tags(Family::Spool, &indexes)
    {
        return Ok(());
    }
    drop_orphans(shard, findings)?;
    shard.clear_tags(Family::Spool, &[spool::DUE, spool::PROGRESS])?;
    shard.clear_tags(Family::Spool, &indexes)?;
    schedule(shard, findings)
}

/// Lists the queued messages whose deduplication records another shard has forgotten, while this one has not.
pub(super) fn list_old(
    shard: &Shard,
    forgotten_ms: u64,
    findings: &mut Findings,
) -> Result<(), DbError> {
    let own_ms = shard.row()?.map_or(0, |row| row.filed_forgotten_ms);
    let letters = shard.tagged(spool::LETTER);
    shard.db.visit(Family::Spool, &letters, &mut |key, _| {
        let id = spool::parse_id(key)?;
        if (own_ms..forgotten_ms).contains(&id.unix_millis()) {
            let what = format!("the queued message {id} is so old that it may have been delivered");
            findings.repaired(shard.number(), "", what);
        }
        Ok(Flow::Continue(()))
    })
}

/// The history's head counts its rows, so it cannot do without some of them.
pub(super) fn drop_tracking(shard: &Shard, findings: &mut Findings) -> Result<(), DbError> {
    let tags = [tracking::HEAD, tracking::SEGMENT, tracking::BATCH];
    let (is_lost, index) = (
        shard.may_lack_tags(Family::Directory, &tags),
        [term_index::TERM, term_index::HEAD],
    );
    if is_lost {
        shard.clear_tags(Family::Directory, &tags)?;
        findings.lost(shard.number(), "", "the shard's tracking history is lost");
    }
    // Searches then scan the segments, and the next segment starts a new index.
    if is_lost || shard.may_lack_tags(Family::Directory, &index) {
        shard.clear_tags(Family::Directory, &index)?;
    }
    Ok(())
}

/// Deletes the recipients of messages whose own row is lost.
fn drop_orphans(shard: &Shard, findings: &mut Findings) -> Result<(), DbError> {
    let mut lost = BTreeSet::new();
    let recipients = shard.tagged(spool::RECIPIENT);
    shard.each(Family::Spool, &recipients, &mut |commit, key, _| {
        let id = spool::parse_story(&key)?;
        let letter = spool::letter(shard.space, &id);
        if commit.rows.get(Family::Spool, letter)?.is_none() {
            commit.rows.delete_raw(Family::Spool, key);
            lost.insert(id.to_string());
        }
        Ok(())
    })?;
    for id in lost {
        let what = format!("the queued message {id} is lost");
        findings.lost(shard.number(), "", what);
    }
    Ok(())
}

/// Writes the progress of each message. A recipient without a state is pending again, and quarantined or
/// scheduled if its envelope says so.
fn schedule(shard: &Shard, findings: &mut Findings) -> Result<(), DbError> {
    let (space, letters) = (shard.space, shard.tagged(spool::LETTER));
    shard.each(Family::Spool, &letters, &mut |commit, key, value| {
        let (id, letter): (_, LetterRow) = (spool::parse_id(&key)?, decode(value)?);
        let (mut due, mut is_reset) = (Vec::new(), false);
        let envelope = Envelope::decode(letter.envelope.clone()).unwrap_or_default();
        let (quarantined, release_ms) = (envelope.quarantined(), envelope.release_ms);
        let due_ms = commit.now_ms().max(release_ms);
        for recipient in 0..letter.recipients {
            let key = spool::recipient(space, &id, recipient);
            let known: Option<RecipientState> = commit.rows.row(Family::Spool, key.clone())?;
            is_reset |= known.is_none();
            let state = known.unwrap_or_else(|| {
                let mut state = RecipientState {
                    recipient,
                    status: RecipientStatus::Pending.into(),
                    next_attempt_ms: due_ms,
                    release_ms,
                    scheduled: release_ms > commit.now_ms(),
                    paused_ms: release_ms.saturating_sub(id.unix_millis()),
                    ..RecipientState::default()
                };
                crate::apply::queue::quarantine::start(&mut state, &quarantined, due_ms);
                state
            });
            commit.put(Family::Spool, key, &state);
            if state.status() == RecipientStatus::Pending {
                due.push(state.next_attempt_ms);
            }
        }
        let states = spool::recipient_states(&commit.rows, space, &id)?;
        let progress = ProgressRow {
            due_ms: due.iter().copied().min().unwrap_or(0),
            pending: u32::try_from(due.len()).unwrap_or(u32::MAX),
            story: crate::apply::queue::story::length(commit, &id, &states)?,
            restored: false,
        };
        put_progress(commit, &id, None, progress);
        crate::apply::queue::quarantine::index(commit, &id)?;
        if is_reset {
            let what = format!("the queued message {id} is pending again for its recipients");
            findings.repaired(shard.number(), "", what);
        }
        Ok(())
    })
}
