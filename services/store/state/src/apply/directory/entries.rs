//! The control group: domains, addresses, where accounts live, nodes.
//!
//! The states of an account, and what moves between them. Creating and removing spans two groups;
//! each step can be repeated, and a new leader of the control group goes on where the last one
//! stopped.
//!
//! | from     | to       | by                                                        |
//! |----------|----------|-----------------------------------------------------------|
//! | (none)   | CREATING | CreateAccount                                             |
//! | CREATING | ACTIVE   | ActivateAccount, after InitAccount on the account's shard |
//! | CREATING | REMOVING | CloseAccount                                              |
//! | ACTIVE   | REMOVING | CloseAccount                                              |
//! | REMOVING | (none)   | ForgetAccount, after DropAccount on the account's shard   |
//!
//! `account_status` has the removal that keeps an account's data.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AccountEntry, AccountState, ActivateAccountCommand, AddDomainCommand, AllocateNodeCommand,
    AllocatedNode, ChangeAliasCommand, CloseAccountCommand, CreateAccountCommand, Done,
    ForgetAccountCommand, NodeState, RecordBackupCommand, RecordKind, RefusalKind,
    RemoveAliasCommand, RemoveDomainCommand, SetAliasCommand, SetDisabledCommand, SetQuotaCommand,
};
use postino_store_db::Family;

use super::names::former;
use super::{domain_limits, imported_aliases, targets};
use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::directory::{self, AccountRow, AddressRow, ControlRow, DomainRow, NodeRow};
use crate::model::targets::Referrer;
use crate::model::{Rows, account_status, fixed, groups};

const IS_GROUP: &str = "the address is a group; remove that first";
const ALIAS_CHANGED: &str = "the alias was changed at the same time; try again";

impl Commit<'_> {
    pub(in crate::apply) fn domain(&self, domain: &str) -> Outcome<DomainRow> {
        let key = directory::domain(self.space(), domain);
        let row = self.rows.row(Family::Directory, key)?;
        row.ok_or_else(|| {
            let message = format!("the domain {domain} is not hosted here; add it first");
            refuse(RefusalKind::FailedPrecondition, message)
        })
    }

    /// Counts an address of a domain in or out.
    pub(super) fn count_address(
        &mut self,
        domain: &str,
        change: impl Fn(u64) -> u64,
    ) -> Outcome<()> {
        let mut row = self.domain(domain)?;
        if change(row.addresses) > row.addresses {
            self.check_not_renaming(domain)?;
        }
        row.addresses = change(row.addresses);
        let key = directory::domain(self.space(), domain);
        self.put(Family::Directory, key, &row);
        Ok(())
    }

    pub(in crate::apply) fn count_load(
        &mut self,
        shard: u32,
        change: impl Fn(u64) -> u64,
    ) -> Outcome<()> {
        let count = change(directory::find_load(&self.rows, self.space(), shard)?);
        let key = directory::load(self.space(), shard);
        self.rows
            .put(Family::Directory, key, fixed(&[&count.to_be_bytes()]));
        Ok(())
    }

    pub(in crate::apply) fn address(
        &self,
        domain: &str,
        local_part: &str,
    ) -> Outcome<Option<AddressRow>> {
        Ok(directory::find_address(
            &self.rows,
            self.space(),
            domain,
            local_part,
        )?)
    }

    pub(in crate::apply) fn control(&self) -> Outcome<ControlRow> {
        let key = directory::control(self.space());
        Ok(self.rows.row(Family::Directory, key)?.unwrap_or_default())
    }

    pub(in crate::apply) fn directory_account(&self, id: u64) -> Outcome<Option<AccountRow>> {
        Ok(directory::find_account(&self.rows, self.space(), id)?)
    }

    /// The account of an address, and its id.
    pub(in crate::apply) fn account_at(
        &self,
        domain: &str,
        local_part: &str,
    ) -> Outcome<(u64, AccountRow)> {
        let address = self.address(domain, local_part)?;
        let id = address.map_or(0, |address| address.account);
        let missing = || refuse(RefusalKind::NotFound, "there is no such account");
        let row = self.directory_account(id)?.ok_or_else(missing)?;
        Ok((id, row))
    }
}

pub(in crate::apply) fn add_domain(commit: &mut Commit<'_>, command: &AddDomainCommand) -> Outcome {
    let key = directory::domain(commit.space(), &command.domain);
    if commit.rows.get(Family::Directory, key)?.is_some() {
        return Err(refuse(RefusalKind::AlreadyExists, "the domain exists"));
    }
    let key = directory::domain(commit.space(), &command.domain);
    commit.put(Family::Directory, key, &DomainRow::default());
    super::account_status::start_domain(commit, &command.domain)?;
    super::acme::note_change(commit, &command.domain)?;
    Ok(Answer::Done(Done {}))
}

