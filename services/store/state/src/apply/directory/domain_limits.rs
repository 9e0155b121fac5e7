//! The limits of domains. Apply counts and limits accounts; the control group's leader sums their storage.

use bytes::Bytes;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    DomainLimits, DomainUsage, Done, RecordDomainUsageCommand, RefusalKind, SetDomainLimitsCommand,
};
use postino_store_db::Family;

use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::directory::{self, AddressRow};
use crate::model::{Flow, Rows, decode, domain_limits as rows};

fn find(commit: &Commit<'_>, domain: &str) -> Outcome<Option<(DomainLimits, DomainUsage)>> {
    Ok(rows::find(&commit.rows, commit.space(), domain)?)
}

fn put_limits(commit: &mut Commit<'_>, domain: &str, limits: &DomainLimits) {
    let key = rows::limits_key(commit.space(), domain);
    commit.put(Family::Directory, key, limits);
}

fn put_usage(commit: &mut Commit<'_>, domain: &str, limits: &DomainLimits, mut usage: DomainUsage) {
    usage.full = limits.storage_octets > 0 && usage.octets >= limits.storage_octets;
    let key = rows::usage_key(commit.space(), domain);
    commit.put(Family::Directory, key, &usage);
}

pub(in crate::apply) fn set(commit: &mut Commit<'_>, command: SetDomainLimitsCommand) -> Outcome {
    let domain = &command.domain;
    commit.domain(domain)?;
    commit.check_not_renaming(domain)?;
    match command.limits.filter(|it| *it != DomainLimits::default()) {
        Some(limits) => {
            put_limits(commit, domain, &limits);
            recount(commit, domain)?;
        }
        None => forget(commit, domain)?,
    }
    Ok(Answer::Done(Done {}))
}

pub(in crate::apply) fn record_usage(
    commit: &mut Commit<'_>,
    command: &RecordDomainUsageCommand,
) -> Outcome {
    if let Some((limits, mut usage)) = find(commit, &command.domain)? {
        usage.octets = command.octets;
        put_usage(commit, &command.domain, &limits, usage);
    }
    Ok(Answer::Done(Done {}))
}

pub(super) fn forget(commit: &mut Commit<'_>, domain: &str) -> Outcome<()> {
    let space = commit.space();
    if find(commit, domain)?.is_some() {
        for key in [
            rows::limits_key(space, domain),
            rows::usage_key(space, domain),
        ] {
            commit.rows.delete(Family::Directory, key);
        }
    }
    Ok(())
}

fn count_all(commit: &Commit<'_>, domain: &str) -> Outcome<u64> {
    let (stored, space, mut count) = (&commit.rows, commit.space(), 0);
    let range = directory::addresses_of(space, domain);
    stored.visit(Family::Directory, &range, &mut |_, value| {
        let id = decode::<AddressRow>(Bytes::copy_from_slice(value))?.account;
        count += u64::from(id != 0 && directory::find_account(stored, space, id)?.is_some());
        Ok(Flow::Continue(()))
    })?;
    Ok(count)
}

/// Counts the accounts of a domain with limits anew.
pub(in crate::apply) fn recount(commit: &mut Commit<'_>, domain: &str) -> Outcome<()> {
    let accounts = count_all(commit, domain)?;
    count(commit, domain, |_| accounts)
}

/// Counts an account in or out.
pub(super) fn count(
    commit: &mut Commit<'_>,
    domain: &str,
    change: impl Fn(u64) -> u64,
) -> Outcome<()> {
    if let Some((limits, mut usage)) = find(commit, domain)? {
        usage.accounts = change(usage.accounts);
        put_usage(commit, domain, &limits, usage);
    }
    Ok(())
}

/// Refuses unless the domain may have this many more accounts.
pub(super) fn admit(commit: &Commit<'_>, domain: &str, more: u64) -> Outcome<()> {
    let Some((limits, usage)) = find(commit, domain)? else {
        return Ok(());
    };
    match limits.refusal(domain, usage.accounts + more) {
        Some(why) => Err(refuse(RefusalKind::FailedPrecondition, why)),
        None => Ok(()),
    }
}

/// The quota of a new account: the one asked for, or the domain's maximum.
pub(super) fn quota(commit: &Commit<'_>, domain: &str, asked: u64) -> Outcome<u64> {
    Ok(match find(commit, domain)? {
        Some((limits, _)) if !rows::allows_quota(&limits, asked) => limits.quota_octets,
        _ => asked,
    })
}

/// Gives a renamed domain's limits to its new name. The old name takes no accounts from then on, or a
/// rename would double the allowance.
pub(super) fn follow_domain(commit: &mut Commit<'_>, from: &str, to: &str) -> Outcome<()> {
    let Some((mut limits, usage)) = find(commit, from)? else {
        return match find(commit, to)? {
            Some(_) => admit(commit, to, count_all(commit, from)?),
            None => Ok(()),
        };
    };
    put_limits(commit, to, &limits);
    let accounts = 0;
    put_usage(commit, to, &limits, DomainUsage { accounts, ..usage });
    to.clone_into(&mut limits.renamed_to);
    put_limits(commit, from, &limits);
    Ok(())
}
