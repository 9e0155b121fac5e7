//! What each command of the log changes: one file per family of commands. `dispatch` names the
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
mod directory;
mod mailboxes;
pub mod mend;
pub mod merge;
mod moves;
mod queue;
mod reap;

use std::sync::Arc;

use bytes::Bytes;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_types::ShardId;

use crate::checksum::Checksummer;
use crate::command;
use crate::levels::{self, Levels};
use crate::notify::Notifier;
use crate::row_changes::Written;
pub use backup::restored::{record_act, record_restore};
pub use batch::closed::refusal as closed_refusal;
use batch::commit::Outcome;
pub(crate) use batch::commit::{Commit, Rejection};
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

fn dispatch(commit: &mut Commit<'_>, kind: Kind) -> Outcome {
    match kind {
        Kind::Accept(command) => queue::spool::accept(commit, command),
        Kind::ResolveAccept(command) => queue::spool::resolve_accept(commit, &command),
        Kind::Settle(command) => queue::settle::settle(commit, command),
        Kind::Retry(command) => queue::spool::retry(commit, &command),
        Kind::RemoveLetters(command) => queue::remove::remove_letters(commit, &command),
        Kind::Quarantine(command) => queue::quarantine::change(commit, &command),
        Kind::ControlRecipients(command) => queue::control::recipients(commit, &command),
        Kind::SetSuspension(command) => queue::control::set_suspension(commit, command),
        Kind::EndSchedule(command) => queue::schedule::end(commit, &command),
        Kind::Application(command) => queue::applications::change(commit, command),
        Kind::WriteBlob(command) => accounts::blobs::write(commit, command),
        Kind::WriteDocuments(command) => accounts::documents::write(commit, command),
        Kind::ChangeCollections(command) => accounts::collections::change(commit, command),
        Kind::ChangeSenders(command) => accounts::senders::change(commit, command),
        Kind::AcquireLease(command) => queue::lease::acquire(commit, command),
        Kind::ReleaseLease(command) => queue::lease::release(commit, &command),
        Kind::Hold(command) => backup::hold::hold(commit, command),
        Kind::EndHold(command) => backup::hold::end(commit, &command),
        Kind::ReleaseRemote(_) => backup::hold::release_remote(commit),
        Kind::UploadChunk(command) => bodies::upload::chunk(commit, &command),
        Kind::Reap(command) => reap::reap(commit, &command),
        Kind::Deliver(command) => mailboxes::deliver::deliver(commit, command),
        Kind::Append(command) => mailboxes::append::append(commit, command),
        Kind::AppendAll(command) => mailboxes::append_all::append_all(commit, command),
        Kind::AppendImported(command) => mailboxes::source_uids::append_imported(commit, command),
        Kind::Merge(command) => merge::merge(commit, command),
        Kind::ImportMailbox(command) => mailboxes::source_uids::import_mailbox(commit, &command),
        Kind::RememberImported(command) => mailboxes::imported::remember(commit, &command),
        Kind::CreateMailbox(command) => mailboxes::mailbox::create(commit, &command),
        Kind::DeleteMailbox(command) => mailboxes::mailbox::delete(commit, &command),
        Kind::RenameMailbox(command) => mailboxes::mailbox::rename(commit, &command),
        Kind::Subscribe(command) => mailboxes::mailbox::subscribe(commit, &command),
        Kind::StoreFlags(command) => mailboxes::flags::store(commit, &command),
        Kind::Transfer(command) => mailboxes::copy::transfer(commit, &command),
        Kind::UpdateEmails(command) => mailboxes::emails::update(commit, &command),
        Kind::SnoozeEmails(command) => mailboxes::snooze::snooze(commit, &command),
        Kind::WakeEmails(command) => mailboxes::snooze::wake(commit, command),
        Kind::EditMailbox(command) => mailboxes::mailbox_edit::edit(commit, &command),
        Kind::Expunge(command) => mailboxes::expunge::expunge(commit, &command),
        Kind::RestoreKept(command) => mailboxes::restore::restore(commit, &command),
        Kind::RemoveMessages(command) => mailboxes::removal::remove(commit, &command),
        Kind::UndoRemoval(command) => mailboxes::removal::undo(commit, command),
        Kind::PurgeKept(command) => mailboxes::recovery::purge(commit, &command),
        Kind::ExpireKept(command) => mailboxes::recovery::expire(commit, &command),
        Kind::ClaimRecent(command) => mailboxes::mailbox::claim_recent(commit, &command),
        Kind::InitAccount(command) => accounts::account::init(commit, command),
        Kind::InitAccounts(command) => accounts::account::init_all(commit, command),
        Kind::IndexAliases(command) => directory::aliases::backfill(commit, &command),
        Kind::IndexTargets(command) => directory::targets::backfill::page(commit, &command),
        Kind::MarkImported(command) => directory::imported_aliases::mark(commit, &command),
        Kind::ChangeAlias(command) => directory::entries::change_alias(commit, command),
        Kind::SetDomainLimits(command) => directory::domain_limits::set(commit, command),
        Kind::RecordDomainUsage(command) => {
            directory::domain_limits::record_usage(commit, &command)
        }
        Kind::DropAccount(command) => accounts::account::drop(commit, &command),
        Kind::SetCredential(command) => accounts::account::set_credential(commit, command),
        Kind::SetWebLogins(command) => accounts::web_logins::set(commit, command),
        Kind::SetGrant(command) => directory::grants::set(commit, &command),
        Kind::AddAppPassword(command) => accounts::account::add_app_password(commit, command),
        Kind::RevokeAppPassword(command) => {
            accounts::account::revoke_app_password(commit, &command)
        }
        Kind::SetQuota(command) => accounts::account::set_quota(commit, &command),
        Kind::BackfillCatalog(command) => mailboxes::catalog::backfill(commit, &command),
        Kind::SetMetadata(command) => mailboxes::metadata::set(commit, &command),
        Kind::SetAcl(command) => mailboxes::acls::set(commit, &command),
        Kind::Delegated(command) => mailboxes::delegate::apply(commit, command),
        Kind::Sequenced(command) => batch::sequence::apply(commit, command),
        Kind::SetShareHints(command) => directory::share_links::set_hints(commit, &command),
        Kind::SetSendGrant(command) => directory::share_links::set_send_grant(commit, &command),
        Kind::ChangeScripts(command) => accounts::scripts::change(commit, command),
        Kind::OpenImport(command) => moves::import::open(commit, &command),
        Kind::ImportEmail(command) => moves::import::email(commit, command),
        Kind::ImportRows(command) => moves::import::rows(commit, command),
        Kind::FinishImport(command) => moves::import::finish(commit, &command),
        Kind::AbandonImport(command) => moves::import::abandon(commit, &command),
        Kind::CloseForMove(command) => moves::leave::close(commit, &command),
        Kind::LeaveAccount(command) => moves::leave::leave(commit, &command),
        Kind::ReopenAccount(command) => moves::leave::reopen(commit, &command),
        Kind::AddDomain(command) => directory::entries::add_domain(commit, &command),
        Kind::RemoveDomain(command) => directory::entries::remove_domain(commit, &command),
        Kind::CreateAccount(command) => directory::entries::create_account(commit, command),
        Kind::ActivateAccount(command) => directory::entries::activate_account(commit, &command),
        Kind::CloseAccount(command) => directory::entries::close_account(commit, &command),
        Kind::ForgetAccount(command) => directory::entries::forget_account(commit, &command),
        Kind::ChangeAccountStatus(command) => directory::account_status::change(commit, command),
        Kind::SetAccountStatus(command) => accounts::shard_status::set(commit, &command),
        Kind::SetAccountName(command) => directory::names::set_name(commit, &command),
        Kind::SetAccountKind(command) => directory::names::set_kind(commit, &command),
        Kind::SetSendingLimit(command) => directory::names::set_sending_limit(commit, &command),
        Kind::RenameAccount(command) => directory::names::rename_account(commit, &command),
        Kind::RenameDomain(command) => directory::domain_rename::rename(commit, &command),
        Kind::SetAlias(command) => directory::entries::set_alias(commit, command),
        Kind::PutGroup(command) => directory::groups::put(commit, &command).map(Answer::Group),
        Kind::RenameGroup(command) => directory::groups::rename(commit, command),
        Kind::SetRules(command) => directory::rules::set(commit, command),
        Kind::SetSplit(command) => directory::split::set(commit, command),
        Kind::SetDomainSending(command) => directory::domain_sending::set(commit, &command),
        Kind::SwitchAccounts(command) => directory::split::switch(commit, &command),
        Kind::SetOrganisation(command) => directory::organisations::set(commit, command),
        Kind::DeleteGroup(command) => directory::groups::remove(commit, &command),
        Kind::RemoveGroup(command) => directory::groups::removed::remove(commit, &command),
        Kind::RestoreGroup(command) => {
            directory::groups::removed::restore(commit, command).map(Answer::Group)
        }
        Kind::SetForward(command) => directory::forwards::set_forward(commit, command),
        Kind::SetDomainAlias(command) => directory::forwards::set_domain_alias(commit, command),
        Kind::RemoveAlias(command) => directory::entries::remove_alias(commit, &command),
        Kind::RecordQuota(command) => directory::entries::record_quota(commit, &command),
        Kind::AllocateNode(command) => directory::entries::allocate_node(commit, command),
        Kind::RecordNode(command) => directory::placement::record_node(commit, command),
        Kind::RecordReplicas(command) => directory::placement::record_replicas(commit, command),
        Kind::BeginMove(command) => directory::placement::begin_move(commit, &command),
        Kind::EndMove(command) => directory::placement::end_move(commit, command),
        Kind::BeginAccountMove(command) => moves::relocate::begin(commit, &command),
        Kind::SwitchAccount(command) => moves::relocate::switch(commit, &command),
        Kind::CallOffAccountMove(command) => moves::relocate::call_off(commit, &command),
        Kind::EndAccountMove(command) => moves::relocate::end(commit, &command),
        Kind::RecordBackup(command) => directory::entries::record_backup(commit, &command),
        Kind::BeginPack(command) => bodies::packs::begin(commit, command),
        Kind::CommitPack(command) => bodies::packs::commit(commit, &command),
        Kind::ForgetPacks(command) => bodies::packs::forget(commit, &command),
        Kind::PinPacks(command) => bodies::packs::pin(commit, command),
        Kind::AdoptPacks(_) => bodies::packs::adopt(commit),
        Kind::LostBody(command) => bodies::lost::change(commit, command),
        Kind::ClaimBucket(command) => backup::lineage::claim(commit, command),
        Kind::MarkHistory(command) => backup::lineage::mark(commit, &command),
        Kind::Checksum(_) => batch::level::mark(commit),
        Kind::RaiseLevel(command) => batch::level::raise(commit, &command),
        Kind::SetEpoch(command) => Ok(backup::epoch::set(commit, &command)),
        Kind::Jump(command) => backup::jump::step(commit, command),
        Kind::Archived(command) => backup::archived::archived(commit, &command),
        Kind::Closed(command) => batch::closed::set(commit, &command),
        Kind::AppendEvents(command) => queue::tracking::append(commit, command),
        Kind::AddSamples(command) => accounts::samples::add(commit, command),
        Kind::ForgetSamples(command) => accounts::samples::forget(commit, &command),
        Kind::RecordAct(command) => directory::audit::record(commit, &command),
        Kind::LinkExternal(command) => directory::external::link(commit, command),
        Kind::SetAdoption(command) => directory::external::set_adoption(commit, &command),
        Kind::PutRecord(command) => directory::records::put(commit, command),
        Kind::SetDisabled(command) if command.suspension => {
            match commit.space().shard().is_control() {
                true => directory::suspension::record(commit, &command),
                false => accounts::account::set_suspended(commit, &command),
            }
        }
        Kind::SetDisabled(command) => match commit.space().shard().is_control() {
            true => directory::entries::record_disabled(commit, &command),
            false => accounts::account::set_disabled(commit, &command),
        },
    }
}

#[cfg(test)]
pub use crate::checksum::rows as checksum;

#[cfg(test)]
mod tests;
