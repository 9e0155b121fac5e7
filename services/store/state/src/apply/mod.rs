//! What each command of the log changes: one file per family of commands. `commands` names the
//! function of each command, and each folder's `mod.rs` lists its topics.
//!
//! Apply is deterministic. It reads the entries and the shard, and nothing else: no clock (time
//! comes with the entry and never goes back), no random source, no setting that could differ
//! between replicas. A command that cannot be done is refused, leaves no trace, and its answer says
//! why; a command that is not known halts the replica.

mod accounts;
mod backup;
mod batch;
mod bodies;
pub mod commands;
mod directory;
mod mailboxes;
pub mod mend;
pub mod merge;
mod moves;
mod queue;
mod reap;

use std::sync::Arc;

use bytes::Bytes;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_types::ShardId;

use crate::checksum::Checksummer;
use crate::command;
use crate::levels::{self, Levels};
use crate::notify::Notifier;
use crate::row_changes::Written;
pub use backup::restored::{record_act, record_restore};
pub use batch::closed::refusal as closed_refusal;
pub(crate) use batch::commit::{Commit, Rejection};
use commands::dispatch;
pub use mailboxes::flags::unchanged_flags;
use postino_store_db::{Db, Family, Space};
use postino_store_raft::{ApplyHalt, CommittedEntry, Machine, Progress};

/// The state of every shard of this node.
pub struct Applier {
    db: Db,
    notifier: Arc<Notifier>,
    checksummer: Arc<Checksummer>,
    levels: Levels,
}

impl Applier {
    /// Keeps state in `db`, of shards of these feature levels, and tells `notifier` what has changed.
    /// For checksums it reads `checksum_rate` bytes per second at most; 0 is without limit.
    pub fn new(db: Db, notifier: Arc<Notifier>, levels: Levels, checksum_rate: u64) -> Self {
        let checksummer = Arc::new(Checksummer::new(db.clone(), checksum_rate));
        Self {
            db,
            notifier,
            checksummer,
            levels,
        }
    }

    /// What computes the checksums of the state.
    pub fn checksummer(&self) -> Arc<Checksummer> {
        Arc::clone(&self.checksummer)
    }
}

impl Machine for Applier {
    fn apply(
        &self,
        shard: ShardId,
        entries: Vec<CommittedEntry>,
        progress: Progress,
    ) -> Result<Vec<Vec<Bytes>>, ApplyHalt> {
        let mut commit = Commit::start(&self.db, self.db.space(shard)?)?;
        let mut answers = Vec::with_capacity(entries.len());
        let last = entries.last();
        let last = last.filter(|last| self.is_last(shard, last));
        let summed_up = last.map(|last| (last.index, bodies_upto(last)));
        let first = entries.first().map(|entry| entry.index);
        for entry in entries {
            commit.enter(&entry);
            let mut entry_answers = Vec::with_capacity(entry.commands.len());
            for command in entry.commands {
                commit.take_body(command.body.index, command.body.number, command.body_len);
                let bytes = command.command.len() as u64 + command.body_len;
                commit.separate.command = command.command.clone();
                let kind = command::decode(command.command).map_err(ApplyHalt::new)?;
                commit.count_backlog(&kind, bytes);
                let allowed = batch::level::check(&commit, self.levels, &kind);
                let allowed = allowed.and_then(|()| batch::closed::check(&commit, &kind));
                let allowed = allowed.and_then(|()| backup::jump::check(&commit, &kind));
                let outcome = allowed.and_then(|()| dispatch(&mut commit, kind));
                let answer = match outcome {
                    Ok(answer) => {
                        commit.finish_catalog()?;
                        commit.finish_command()?;
                        answer
                    }
                    Err(Rejection::Refused(refused)) => {
                        commit.roll_back()?;
                        Answer::Refused(refused)
                    }
                    Err(Rejection::Halt(halt)) => return Err(halt),
                };
                entry_answers.push(command::encode_answer(answer));
            }
            answers.push(entry_answers);
        }
        if let Some(first) = first.filter(|_| shard.is_control()) {
            // Before the write, so that no reader sees a version without its changes.
            let (changes, rows) = (self.notifier.directory(), commit.rows.directory_writes());
            changes.note(&self.db, commit.space(), first..=commit.index, rows)?;
        }
        let mut written = Written::of_accounts(std::mem::take(&mut commit.written_accounts));
        if shard.is_control() {
            for (key, _) in commit.rows.directory_writes() {
                written.add(commit.space(), key);
            }
        }
        let mut batch = self.db.batch();
        progress.put(&mut batch);
        let (deleted, row_bytes) = (commit.deleted, commit.deleted_row_bytes);
        let news = commit.write_into(&mut batch);
        batch.count_deleted(deleted);
        self.db.write(batch)?;
        if row_bytes > 0 {
            self.db.count_deleted_bytes(Family::Mailbox, row_bytes);
            // The log's files may still hold the entries that brought these rows.
            self.db.count_deleted_bytes(Family::Log, row_bytes);
        }
        // Only now: whoever is told reads what was written.
        self.notifier.tell(shard, news);
        self.notifier.rows().note(shard, &written);
        if let Some((index, bodies_upto)) = summed_up {
            self.checksummer.begin(shard, index, bodies_upto);
        }
        Ok(answers)
    }

    fn is_last(&self, shard: ShardId, entry: &CommittedEntry) -> bool {
        let mut commands = entry.commands.iter();
        commands.any(|command| command::is_mark(&command.command))
            || self.checksummer.is_awaited(shard, entry.index)
    }

    fn is_brief(&self, entry: &CommittedEntry) -> bool {
        let mut commands = entry.commands.iter();
        commands.all(|command| {
            command::is_brief(&command.command) || command::is_small_flag_change(&command.command)
        })
    }

    fn keeps_log_after(&self, shard: ShardId) -> Option<u64> {
        let space = self.db.space(shard);
        match space.and_then(|space| crate::model::archive::state(&self.db, space)) {
            // The next upload names the last archived entry, so that stays too.
            Ok(state) => state.is_on().then(|| state.upto.saturating_sub(1)),
            Err(_) => Some(0),
        }
    }

    fn level(&self, shard: ShardId) -> u32 {
        // A replica whose row cannot be read does not start.
        levels::of_shard(&self.db, shard).unwrap_or(0)
    }

    fn accepts(&self, space: Space) -> Result<(), ApplyHalt> {
        if space.shard().is_control() {
            self.notifier.directory().forget();
        }
        self.notifier.rows().forget(space.shard());
        let level = levels::of_space(&self.db, space)?;
        match level.and_then(|level| self.levels.refusal(space.shard(), level)) {
            Some(refusal) => Err(ApplyHalt::new(refusal)),
            None => Ok(()),
        }
    }
}

/// Up to which entry bodies are summed up behind this one; 0: all. Two comparisons may have their
/// marks in one entry, which has one checksum: that leaves out what either leaves out.
fn bodies_upto(entry: &CommittedEntry) -> u64 {
    let commands = entry.commands.iter();
    let marks = commands.map(|command| command::bodies_upto(&command.command));
    marks.filter(|upto| *upto > 0).min().unwrap_or(0)
}

#[cfg(test)]
pub use crate::checksum::rows as checksum;

#[cfg(test)]
mod tests;
