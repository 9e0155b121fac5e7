//! Display names and renames of accounts.

pub(super) mod former;

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AccountProfile, AccountState, Done, RefusalKind, RenameAccountCommand, SetAccountKindCommand,
    SetAccountNameCommand, SetSendingLimitCommand,
};
use postino_store_db::Family;

use super::{account_status, aliases, domain_limits, entries, targets};
use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::directory::{self, AccountRow, AddressRow};
use crate::model::targets::Referrer;
use crate::model::{self, Rows, last_u64, names};

pub(super) fn change_profile(
    commit: &mut Commit<'_>,
    id: u64,
    change: impl FnOnce(&mut AccountProfile),
) -> Outcome<()> {
    let old = names::profile(&commit.rows, commit.space(), id)?;
    let mut profile = old.clone();
    change(&mut profile);
    let key = names::profile_key(commit.space(), id);
    if profile != AccountProfile::default() {
        commit.put(Family::Directory, key, &profile);
    } else if profile != old {
        commit.rows.delete(Family::Directory, key);
    }
    Ok(())
}

pub(in crate::apply) fn set_name(
    commit: &mut Commit<'_>,
    command: &SetAccountNameCommand,
) -> Outcome {
    let id = command.account;
    let row = active(commit, id)?;
    change_profile(commit, id, |it| it.name.clone_from(&command.name))?;
    // Writing the entry makes other processes drop their cached lookups.
    let key = directory::account(commit.space(), id);
    commit.put(Family::Directory, key, &row);
    Ok(Answer::Done(Done {}))
}

pub(in crate::apply) fn set_sending_limit(
    commit: &mut Commit<'_>,
    command: &SetSendingLimitCommand,
) -> Outcome {
    let id = command.account;
    let row = active(commit, id)?;
    let limit = command
        .limit
        .filter(|it| it.per_hour.or(it.per_day).is_some());
    change_profile(commit, id, |it| it.sending_limit = limit)?;
    // Writing the entry makes other processes drop their cached lookups.
    let key = directory::account(commit.space(), id);
    commit.put(Family::Directory, key, &row);
    Ok(Answer::Done(Done {}))
}

pub(in crate::apply) fn set_kind(
    commit: &mut Commit<'_>,
    command: &SetAccountKindCommand,
) -> Outcome {
    let (id, shared) = (command.account, command.shared || command.room);
    let mut row = active(commit, id)?;
    if shared != names::profile(&commit.rows, commit.space(), id)?.shared {
        // The credential stays disabled. Only a user's listing says so.
        row.disabled = !shared;
        change_profile(commit, id, |it| it.disabled_by_source = false)?;
    }
    change_profile(commit, id, |it| {
        (it.shared, it.room) = (shared, command.room)
    })?;
    if shared {
        super::grants::forget_account(commit, id)?;
    }
    if command.leave_groups {
        super::groups::leave_all(commit, id)?;
        super::groups::removed::leave_all(commit, id)?;
    }
    // Writing the entry makes other processes drop their cached lookups.
    let key = directory::account(commit.space(), id);
    commit.put(Family::Directory, key, &row);
    Ok(Answer::Done(Done {}))
}

