//! Suspended domains in the control group. Logins go by each account's credential, on its shard.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{CreateAccountCommand, Done, RefusalKind, SetDisabledCommand};
use postino_store_db::Family;

use super::names::change_profile;
use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::directory;

/// Notes the suspension of a domain for its new accounts, or that of an account for listings.
pub(in crate::apply) fn record(commit: &mut Commit<'_>, command: &SetDisabledCommand) -> Outcome {
    if !command.domain.is_empty() {
        mark_domain(commit, &command.domain, command.disabled)?;
        return Ok(Answer::Done(Done {}));
    }
    let Some(row) = commit.directory_account(command.account)? else {
        return Err(refuse(RefusalKind::NotFound, "there is no such account"));
    };
    change_profile(commit, command.account, |it| {
        it.suspended = command.disabled
    })?;
    // Writing the entry makes other processes drop their cached lookups.
    let key = directory::account(commit.space(), command.account);
    commit.put(Family::Directory, key, &row);
    Ok(Answer::Done(Done {}))
}

pub(super) fn mark_domain(commit: &mut Commit<'_>, domain: &str, suspended: bool) -> Outcome<()> {
    let mut row = commit.domain(domain)?;
    if row.suspended != suspended {
        row.suspended = suspended;
        let key = directory::domain(commit.space(), domain);
        commit.put(Family::Directory, key, &row);
    }
    Ok(())
}

/// Makes a new account begin suspended.
pub(super) fn inherit(command: &mut CreateAccountCommand) {
    let credential = command.credential.get_or_insert_default();
    credential.set_access(credential.is_disabled_singly(), true);
    command.profile.get_or_insert_default().suspended = true;
}
