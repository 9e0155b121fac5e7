//! Renames a domain, one page of rows per command.
//!
//! The first command makes the old domain an alias of the new one, and copies its settings. Until the
//! last page, lookups find each address under both names, and neither domain takes new addresses.

mod indexed;

use postino_proto::admin::v1::DomainRetention;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AddDomainCommand, DomainRename, DomainRenameStage as Stage, Done, PutRecordRequest, RecordKind,
    RefusalKind, RenameAccountCommand, RenameDomainCommand, SetDomainAliasCommand,
};
use postino_store_db::{DbError, Family};
use prost::Message as _;

use super::{account_status, aliases, forwards, names};
use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::directory::{self, AddressRow};
use crate::model::targets::Referrer;
use crate::model::{self, Rows, decode, last_u64};

/// Bytes of rows after which a page ends.
const PAGE_BYTES: usize = 256 << 10;

impl Commit<'_> {
    pub(super) fn check_not_renaming(&self, domain: &str) -> Outcome<()> {
        match model::names::rename(&self.rows, self.space(), domain)? {
            Some(DomainRename { from, to, .. }) => {
                let why = format!("{from} is being renamed to {to}; try again soon");
                Err(refuse(RefusalKind::FailedPrecondition, why))
            }
            None => Ok(()),
        }
    }
}

pub(in crate::apply) fn rename(commit: &mut Commit<'_>, command: &RenameDomainCommand) -> Outcome {
    let known = model::names::rename(&commit.rows, commit.space(), &command.from)?;
    let known = known.filter(|it| it.from == command.from && it.to == command.to);
    match (known, command.limit) {
        (None, 0) => begin(commit, &command.from, &command.to)?,
        (None, _) | (_, 0) => {}
        (Some(rename), limit) => page(commit, rename, limit as usize)?,
    }
    Ok(Answer::Done(Done {}))
}

