//! The tracking history: batches are appended, and the oldest segments expire.
//!
//! The constants decide which rows are written, so changing one needs a feature level.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{AppendEventsCommand, Done, TrackingBatch};
use postino_store_db::{DbError, Family, Key};
use prost::Message as _;

use crate::apply::batch::commit::{Commit, Outcome};
use crate::model::term_index::{self, TermIndex};
use crate::model::tracking::{self, BatchEntry, Class, Extent, HeadRow, SegmentRow, Writer};
use crate::model::{Rows, decode, fixed};

/// A segment takes no more batches once its row has this size, since each one rewrites the row.
const SEGMENT_ROW: usize = 4 << 10;
/// A segment covers about this fraction of the age and size limits at most.
const SEGMENT_SHARE: u64 = 32;
/// Segments of a class that one command deletes at most.
const AT_ONCE: usize = 32;
/// Rows of the index by term after which a command deletes no further segment of a class.
const TERMS_AT_ONCE: usize = 32 << 10;
/// Writers whose repeated requests are recognised.
const WRITERS: usize = 128;

#[derive(Clone, Copy)]
struct Limits {
    ms: u64,
    bytes: u64,
}

pub(in crate::apply) fn append(commit: &mut Commit<'_>, command: AppendEventsCommand) -> Outcome {
    let mut head = tracking::head(&commit.rows, commit.space())?;
    if is_repeated(&mut head, &command) {
        return Ok(Answer::Done(Done {}));
    }
    if let Some(to) = command.pending_to {
        super::pending_events::publish(commit, command.pending_from.unwrap_or_default(), to)?;
        super::applications::update(commit, &command.sent)?;
    }
    head.cursor = head.cursor.max(command.floor);
    let ms = command.keep_ms;
    let mail = (command.mail, &mut head.mail, command.keep_mail_bytes);
    let bytes = command.keep_refusal_bytes;
    let refusals = (command.refusals, &mut head.refusals, bytes);
    for (class, (batch, extent, bytes)) in Class::ALL.into_iter().zip([mail, refusals]) {
        let limits = Limits { ms, bytes };
        if let Some(batch) = batch.filter(|batch| batch.count > 0) {
            let first = head.cursor + 1;
            head.cursor += u64::from(batch.count);
            add(commit, class, extent, first, batch, limits)?;
            if extent.open == first {
                start_index(commit, class, first, &command.index_secret)?;
            }
        }
        expire(commit, class, extent, limits)?;
    }
    commit.put(Family::Directory, tracking::head_key(commit.space()), &head);
    Ok(Answer::Done(Done {}))
}

/// Notes the request of a writer, and says whether it was applied before.
fn is_repeated(head: &mut HeadRow, command: &AppendEventsCommand) -> bool {
    let (id, number) = (command.writer, command.number);
    if id == 0 {
        return false;
    }
    let mut known = head.writers.iter();
    if known.any(|writer| writer.id == id && writer.number >= number) {
        return true;
    }
    head.writers.retain(|writer| writer.id != id);
    if head.writers.len() >= WRITERS {
        head.writers.remove(0);
    }
    head.writers.push(Writer { id, number });
    false
}

fn add(
    commit: &mut Commit<'_>,
    class: Class,
    extent: &mut Extent,
    first: u64,
    batch: TrackingBatch,
    limits: Limits,
) -> Result<(), DbError> {
    let (space, now_ms) = (commit.space(), commit.now_ms());
    let key = tracking::segment(space, class, extent.open);
    let open: Option<SegmentRow> = commit.rows.row(Family::Directory, key)?;
    let has_space = |segment: &SegmentRow| {
        segment.encoded_len() < SEGMENT_ROW
            && segment.bytes < limits.bytes / SEGMENT_SHARE
            && now_ms.abs_diff(segment.opened_ms) < limits.ms / SEGMENT_SHARE
    };
    let mut segment = match open {
        Some(segment) if has_space(&segment) => segment,
        closed => {
            if let Some(segment) = closed {
                for key in index_keys(commit, class, &segment)? {
                    commit.rows.put(Family::Directory, key, fixed(&[]));
                }
            }
            extent.open = first;
            SegmentRow {
                opened_ms: now_ms,
                ..SegmentRow::default()
            }
        }
    };
    let bytes = (batch.events.len() + batch.terms.len()) as u64;
    extent.bytes += bytes;
    segment.bytes += bytes;
    segment.written_ms = now_ms;
    segment.batches.push(BatchEntry {
        first,
        count: batch.count,
        terms: batch.terms,
        latest_ms: batch.latest_ms,
        earliest_ms: batch.earliest_ms,
    });
    let key = tracking::segment(space, class, extent.open);
    commit.put(Family::Directory, key, &segment);
    let (key, row) = (
        tracking::batch(space, class, first),
        fixed(&[&batch.events]),
    );
    commit.rows.put(Family::Directory, key, row);
    Ok(())
}

/// The index starts with a new segment, since the batches of an older release lack the terms of users.
fn start_index(
    commit: &mut Commit<'_>,
    class: Class,
    start: u64,
    secret: &[u8],
) -> Result<(), DbError> {
    let space = commit.space();
    if !secret.is_empty() && term_index::head(&commit.rows, space, class)?.is_none() {
        let (key, secret) = (term_index::head_key(space, class), secret.to_vec());
        commit.put(Family::Directory, key, &TermIndex { start, secret });
    }
    Ok(())
}

fn index_keys(
    commit: &Commit<'_>,
    class: Class,
    segment: &SegmentRow,
) -> Result<Vec<Key>, DbError> {
    let index = term_index::head(&commit.rows, commit.space(), class)?;
    Ok(index.map_or_else(Vec::new, |index| index.keys(commit.space(), class, segment)))
}

fn expire(
    commit: &mut Commit<'_>,
    class: Class,
    extent: &mut Extent,
    limits: Limits,
) -> Result<(), DbError> {
    let (space, mut terms) = (commit.space(), 0);
    for _ in 0..AT_ONCE {
        let segments = tracking::segments(space, class, *extent);
        let Some((key, row)) = commit.rows.head(Family::Directory, &segments)? else {
            break;
        };
        let segment: SegmentRow = decode(row)?;
        if extent.bytes <= limits.bytes && !segment.is_expired(commit.now_ms(), limits.ms) {
            break;
        }
        for entry in &segment.batches {
            let key = tracking::batch(space, class, entry.first);
            commit.rows.delete(Family::Directory, key);
            extent.expired = entry.last();
        }
        extent.bytes = extent.bytes.saturating_sub(segment.bytes);
        commit.rows.delete_raw(Family::Directory, key);
        for key in index_keys(commit, class, &segment)? {
            commit.rows.delete(Family::Directory, key);
            terms += 1;
        }
        if terms >= TERMS_AT_ONCE {
            break;
        }
    }
    Ok(())
}
