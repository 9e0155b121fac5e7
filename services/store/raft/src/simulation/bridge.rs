//! Hands entries to the mail state machine.
//!
//! `postino-store-state` is built on this crate's library, and these tests are a second build of the
//! same source, so the two have distinct types. The simulation stays here because it needs the log's
//! internals and a runtime on virtual time, which no other build should contain.

use bytes::Bytes;
use postino_store_db::Space;
use postino_store_raft as library;
use postino_store_raft::Machine as _;
use postino_store_state::apply::Applier;
use postino_types::ShardId;

use crate::{ApplyHalt, CommittedCommand, CommittedEntry, Progress};

pub(super) fn apply(
    applier: &Applier,
    shard: ShardId,
    entries: Vec<CommittedEntry>,
    progress: Progress,
) -> Result<Vec<Vec<Bytes>>, ApplyHalt> {
    let entries = entries.into_iter().map(entry).collect();
    let (space, value) = progress.into_parts();
    let progress = library::Progress::new(space, value);
    applier
        .apply(shard, entries, progress)
        .map_err(ApplyHalt::new)
}

pub(super) fn accepts(applier: &Applier, space: Space) -> Result<(), ApplyHalt> {
    applier.accepts(space).map_err(ApplyHalt::new)
}

fn entry(entry: CommittedEntry) -> library::CommittedEntry {
    library::CommittedEntry {
        index: entry.index,
        term: entry.term,
        time_ms: entry.time_ms,
        commands: entry.commands.into_iter().map(command).collect(),
    }
}

fn command(command: CommittedCommand) -> library::CommittedCommand {
    library::CommittedCommand {
        command: command.command,
        body_len: command.body_len,
        body: library::BodyRef {
            shard: command.body.shard,
            index: command.body.index,
            number: command.body.number,
        },
    }
}
