//! What is old goes: uploads nobody finished, marks nobody will ask for, messages of mailboxes
//! that were removed. The leader proposes it with the times; each command does a page.

use bytes::Bytes;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{ReapAnswer, ReapCommand};
use postino_store_db::{DbError, Family, Key};

use super::batch::commit::{Commit, Outcome};
use super::bodies::upload;
use super::mailboxes::catalog;
use crate::levels;
use crate::model::message::MessageRow;
use crate::model::recovery::KeptRow;
use crate::model::scheduling::PendingRow;
use crate::model::spool::{self, DoomedRow, UploadRow};
use crate::model::{Flow, Range, RowType, Rows, decode, last_u32, last_u64};

/// The kinds of rows in [`RowType::of_catalog`] at feature level 8. A mailbox has fewer.
const LEVEL_8_KINDS: usize = 9;

/// One page of reaping.
pub(super) fn reap(commit: &mut Commit<'_>, command: &ReapCommand) -> Outcome {
    let limit = usize::try_from(command.limit).unwrap_or(usize::MAX).max(1);
    come_back(commit, command);
    let more = [
        uploads(commit, command.uploads_before_ms)?,
        accepted(commit, command.accepted_before_ms, limit)?,
        filed(commit, command.filed_before_ms, limit)?,
        appended(commit, command.appended_before_ms, limit)?,
        super::backup::archived::reap(commit, limit)?,
        doomed(commit, limit)?,
        super::accounts::scheduling::expire(commit, command.filed_before_ms, limit)?,
        super::queue::applications::reap(commit, limit)?,
    ];
    Ok(Answer::Reaped(ReapAnswer {
        more: more.contains(&true),
    }))
}

/// Floors that lie in the future were set by a clock that was ahead. No letter of now can have been
/// forgotten, and marks of now must go one day.
fn come_back(commit: &mut Commit<'_>, command: &ReapCommand) {
    if commit.shard.level() < levels::SOUND_TIME {
        return;
    }
    // Not the leader's: the next one's clock may be a little behind, and what was forgotten stays so.
    let now_ms = commit.now_ms();
    let shard = &mut commit.shard;
    shard.filed_forgotten_ms = shard.filed_forgotten_ms.min(now_ms);
    if shard.filed_floor_ms > now_ms {
        shard.filed_floor_ms = command.filed_before_ms;
    }
    if shard.accepted_floor_ms > now_ms {
        shard.accepted_floor_ms = command.accepted_before_ms;
    }
}

fn uploads(commit: &mut Commit<'_>, before_ms: u64) -> Result<bool, DbError> {
    let space = commit.space();
    let range = spool::uploads(space);
    // Uploads under way are few.
    for (key, row) in commit.rows.page(Family::Spool, &range, usize::MAX)? {
        let row: UploadRow = decode(row)?;
        if row.last_ms < before_ms {
            let id = spool::parse_upload(space, &key)?;
            upload::discard(commit, &id)?;
        }
    }
    Ok(false)
}

/// Removes the rows of a range, up to `limit`; true if there may be more.
fn clear(
    commit: &mut Commit<'_>,
    family: Family,
    range: &Range,
    limit: usize,
) -> Result<bool, DbError> {
    // Without the values: of stories, a page of them may be large.
    let mut keys = Vec::new();
    commit.rows.visit(family, range, &mut |key, _| {
        keys.push(key.to_vec());
        Ok(match keys.len() < limit {
            true => Flow::Continue(()),
            false => Flow::Break(()),
        })
    })?;
    let more = keys.len() == limit;
    for key in keys {
        commit.rows.delete_raw(family, key);
    }
    Ok(more)
}

fn accepted(commit: &mut Commit<'_>, before_ms: u64, limit: usize) -> Result<bool, DbError> {
    let range = spool::marks_between(commit.space(), commit.shard.accepted_floor_ms, before_ms);
    let more = clear(commit, Family::Spool, &range, limit)?;
    if !more {
        commit.shard.accepted_floor_ms = commit.shard.accepted_floor_ms.max(before_ms);
    }
    Ok(more)
}

fn filed(commit: &mut Commit<'_>, before_ms: u64, limit: usize) -> Result<bool, DbError> {
    commit.shard.filed_forgotten_ms = commit.shard.filed_forgotten_ms.max(before_ms);
    let (space, from_ms) = (commit.space(), commit.shard.filed_floor_ms);
    let marks = spool::filed_between(space, from_ms, before_ms);
    let stories = spool::stories_between(space, from_ms, before_ms);
    let more = [
        clear(commit, Family::Dedupe, &marks, limit)?,
        clear(commit, Family::Spool, &stories, limit)?,
    ];
    let more = more.contains(&true);
    if !more {
        commit.shard.filed_floor_ms = commit.shard.filed_floor_ms.max(before_ms);
    }
    Ok(more)
}

