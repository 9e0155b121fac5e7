//! An account's uploaded blobs: appends, expiry and limits. A change of a limit needs a feature level.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{BlobChunk, RefusalKind, WriteBlobCommand, WriteBlobResponse};
use postino_store_db::Family;

use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::Rows;
use crate::model::blobs::{self, BlobRow};

const LIFETIME_MS: u64 = 24 * 3600 * 1000;
const MAX_BLOBS: usize = 1000;
/// Bytes of an account's blobs together.
const MAX_SIZE: u64 = 512 << 20;

pub(in crate::apply) fn write(commit: &mut Commit<'_>, command: WriteBlobCommand) -> Outcome {
    commit.account(command.account)?;
    commit.written_accounts.push(command.account);
    let written = command.chunk.as_ref().map(|chunk| chunk.blob);
    if let Some(chunk) = command.chunk {
        append(commit, command.account, chunk)?;
    }
    let key = blobs::blob(commit.space(), command.account, command.discard);
    if command.discard != 0
        && let Some(row) = commit.rows.row(Family::Mailbox, key)?
    {
        delete(commit, command.account, command.discard, row);
    }
    evict(commit, command.account, written)?;
    Ok(Answer::Blob(WriteBlobResponse {}))
}

fn append(commit: &mut Commit<'_>, account: u64, chunk: BlobChunk) -> Outcome<()> {
    let key = blobs::blob(commit.space(), account, chunk.blob);
    let old: BlobRow = commit
        .rows
        .row(Family::Mailbox, key.clone())?
        .unwrap_or_default();
    if chunk.number < old.chunks {
        return Ok(());
    }
    if chunk.number > old.chunks {
        return Err(refuse(
            RefusalKind::NotFound,
            "the upload was deleted before it was complete",
        ));
    }
    let row = BlobRow {
        size: old.size + chunk.data.len() as u64,
        chunks: old.chunks + 1,
        expires_ms: commit.now_ms() + LIFETIME_MS,
    };
    if row.size > MAX_SIZE {
        return Err(refuse(
            RefusalKind::Limit,
            "an upload must not exceed 512 MiB",
        ));
    }
    commit.put(Family::Mailbox, key, &row);
    let key = blobs::chunk(commit.space(), account, chunk.blob, chunk.number);
    commit.rows.put(Family::Mailbox, key, chunk.data);
    Ok(())
}

/// Deletes expired blobs, and the oldest beyond the limits.
fn evict(commit: &mut Commit<'_>, account: u64, written: Option<u64>) -> Outcome<()> {
    let (space, now_ms) = (commit.space(), commit.now_ms());
    let mut all = blobs::list(&commit.rows, space, account)?;
    all.sort_by_key(|(id, row)| std::cmp::Reverse((Some(*id) == written, row.expires_ms)));
    let mut size = 0;
    for (place, (id, row)) in all.into_iter().enumerate() {
        size += row.size;
        if place >= MAX_BLOBS || size > MAX_SIZE || row.expires_ms <= now_ms {
            delete(commit, account, id, row);
        }
    }
    Ok(())
}

fn delete(commit: &mut Commit<'_>, account: u64, id: u64, row: BlobRow) {
    let space = commit.space();
    commit.deleted_row_bytes += row.size;
    let chunks = (0..row.chunks).map(|number| blobs::chunk(space, account, id, number));
    for key in chunks.chain([blobs::blob(space, account, id)]) {
        commit.rows.delete(Family::Mailbox, key);
    }
}
