//! Makes the targets of aliases and forwarding follow their account or group, from feature level 10.
//!
//! Stored targets are live ones. The commit that changes the holder of an address rewrites all targets that
//! lead to it, or sets them aside as gone, with the holder's id. A name is a domain and a folded local part.
//!
//! | event                                           | the targets that lead to the address       |
//! |-------------------------------------------------|--------------------------------------------|
//! | an account or a group is renamed                | get the new address, with their tags       |
//! | an account or a group is removed                | are gone; they return with the account     |
//! | a former address is removed or set anew         | get its owner's address                    |
//! | an alias is removed                             | are gone; see [`taken`] for their return   |
//! | an address in a domain alias gets its own row   | get the address in the main domain         |
//!
//! A target that never had a holder stays as it is, so an alias may be older than its account.
//! From feature level 11, group members that are stored as addresses are targets too: see [`members`].

pub(in crate::apply) mod backfill;
pub(in crate::apply) mod members;
pub(super) mod stored;

use std::collections::BTreeSet;

use postino_proto::store::v1::{AccountState, GoneTarget};
use postino_store_db::Family;

use super::past_holders;
use crate::apply::batch::commit::{Commit, Outcome};
use crate::levels;
use crate::model::directory::{self, AddressRow, DomainRow};
use crate::model::targets::{self as rows, Referrer, name_of, untagged};
use crate::model::{Rows, account_status, addresses, aliases, groups, names};

type Name<'a> = (&'a str, &'a str);

/// The most aliases that are followed to an account below `levels::LONG_ALIAS_CHAINS`.
const RELEASED_MAX_ALIASES: usize = 8;

pub(super) fn are_following(commit: &Commit<'_>) -> bool {
    commit.shard.level() >= levels::FOLLOWING_TARGETS
}

/// The domain that this one is an alias of, or else itself.
fn main_domain(commit: &Commit<'_>, domain: &str) -> Outcome<String> {
    let key = directory::domain(commit.space(), domain);
    let row: Option<DomainRow> = commit.rows.row(Family::Directory, key)?;
    let main = row.map(|row| row.alias_of).filter(|it| !it.is_empty());
    Ok(main.unwrap_or_else(|| domain.to_owned()))
}

/// The row that takes the mail for a target, in the order of routing but without the catch-all. `assumed`
/// counts as having a row.
fn resolve(
    commit: &Commit<'_>,
    target: &str,
    assumed: Option<Name<'_>>,
) -> Outcome<Option<(String, String)>> {
    let assumed = assumed.map(|name| postino_resolver::Name::new(name.0, name.1));
    let found = addresses::target_row(&commit.rows, commit.space(), target, assumed.as_ref())?;
    Ok(found.map(|name| (name.domain, name.local_part)))
}

fn leads_to(commit: &Commit<'_>, target: &str, name: Name<'_>) -> Outcome<bool> {
    if name_of(target).is_none_or(|(_, local_part)| untagged(&local_part) != untagged(name.1)) {
        return Ok(false);
    }
    let found = resolve(commit, target, Some(name))?;
    Ok(found.is_some_and(|(domain, local_part)| domain == name.0 && local_part == name.1))
}

/// The referrers that may have a target which leads to `name`.
fn referrers(commit: &mut Commit<'_>, name: Name<'_>) -> Outcome<BTreeSet<Referrer>> {
    backfill::complete_index(commit)?;
    indexed_referrers(commit, name)
}

fn indexed_referrers(commit: &Commit<'_>, name: Name<'_>) -> Outcome<BTreeSet<Referrer>> {
    let (space, main) = (commit.space(), main_domain(commit, name.0)?);
    let mut domains = aliases::of(&commit.rows, space, &main, usize::MAX)?;
    domains.extend([main, name.0.to_owned()]);
    let mut found = BTreeSet::new();
    for domain in &domains {
        let prefix = rows::by_target(space, (domain, name.1));
        found.extend(rows::referrers(&commit.rows, prefix)?);
    }
    Ok(found)
}

/// `address` with the tag that `target` has in addition to `local_part`. A quoted local part takes none.
fn with_tag(address: &str, target: &str, local_part: &str) -> String {
    let given = target.rsplit_once('@').map_or("", |(given, _)| given);
    match (given.get(local_part.len()..), address.rsplit_once('@')) {
        (Some(tag), Some((base, domain))) if !given.starts_with('"') && !base.starts_with('"') => {
            format!("{base}{tag}@{domain}")
        }
        _ => address.to_owned(),
    }
}