fn appended(commit: &mut Commit<'_>, before_ms: u64, limit: usize) -> Result<bool, DbError> {
    let space = commit.space();
    let range = spool::appended_before(space, before_ms);
    let rows = commit.rows.page(Family::Dedupe, &range, limit)?;
    let more = rows.len() == limit;
    for (key, _) in rows {
        let (account, upload) = spool::parse_appended_at(space, &key)?;
        commit
            .rows
            .delete(Family::Dedupe, spool::appended(space, account, &upload));
        commit.rows.delete_raw(Family::Dedupe, key);
    }
    Ok(more)
}

/// Empties one mailbox that was removed, up to `limit` messages.
fn doomed(commit: &mut Commit<'_>, limit: usize) -> Result<bool, DbError> {
    let space = commit.space();
    let all = spool::doomed_from(space, commit.shard.doomed_floor);
    let Some((doomed, progress)) = commit.rows.head(Family::Spool, &all)? else {
        return Ok(false);
    };
    let (account, id) = (last_u64(&doomed[..doomed.len() - 8])?, last_u64(&doomed)?);
    let mut kinds: Vec<_> = match id {
        catalog::WHOLE_ACCOUNT => RowType::of_catalog(space, account).collect(),
        id => RowType::of_mailbox(space, account, id).collect(),
    };
    if !commit.has_recovery() {
        // `DoomedRow` has a place for each kind, and must equal that of a replica with an older build.
        kinds.truncate(LEVEL_8_KINDS);
    }
    if commit.shard.level() < levels::APPLICATIONS {
        kinds.retain(|(kind, _)| *kind != RowType::Application);
    }
    if commit.shard.level() < levels::IMPORTED_KEYS {
        kinds.retain(|(kind, _)| *kind != RowType::Imported);
    }
    catalog::begin_reaping(commit, account)?;
    let mut progress: DoomedRow = decode(progress)?;
    progress.gone.resize(kinds.len(), Vec::new());
    let mut more =
        id == catalog::WHOLE_ACCOUNT && super::queue::applications::purge(commit, account, limit)?;
    for (place, (kind, range)) in kinds.into_iter().enumerate() {
        let family = kind.family();
        let (prefix, gone) = (range.start.clone(), &mut progress.gone[place]);
        let rest = range.after(Key::new().bytes(&prefix).bytes(gone));
        // These rows have up to 2 MiB each.
        let limit = if kind == RowType::ObjectData {
            limit.min(64)
        } else {
            limit
        };
        let (mut rows, mut bytes) = (Vec::new(), 0);
        commit.rows.visit(family, &rest, &mut |key, value| {
            bytes += value.len() as u64;
            // A page of upload chunks can have 512 MiB.
            let value = match kind == RowType::BlobChunk {
                true => Bytes::new(),
                false => Bytes::copy_from_slice(value),
            };
            rows.push((key.to_vec(), value));
            Ok(match rows.len() < limit {
                true => Flow::Continue(()),
                false => Flow::Break(()),
            })
        })?;
        if family == Family::Mailbox {
            commit.deleted_row_bytes += bytes;
        }
        more |= rows.len() == limit;
        if let Some((last, _)) = rows.last() {
            *gone = last[prefix.len()..].to_vec();
        }
        for (key, row) in rows {
            // An email goes with its last message.
            if kind == RowType::Message {
                let (uid, email) = (last_u32(&key)?, MessageRow::decode(&row)?.email);
                commit.catalog_remove(account, id, uid, email);
                match &progress.mailbox {
                    Some(mailbox) => {
                        let message = MessageRow::read(&row, uid, mailbox)?;
                        let deleted = commit.deleted_row(id, mailbox, &message);
                        commit.catalog.deleted.push(deleted);
                    }
                    None => commit.drop_email(email)?,
                }
            } else if kind == RowType::Kept {
                commit.drop_email(decode::<KeptRow>(row)?.email)?;
            } else if kind == RowType::PendingItip {
                commit.drop_email(decode::<PendingRow>(row)?.email)?;
            }
            commit.rows.delete_raw(family, key);
        }
    }
    let keeps_progress = commit.shard.level() >= levels::DOOM_PROGRESS;
    if keeps_progress {
        commit.shard.doomed_floor = account;
    }
    if !more {
        commit.rows.delete_raw(Family::Spool, doomed);
        // Another one may wait.
        more = commit.rows.head(Family::Spool, &all)?.is_some();
    } else if keeps_progress {
        commit.put(Family::Spool, spool::doomed(space, account, id), &progress);
    }
    Ok(more)
}
