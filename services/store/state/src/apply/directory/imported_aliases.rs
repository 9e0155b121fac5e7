//! The mark of an alias that an import lists, and the deferral after an import has removed it; from feature
//! level 14. A name is a domain and a folded local part.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{Done, MarkImportedCommand, PutRecordRequest, RecordKind};
use postino_store_db::Family;

use super::records;
use crate::apply::batch::commit::{Commit, Outcome};
use crate::model::deferred_aliases;
use crate::model::directory::{self, AddressRow};

pub(in crate::apply) fn mark(commit: &mut Commit<'_>, command: &MarkImportedCommand) -> Outcome {
    for address in &command.addresses {
        if let Some((local_part, domain)) = address.rsplit_once('@') {
            change_mark(commit, (domain, local_part), |row| row.imported = true)?;
        }
    }
    Ok(Answer::Done(Done {}))
}

pub(super) fn unmark(commit: &mut Commit<'_>, name: (&str, &str)) -> Outcome<()> {
    change_mark(commit, name, |row| row.imported = false)
}

/// Writes the row only if it is an alias whose mark changes.
fn change_mark(
    commit: &mut Commit<'_>,
    name: (&str, &str),
    change: impl FnOnce(&mut AddressRow),
) -> Outcome<()> {
    let Some(mut row) = commit.address(name.0, name.1)? else {
        return Ok(());
    };
    let was_imported = row.imported;
    change(&mut row);
    if row.account == 0 && row.imported != was_imported {
        let key = directory::address(commit.space(), name.0, name.1);
        commit.put(Family::Directory, key, &row);
    }
    Ok(())
}

/// Defers the mail of a removed alias for `ttl_ms`, which is above 0. Later writes of records delete it once it
/// has expired.
pub(super) fn defer(commit: &mut Commit<'_>, name: (&str, &str), ttl_ms: u64) -> Outcome<()> {
    let put = PutRecordRequest {
        kind: RecordKind::Cluster.into(),
        key: deferred_aliases::record_key(name),
        // An empty value would delete the record.
        value: vec![1_u8].into(),
        ttl_ms,
        ..PutRecordRequest::default()
    };
    records::put(commit, put).map(drop)
}

pub(super) fn is_deferred(commit: &Commit<'_>, name: (&str, &str)) -> Outcome<bool> {
    let found = deferred_aliases::own(&commit.rows, commit.space(), name)?;
    Ok(found.is_some_and(|it| it.until_ms > commit.now_ms()))
}

pub(super) fn end_deferral(commit: &mut Commit<'_>, name: (&str, &str)) -> Outcome<()> {
    let key = deferred_aliases::record_key(name);
    Ok(records::delete(commit, RecordKind::Cluster, &key)?)
}

/// Moves the deferrals of a renamed domain to its new name. Without `to`, the domain is removed, and they end.
pub(super) fn follow_domain(commit: &mut Commit<'_>, from: &str, to: Option<&str>) -> Outcome<()> {
    let (space, now_ms) = (commit.space(), commit.now_ms());
    let mut after: Option<String> = None;
    loop {
        let (page, next) =
            deferred_aliases::page(&commit.rows, space, from, after.as_deref(), now_ms)?;
        for record in page {
            end_deferral(commit, (from, &record.key))?;
            if let Some(to) = to {
                let ttl_ms = record.expires_ms.saturating_sub(now_ms).max(1);
                defer(commit, (to, &record.key), ttl_ms)?;
            }
        }
        if next.is_none() {
            return Ok(());
        }
        after = next;
    }
}
