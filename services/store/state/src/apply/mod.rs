//! What each command of the log changes: one file per family of commands.
//!
//! Apply is deterministic. It reads the entries and the shard, and nothing else: no clock (time
//! comes with the entry and never goes back), no random source, no setting that could differ
//! between replicas. A command that cannot be done is refused, leaves no trace, and its answer says
//! why; a command that is not known halts the replica.

mod account;
mod account_status;
mod acls;
mod aliases;
mod append;
mod append_all;
mod applications;
mod archived;
mod audit;
mod blobs;
mod body;
mod bulk_audit;
mod catalog;
mod closed;
mod collections;
mod commit;
mod control;
mod copy;
mod delegate;
mod deliver;
mod directory;
mod documents;
mod domain_limits;
mod domain_rename;
mod edited;
mod emails;
mod epoch;
mod expunge;
mod external;
mod filing;
mod filter;
mod flags;
mod forwards;
mod grants;
mod groups;
mod hold;
mod import;
mod lease;
mod leave;
mod level;
mod lineage;
mod lost;
mod mailbox;
mod mailbox_edit;
#[doc(hidden)]
pub mod mend;
#[doc(hidden)]
pub mod merge;
mod merged_outcomes;
mod message_writes;
mod metadata;
mod names;
mod organisations;
mod outcome_record;
mod overlay;
mod packs;
mod past_holders;
mod pending;
mod pending_events;
mod placement;
mod provisional;
mod quarantine;
mod reap;
mod records;
mod recovery;
mod relocate;
mod reminders;
mod removal;
mod remove;
mod restore;
mod restored;
mod rules;
mod runs;
mod samples;
mod schedule;
mod scheduling;
mod scripts;
mod senders;
mod sent_copy;
mod sequence;
mod settle;
mod shard_status;
mod share_links;
mod snooze;
mod source_uids;
mod split;
mod spool;
mod story;
mod targets;
mod tracking;
mod undo;
mod undo_delivery;
mod undo_leave;
mod undo_move;
mod upload;
mod web_logins;

use std::sync::Arc;

use bytes::Bytes;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_types::ShardId;

