//! Reads the replica of a stopped store to the end of its log.
//!
//! A follower acknowledges an entry before it learns that the entry is committed. So the entries that it has not
//! applied may be acknowledged mail, and without a quorum nobody can tell which are.

use std::collections::BTreeSet;

use openraft::EntryPayload;
use postino_store_db::{Db, DbError, Family, KeyRange, Read, Space};
use postino_types::{NodeId, ShardId};

use super::address::NodeAddress;
use super::apply::committed;
use super::machine::{ApplyHalt, Machine, Progress};
use super::release::{Place, removed_at};
use super::snapshot::describe_state;
use super::types::{LogId, StoredMembership};
use super::{codec, rows};

/// A replica after [`replay`].
#[derive(Debug, Clone)]
pub struct Replayed {
    /// The last entry that the store itself had applied, which is committed.
    pub applied: Place,
    /// It was reset, and has not received again all that it had acknowledged.
    pub is_mute: bool,
    /// The last entry that the state includes now.
    pub end: Place,
    /// The entries that were replayed.
    pub entries: u64,
    /// Why later entries could not be applied.
    pub failure: Option<String>,
    /// The voters' ids: one set, or two during a change of members.
    pub voters: Vec<BTreeSet<u64>>,
    /// The members.
    pub members: Vec<NodeAddress>,
}

/// How far a replay has come.
struct Cursor {
    last: Option<LogId>,
    membership: StoredMembership,
    entries: u64,
}

/// Applies all entries of the log that are not applied, committed or not. So `db` must be a copy that never
/// joins its cluster again. `None` if it holds no replica of the shard. Blocks.
pub fn replay(db: &Db, shard: ShardId, machine: &dyn Machine) -> Result<Option<Replayed>, DbError> {
    let (view, space) = db.view(shard)?;
    let state = describe_state(&view, space).map_err(DbError::corrupt)?;
    let state = state.unwrap_or_default();
    let mut cursor = Cursor {
        last: state.last_log_id,
        membership: state.last_membership,
        entries: 0,
    };
    let applied = cursor.last.map(Place::from).unwrap_or_default();
    let failure = apply_rest(db, space, machine, &mut cursor).err();
    let Some(last) = cursor.last else {
        return failure.map_or(Ok(None), |halt| Err(DbError::corrupt(halt)));
    };
    let membership = cursor.membership.membership();
    let members = membership.nodes().map(|(id, node)| NodeAddress {
        id: NodeId::new(*id),
        endpoint: node.addr.clone(),
    });
    Ok(Some(Replayed {
        applied,
        is_mute: removed_at(db, shard)? > Place::from(last),
        end: last.into(),
        entries: cursor.entries,
        failure: failure.map(|halt| halt.to_string()),
        voters: membership.get_joint_config().clone(),
        members: members.collect(),
    }))
}

fn apply_rest(
    db: &Db,
    space: Space,
    machine: &dyn Machine,
    cursor: &mut Cursor,
) -> Result<(), ApplyHalt> {
    let next = |last: Option<LogId>| last.map_or(0, |id| id.index + 1);
    let rest = KeyRange::prefix(space.key()).from(rows::log_key(space, next(cursor.last)));
    for row in db.scan(Family::Log, rest) {
        let entry = rows::decode_entry(&row?.value).map_err(ApplyHalt::new)?;
        let id = entry.log_id;
        // What is left of another leader's log after a snapshot was never committed.
        if cursor.last.is_some_and(|last| id < last) {
            break;
        }
        if id.index != next(cursor.last) {
            return Err(ApplyHalt::new(format!("the log has a hole before {id}")));
        }
        let entries = match entry.payload {
            EntryPayload::Normal(batch) => vec![committed(space.shard(), id, batch)],
            EntryPayload::Membership(membership) => {
                cursor.membership = StoredMembership::new(Some(id), membership);
                Vec::new()
            }
            EntryPayload::Blank => Vec::new(),
        };
        let applied = codec::applied_out(Some(&id), &cursor.membership);
        let progress = Progress::new(space, rows::encode(&applied));
        machine.apply(space.shard(), entries, progress)?;
        cursor.last = Some(id);
        cursor.entries += 1;
    }
    Ok(())
}

/// The term of a log entry; `None` if it is purged or cannot be read.
pub fn term_at(db: &Db, space: Space, index: u64) -> Option<u64> {
    let row = db.get(Family::Log, rows::log_key(space, index)).ok()??;
    Some(Place::from(rows::decode_entry(&row).ok()?.log_id).term)
}

/// Whether two logs have different entries of the same term at one index, up to `upto`. Raft rules that out, but a
/// cluster that was rolled back uses its terms again. The stamp of the last batch that both have tells them apart.
///
/// This is stricter than [`crate::Mark::agrees`], for which an entry without a stamp agrees with any batch. It
/// reads only the log rows of the given spaces, where [`crate::mark_at`] also answers for a purged entry.
pub fn have_forked(logs: [(&Db, Space); 2], upto: u64) -> bool {
    let stamp = |(db, space): (&Db, Space), index| {
        let row = db.get(Family::Log, rows::log_key(space, index)).ok()??;
        let entry = rows::decode_entry(&row).ok()?;
        let time_ms = match entry.payload {
            EntryPayload::Normal(batch) => Some(batch.time_ms),
            EntryPayload::Membership(_) | EntryPayload::Blank => None,
        };
        Some((entry.log_id, time_ms))
    };
    (0..=upto)
        .rev()
        .map_while(|index| stamp(logs[0], index).zip(stamp(logs[1], index)))
        .filter(|(one, other)| one.0 == other.0)
        .find(|(one, other)| one.1.or(other.1).is_some())
        .is_some_and(|(one, other)| one != other)
}

#[cfg(test)]
mod tests {
    use postino_proto::raft::v1::entry::{Blank, Payload};
    use postino_proto::raft::v1::{Batch, Entry};
    use postino_store_db::DbSettings;

    use super::*;

    /// Takes the term of each entry, and its stamp unless it is blank.
    fn forked(one: &[(u64, Option<u64>)], other: &[(u64, Option<u64>)]) -> bool {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let spaces = [1, 2].map(|shard| Space::new(ShardId::new(shard), 1));
        let mut batch = db.batch();
        for (space, log) in spaces.into_iter().zip([one, other]) {
            for (index, &(term, time_ms)) in (1..).zip(log) {
                let payload = time_ms.map_or(Payload::Blank(Blank {}), |time_ms| {
                    Payload::Batch(Batch {
                        time_ms,
                        ..Batch::default()
                    })
                });
                let entry = Entry {
                    term,
                    index,
                    payload: Some(payload),
                };
                let key = rows::log_key(space, index);
                batch.put(Family::Log, key, rows::encode(&entry));
            }
        }
        db.write(batch).unwrap();
        let upto = one.len().min(other.len()) as u64;
        have_forked(spaces.map(|space| (&db, space)), upto)
    }

    #[test]
    fn a_rollback_that_repeats_its_terms_is_a_fork() {
        let (first, blank) = ((1, Some(10)), (2, None));
        let log = [first, blank, (2, Some(20)), (3, None)];
        assert!(forked(&log, &[first, blank, (2, Some(30)), (3, None)]));
        assert!(forked(&log, &[first, (2, Some(30))]));
        assert!(!forked(&log, &log) && !forked(&log, &log[..2]));
        // A batch whose stamp is 0 is still a batch.
        assert!(forked(&log, &[first, (2, Some(0))]));
        // An entry that was never committed.
        assert!(!forked(&log, &[first, (1, Some(11))]));
    }
}
