//! One row for each command:
//!
//! ```text
//! Variant: account, urgency, level => effect;
//! ```
//!
//! `it` is the command's message. The functions of the parent module explain the columns.

use postino_proto::store::v1::application_command::Change as ApplicationChange;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::lost_body_command::Step as LostStep;
use postino_proto::store::v1::merge_command::Subject;
use postino_proto::store::v1::{ControlAction, RecordKind};

use super::Urgency::{self, Normal, Urgent};
use super::conditions::*;
use crate::apply::batch::commit::{Commit, Outcome};
use crate::apply::{
    accounts, backup, batch, bodies, directory, mailboxes, merge, moves, queue, reap,
};
use crate::levels::*;
use crate::model::layout;

/// Makes one exhaustive match of each column, so a missing row or column does not compile.
macro_rules! commands {
    (
        |$commit:ident, $it:ident|
        $($name:ident: $account:expr, $urgency:expr, $level:expr => $effect:expr;)*
    ) => {
        #[expect(unused_variables, reason = "not every row reads its message")]
        pub(super) fn account(kind: &Kind) -> Option<u64> {
            match kind { $(Kind::$name($it) => $account,)* }
        }

        #[expect(unused_variables, reason = "not every row reads its message")]
        pub(super) fn urgency(kind: &Kind) -> Urgency {
            match kind { $(Kind::$name($it) => $urgency,)* }
        }

        #[expect(unused_variables, reason = "not every row reads its message")]
        pub(super) fn level(kind: &Kind) -> u32 {
            match kind { $(Kind::$name($it) => $level,)* }
        }

        #[expect(unused_variables, reason = "not every row reads its message")]
        pub(in crate::apply) fn dispatch($commit: &mut Commit<'_>, kind: Kind) -> Outcome {
            match kind { $(Kind::$name($it) => $effect,)* }
        }
    };
}

fn urgent_if(condition: bool) -> Urgency {
    if condition { Urgent } else { Normal }
}

