//! Legal holds and restorable removals. The control group decides each change and marks it as pending.
//! Its leader sends `SetAccountStatus` or `DropAccount` to the account's shard, and then proposes FINISH.
//!
//! | from              | to        | by      | the directory's entry |
//! |-------------------|-----------|---------|-----------------------|
//! | in use, RESTORING | REMOVING  | REMOVE  | REMOVING              |
//! | REMOVING          | REMOVED   | FINISH  | none                  |
//! | REMOVED           | RESTORING | RESTORE | CREATING              |
//! | RESTORING         | in use    | FINISH  | ACTIVE                |
//! | REMOVED           | PURGING   | PURGE   | none                  |
//! | PURGING           | erased    | FINISH  | none                  |
//!
//! Only an account in use can be held, and a held account cannot be removed.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AccountHold, AccountProfile, AccountRemoval, AccountState, AccountStatus,
    ActivateAccountCommand, Adoption, ChangeAccountStatusCommand, DomainRename, Done, RefusalKind,
    RemovalStage, StatusChange,
};
use postino_store_db::{Family, Key};

use super::domain_rename::renamed;
use super::{domain_limits, entries, names, targets};
use crate::apply::batch::commit::{Commit, Outcome, Rejection, refuse};
use crate::model::directory::{self, AccountRow, AddressRow};
use crate::model::targets::Referrer;
use crate::model::{self, account_status as rows, encode, fixed, grants};

pub(in crate::apply) fn change(
    commit: &mut Commit<'_>,
    command: ChangeAccountStatusCommand,
) -> Outcome {
    let id = command.account;
    let status = rows::find(&commit.rows, commit.space(), id)?;
    match command.change() {
        StatusChange::Hold => set_hold(commit, id, status, Some(command.reason))?,
        StatusChange::Lift => set_hold(commit, id, status, None)?,
        StatusChange::Remove => remove(commit, id, status)?,
        StatusChange::Restore => restore(commit, id, status)?,
        StatusChange::Purge => purge(commit, id, status, command.version)?,
        StatusChange::Finish => finish(commit, status, &command)?,
        StatusChange::Unspecified => return Err(refuse(RefusalKind::Invalid, "no change")),
    }
    Ok(Answer::Done(Done {}))
}

fn stage(status: &AccountStatus) -> Option<RemovalStage> {
    status.removal.as_ref().map(AccountRemoval::stage)
}

pub(super) fn entry(commit: &Commit<'_>, id: u64) -> Outcome<AccountRow> {
    let missing = || refuse(RefusalKind::NotFound, "there is no such account");
    commit.directory_account(id)?.ok_or_else(missing)
}

fn not_removed() -> Rejection {
    refuse(RefusalKind::NotFound, "there is no such removed account")
}

/// Stores a change that the account's shard still needs.
pub(in crate::apply) fn begin(
    commit: &mut Commit<'_>,
    id: u64,
    mut status: AccountStatus,
) -> Outcome<()> {
    let space = commit.space();
    let floor = model::names::profile(&commit.rows, space, id)?.status_version;
    // The account's shard may have a version from a time that shard 0 has lost.
    let resumed_ms = commit.extension.resumed_ms();
    status.version = status.version.max(floor).max(resumed_ms) + 1;
    commit.put(Family::Directory, rows::key(space, id), &status);
    let pending = rows::pending(space, id);
    commit.rows.put(Family::Directory, pending, fixed(&[]));
    Ok(())
}

