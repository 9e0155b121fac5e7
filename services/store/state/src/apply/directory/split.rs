//! Split delivery. An account waits only while its domain is split, and every change here keeps that true.

use bytes::Bytes;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    Done, PutRecordRequest, RecordKind, RefusalKind, SetSplitCommand, SwitchAccountsCommand,
};
use postino_store_db::Family;

use super::names::{active, change_profile};
use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::directory::{self, AccountRow, AddressRow};
use crate::model::{Flow, Rows, decode, names, split};

impl Commit<'_> {
    fn is_split(&self, domain: &str) -> Outcome<bool> {
        Ok(split::find(&self.rows, self.space(), domain)?.is_some())
    }

    fn waits(&self, id: u64) -> Outcome<bool> {
        let profile = names::profile(&self.rows, self.space(), id)?;
        Ok(!profile.old_address.is_empty())
    }
}

pub(in crate::apply) fn set(commit: &mut Commit<'_>, command: SetSplitCommand) -> Outcome {
    let SetSplitCommand { domain, key } = command;
    commit.domain(&domain)?;
    commit.check_not_renaming(&domain)?;
    if key.is_empty() {
        check_none_waits(commit, &domain)?;
        forget(commit, &domain)?;
    } else if !commit.is_split(&domain)? {
        super::domain_sending::check_receives(commit, &domain)?;
        let record = PutRecordRequest {
            kind: RecordKind::Cluster.into(),
            key: split::record_key(&domain),
            value: key,
            ..PutRecordRequest::default()
        };
        super::records::put(commit, record)?;
    }
    Ok(Answer::Done(Done {}))
}

fn check_none_waits(commit: &Commit<'_>, domain: &str) -> Outcome<()> {
    let (range, mut ids) = (directory::addresses_of(commit.space(), domain), Vec::new());
    commit
        .rows
        .visit(Family::Directory, &range, &mut |_, value| {
            ids.push(decode::<AddressRow>(Bytes::copy_from_slice(value))?.account);
            Ok(Flow::Continue(()))
        })?;
    for id in ids.into_iter().filter(|id| *id != 0) {
        if commit.waits(id)? {
            let address = commit.directory_account(id)?.unwrap_or_default().address;
            let why = format!(
                "accounts such as {address} still get their mail at the old server; switch them first \
                 (postino account switch)"
            );
            return Err(refuse(RefusalKind::FailedPrecondition, why));
        }
    }
    Ok(())
}

pub(super) fn forget(commit: &mut Commit<'_>, domain: &str) -> Outcome<()> {
    let key = split::record_key(domain);
    Ok(super::records::delete(commit, RecordKind::Cluster, &key)?)
}

pub(in crate::apply) fn switch(
    commit: &mut Commit<'_>,
    command: &SwitchAccountsCommand,
) -> Outcome {
    for &id in &command.accounts {
        let row = active(commit, id)?;
        if commit.waits(id)? == command.back {
            continue;
        }
        if !command.back {
            change_profile(commit, id, |it| it.old_address.clear())?;
        } else if commit.is_split(&row.domain)? {
            admit(commit, id, &row)?;
        } else {
            let why = format!("split delivery is off for {}", row.domain);
            return Err(refuse(RefusalKind::FailedPrecondition, why));
        }
        // Writing the entry makes other processes drop their cached lookups.
        let key = directory::account(commit.space(), id);
        commit.put(Family::Directory, key, &row);
    }
    Ok(Answer::Done(Done {}))
}

/// Makes an account wait if its domain is split.
pub(super) fn admit(commit: &mut Commit<'_>, id: u64, row: &AccountRow) -> Outcome<()> {
    match commit.is_split(&row.domain)? {
        true => change_profile(commit, id, |it| it.old_address.clone_from(&row.address)),
        false => Ok(()),
    }
}

/// Split delivery may have ended while the account was removed.
pub(super) fn restore(commit: &mut Commit<'_>, id: u64, domain: &str) -> Outcome<()> {
    match commit.waits(id)? && !commit.is_split(domain)? {
        true => change_profile(commit, id, |it| it.old_address.clear()),
        false => Ok(()),
    }
}

/// Refuses to move a waiting account to another domain, which has another old server or none.
pub(super) fn check_account_move(commit: &Commit<'_>, id: u64) -> Outcome<()> {
    if commit.waits(id)? {
        let why = "the account still gets its mail at the old server; switch it first";
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    Ok(())
}

/// Refuses to rename a split domain: its old server knows only the present name.
pub(super) fn check_domain_rename(commit: &Commit<'_>, domain: &str) -> Outcome<()> {
    if commit.is_split(domain)? {
        let why = format!("split delivery is on for {domain}; finish the move first");
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    Ok(())
}