pub(in crate::apply) fn remove_domain(
    commit: &mut Commit<'_>,
    command: &RemoveDomainCommand,
) -> Outcome {
    commit.check_not_renaming(&command.domain)?;
    let key = directory::domain(commit.space(), &command.domain);
    let row: Option<DomainRow> = commit.rows.row(Family::Directory, key)?;
    match row {
        None => return Err(refuse(RefusalKind::NotFound, "there is no such domain")),
        Some(row) if row.addresses > 0 => {
            let message = "the domain has accounts or aliases; remove them first";
            return Err(refuse(RefusalKind::FailedPrecondition, message));
        }
        Some(row) if row.alias_domains > 0 => {
            let message = "the domain has domain aliases; remove them first";
            return Err(refuse(RefusalKind::FailedPrecondition, message));
        }
        Some(row) => super::forwards::release_target(commit, &command.domain, &row)?,
    }
    let key = directory::domain(commit.space(), &command.domain);
    commit.rows.delete(Family::Directory, key);
    super::grants::forget_domain(commit, &command.domain)?;
    domain_limits::forget(commit, &command.domain)?;
    super::organisations::leave(commit, &command.domain)?;
    super::rules::forget(commit, &command.domain)?;
    super::split::forget(commit, &command.domain)?;
    super::domain_sending::forget(commit, &command.domain)?;
    super::groups::removed::follow_domain(commit, &command.domain, None)?;
    imported_aliases::follow_domain(commit, &command.domain, None)?;
    super::acme::forget(commit, &command.domain)?;
    super::records::delete(commit, RecordKind::Dkim, &command.domain)?;
    super::records::delete(commit, RecordKind::Sieve, &command.domain)?;
    super::records::delete(commit, RecordKind::Retention, &command.domain)?;
    super::records::delete(commit, RecordKind::Ldap, &command.domain)?;
    super::records::delete(commit, RecordKind::Sso, &command.domain)?;
    let start = account_status::domain_start(commit.space(), &command.domain);
    commit.rows.delete(Family::Directory, start);
    Ok(Answer::Done(Done {}))
}

/// Gives an address a new account on the mail shard that has the fewest.
pub(in crate::apply) fn create_account(
    commit: &mut Commit<'_>,
    mut command: CreateAccountCommand,
) -> Outcome {
    if commit.domain(&command.domain)?.suspended {
        super::suspension::inherit(&mut command);
    }
    if let Some(taken) = commit.address(&command.domain, &command.local_part)? {
        return Err(address_taken(commit, &taken)?);
    }
    super::past_holders::before_claim(commit, (&command.domain, &command.local_part))?;
    domain_limits::admit(commit, &command.domain, 1)?;
    let quota_octets = domain_limits::quota(commit, &command.domain, command.quota_octets)?;
    targets::claim(commit, (&command.domain, &command.local_part))?;
    let shard = emptiest(commit, command.mail_shards)?;
    let mut control = commit.control()?;
    control.last_account = commit.in_epoch(control.last_account) + 1;
    if commit.extension.epoch != 0 {
        // A restore leaves this ahead of the clock, which then no longer tells new accounts apart.
        control.last_uid_validity = control.last_uid_validity.saturating_add(1);
    }
    let id = control.last_account;
    let space = commit.space();
    commit.put(Family::Directory, directory::control(space), &control);
    let address = AddressRow {
        account: id,
        address: command.address.clone(),
        ..AddressRow::default()
    };
    let row = AccountRow {
        address: command.address,
        domain: command.domain,
        local_part: command.local_part,
        shard,
        state: AccountState::Creating.into(),
        credential: command.credential,
        quota_octets,
        quota_messages: command.quota_messages,
        moving: None,
        disabled: false,
    };
    insert(commit, &address, &row)?;
    if let Some(profile) = command.profile {
        super::names::change_profile(commit, id, |it| *it = profile)?;
    }
    super::split::admit(commit, id, &row)?;
    targets::taken(commit, (&row.domain, &row.local_part))?;
    commit
        .rows
        .put(Family::Directory, directory::saga(space, id), fixed(&[]));
    Ok(entry(id, row))
}

