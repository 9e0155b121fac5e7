//! The backups that the audit log knows. A backup begins with `Backup/Hold`, and reports its size with
//! `Backup/Complete` once its files are on disk. The store does not learn why one was given up.

use postino_proto::admin::v1::AuditAct;
use postino_proto::console::v1::{Action, BackupEntry, BackupList, Empty};
use postino_store_admin_base::console::until_past;
use postino_store_cluster::shards::broken;
use tonic::Status;

use crate::Session;
use crate::actions::visit as visit_actions;

const HOLD: &str = "Backup/Hold";
const COMPLETE: &str = "Backup/Complete";
/// Backups in the answer.
const BACKUPS: usize = 1000;
/// A hold this soon after the caller's last one is another attempt of the same backup.
const RETRY_MS: u64 = 60_000;

/// The caller, without the port of its connection.
fn caller(act: &AuditAct) -> String {
    let host = act.from.rsplit_once(':').map_or(&*act.from, |it| it.0);
    format!("{} {host}", act.program).trim().to_owned()
}

/// The backups of these actions. Both lists are newest first.
fn backups(actions: Vec<Action>) -> Vec<BackupEntry> {
    // Each with the time of its last hold.
    let mut all: Vec<(BackupEntry, u64)> = Vec::new();
    for action in actions.into_iter().rev() {
        let (act, at_ms) = (action.act.unwrap_or_default(), action.at_ms);
        let (by, is_hold) = (caller(&act), act.method == HOLD);
        let last = all.iter().rposition(|(backup, _)| backup.by == by);
        let open = last.filter(|index| {
            let (backup, held_ms) = &all[*index];
            backup.finished_ms == 0 && (!is_hold || at_ms < held_ms + RETRY_MS)
        });
        let index = open.unwrap_or_else(|| {
            let backup = BackupEntry {
                started_ms: at_ms,
                by,
                ..BackupEntry::default()
            };
            all.push((backup, at_ms));
            all.len() - 1
        });
        let (backup, held_ms) = &mut all[index];
        if is_hold {
            *held_ms = at_ms;
            backup.error = action.outcome.unwrap_or_default().reason;
        } else {
            let bytes = act.arguments.iter().find(|it| it.name == "bytes");
            backup.bytes = bytes.and_then(|it| it.value.parse().ok()).unwrap_or(0);
            backup.finished_ms = at_ms;
            backup.error.clear();
        }
    }
    let all = all.into_iter().rev().take(BACKUPS);
    all.map(|(backup, _)| backup).collect()
}

impl Session {
    pub(crate) async fn list_backups(&self, _: Empty) -> Result<BackupList, Status> {
        let shards = &self.context.shards;
        let list = shards.read(&self.group, |snapshot, space| {
            let mut found = Vec::new();
            let visited = visit_actions((snapshot, space), u64::MAX, |_, action| {
                let method = action.act.as_ref().map(|act| act.method.as_str());
                if matches!(method, Some(HOLD | COMPLETE)) {
                    found.push(action);
                }
                until_past(found.len(), 4 * BACKUPS)
            });
            visited.map_err(broken)?;
            let backups = backups(found);
            Ok(BackupList { backups })
        });
        list.await
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::admin::v1::{AuditArgument, AuditOutcome};

    use super::*;

    #[test]
    fn holds_and_completions_make_backups() {
        let action = |(at_ms, method, from, reason): (u64, &str, &str, &str)| Action {
            at_ms,
            act: Some(AuditAct {
                method: method.into(),
                from: from.into(),
                arguments: vec![AuditArgument {
                    name: "bytes".into(),
                    value: "9".into(),
                }],
                ..AuditAct::default()
            }),
            outcome: Some(AuditOutcome {
                code: u32::from(!reason.is_empty()),
                reason: reason.into(),
            }),
        };
        let log = [
            (1, HOLD, "a:1", ""),
            (100_000, HOLD, "a:2", "no leader"),
            (101_000, HOLD, "a:2", ""),
            (102_000, HOLD, "b:1", "busy"),
            (900_000, COMPLETE, "a:3", ""),
        ];
        let found = backups(log.into_iter().rev().map(action).collect());
        let rows = found.iter();
        let rows = rows.map(|it| (it.started_ms, it.finished_ms, it.bytes, it.error.as_str()));
        let expected = [
            (102_000, 0, 0, "busy"),
            (100_000, 900_000, 9, ""),
            (1, 0, 0, ""),
        ];
        assert_eq!(rows.collect::<Vec<_>>(), expected);
    }
}
