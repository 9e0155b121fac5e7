//! What a restored cluster holds back until an operator confirms, and the restore's audit record. All of
//! it needs feature level 10.

use bytes::Bytes;
use postino_proto::admin::v1::{AuditAct, AuditArgument};
use postino_store_db::{Db, DbError};
use postino_store_state::model::scheduling::{self, PendingRow};
use postino_store_state::model::{decode, encode};

/// Takes the key of a row of an account.
pub(super) fn is_pending_invitation(key: &[u8]) -> bool {
    key.get(8) == Some(&scheduling::PENDING)
}

/// Marks a pending invitation, which the original cluster may have answered.
pub(super) fn hold_replies(value: Bytes) -> Result<Bytes, DbError> {
    let mut row: PendingRow = decode(value)?;
    row.restored = true;
    Ok(encode(&row))
}

/// All replicas of shard 0 must get the same arguments.
pub(super) fn record_restore(db: &Db, backup: &str, now_ms: u64) -> Result<(), DbError> {
    let argument = (!backup.is_empty()).then(|| AuditArgument {
        name: "backup".to_owned(),
        value: backup.to_owned(),
    });
    let act = AuditAct {
        method: "Backup/Restore".to_owned(),
        arguments: Vec::from_iter(argument),
        ..AuditAct::default()
    };
    postino_store_state::apply::record_restore(db, now_ms, act)
}