/// Writes the rows of an account at a free address, and counts it.
pub(super) fn insert(
    commit: &mut Commit<'_>,
    address: &AddressRow,
    row: &AccountRow,
) -> Outcome<()> {
    former::drop_others(commit, &row.address, address.account)?;
    let space = commit.space();
    let key = directory::address(space, &row.domain, &row.local_part);
    commit.put(Family::Directory, key, address);
    let key = directory::account(space, address.account);
    commit.put(Family::Directory, key, row);
    commit.count_address(&row.domain, |count| count + 1)?;
    domain_limits::count(commit, &row.domain, |count| count + 1)?;
    commit.count_load(row.shard, |count| count + 1)
}

pub(in crate::apply) fn entry(id: u64, row: AccountRow) -> Answer {
    Answer::Account(AccountEntry {
        account: id,
        shard: row.shard,
        address: row.address,
        state: row.state,
        moving: row.moving,
        quota_octets: row.quota_octets,
        quota_messages: row.quota_messages,
        disabled: row.disabled,
        ..AccountEntry::default()
    })
}

fn address_taken(commit: &Commit<'_>, taken: &AddressRow) -> Outcome<crate::apply::Rejection> {
    let message = match taken.account {
        0 => "the address is an alias; remove that first",
        id if groups::find(&commit.rows, commit.space(), id)?.is_some() => IS_GROUP,
        id => match commit.directory_account(id)?.map(|row| row.state) {
            Some(state) if state == i32::from(AccountState::Removing) => {
                "the address's last account is still being removed; try again soon"
            }
            Some(state) if state == i32::from(AccountState::Creating) => {
                "the account is being created"
            }
            _ => "the account exists",
        },
    };
    Ok(refuse(RefusalKind::AlreadyExists, message))
}

fn emptiest(commit: &Commit<'_>, mail_shards: u32) -> Outcome<u32> {
    let mut best = None;
    for shard in 1..=mail_shards {
        let load = directory::find_load(&commit.rows, commit.space(), shard)?;
        if best.is_none_or(|(least, _)| load < least) {
            best = Some((load, shard));
        }
    }
    let best = best.map(|(_, shard)| shard);
    best.ok_or_else(|| refuse(RefusalKind::Invalid, "there is no mail shard"))
}

/// The account is on its shard: mail and logins may come.
pub(in crate::apply) fn activate_account(
    commit: &mut Commit<'_>,
    command: &ActivateAccountCommand,
) -> Outcome {
    let Some(mut row) = commit.directory_account(command.account)? else {
        return Err(refuse(RefusalKind::NotFound, "there is no such account"));
    };
    if row.state == i32::from(AccountState::Removing) {
        return Err(refuse(
            RefusalKind::FailedPrecondition,
            "the account is being removed",
        ));
    }
    // Done before; what is late must not take away what a move has written since.
    if row.state != i32::from(AccountState::Creating) {
        return Ok(entry(command.account, row));
    }
    row.state = AccountState::Active.into();
    row.credential = None;
    let space = commit.space();
    commit.put(
        Family::Directory,
        directory::account(space, command.account),
        &row,
    );
    commit
        .rows
        .delete(Family::Directory, directory::saga(space, command.account));
    Ok(entry(command.account, row))
}

/// Hides an account from mail and logins, so that it can be removed.
pub(in crate::apply) fn close_account(
    commit: &mut Commit<'_>,
    command: &CloseAccountCommand,
) -> Outcome {
    let (id, row) = commit.account_at(&command.domain, &command.local_part)?;
    close(commit, id, row)
}