fn begin(commit: &mut Commit<'_>, from: &str, to: &str) -> Outcome<()> {
    let (space, old) = (commit.space(), commit.domain(from)?);
    if old.alias_of == to && old.addresses == 0 {
        return Ok(());
    }
    super::split::check_domain_rename(commit, from)?;
    commit.check_not_renaming(from)?;
    commit.check_not_renaming(to)?;
    if commit
        .rows
        .get(Family::Directory, directory::domain(space, to))?
        .is_none()
    {
        super::entries::add_domain(commit, &AddDomainCommand { domain: to.into() })?;
    }
    if let Some(why) = obstacle(commit, from, to)? {
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    super::organisations::follow(commit, to, from)?;
    super::rules::follow_domain(commit, from, to)?;
    super::domain_sending::follow_domain(commit, from, to)?;
    let alias = |domain: &str, target: &str| SetDomainAliasCommand {
        domain: domain.into(),
        target: target.into(),
    };
    if commit.domain(to)?.alias_of == from {
        forwards::set_domain_alias(commit, alias(to, ""))?;
    }
    for domain in model::aliases::of(&commit.rows, space, from, usize::MAX)? {
        forwards::set_domain_alias(commit, alias(&domain, to))?;
    }
    forwards::set_domain_alias(commit, alias(from, to))?;
    super::grants::follow_domain(commit, from, to)?;
    super::groups::removed::follow_domain(commit, from, Some(to))?;
    super::imported_aliases::follow_domain(commit, from, Some(to))?;
    super::domain_limits::follow_domain(commit, from, to)?;
    super::suspension::mark_domain(commit, to, old.suspended)?;
    copy_records(commit, from, to)?;
    let rename = DomainRename {
        from: from.into(),
        to: to.into(),
        ..DomainRename::default()
    };
    for domain in [from, to] {
        commit.put(
            Family::Directory,
            model::names::rename_key(space, domain),
            &rename,
        );
    }
    Ok(())
}

fn obstacle(commit: &Commit<'_>, from: &str, to: &str) -> Outcome<Option<String>> {
    let (old, new) = (commit.domain(from)?, commit.domain(to)?);
    Ok(if !old.alias_of.is_empty() {
        Some(format!("{from} is an alias of {}", old.alias_of))
    } else if new.addresses > 0 {
        Some(format!("{to} has accounts, aliases or groups of its own"))
    } else if !record(commit, RecordKind::Ldap, from)?.is_empty() {
        Some(format!(
            "{from} has a directory; remove that first (postino directory remove)"
        ))
    } else {
        None
    })
}

/// A record's value; empty if there is none.
fn record(commit: &Commit<'_>, kind: RecordKind, key: &str) -> Outcome<bytes::Bytes> {
    let found = model::records::find(&commit.rows, commit.space(), (kind, key), commit.now_ms())?;
    Ok(found.unwrap_or_default().value)
}

/// The old domain keeps its records, for the accounts that have not moved yet. The new domain keeps
/// only its own DKIM keys, which may be published already.
fn copy_records(commit: &mut Commit<'_>, from: &str, to: &str) -> Outcome<()> {
    let mut copied = vec![
        (RecordKind::Sieve, ""),
        (RecordKind::Retention, ""),
        (RecordKind::Sso, ""),
    ];
    if record(commit, RecordKind::Dkim, to)?.is_empty() {
        copied.extend([(RecordKind::Dkim, ""), (RecordKind::Dkim, "pending/")]);
    }
    for (kind, prefix) in copied {
        let mut value = record(commit, kind, &format!("{prefix}{from}"))?;
        if kind == RecordKind::Retention && !value.is_empty() {
            let invalid = |_| refuse(RefusalKind::Invalid, "the retention rules are not readable");
            let mut rules = DomainRetention::decode(value).map_err(invalid)?;
            to.clone_into(&mut rules.domain);
            value = rules.encode_to_vec().into();
        }
        let put = PutRecordRequest {
            kind: kind.into(),
            key: format!("{prefix}{to}"),
            value,
            ..PutRecordRequest::default()
        };
        super::records::put(commit, put)?;
    }
    Ok(())
}

fn page(commit: &mut Commit<'_>, mut rename: DomainRename, limit: usize) -> Outcome<()> {
    let (space, stage) = (commit.space(), rename.stage());
    let is_indexed = indexed::is_usable(commit)?;
    let is_last = match stage {
        Stage::Removed if is_indexed => indexed::removed(commit, &mut rename, limit)?,
        Stage::Targets if is_indexed => indexed::referrers(commit, &mut rename, limit)?,
        _ => scan(commit, &mut rename, limit)?,
    };
    let next = match stage {
        Stage::Addresses => Some(Stage::Removed),
        Stage::Removed => Some(Stage::Targets),
        Stage::Targets => None,
    };
    if let Some(next) = next.filter(|_| is_last) {
        rename.set_stage(next);
        rename.after.clear();
    }
    for domain in [&rename.from, &rename.to] {
        let key = model::names::rename_key(space, domain);
        match is_last && next.is_none() {
            true => commit.rows.delete(Family::Directory, key),
            false => commit.put(Family::Directory, key, &rename),
        }
    }
    Ok(())
}

/// A page of all rows that the stage may concern. Returns whether it was the last one.
fn scan(commit: &mut Commit<'_>, rename: &mut DomainRename, limit: usize) -> Outcome<bool> {
    let (space, stage) = (commit.space(), rename.stage());
    let range = match stage {
        Stage::Addresses => directory::addresses_of(space, &rename.from),
        Stage::Removed => model::account_status::all_removed(space),
        Stage::Targets => directory::addresses(space),
    };
    let range = range.after(space.key().bytes(&rename.after));
    let rows = commit.rows.page(Family::Directory, &range, limit)?;
    let (mut is_last, mut bytes) = (rows.len() < limit, 0);
    for (key, value) in rows {
        let key = &key[space.key().as_slice().len()..];
        bytes += value.len();
        let renamed = |address: &str| renamed(rename, address);
        match stage {
            Stage::Addresses => move_address(commit, rename, name(key)?.1, decode(value)?)?,
            Stage::Removed => account_status::follow_domain(commit, last_u64(key)?, rename)?,
            Stage::Targets => names::retarget(commit, name(key)?, renamed)?,
        }
        rename.after = key.to_vec().into();
        if bytes >= PAGE_BYTES {
            is_last = false;
            break;
        }
    }
    Ok(is_last)
}

/// Domain and local part of an address row's key, from its tag on.
pub(super) fn name(key: &[u8]) -> Result<(&str, &str), DbError> {
    let text = std::str::from_utf8(&key[1..key.len() - 1]).ok();
    let name = text.and_then(|text| text.split_once('\0'));
    name.ok_or_else(|| DbError::corrupt("an address in a key"))
}

/// The new form of an address in the old domain.
pub(super) fn renamed(rename: &DomainRename, address: &str) -> Option<String> {
    let (local_part, domain) = address.rsplit_once('@')?;
    (domain == rename.from).then(|| format!("{local_part}@{}", rename.to))
}

/// Refuses an account that is being created or removed, so that the page is repeated later.
fn move_address(
    commit: &mut Commit<'_>,
    rename: &DomainRename,
    local_part: &str,
    mut row: AddressRow,
) -> Outcome<()> {
    let (space, id, from, to) = (commit.space(), row.account, &rename.from, &rename.to);
    row.address = renamed(rename, &row.address).unwrap_or(row.address);
    commit.count_address(from, |count| count.saturating_sub(1))?;
    let mut counted = commit.domain(to)?;
    counted.addresses += 1;
    commit.put(Family::Directory, directory::domain(space, to), &counted);
    if let Some(mut group) = model::groups::find(&commit.rows, space, id)? {
        (group.address, group.domain) = (row.address.clone(), to.clone());
        commit.put(Family::Directory, model::groups::key(space, id), &group);
    } else if id != 0 {
        let new = RenameAccountCommand {
            account: id,
            domain: to.clone(),
            local_part: local_part.into(),
            address: row.address,
        };
        return names::readdress(commit, names::active(commit, id)?, &new);
    }
    if let Some(owner) = names::former::take_owner(commit, (from, local_part))? {
        names::former::set_owner(commit, (to, local_part), owner);
    }
    let [old, new] = [from, to].map(|domain| Referrer::alias((domain, local_part)));
    super::targets::stored::move_gone(commit, &old, &new)?;
    aliases::unindex(commit, (from, local_part), &row.targets);
    aliases::index(commit, (to, local_part), &row.targets, &row.address);
    commit.rows.delete(
        Family::Directory,
        directory::address(space, from, local_part),
    );
    commit.put(
        Family::Directory,
        directory::address(space, to, local_part),
        &row,
    );
    Ok(())
}