fn set_hold(
    commit: &mut Commit<'_>,
    id: u64,
    mut status: AccountStatus,
    reason: Option<String>,
) -> Outcome<()> {
    let row = entry(commit, id)?;
    if row.state != i32::from(AccountState::Active) {
        let why = "the account is being created or removed; try again soon";
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    if status.hold.is_none() && reason.is_some() {
        super::external::note(commit, id, |profile| {
            if profile.adoption() == Adoption::Allowed {
                profile.set_adoption(Adoption::Unspecified);
            }
        })?;
    }
    let since_ms = status.hold.map_or(commit.stamp_ms(), |hold| hold.since_ms);
    status.hold = reason.map(|reason| AccountHold { reason, since_ms });
    begin(commit, id, status)?;
    // Writing the entry makes other processes drop their cached lookups.
    let key = directory::account(commit.space(), id);
    commit.put(Family::Directory, key, &row);
    Ok(())
}

fn remove(commit: &mut Commit<'_>, id: u64, mut status: AccountStatus) -> Outcome<()> {
    let mut row = entry(commit, id)?;
    match (AccountState::try_from(row.state), stage(&status)) {
        (_, Some(RemovalStage::Removing)) => return Ok(()),
        (Ok(AccountState::Active), _) | (_, Some(RemovalStage::Restoring)) => {}
        // It has no data yet, or is being erased.
        _ => return entries::close(commit, id, row).map(drop),
    }
    entries::check_removable(commit, id, &row)?;
    targets::holder_removed(commit, (&row.domain, &row.local_part), id)?;
    row.state = AccountState::Removing.into();
    let key = directory::account(commit.space(), id);
    commit.put(Family::Directory, key, &row);
    let address = commit.address(&row.domain, &row.local_part)?;
    status.removal = Some(AccountRemoval {
        stage: RemovalStage::Removing.into(),
        removed_ms: commit.stamp_ms(),
        row: encode(&row),
        forward: address.and_then(|address| address.forward),
        was_administrator: grants::find(&commit.rows, commit.space(), id)?.is_some(),
    });
    begin(commit, id, status)
}

fn restore(commit: &mut Commit<'_>, id: u64, status: AccountStatus) -> Outcome<()> {
    if stage(&status) == Some(RemovalStage::Restoring) {
        return Ok(());
    }
    let removal = leave_removed(commit, id, status, RemovalStage::Restoring)?;
    let row = AccountRow {
        state: AccountState::Creating.into(),
        ..rows::former_row(&removal)?
    };
    if let Some(taken) = commit.address(&row.domain, &row.local_part)? {
        let why = match taken.account {
            0 => "the address is in use by an alias; remove that first",
            _ => "the address is in use by another account; remove that first",
        };
        return Err(refuse(RefusalKind::AlreadyExists, why));
    }
    let address = AddressRow {
        account: id,
        targets: Vec::new(),
        address: row.address.clone(),
        forward: removal.forward,
        imported: false,
    };
    domain_limits::admit(commit, &row.domain, 1)?;
    entries::insert(commit, &address, &row)?;
    super::imported_aliases::end_deferral(commit, (&row.domain, &row.local_part))?;
    targets::holder_restored(commit, id, &row.address)?;
    super::split::restore(commit, id, &row.domain)?;
    super::external::note(commit, id, |it| it.set_adoption(Adoption::Refused))?;
    super::share_links::follow_domain(commit, id)
}

/// `version` keeps a late expiry from erasing an account that was restored and removed again.
fn purge(commit: &mut Commit<'_>, id: u64, status: AccountStatus, version: u64) -> Outcome<()> {
    match stage(&status) {
        Some(RemovalStage::Purging) => Ok(()),
        _ if status.version != version => Err(not_removed()),
        _ => leave_removed(commit, id, status, RemovalStage::Purging).map(drop),
    }
}

/// Takes an account from REMOVED to the stage `next`.
fn leave_removed(
    commit: &mut Commit<'_>,
    id: u64,
    mut status: AccountStatus,
    next: RemovalStage,
) -> Outcome<AccountRemoval> {
    let is_removed = |it: &AccountRemoval| it.stage() == RemovalStage::Removed;
    let mut removal = status.removal.filter(is_removed).ok_or_else(not_removed)?;
    for key in indexes(commit, id, &removal)? {
        commit.rows.delete(Family::Directory, key);
    }
    removal.set_stage(next);
    status.removal = Some(removal.clone());
    begin(commit, id, status)?;
    Ok(removal)
}

pub(in crate::apply) fn indexes(
    commit: &Commit<'_>,
    id: u64,
    removal: &AccountRemoval,
) -> Outcome<[Key; 2]> {
    let (space, row) = (commit.space(), rows::former_row(removal)?);
    Ok([
        rows::by_time(space, removal.removed_ms, id),
        rows::by_address(space, &row.domain, &row.local_part).u64(id),
    ])
}

fn finish(
    commit: &mut Commit<'_>,
    mut status: AccountStatus,
    command: &ChangeAccountStatusCommand,
) -> Outcome<()> {
    let (space, id) = (commit.space(), command.account);
    if status.version != command.version {
        return Ok(());
    }
    let pending = rows::pending(space, id);
    commit.rows.delete(Family::Directory, pending);
    let Some(removal) = &mut status.removal else {
        // The lists of holds and removals scan the statuses, so renames must not leave any.
        let is_renamed = model::names::profile(&commit.rows, space, id)?.status_version > 0;
        if is_renamed && status.hold.is_none() {
            names::change_profile(commit, id, |it| it.status_version = status.version)?;
            commit.rows.delete(Family::Directory, rows::key(space, id));
        }
        return Ok(());
    };
    match removal.stage() {
        RemovalStage::Removing => {
            let row = entry(commit, id)?;
            entries::delete(commit, id, &row, command.last_uid_validity)?;
            removal.set_stage(RemovalStage::Removed);
            for key in indexes(commit, id, removal)? {
                commit.rows.put(Family::Directory, key, fixed(&[]));
            }
        }
        RemovalStage::Restoring => {
            entries::activate_account(commit, &ActivateAccountCommand { account: id })?;
            status.removal = None;
        }
        RemovalStage::Purging => return forget(commit, id),
        RemovalStage::Removed | RemovalStage::Unspecified => return Ok(()),
    }
    commit.put(Family::Directory, rows::key(space, id), &status);
    Ok(())
}

/// Refuses an account that is held, or whose shard may still have the hold.
pub(super) fn check_not_held(commit: &Commit<'_>, id: u64) -> Outcome<()> {
    let status = rows::find(&commit.rows, commit.space(), id)?;
    let why = if status.hold.is_some() {
        "the account is on legal hold; lift the hold first"
    } else if status.removal.is_none() && rows::is_pending(&commit.rows, commit.space(), id)? {
        "the account's last change has not reached its shard; try again soon"
    } else {
        return Ok(());
    };
    Err(refuse(RefusalKind::FailedPrecondition, why))
}

/// Deletes the status, profile, memberships and links of an account that is being erased.
pub(in crate::apply) fn forget(commit: &mut Commit<'_>, id: u64) -> Outcome<()> {
    targets::holder_erased(commit, id)?;
    super::groups::leave_all(commit, id)?;
    super::external::keep_hashes(commit, id)?;
    super::external::forget(commit, id)?;
    super::share_links::forget(commit, id)?;
    names::change_profile(commit, id, |it| *it = AccountProfile::default())?;
    let space = commit.space();
    if rows::find(&commit.rows, space, id)?.version > 0 {
        for key in [rows::key(space, id), rows::pending(space, id)] {
            commit.rows.delete(Family::Directory, key);
        }
    }
    Ok(())
}

/// Records that the removed accounts do not belong to a new domain, whatever their addresses.
pub(in crate::apply) fn start_domain(commit: &mut Commit<'_>, domain: &str) -> Outcome<()> {
    let space = commit.space();
    if rows::oldest_removed(&commit.rows, space)?.is_some() {
        let last = commit.control()?.last_account.to_be_bytes();
        let key = rows::domain_start(space, domain);
        commit.rows.put(Family::Directory, key, fixed(&[&last]));
    }
    Ok(())
}

/// Applies a domain's rename to a restorable account, and to its forwarding.
pub(super) fn follow_domain(
    commit: &mut Commit<'_>,
    id: u64,
    rename: &DomainRename,
) -> Outcome<()> {
    let space = commit.space();
    let mut status = rows::find(&commit.rows, space, id)?;
    let Some(removal) = &mut status.removal else {
        return Ok(());
    };
    let (referrer, moved) = (Referrer::Account(id), |target: &str| {
        renamed(rename, target)
    });
    targets::stored::rename_gone(commit, &referrer, moved)?;
    if let Some(forward) = &mut removal.forward {
        let (old, new) = names::replace_targets(&mut forward.targets, moved);
        targets::stored::unindex(commit, &referrer, &old);
        targets::stored::index(commit, &referrer, &new);
    }
    let mut row = rows::former_row(removal)?;
    if let Some(address) = renamed(rename, &row.address)
        && !rows::is_former_domain(&commit.rows, space, &row.domain, id)?
    {
        let index = |domain| rows::by_address(space, domain, &row.local_part).u64(id);
        commit.rows.delete(Family::Directory, index(&rename.from));
        commit
            .rows
            .put(Family::Directory, index(&rename.to), fixed(&[]));
        (row.address, row.domain) = (address, rename.to.clone());
        removal.row = encode(&row);
        names::join(commit, id, &rename.to)?;
    }
    commit.put(Family::Directory, rows::key(space, id), &status);
    Ok(())
}