/// The entry of an account that is in use.
pub(super) fn active(commit: &Commit<'_>, id: u64) -> Outcome<AccountRow> {
    let row = account_status::entry(commit, id)?;
    if row.state != i32::from(AccountState::Active) {
        let why = format!(
            "{} is being created or removed; try again soon",
            row.address
        );
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    Ok(row)
}

pub(in crate::apply) fn rename_account(
    commit: &mut Commit<'_>,
    command: &RenameAccountCommand,
) -> Outcome {
    let old = active(commit, command.account)?;
    if old.address == command.address {
        return Ok(Answer::Done(Done {}));
    }
    commit.check_not_renaming(&old.domain)?;
    if (&old.domain, &old.local_part) == (&command.domain, &command.local_part) {
        // Only the spelling changes.
        readdress(commit, old, command)?;
        return Ok(Answer::Done(Done {}));
    }
    targets::claim(commit, (&command.domain, &command.local_part))?;
    vacate(commit, &old, command)?;
    super::past_holders::before_claim(commit, (&command.domain, &command.local_part))?;
    if old.domain != command.domain {
        super::split::check_account_move(commit, command.account)?;
        domain_limits::admit(commit, &command.domain, 1)?;
    }
    super::organisations::move_account(commit, command.account, &old.domain, &command.domain)?;
    former::drop_others(commit, &command.address, command.account)?;
    commit.count_address(&command.domain, |count| count + 1)?;
    commit.count_address(&old.domain, |count| count.saturating_sub(1))?;
    readdress(commit, old.clone(), command)?;
    let name = (old.domain.as_str(), old.local_part.as_str());
    former::leave(
        commit,
        command.account,
        name,
        &old.address,
        &command.address,
    )?;
    targets::taken(commit, (&command.domain, &command.local_part))?;
    Ok(Answer::Done(Done {}))
}

/// Removes the alias at the new address if it leads only to the account, and refuses anything else there.
fn vacate(commit: &mut Commit<'_>, old: &AccountRow, new: &RenameAccountCommand) -> Outcome<()> {
    if !remove_own_alias(commit, (&new.domain, &new.local_part), &old.address)? {
        let why = format!(
            "{} is in use by another account, alias or group",
            new.address
        );
        return Err(refuse(RefusalKind::AlreadyExists, why));
    }
    Ok(())
}

/// Removes the alias at `name` if `owner` is its only target. Returns whether the address is free.
pub(super) fn remove_own_alias(
    commit: &mut Commit<'_>,
    name: (&str, &str),
    owner: &str,
) -> Outcome<bool> {
    let Some(taken) = commit.address(name.0, name.1)? else {
        return Ok(true);
    };
    if !matches!(&taken.targets[..], [only] if only.eq_ignore_ascii_case(owner)) {
        return Ok(false);
    }
    targets::redirect(commit, name, owner)?;
    entries::delete_alias(commit, name)?;
    Ok(true)
}

/// Moves an account's rows to a free address, and marks the change as pending for its shard. The caller
/// counts the addresses.
pub(super) fn readdress(
    commit: &mut Commit<'_>,
    old: AccountRow,
    new: &RenameAccountCommand,
) -> Outcome<()> {
    let (space, id) = (commit.space(), new.account);
    domain_limits::count(commit, &old.domain, |count| count.saturating_sub(1))?;
    domain_limits::count(commit, &new.domain, |count| count + 1)?;
    let address = AddressRow {
        address: new.address.clone(),
        ..commit
            .address(&old.domain, &old.local_part)?
            .unwrap_or_default()
    };
    let key = directory::address(space, &old.domain, &old.local_part);
    commit.rows.delete(Family::Directory, key);
    let key = directory::address(space, &new.domain, &new.local_part);
    commit.put(Family::Directory, key, &address);
    let row = AccountRow {
        address: new.address.clone(),
        domain: new.domain.clone(),
        local_part: new.local_part.clone(),
        ..old
    };
    commit.put(Family::Directory, directory::account(space, id), &row);
    join(commit, id, &new.domain)?;
    super::share_links::follow_domain(commit, id)?;
    change_profile(commit, id, |it| {
        it.status_version = it.status_version.max(1)
    })?;
    let status = model::account_status::find(&commit.rows, space, id)?;
    account_status::begin(commit, id, status)
}

/// Records that an account belongs to a domain that may be newer than the account.
pub(super) fn join(commit: &mut Commit<'_>, id: u64, domain: &str) -> Outcome<()> {
    let key = model::account_status::domain_start(commit.space(), domain);
    let Some(start) = commit.rows.get(Family::Directory, key)? else {
        return Ok(());
    };
    let joined = last_u64(&start)? + 1;
    // A later domain of the same name must start at this number or above.
    let mut control = commit.control()?;
    control.last_account = control.last_account.max(joined);
    commit.put(
        Family::Directory,
        directory::control(commit.space()),
        &control,
    );
    change_profile(commit, id, |it| it.joined = joined)
}

/// Replaces the targets for which `renamed` has a new address, in an alias or in an account's forwarding.
pub(super) fn retarget(
    commit: &mut Commit<'_>,
    name: (&str, &str),
    renamed: impl Fn(&str) -> Option<String>,
) -> Outcome<()> {
    let Some(mut row) = commit.address(name.0, name.1)? else {
        return Ok(());
    };
    let referrer = Referrer::at(name, &row);
    targets::stored::rename_gone(commit, &referrer, &renamed)?;
    let live = match &mut row.forward {
        Some(forward) => &mut forward.targets,
        None => &mut row.targets,
    };
    let (old, new) = replace_targets(live, renamed);
    if old.is_empty() {
        return Ok(());
    }
    if row.account == 0 {
        aliases::unindex(commit, name, &old);
        aliases::index(commit, name, &new, &row.address);
    } else {
        targets::stored::unindex(commit, &referrer, &old);
        targets::stored::index(commit, &referrer, &new);
    }
    let key = directory::address(commit.space(), name.0, name.1);
    commit.put(Family::Directory, key, &row);
    Ok(())
}

/// Returns the targets that were replaced, and their replacements. Leaves no duplicates.
pub(super) fn replace_targets(
    targets: &mut Vec<String>,
    renamed: impl Fn(&str) -> Option<String>,
) -> (Vec<String>, Vec<String>) {
    let (mut old, mut new) = (Vec::new(), Vec::new());
    let mut seen = std::collections::BTreeSet::new();
    targets.retain_mut(|target| {
        if let Some(address) = renamed(target) {
            old.push(std::mem::replace(target, address.clone()));
            new.push(address);
        }
        seen.insert(target.clone())
    });
    (old, new)
}