use crate::checksum::Checksummer;
use crate::command;
use crate::levels::{self, Levels};
use crate::notify::Notifier;
#[doc(hidden)]
pub use closed::refusal as closed_refusal;
use commit::Outcome;
pub(crate) use commit::{Commit, Rejection};
pub use flags::unchanged_flags;
use postino_store_db::{Db, Family, Space};
use postino_store_raft::{ApplyHalt, CommittedEntry, Machine, Progress};
#[doc(hidden)]
pub use restored::{record_act, record_restore};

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
                let kind = command::decode(command.command).map_err(ApplyHalt::new)?;
                commit.count_backlog(&kind, bytes);
                let allowed = level::check(&commit, self.levels, &kind);
                let allowed = allowed.and_then(|()| closed::check(&commit, &kind));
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

    fn accepts(&self, space: Space) -> Result<(), ApplyHalt> {
        if space.shard().is_control() {
            self.notifier.directory().forget();
        }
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

fn dispatch(commit: &mut Commit<'_>, kind: Kind) -> Outcome {
    match kind {
        Kind::Accept(command) => spool::accept(commit, command),
        Kind::ResolveAccept(command) => spool::resolve_accept(commit, &command),
        Kind::Settle(command) => settle::settle(commit, command),
        Kind::Retry(command) => spool::retry(commit, &command),
        Kind::RemoveLetters(command) => remove::remove_letters(commit, &command),
        Kind::Quarantine(command) => quarantine::change(commit, &command),
        Kind::ControlRecipients(command) => control::recipients(commit, &command),
        Kind::SetSuspension(command) => control::set_suspension(commit, command),
        Kind::EndSchedule(command) => schedule::end(commit, &command),
        Kind::Application(command) => applications::change(commit, command),
        Kind::WriteBlob(command) => blobs::write(commit, command),
        Kind::WriteDocuments(command) => documents::write(commit, command),
        Kind::ChangeCollections(command) => collections::change(commit, command),
        Kind::ChangeSenders(command) => senders::change(commit, command),
        Kind::AcquireLease(command) => lease::acquire(commit, command),
        Kind::ReleaseLease(command) => lease::release(commit, &command),
        Kind::Hold(command) => hold::hold(commit, command),
        Kind::EndHold(command) => hold::end(commit, &command),
        Kind::ReleaseRemote(_) => hold::release_remote(commit),
        Kind::UploadChunk(command) => upload::chunk(commit, &command),
        Kind::Reap(command) => reap::reap(commit, &command),
        Kind::Deliver(command) => deliver::deliver(commit, command),
        Kind::Append(command) => append::append(commit, command),
        Kind::AppendAll(command) => append_all::append_all(commit, command),
        Kind::AppendImported(command) => source_uids::append_imported(commit, command),
        Kind::Merge(command) => merge::merge(commit, command),
        Kind::ImportMailbox(command) => source_uids::import_mailbox(commit, &command),
        Kind::CreateMailbox(command) => mailbox::create(commit, &command),
        Kind::DeleteMailbox(command) => mailbox::delete(commit, &command),
        Kind::RenameMailbox(command) => mailbox::rename(commit, &command),
        Kind::Subscribe(command) => mailbox::subscribe(commit, &command),
        Kind::StoreFlags(command) => flags::store(commit, &command),
        Kind::Transfer(command) => copy::transfer(commit, &command),
        Kind::UpdateEmails(command) => emails::update(commit, &command),
        Kind::SnoozeEmails(command) => snooze::snooze(commit, &command),
        Kind::WakeEmails(command) => snooze::wake(commit, command),
        Kind::EditMailbox(command) => mailbox_edit::edit(commit, &command),
        Kind::Expunge(command) => expunge::expunge(commit, &command),
        Kind::RestoreKept(command) => restore::restore(commit, &command),
        Kind::RemoveMessages(command) => removal::remove(commit, &command),
        Kind::UndoRemoval(command) => removal::undo(commit, command),
        Kind::PurgeKept(command) => recovery::purge(commit, &command),
        Kind::ExpireKept(command) => recovery::expire(commit, &command),
        Kind::ClaimRecent(command) => mailbox::claim_recent(commit, &command),
        Kind::InitAccount(command) => account::init(commit, command),
        Kind::InitAccounts(command) => account::init_all(commit, command),
        Kind::IndexAliases(command) => aliases::backfill(commit, &command),
        Kind::IndexTargets(command) => targets::backfill::page(commit, &command),
        Kind::ChangeAlias(command) => directory::change_alias(commit, command),
        Kind::SetDomainLimits(command) => domain_limits::set(commit, command),
        Kind::RecordDomainUsage(command) => domain_limits::record_usage(commit, &command),
        Kind::DropAccount(command) => account::drop(commit, &command),
        Kind::SetCredential(command) => account::set_credential(commit, command),
        Kind::SetWebLogins(command) => web_logins::set(commit, command),
        Kind::SetGrant(command) => grants::set(commit, &command),
        Kind::AddAppPassword(command) => account::add_app_password(commit, command),
        Kind::RevokeAppPassword(command) => account::revoke_app_password(commit, &command),
        Kind::SetQuota(command) => account::set_quota(commit, &command),
        Kind::BackfillCatalog(command) => catalog::backfill(commit, &command),
        Kind::SetMetadata(command) => metadata::set(commit, &command),
        Kind::SetAcl(command) => acls::set(commit, &command),
        Kind::Delegated(command) => delegate::apply(commit, command),
        Kind::Sequenced(command) => sequence::apply(commit, command),
        Kind::SetShareHints(command) => share_links::set_hints(commit, &command),
        Kind::SetSendGrant(command) => share_links::set_send_grant(commit, &command),
        Kind::ChangeScripts(command) => scripts::change(commit, command),
        Kind::OpenImport(command) => import::open(commit, &command),
        Kind::ImportEmail(command) => import::email(commit, command),
        Kind::ImportRows(command) => import::rows(commit, command),
        Kind::FinishImport(command) => import::finish(commit, &command),
        Kind::AbandonImport(command) => import::abandon(commit, &command),
        Kind::CloseForMove(command) => leave::close(commit, &command),
        Kind::LeaveAccount(command) => leave::leave(commit, &command),
        Kind::ReopenAccount(command) => leave::reopen(commit, &command),
        Kind::AddDomain(command) => directory::add_domain(commit, &command),
        Kind::RemoveDomain(command) => directory::remove_domain(commit, &command),
        Kind::CreateAccount(command) => directory::create_account(commit, command),
        Kind::ActivateAccount(command) => directory::activate_account(commit, &command),
        Kind::CloseAccount(command) => directory::close_account(commit, &command),
        Kind::ForgetAccount(command) => directory::forget_account(commit, &command),
        Kind::ChangeAccountStatus(command) => account_status::change(commit, command),
        Kind::SetAccountStatus(command) => shard_status::set(commit, &command),
        Kind::SetAccountName(command) => names::set_name(commit, &command),
        Kind::SetAccountKind(command) => names::set_kind(commit, &command),
        Kind::SetSendingLimit(command) => names::set_sending_limit(commit, &command),
        Kind::RenameAccount(command) => names::rename_account(commit, &command),
        Kind::RenameDomain(command) => domain_rename::rename(commit, &command),
        Kind::SetAlias(command) => directory::set_alias(commit, command),
        Kind::PutGroup(command) => groups::put(commit, &command).map(Answer::Group),
        Kind::RenameGroup(command) => groups::rename(commit, command),
        Kind::SetRules(command) => rules::set(commit, command),
        Kind::SetSplit(command) => split::set(commit, command),
        Kind::SwitchAccounts(command) => split::switch(commit, &command),
        Kind::SetOrganisation(command) => organisations::set(commit, command),
        Kind::DeleteGroup(command) => groups::remove(commit, &command),
        Kind::RemoveGroup(command) => groups::removed::remove(commit, &command),
        Kind::RestoreGroup(command) => groups::removed::restore(commit, command).map(Answer::Group),
        Kind::SetForward(command) => forwards::set_forward(commit, command),
        Kind::SetDomainAlias(command) => forwards::set_domain_alias(commit, command),
        Kind::RemoveAlias(command) => directory::remove_alias(commit, &command),
        Kind::RecordQuota(command) => directory::record_quota(commit, &command),
        Kind::AllocateNode(command) => directory::allocate_node(commit, command),
        Kind::RecordNode(command) => placement::record_node(commit, command),
        Kind::RecordReplicas(command) => placement::record_replicas(commit, command),
        Kind::BeginMove(command) => placement::begin_move(commit, &command),
        Kind::EndMove(command) => placement::end_move(commit, command),
        Kind::BeginAccountMove(command) => relocate::begin(commit, &command),
        Kind::SwitchAccount(command) => relocate::switch(commit, &command),
        Kind::CallOffAccountMove(command) => relocate::call_off(commit, &command),
        Kind::EndAccountMove(command) => relocate::end(commit, &command),
        Kind::RecordBackup(command) => directory::record_backup(commit, &command),
        Kind::BeginPack(command) => packs::begin(commit, command),
        Kind::CommitPack(command) => packs::commit(commit, &command),
        Kind::ForgetPacks(command) => packs::forget(commit, &command),
        Kind::PinPacks(command) => packs::pin(commit, command),
        Kind::AdoptPacks(_) => packs::adopt(commit),
        Kind::LostBody(command) => lost::change(commit, command),
        Kind::ClaimBucket(command) => lineage::claim(commit, command),
        Kind::MarkHistory(command) => lineage::mark(commit, &command),
        Kind::Checksum(_) => level::mark(commit),
        Kind::RaiseLevel(command) => level::raise(commit, &command),
        Kind::SetEpoch(command) => Ok(epoch::set(commit, &command)),
        Kind::Archived(command) => archived::archived(commit, &command),
        Kind::Closed(command) => closed::set(commit, &command),
        Kind::AppendEvents(command) => tracking::append(commit, command),
        Kind::AddSamples(command) => samples::add(commit, command),
        Kind::ForgetSamples(command) => samples::forget(commit, &command),
        Kind::RecordAct(command) => audit::record(commit, &command),
        Kind::LinkExternal(command) => external::link(commit, command),
        Kind::SetAdoption(command) => external::set_adoption(commit, &command),
        Kind::PutRecord(command) => records::put(commit, command),
        Kind::SetDisabled(command) => match commit.space().shard().is_control() {
            true => directory::record_disabled(commit, &command),
            false => account::set_disabled(commit, &command),
        },
    }
}

#[cfg(test)]
pub use crate::checksum::rows as checksum;

#[cfg(test)]
mod tests;