/// Points the targets that lead to `name` at `address`.
pub(super) fn redirect(commit: &mut Commit<'_>, name: Name<'_>, address: &str) -> Outcome<()> {
    if !are_following(commit) {
        return Ok(());
    }
    for referrer in referrers(commit, name)? {
        stored::change(commit, &referrer, |commit, live, _| {
            for target in live {
                if leads_to(commit, target, name)? {
                    *target = with_tag(address, target, name.1);
                }
            }
            Ok(())
        })?;
    }
    Ok(())
}

/// Records the targets that lead to `name` as `record` with their addresses.
fn set_aside(commit: &mut Commit<'_>, name: Name<'_>, record: &GoneTarget) -> Outcome<()> {
    // RFC 5321 section 4.5.1: routing always finds a postmaster.
    if !are_following(commit) || name.1 == "postmaster" {
        return Ok(());
    }
    for referrer in referrers(commit, name)? {
        stored::change(commit, &referrer, |commit, live, gone| {
            for address in std::mem::take(live) {
                match leads_to(commit, &address, name)? {
                    true => gone.push(GoneTarget {
                        address,
                        ..record.clone()
                    }),
                    false => live.push(address),
                }
            }
            Ok(())
        })?;
    }
    Ok(())
}

/// Brings back those gone targets of `claimant` for which `returning` has an address.
fn bring_back(
    commit: &mut Commit<'_>,
    claimant: u64,
    returning: impl Fn(&Commit<'_>, &GoneTarget) -> Outcome<Option<String>>,
) -> Outcome<()> {
    for referrer in rows::referrers(&commit.rows, rows::by_holder(commit.space(), claimant))? {
        stored::change(commit, &referrer, |commit, live, gone| {
            for target in std::mem::take(gone) {
                match returning(commit, &target)? {
                    Some(address) => live.push(address),
                    None => gone.push(target),
                }
            }
            Ok(())
        })?;
    }
    Ok(())
}

/// The account or group at `name` is being removed.
pub(super) fn holder_removed(commit: &mut Commit<'_>, name: Name<'_>, holder: u64) -> Outcome<()> {
    let record = GoneTarget {
        holder,
        ..GoneTarget::default()
    };
    set_aside(commit, name, &record)
}

/// A removed account or group is back at `address`.
pub(super) fn holder_restored(commit: &mut Commit<'_>, holder: u64, address: &str) -> Outcome<()> {
    let (_, local_part) = name_of(address).unwrap_or_default();
    bring_back(commit, holder, |_, target| {
        let is_own = !target.through_alias && target.holder == holder;
        // A former address has another local part, and loses its tag.
        let (_, given) = name_of(&target.address).unwrap_or_default();
        Ok(is_own.then(|| match untagged(&given) == local_part {
            true => with_tag(address, &target.address, &local_part),
            false => address.to_owned(),
        }))
    })
}

/// An account or a group cannot return: its former addresses become free, and its own targets are forgotten.
pub(super) fn holder_erased(commit: &mut Commit<'_>, holder: u64) -> Outcome<()> {
    if !are_following(commit) {
        return Ok(());
    }
    let space = commit.space();
    for referrer in rows::referrers(&commit.rows, rows::by_holder(space, holder))? {
        if let Referrer::Alias(domain, local_part) = referrer
            && aliases::former_owner(&commit.rows, space, (&domain, &local_part))? == Some(holder)
        {
            super::entries::delete_alias(commit, (&domain, &local_part))?;
        }
    }
    stored::change(commit, &Referrer::Account(holder), |_, live, gone| {
        live.clear();
        gone.clear();
        Ok(())
    })
}

/// An account, a group or an alias is about to get `name`. It must take no target from another holder.
pub(super) fn claim(commit: &mut Commit<'_>, name: Name<'_>) -> Outcome<()> {
    if !are_following(commit) || name.1.is_empty() || commit.address(name.0, name.1)?.is_some() {
        return Ok(());
    }
    if !rows::is_complete(&commit.rows, commit.space())? {
        migrate_removed(commit, name)?;
    }
    let main = main_domain(commit, name.0)?;
    match commit.address(&main, name.1)? {
        Some(shadowed) => {
            let holder = sole_holder(commit, (&main, name.1))?;
            past_holders::note_alias(commit, name, holder.unwrap_or(shadowed.account), 0)?;
            redirect(commit, name, &shadowed.address)
        }
        None => {
            members::before_claim(commit, name)?;
            past_holders::end_vacancy(commit, name)
        }
    }
}

/// Sets aside the targets of the last account at a free address, which was removed below feature level 10.
fn migrate_removed(commit: &mut Commit<'_>, name: Name<'_>) -> Outcome<()> {
    let space = commit.space();
    let removed = account_status::removed_at(&commit.rows, space, name.0, name.1)?;
    match removed.first() {
        Some((id, _))
            if commit.address(name.0, name.1)?.is_none()
                && !account_status::is_former_domain(&commit.rows, space, name.0, *id)? =>
        {
            holder_removed(commit, name, *id)
        }
        _ => Ok(()),
    }
}

/// The alias at `name` is no longer a former address of `owner`.
pub(super) fn former_released(commit: &mut Commit<'_>, name: Name<'_>, owner: u64) -> Outcome<()> {
    let account = commit.directory_account(owner)?;
    let account = account.filter(|row| row.state != i32::from(AccountState::Removing));
    let group = groups::find(&commit.rows, commit.space(), owner)?;
    match account.map(|it| it.address).or(group.map(|it| it.address)) {
        Some(address) => redirect(commit, name, &address),
        None => holder_removed(commit, name, owner),
    }
}

/// The one account that the alias at `name` leads to, or the holder that it has lost with its last target.
fn sole_holder(commit: &Commit<'_>, name: Name<'_>) -> Outcome<Option<u64>> {
    let limit = match commit.shard.level() >= levels::LONG_ALIAS_CHAINS {
        true => postino_resolver::MAX_ALIASES,
        false => RELEASED_MAX_ALIASES,
    };
    let name = postino_resolver::Name::new(name.0, name.1);
    Ok(addresses::sole_account(
        &commit.rows,
        commit.space(),
        name,
        limit,
    )?)
}

/// The alias `row` at `name` is about to be removed.
pub(super) fn alias_removed(
    commit: &mut Commit<'_>,
    name: Name<'_>,
    row: &AddressRow,
    is_former: bool,
) -> Outcome<()> {
    if !are_following(commit) {
        return Ok(());
    }
    if !name.1.is_empty() {
        let holder = sole_holder(commit, name)?;
        // A directory disables a leaver, and then removes the aliases.
        let is_working = match holder {
            Some(id) => commit.directory_account(id)?.is_some_and(|it| !it.disabled),
            None => !row.targets.is_empty(),
        };
        let last_account = commit.control()?.last_account.max(1);
        let record = GoneTarget {
            address: String::new(),
            holder: holder.unwrap_or(0),
            through_alias: true,
            last_account: if is_working { last_account } else { 0 },
        };
        if !is_former {
            past_holders::note_alias(commit, name, record.holder, record.last_account)?;
        }
        set_aside(commit, name, &record)?;
    }
    stored::forget_gone(commit, &Referrer::alias(name), |_| true)
}

/// The one account behind the alias at `name`, for [`alias_changed`].
pub(super) fn alias_holder(commit: &Commit<'_>, name: Name<'_>) -> Outcome<Option<u64>> {
    match are_following(commit) && !name.1.is_empty() {
        true => sole_holder(commit, name),
        false => Ok(None),
    }
}

/// The alias at `name`, which led to the account `before`, has been set again.
pub(super) fn alias_changed(commit: &mut Commit<'_>, name: Name<'_>, before: u64) -> Outcome<()> {
    if sole_holder(commit, name)? == Some(before) {
        return Ok(());
    }
    let account = commit.directory_account(before)?;
    let last_account = match account.is_some_and(|it| !it.disabled) {
        true => u64::MAX,
        false => 0,
    };
    past_holders::note_alias(commit, name, before, last_account)
}

/// An alias, an account or a group has got `name`. The targets of a removed alias there return if it leads to
/// the same account as before. If the alias was working, they also return for anything but a personal account
/// that is newer than the removal: a role address may change hands, and a group may replace a list.
pub(super) fn taken(commit: &mut Commit<'_>, name: Name<'_>) -> Outcome<()> {
    super::imported_aliases::end_deferral(commit, name)?;
    if !are_following(commit) || name.1.is_empty() {
        return Ok(());
    }
    members::bind_at(commit, name)?;
    bring_back(commit, rows::alias_claimant(name.1), |commit, target| {
        if !target.through_alias || !leads_to(commit, &target.address, name)? {
            return Ok(None);
        }
        let is_back = match sole_holder(commit, name)? {
            Some(id) if id == target.holder => true,
            _ if target.last_account == 0 => false,
            Some(id) if id > target.last_account => {
                names::profile(&commit.rows, commit.space(), id)?.shared
            }
            _ => true,
        };
        Ok(is_back.then(|| target.address.clone()))
    })
}
