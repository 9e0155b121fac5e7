//! Send-only domains, and the accounts and groups that may send from a whole domain.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    DomainSending, Done, PutRecordRequest, RecordKind, RefusalKind, SetDomainSendingCommand,
};

use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::{directory, domain_sending, encode, groups, organisations, split};

/// The most senders of one domain. Another limit needs a feature level.
const MAX_SENDERS: usize = 200;

pub(in crate::apply) fn set(commit: &mut Commit<'_>, command: &SetDomainSendingCommand) -> Outcome {
    let domain = command.domain.as_str();
    let alias_of = commit.domain(domain)?.alias_of;
    commit.check_not_renaming(domain)?;
    let mut state = domain_sending::find(&commit.rows, commit.space(), domain)?;
    if let Some(on) = command.send_only {
        check_send_only(commit, (domain, &alias_of), on)?;
        state.send_only = on;
    }
    state.senders.retain(|it| *it != command.revoke);
    if command.grant != 0 {
        grant(commit, domain, &mut state.senders, command.grant)?;
    }
    put(commit, domain, &state)?;
    Ok(Answer::Done(Done {}))
}

fn check_send_only(commit: &Commit<'_>, (domain, alias_of): (&str, &str), on: bool) -> Outcome<()> {
    let (rows, space) = (&commit.rows, commit.space());
    let why = match split::covering(rows, space, (domain, alias_of))? {
        Some(split) if on => format!(
            "split delivery is on for {}; turn it off first",
            split.domain
        ),
        _ if !on && domain_sending::find(rows, space, alias_of)?.send_only => {
            format!("{domain} is an alias of {alias_of}, which is send-only")
        }
        _ => return Ok(()),
    };
    Err(refuse(RefusalKind::FailedPrecondition, why))
}

fn exists(commit: &Commit<'_>, id: u64) -> Outcome<bool> {
    let (rows, space) = (&commit.rows, commit.space());
    Ok(directory::find_account(rows, space, id)?.is_some()
        || groups::find(rows, space, id)?.is_some())
}

fn grant(commit: &Commit<'_>, domain: &str, senders: &mut Vec<u64>, id: u64) -> Outcome<()> {
    let (rows, space) = (&commit.rows, commit.space());
    if !exists(commit, id)? {
        return Err(refuse(
            RefusalKind::NotFound,
            "there is no such account or group",
        ));
    }
    if organisations::of_principal(rows, space, id)?
        != organisations::of_domain(rows, space, domain)?
    {
        return Err(refuse(
            RefusalKind::FailedPrecondition,
            "the grantee is in another organisation",
        ));
    }
    if senders.contains(&id) {
        return Ok(());
    }
    // A removed sender keeps its grant for a restore, until the place is needed.
    if senders.len() >= MAX_SENDERS {
        for sender in std::mem::take(senders) {
            senders.extend(exists(commit, sender)?.then_some(sender));
        }
    }
    if senders.len() >= MAX_SENDERS {
        let why = format!("a domain can grant send-as {MAX_SENDERS} times; grant it to a group");
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    senders.push(id);
    Ok(())
}

/// Writes nothing for the default, so that commands of lower levels apply as in earlier releases.
fn put(commit: &mut Commit<'_>, domain: &str, state: &DomainSending) -> Outcome<()> {
    if *state == DomainSending::default() {
        return forget(commit, domain);
    }
    let record = PutRecordRequest {
        kind: RecordKind::Cluster.into(),
        key: domain_sending::record_key(domain),
        value: encode(state),
        ..PutRecordRequest::default()
    };
    super::records::put(commit, record).map(drop)
}

pub(super) fn forget(commit: &mut Commit<'_>, domain: &str) -> Outcome<()> {
    let key = domain_sending::record_key(domain);
    Ok(super::records::delete(commit, RecordKind::Cluster, &key)?)
}

/// Moves the state to a domain's new name. As a domain alias, the old name shares it.
pub(super) fn follow_domain(commit: &mut Commit<'_>, from: &str, to: &str) -> Outcome<()> {
    let state = domain_sending::find(&commit.rows, commit.space(), from)?;
    put(commit, to, &state)?;
    forget(commit, from)
}

/// Refuses split delivery for a send-only domain, whose MX listener accepts nothing.
pub(super) fn check_receives(commit: &Commit<'_>, domain: &str) -> Outcome<()> {
    let alias_of = commit.domain(domain)?.alias_of;
    if domain_sending::covering(&commit.rows, commit.space(), (domain, &alias_of))?.send_only {
        let why = format!("{domain} is send-only; turn that off first (postino domain send-only)");
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    Ok(())
}