/// Refuses an account that is moving or on legal hold.
pub(super) fn check_removable(commit: &Commit<'_>, id: u64, row: &AccountRow) -> Outcome<()> {
    if row.moving.is_some() {
        let why = "the account is moving to another shard: wait for the move to finish (postino account \
            moves)";
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    super::account_status::check_not_held(commit, id)
}

/// Begins to erase an account.
pub(super) fn close(commit: &mut Commit<'_>, id: u64, mut row: AccountRow) -> Outcome {
    check_removable(commit, id, &row)?;
    targets::holder_removed(commit, (&row.domain, &row.local_part), id)?;
    row.state = AccountState::Removing.into();
    row.credential = None;
    let space = commit.space();
    commit.put(Family::Directory, directory::account(space, id), &row);
    super::account_status::forget(commit, id)?;
    commit
        .rows
        .put(Family::Directory, directory::saga(space, id), fixed(&[]));
    Ok(entry(id, row))
}

/// The account is gone from its shard: its address is free.
pub(in crate::apply) fn forget_account(
    commit: &mut Commit<'_>,
    command: &ForgetAccountCommand,
) -> Outcome {
    let Some(row) = commit.directory_account(command.account)? else {
        return Ok(Answer::Done(Done {}));
    };
    if row.state != i32::from(AccountState::Removing) {
        return Err(refuse(
            RefusalKind::FailedPrecondition,
            "the account is not being removed",
        ));
    }
    delete(commit, command.account, &row, command.last_uid_validity)?;
    Ok(Answer::Done(Done {}))
}

/// Deletes an account's rows and grant, which frees its address.
pub(in crate::apply) fn delete(
    commit: &mut Commit<'_>,
    id: u64,
    row: &AccountRow,
    last_uid_validity: u32,
) -> Outcome<()> {
    let space = commit.space();
    if last_uid_validity > 0 {
        let mut control = commit.control()?;
        control.last_uid_validity = control.last_uid_validity.max(last_uid_validity);
        commit.put(Family::Directory, directory::control(space), &control);
    }
    let key = directory::address(space, &row.domain, &row.local_part);
    commit.rows.delete(Family::Directory, key);
    commit
        .rows
        .delete(Family::Directory, directory::account(space, id));
    commit
        .rows
        .delete(Family::Directory, directory::saga(space, id));
    super::grants::forget_account(commit, id)?;
    super::past_holders::note(commit, (&row.domain, &row.local_part), id)?;
    commit.count_address(&row.domain, |count| count.saturating_sub(1))?;
    domain_limits::count(commit, &row.domain, |count| count.saturating_sub(1))?;
    commit.count_load(row.shard, |count| count.saturating_sub(1))
}

/// Records what an account may store: whoever looks it up knows whether its shard has to be asked.
pub(in crate::apply) fn record_quota(
    commit: &mut Commit<'_>,
    command: &SetQuotaCommand,
) -> Outcome {
    let Some(row) = commit.directory_account(command.account)? else {
        return Err(refuse(RefusalKind::NotFound, "there is no such account"));
    };
    let row = AccountRow {
        quota_octets: command.octets,
        quota_messages: command.messages,
        ..row
    };
    let key = directory::account(commit.space(), command.account);
    commit.put(Family::Directory, key, &row);
    Ok(Answer::Done(Done {}))
}

/// Notes for listings whether an account is disabled.
pub(in crate::apply) fn record_disabled(
    commit: &mut Commit<'_>,
    command: &SetDisabledCommand,
) -> Outcome {
    let Some(mut row) = commit.directory_account(command.account)? else {
        return Err(refuse(RefusalKind::NotFound, "there is no such account"));
    };
    row.disabled = command.disabled;
    super::names::change_profile(commit, command.account, |profile| {
        profile.disabled_by_source = command.disabled && command.by_source;
    })?;
    let key = directory::account(commit.space(), command.account);
    commit.put(Family::Directory, key, &row);
    Ok(Answer::Done(Done {}))
}

/// Adds an alias, or changes where one leads.
pub(in crate::apply) fn set_alias(commit: &mut Commit<'_>, command: SetAliasCommand) -> Outcome {
    let name = (command.domain.as_str(), command.local_part.as_str());
    targets::claim(commit, name)?;
    if command.if_targets.is_empty() {
        targets::stored::forget_gone(commit, &Referrer::alias(name), |_| true)?;
        imported_aliases::unmark(commit, name)?;
    }
    put_alias(commit, command)
}

/// Changes an alias that has gone targets.
pub(in crate::apply) fn change_alias(
    commit: &mut Commit<'_>,
    command: ChangeAliasCommand,
) -> Outcome {
    let name = (command.domain.as_str(), command.local_part.as_str());
    let old = commit.address(name.0, name.1)?;
    let Some(old) = old.filter(|old| old.targets == command.if_targets) else {
        return Err(refuse(RefusalKind::FailedPrecondition, ALIAS_CHANGED));
    };
    let is_named = |gone: &str| {
        command
            .forget
            .iter()
            .any(|it| it.eq_ignore_ascii_case(gone))
    };
    targets::stored::forget_gone(commit, &Referrer::alias(name), is_named)?;
    let alias = SetAliasCommand {
        domain: command.domain,
        local_part: command.local_part,
        address: old.address,
        targets: command.targets,
        ..SetAliasCommand::default()
    };
    put_alias(commit, alias)
}

/// Writes an alias, and keeps its gone targets and its mark.
pub(super) fn put_alias(commit: &mut Commit<'_>, command: SetAliasCommand) -> Outcome {
    commit.domain(&command.domain)?;
    let old = commit.address(&command.domain, &command.local_part)?;
    let name = (command.domain.as_str(), command.local_part.as_str());
    let expected = &command.if_targets;
    if !expected.is_empty() && old.as_ref().is_none_or(|old| old.targets != *expected) {
        return Err(refuse(RefusalKind::FailedPrecondition, ALIAS_CHANGED));
    }
    let before = targets::alias_holder(commit, name)?;
    let imported = old.as_ref().is_some_and(|old| old.imported);
    match old {
        Some(taken) if taken.account != 0 => {
            let message = match groups::find(&commit.rows, commit.space(), taken.account)? {
                Some(_) => IS_GROUP,
                None => "the address is an account; remove that first",
            };
            return Err(refuse(RefusalKind::AlreadyExists, message));
        }
        Some(old) => super::aliases::unindex(commit, name, &old.targets),
        None => commit.count_address(&command.domain, |count| count + 1)?,
    }
    let owner = former::take_owner(commit, name)?;
    super::aliases::index(commit, name, &command.targets, &command.address);
    let row = AddressRow {
        account: 0,
        targets: command.targets,
        forward: None,
        address: command.address,
        imported,
    };
    let key = directory::address(commit.space(), &command.domain, &command.local_part);
    commit.put(Family::Directory, key, &row);
    if let Some(owner) = owner {
        targets::former_released(commit, name, owner)?;
    } else if let Some(before) = before {
        targets::alias_changed(commit, name, before)?;
    }
    targets::taken(commit, name)?;
    Ok(Answer::Done(Done {}))
}

/// Removes an alias, and starts or ends the deferral of its mail.
pub(in crate::apply) fn remove_alias(
    commit: &mut Commit<'_>,
    command: &RemoveAliasCommand,
) -> Outcome {
    let name = (command.domain.as_str(), command.local_part.as_str());
    match commit.address(name.0, name.1)? {
        Some(row) if command.only_imported && row.account == 0 && !row.imported => {
            let why = "no import has made the alias; postino alias remove removes it";
            return Err(refuse(RefusalKind::FailedPrecondition, why));
        }
        None if command.defer_ms == 0 && imported_aliases::is_deferred(commit, name)? => {}
        _ => delete_alias(commit, name)?,
    }
    match command.defer_ms {
        0 => imported_aliases::end_deferral(commit, name)?,
        ttl_ms => imported_aliases::defer(commit, name, ttl_ms)?,
    }
    Ok(Answer::Done(Done {}))
}

/// Deletes the alias at a domain and a folded local part, and sets aside the targets that lead to it.
pub(super) fn delete_alias(commit: &mut Commit<'_>, name: (&str, &str)) -> Outcome<()> {
    let address = commit.address(name.0, name.1)?;
    let Some(alias) = address.filter(|address| address.account == 0) else {
        return Err(refuse(RefusalKind::NotFound, "there is no such alias"));
    };
    let owner = former::take_owner(commit, name)?;
    if let Some(owner) = owner {
        targets::former_released(commit, name, owner)?;
    }
    targets::alias_removed(commit, name, &alias, owner.is_some())?;
    super::aliases::unindex(commit, name, &alias.targets);
    let key = directory::address(commit.space(), name.0, name.1);
    commit.rows.delete(Family::Directory, key);
    commit.count_address(name.0, |count| count.saturating_sub(1))
}

/// Gives a node its id: from the log's index, higher than any before, so never used again.
pub(in crate::apply) fn allocate_node(
    commit: &mut Commit<'_>,
    command: AllocateNodeCommand,
) -> Outcome {
    let mut control = commit.control()?;
    // The first node of a cluster is 1 and never asks.
    let id = commit.index.max(control.last_node + 1).max(2);
    control.last_node = id;
    let space = commit.space();
    commit.put(Family::Directory, directory::control(space), &control);
    for (before, mut row) in directory::all_nodes(&commit.rows, space)? {
        if row.endpoint == command.endpoint && row.is_replaceable() {
            row.replaced_by = id;
            commit.put(Family::Directory, directory::node(space, before), &row);
        }
    }
    let row = NodeRow {
        endpoint: command.endpoint,
        state: NodeState::Joining.into(),
        ..NodeRow::default()
    };
    commit.put(Family::Directory, directory::node(space, id), &row);
    Ok(Answer::Node(AllocatedNode { node: id }))
}

/// Keeps the time of the latest backup: an earlier one may be completed later. None is of the future, or no
/// later one would ever be missed.
pub(in crate::apply) fn record_backup(
    commit: &mut Commit<'_>,
    command: &RecordBackupCommand,
) -> Outcome {
    let mut control = commit.control()?;
    let latest = control.backup_ms.max(command.taken_ms);
    control.backup_ms = latest.min(commit.stamp_ms());
    let key = directory::control(commit.space());
    commit.put(Family::Directory, key, &control);
    Ok(Answer::Done(Done {}))
}