commands! {
    |commit, it|

    // The queue
    Application: None, urgent_if(!matches!(it.change, Some(ApplicationChange::Unsent(_)))), {
            let is_addition = matches!(it.change, Some(ApplicationChange::Added(_)));
            let is_purge = matches!(it.change, Some(ApplicationChange::Purge(_)));
            highest(
                APPLICATIONS,
                &[(is_addition, APPLICATION_EVENTS), (is_purge, PURGED_SENT)],
            )
        }
        => queue::applications::change(commit, it);
    ControlRecipients: None, Urgent, {
            let is_retry = it.action() == ControlAction::Retry;
            highest(QUEUE_CONTROL, &[(is_retry, SELECTED_RETRIES)])
        }
        => queue::control::recipients(commit, &it);
    SetSuspension: None, Urgent, {
            // An older leader would ignore the rule, and the mail would leave.
            let is_name = !matches!(it.sender.as_str(), "" | "<>") && !it.sender.contains('@');
            highest(QUEUE_CONTROL, &[(is_name, CUSTOMERS)])
        }
        => queue::control::set_suspension(commit, it);
    AcquireLease: None, Urgent, LOWEST => queue::lease::acquire(commit, it);
    ReleaseLease: None, Urgent, LOWEST => queue::lease::release(commit, &it);
    Quarantine: None, Urgent, QUARANTINE => queue::quarantine::change(commit, &it);
    RemoveLetters: None, Urgent, REMOVED_LETTERS => queue::remove::remove_letters(commit, &it);
    EndSchedule: None, Urgent, SCHEDULES => queue::schedule::end(commit, &it);
    Settle: None, Urgent,
        highest(LOWEST, &[(quarantines(it), QUARANTINE), (has_splices(it), SPLICES)])
        => queue::settle::settle(commit, it);
    Accept: only_account(&it.local).filter(|_| it.recipients == 1), Normal, highest(LOWEST, &[
            (it.release_ms > 0, SCHEDULES),
            (has_edits(&it.local), SIEVE_ADDITIONS),
            (!it.quarantined.is_empty(), QUARANTINE),
            (!it.application.is_empty(), APPLICATIONS),
        ])
        => queue::spool::accept(commit, it);
    ResolveAccept: None, Urgent, LOWEST => queue::spool::resolve_accept(commit, &it);
    Retry: None, Urgent, LOWEST => queue::spool::retry(commit, &it);
    AppendEvents: None, urgent_if(it.mail.is_none() && it.refusals.is_none()), highest(TRACKING, &[
            (it.floor > 0, SPREAD_TRACKING),
            (it.pending_to.is_some(), PENDING_EVENTS),
            (!it.index_secret.is_empty(), TERM_INDEX),
        ])
        => queue::tracking::append(commit, it);

    // Mailboxes and their messages
    SetAcl: Some(it.account), Urgent, ORGANISATIONS => mailboxes::acls::set(commit, &it);
    Append: Some(it.account), Normal, LOWEST => mailboxes::append::append(commit, it);
    AppendAll: Some(it.account), Normal, ATOMIC_APPENDS
        => mailboxes::append_all::append_all(commit, it);
    BackfillCatalog: None, Normal, CATALOG => mailboxes::catalog::backfill(commit, &it);
    Transfer: Some(it.account), Urgent, LOWEST => mailboxes::copy::transfer(commit, &it);
    Delegated: Some(it.account), urgent_if(it.urgent), ORGANISATIONS
        => mailboxes::delegate::apply(commit, it);
    Deliver: only_account(&it.targets), Normal,
        highest(LOWEST, &[(has_edits(&it.targets), SIEVE_ADDITIONS)])
        => mailboxes::deliver::deliver(commit, it);
    UpdateEmails: Some(it.account), Urgent, CATALOG => mailboxes::emails::update(commit, &it);
    Expunge: Some(it.account), Urgent, LOWEST => mailboxes::expunge::expunge(commit, &it);
    StoreFlags: Some(it.account), Urgent, LOWEST => mailboxes::flags::store(commit, &it);
    RememberImported: Some(it.account), Normal, IMPORTED_KEYS
        => mailboxes::imported::remember(commit, &it);
    CreateMailbox: Some(it.account), Normal,
        highest(name_level(&it.name), &[(it.unshared, UNSHARED_MAILBOXES)])
        => mailboxes::mailbox::create(commit, &it);
    DeleteMailbox: Some(it.account), Urgent, name_level(&it.name)
        => mailboxes::mailbox::delete(commit, &it);
    RenameMailbox: Some(it.account), Urgent, name_level(&it.from).max(name_level(&it.to))
        => mailboxes::mailbox::rename(commit, &it);
    Subscribe: Some(it.account), Urgent, name_level(&it.name)
        => mailboxes::mailbox::subscribe(commit, &it);
    ClaimRecent: Some(it.account), Urgent, highest(LOWEST, &[(it.below > 0, PARTIAL_CLAIMS)])
        => mailboxes::mailbox::claim_recent(commit, &it);
    EditMailbox: Some(it.account),
        urgent_if(it.edit.as_ref().is_some_and(|edit| edit.mailbox != 0)), CATALOG
        => mailboxes::mailbox_edit::edit(commit, &it);
    SetMetadata: Some(it.account), Normal, METADATA => mailboxes::metadata::set(commit, &it);
    PurgeKept: None, Urgent, RECOVERY => mailboxes::recovery::purge(commit, &it);
    ExpireKept: None, Urgent, RECOVERY => mailboxes::recovery::expire(commit, &it);
    RemoveMessages: None, Urgent, QUARANTINE => mailboxes::removal::remove(commit, &it);
    UndoRemoval: None, Normal, QUARANTINE => mailboxes::removal::undo(commit, it);
    RestoreKept: Some(it.account), Normal, RECOVERY => mailboxes::restore::restore(commit, &it);
    SnoozeEmails: Some(it.account), Urgent, SNOOZE_AND_PUSH
        => mailboxes::snooze::snooze(commit, &it);
    WakeEmails: None, Urgent, SNOOZE_AND_PUSH => mailboxes::snooze::wake(commit, it);
    AppendImported: it.append.as_ref().map(|append| append.account), Normal, {
            let is_kept = it.origin.as_ref().is_some_and(|it| it.kept.is_some());
            highest(IMPORTS, &[(is_kept, RESTORED_HELD_MAIL)])
        }
        => mailboxes::source_uids::append_imported(commit, it);
    ImportMailbox: Some(it.account), Normal, IMPORTS
        => mailboxes::source_uids::import_mailbox(commit, &it);

    // Accounts
    InitAccount: None, Normal, highest(credential_level(it.credential.as_ref()), &[
            (it.uid_validity_floor > 0, UID_VALIDITY_FLOORS),
        ])
        => accounts::account::init(commit, it);
    InitAccounts: None, Normal, LARGE_DIRECTORY => accounts::account::init_all(commit, it);
    DropAccount: None, Urgent, LOWEST => accounts::account::drop(commit, &it);
    SetCredential: None, Urgent, highest(credential_level(it.credential.as_ref()), &[
            (it.rehash, IMPORTED_HASHES),
            (it.credential.iter().any(has_proof), LARGE_DIRECTORY),
        ])
        => accounts::account::set_credential(commit, it);
    AddAppPassword: None, Urgent, {
            let is_shared = it.password.iter().any(|password| password.shared);
            highest(APP_PASSWORDS, &[(is_shared, SHARED_LOGINS)])
        }
        => accounts::account::add_app_password(commit, it);
    RevokeAppPassword: None, Urgent, APP_PASSWORDS
        => accounts::account::revoke_app_password(commit, &it);
    SetQuota: None, Urgent, QUOTAS => accounts::account::set_quota(commit, &it);
    WriteBlob: Some(it.account), urgent_if(it.chunk.is_none()),
        highest(DOCUMENTS, &[(it.discard != 0, ABORTED_UPLOADS)])
        => accounts::blobs::write(commit, it);
    ChangeCollections: Some(it.account), urgent_if(only_deletes(it)), {
            let is_of_removed = it.scheduling.iter().any(|message| message.of_removed);
            highest(CALENDARS, &[(is_of_removed, DEPARTURES)])
        }
        => accounts::collections::change(commit, it);
    WriteDocuments: Some(it.account), urgent_if(it.writes.iter().all(|it| it.value.is_empty())),
        highest(DOCUMENTS, &[
            (has_last_login(it), LAST_LOGINS),
            (it.writes.iter().any(is_quota_warning), QUOTA_WARNINGS),
            (it.writes.iter().any(|write| is_newer_document(write.kind)), SNOOZE_AND_PUSH),
            (it.writes.iter().any(is_reminder_plan), REMINDERS),
            (it.writes.iter().any(is_application), APPLICATIONS),
        ])
        => accounts::documents::write(commit, it);
    AddSamples: None, Normal, highest(SPAM, &[(has_newer_samples(it), SPAM_REPORTS)])
        => accounts::samples::add(commit, it);
    ForgetSamples: None, Urgent, SPAM => accounts::samples::forget(commit, &it);
    ChangeScripts: Some(it.account), Normal, SIEVE => accounts::scripts::change(commit, it);
    ChangeSenders: Some(it.account), urgent_if(it.correspondents.is_empty()),
        highest(SPAM, &[(it.tag_spam.is_some(), SPAM_REPORTS)])
        => accounts::senders::change(commit, it);
    SetAccountStatus: None, Urgent, RECOVERY => accounts::shard_status::set(commit, &it);
    SetWebLogins: None, Urgent, highest(WEB_LOGINS, &[
            (has_sso_token(it), ORGANISATIONS),
            (has_send_key(it), APPLICATIONS),
            (has_lasting_key(it), APPLICATION_EVENTS),
        ])
        => accounts::web_logins::set(commit, it);

    // The directory
    ChangeAccountStatus: None, Urgent, RECOVERY => directory::account_status::change(commit, it);
    IndexAliases: None, Normal, LARGE_DIRECTORY => directory::aliases::backfill(commit, &it);
    RecordAct: None, Urgent, highest(AUDIT, &[(it.bulk, BULK_AUDIT)])
        => directory::audit::record(commit, &it);
    SetDomainLimits: None, Urgent, DOMAIN_LIMITS => directory::domain_limits::set(commit, it);
    RecordDomainUsage: None, Urgent, DOMAIN_LIMITS
        => directory::domain_limits::record_usage(commit, &it);
    RenameDomain: None, Normal, ORGANISATIONS => directory::domain_rename::rename(commit, &it);
    SetDomainSending: None, Normal, DOMAIN_SENDING => directory::domain_sending::set(commit, &it);
    ChangeAlias: None, Normal, FOLLOWING_TARGETS => directory::entries::change_alias(commit, it);
    AddDomain: None, Normal, LOWEST => directory::entries::add_domain(commit, &it);
    RemoveDomain: None, Urgent, LOWEST => directory::entries::remove_domain(commit, &it);
    CreateAccount: None, Normal,
        highest(credential_level(it.credential.as_ref()), &[(it.profile.is_some(), ORGANISATIONS)])
        => directory::entries::create_account(commit, it);
    ActivateAccount: None, Urgent, LOWEST => directory::entries::activate_account(commit, &it);
    CloseAccount: None, Urgent, LOWEST => directory::entries::close_account(commit, &it);
    ForgetAccount: None, Urgent, highest(LOWEST, &[(it.last_uid_validity > 0, UID_VALIDITY_FLOORS)])
        => directory::entries::forget_account(commit, &it);
    SetAlias: None, Normal, highest(LOWEST, &[(!it.if_targets.is_empty(), ALIAS_MEMBERS)])
        => directory::entries::set_alias(commit, it);
    RemoveAlias: None, Urgent,
        highest(LOWEST, &[(it.defer_ms != 0 || it.only_imported, IMPORTED_ALIASES)])
        => directory::entries::remove_alias(commit, &it);
    RecordQuota: None, Urgent, QUOTAS => directory::entries::record_quota(commit, &it);
    AllocateNode: None, Urgent, LOWEST => directory::entries::allocate_node(commit, it);
    RecordBackup: None, Urgent, BACKUP_RECORDS => directory::entries::record_backup(commit, &it);
    LinkExternal: None, Urgent, {
            let has_stamp = it.link.iter().any(|link| !link.password_stamp.is_empty());
            highest(ORGANISATIONS, &[(has_stamp, ADOPTIONS)])
        }
        => directory::external::link(commit, it);
    SetAdoption: None, Urgent, ADOPTIONS => directory::external::set_adoption(commit, &it);
    SetForward: None, Normal, FORWARDS => directory::forwards::set_forward(commit, it);
    SetDomainAlias: None, Normal, FORWARDS => directory::forwards::set_domain_alias(commit, it);
    // An older store would take a limited grant for a full one.
    SetGrant: None, Urgent,
        highest(WEB_LOGINS, &[(it.grant.iter().any(|grant| grant.role != 0), HELP_DESK)])
        => directory::grants::set(commit, &it);
    PutGroup: None, urgent_if(it.group != 0 && it.add.is_empty()),
        highest(ORGANISATIONS, &[(it.senders_from_source, SOURCE_GROUPS)])
        => directory::groups::put(commit, &it).map(Answer::Group);
    RenameGroup: None, Normal, GROUP_RENAMES => directory::groups::rename(commit, it);
    DeleteGroup: None, Urgent, ORGANISATIONS => directory::groups::remove(commit, &it);
    RemoveGroup: None, Urgent, SOURCE_GROUPS => directory::groups::removed::remove(commit, &it);
    RestoreGroup: None, Normal, SOURCE_GROUPS
        => directory::groups::removed::restore(commit, it).map(Answer::Group);
    MarkImported: None, Normal, IMPORTED_ALIASES => directory::imported_aliases::mark(commit, &it);
    SetAccountName: None, Normal, ORGANISATIONS => directory::names::set_name(commit, &it);
    SetAccountKind: None, Normal, DEPARTURES => directory::names::set_kind(commit, &it);
    SetSendingLimit: None, Normal, SENDING_LIMITS
        => directory::names::set_sending_limit(commit, &it);
    RenameAccount: None, Normal, ORGANISATIONS => directory::names::rename_account(commit, &it);
    SetOrganisation: None, Normal, DOMAIN_SETS => directory::organisations::set(commit, it);
    RecordNode: None, Urgent, LOWEST => directory::placement::record_node(commit, it);
    RecordReplicas: None, Urgent, LOWEST => directory::placement::record_replicas(commit, it);
    BeginMove: None, Urgent, LOWEST => directory::placement::begin_move(commit, &it);
    EndMove: None, Urgent, LOWEST => directory::placement::end_move(commit, it);
    PutRecord: None, urgent_if(it.value.is_empty()), highest(RECORDS, &[
            (layout::is_shard_count(it), GROWTH),
            (it.kind() == RecordKind::Retention, RECOVERY),
            (it.kind() == RecordKind::Secured, SECURING),
            (it.kind() == RecordKind::Binds, FAILED_BINDS),
        ])
        => directory::records::put(commit, it);
    SetRules: None, Normal, {
            let mut rules = it.list.iter().flat_map(|list| &list.rules);
            highest(
                RULE_LISTS,
                &[(rules.any(|rule| rule.rewrites()), REWRITING_RULES)],
            )
        }
        => directory::rules::set(commit, it);
    SetShareHints: None, Urgent, highest(ORGANISATIONS, &[(!it.across.is_empty(), DOMAIN_SETS)])
        => directory::share_links::set_hints(commit, &it);
    SetSendGrant: None, Urgent, highest(ORGANISATIONS, &[(it.across, DOMAIN_SETS)])
        => directory::share_links::set_send_grant(commit, &it);
    SetSplit: None, Normal, SPLIT_DELIVERY => directory::split::set(commit, it);
    SwitchAccounts: None, Normal, SPLIT_DELIVERY => directory::split::switch(commit, &it);
    SetDisabled: None, Urgent, highest(DISABLED_ACCOUNTS, &[(it.suspension, SUSPENDED_DOMAINS)])
        => match (it.suspension, commit.space().shard().is_control()) {
            (true, true) => directory::suspension::record(commit, &it),
            (true, false) => accounts::account::set_suspended(commit, &it),
            (false, true) => directory::entries::record_disabled(commit, &it),
            (false, false) => accounts::account::set_disabled(commit, &it),
        };
    IndexTargets: None, Normal, FOLLOWING_TARGETS
        => directory::targets::backfill::page(commit, &it);

    // Account moves
    OpenImport: None, Normal, ACCOUNT_MOVES => moves::import::open(commit, &it);
    ImportEmail: None, Normal, ACCOUNT_MOVES => moves::import::email(commit, it);
    ImportRows: None, Normal, rows_level(it) => moves::import::rows(commit, it);
    FinishImport: None, Urgent, ACCOUNT_MOVES => moves::import::finish(commit, &it);
    AbandonImport: None, Urgent, ACCOUNT_MOVES => moves::import::abandon(commit, &it);
    CloseForMove: None, Urgent, highest(ACCOUNT_MOVES, &[(it.for_good, EARLY_REOPENING)])
        => moves::leave::close(commit, &it);
    LeaveAccount: None, Urgent, highest(ACCOUNT_MOVES, &[(it.keeps || it.releases, KEPT_MOVES)])
        => moves::leave::leave(commit, &it);
    ReopenAccount: None, Urgent, highest(ACCOUNT_MOVES, &[(it.unless_for_good, EARLY_REOPENING)])
        => moves::leave::reopen(commit, &it);
    BeginAccountMove: None, Normal, ACCOUNT_MOVES => moves::relocate::begin(commit, &it);
    SwitchAccount: None, Urgent, ACCOUNT_MOVES => moves::relocate::switch(commit, &it);
    CallOffAccountMove: None, Urgent, ACCOUNT_MOVES => moves::relocate::call_off(commit, &it);
    EndAccountMove: None, Urgent, ACCOUNT_MOVES => moves::relocate::end(commit, &it);

    // Bodies
    LostBody: None, urgent_if(matches!(it.step, Some(LostStep::Discard(_)))), LOST_BODIES
        => bodies::lost::change(commit, it);
    BeginPack: None, Urgent, PACKS => bodies::packs::begin(commit, it);
    CommitPack: None, Urgent, PACKS => bodies::packs::commit(commit, &it);
    ForgetPacks: None, Urgent, PACKS => bodies::packs::forget(commit, &it);
    PinPacks: None, Urgent, PACKS => bodies::packs::pin(commit, it);
    AdoptPacks: None, Urgent, PACKS => bodies::packs::adopt(commit);
    UploadChunk: None, Normal, LOWEST => bodies::upload::chunk(commit, &it);

    // Backups and restores
    Archived: None, Urgent, ARCHIVE => backup::archived::archived(commit, &it);
    SetEpoch: None, Urgent, RESTORES => Ok(backup::epoch::set(commit, &it));
    Hold: None, Urgent, BACKUPS => backup::hold::hold(commit, it);
    EndHold: None, Urgent, BACKUPS => backup::hold::end(commit, &it);
    ReleaseRemote: None, Urgent, BACKUPS => backup::hold::release_remote(commit);
    Jump: None, Urgent, highest(JUMPS, &[(it.cold_start.is_some(), COLD_STARTS)])
        => backup::jump::step(commit, it);
    ClaimBucket: None, Urgent, RESTORES => backup::lineage::claim(commit, it);
    MarkHistory: None, Urgent, RESTORES => backup::lineage::mark(commit, &it);
    Merge: None, Normal, {
            let has_outcomes = matches!(it.subject, Some(Subject::Outcomes(_)));
            let is_forgotten = matches!(&it.subject, Some(Subject::Emails(of))
                if of.emails.iter().any(|it| !it.queue_id.is_empty() && it.recipients.is_empty()));
            let conditions = [
                (has_outcomes, MERGED_OUTCOMES),
                (is_forgotten, FORGOTTEN_DELIVERIES),
            ];
            highest(ARCHIVE, &conditions)
        }
        => merge::merge(commit, it);

    // The shard as a whole
    Closed: None, Urgent, ARCHIVE => batch::closed::set(commit, &it);
    Checksum: None, Urgent, highest(MARKS, &[(it.bodies_upto > 0, PARTIAL_MARKS)])
        => batch::level::mark(commit);
    RaiseLevel: None, Urgent, MARKS => batch::level::raise(commit, &it);
    Reap: None, Urgent, LOWEST => reap::reap(commit, &it);
    Sequenced: Some(it.account), urgent_if(it.urgent), SEQUENCES
        => batch::sequence::apply(commit, it);
}
