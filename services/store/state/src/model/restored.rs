//! What a restore holds back until an operator confirms: the backup's queued messages, and erasure.
//!
//! A recipient is on hold while it has `restored_ms` and its shard has `remote_held`. So one command
//! releases a shard of any size. A shard that was restored below feature level 10 has no such marks, and
//! holds all recipients.

use postino_proto::store::v1::{Letter, RecipientState, RecipientStatus, RecordKind};
use postino_store_db::{DbError, Family, Space};
use postino_types::QueueId;

use super::spool::{self, ShardExtension, ShardRow};
use super::{Rows, records};

/// The cluster record that pauses erasure. Its value is the restore's time: Unix milliseconds, big-endian.
pub const ERASURE_PAUSED: &str = "erasure-paused";

/// Whether erasure is paused, by the rows of the control group.
pub fn is_erasure_paused(rows: &impl Rows, space: Space) -> Result<bool, DbError> {
    let record = records::find(rows, space, (RecordKind::Cluster, ERASURE_PAUSED), 0)?;
    Ok(record.is_some())
}

/// Puts a recipient of a backup on hold. The hold counts from the recipient's last activity, so the
/// time between backup and restore does not age the message either.
pub fn mark(state: &mut RecipientState, id: &QueueId) {
    if state.status() == RecipientStatus::Pending && state.restored_ms == 0 {
        let active_ms = state.last_attempt_ms.max(state.release_ms);
        state.restored_ms = active_ms.max(id.unix_millis()).max(1);
    }
}

/// Ends a recipient's hold at `released_ms`, and extends its lifetime by the hold's length.
pub(crate) fn unmark(state: &mut RecipientState, released_ms: u64) {
    let length_ms = released_ms.saturating_sub(std::mem::take(&mut state.restored_ms));
    state.paused_ms = state.paused_ms.saturating_add(length_ms);
}

/// Sets `remote_held` of a stored message. After the shard's release, it shows the recipients as released.
pub fn show_hold(
    rows: &impl Rows,
    space: Space,
    id: &QueueId,
    letter: &mut Letter,
) -> Result<(), DbError> {
    if let Some(row) = rows.get(Family::Spool, spool::shard(space))? {
        let (row, extension) = spool::decode_shard(row)?;
        show(&row, &extension, id.unix_millis(), letter);
    }
    Ok(())
}

fn show(row: &ShardRow, extension: &ShardExtension, minted_ms: u64, letter: &mut Letter) {
    if row.remote_held {
        let is_held = |state: &RecipientState| {
            let envelope = letter.envelope.as_ref();
            let recipient = envelope.and_then(|it| it.recipient(state.recipient));
            state.restored_ms > 0
                && state.status() == RecipientStatus::Pending
                && recipient.is_some_and(|it| it.local.is_none())
        };
        letter.remote_held = !extension.marks_restored || letter.recipients.iter().any(is_held);
        return;
    }
    for state in &mut letter.recipients {
        if !extension.marks_restored && minted_ms < extension.released_ms {
            state.restored_ms = minted_ms.max(state.release_ms);
        }
        if state.restored_ms > 0 {
            unmark(state, extension.released_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{Envelope, Recipient};
    use prost::Message;

    use super::*;

    /// Whether a message of time 100 is held, and its time on hold.
    fn shown(extension: &ShardExtension, restored_ms: u64) -> (bool, u64) {
        let mut letter = Letter {
            envelope: Some(Envelope {
                recipients: vec![Recipient::default()],
                ..Envelope::default()
            }),
            recipients: vec![RecipientState {
                status: RecipientStatus::Pending.into(),
                restored_ms,
                ..RecipientState::default()
            }],
            ..Letter::default()
        };
        let row = ShardRow {
            remote_held: extension.released_ms == 0,
            ..ShardRow::default()
        };
        show(&row, extension, 100, &mut letter);
        (letter.remote_held, letter.recipients[0].paused_ms)
    }

    #[test]
    fn only_marked_recipients_are_held_and_do_not_age() {
        let mut extension = ShardExtension {
            marks_restored: true,
            ..ShardExtension::default()
        };
        assert_eq!(shown(&extension, 300), (true, 0));
        assert_eq!(shown(&extension, 0), (false, 0));
        extension.released_ms = 1000;
        assert_eq!(shown(&extension, 300), (false, 700));
        assert_eq!(shown(&extension, 0), (false, 0));
    }

    #[test]
    fn a_shard_that_an_earlier_release_restored_holds_everything() {
        let mut extension = ShardExtension::default();
        assert_eq!(shown(&extension, 0), (true, 0));
        extension.released_ms = 1000;
        assert_eq!(shown(&extension, 0), (false, 900));
        // The message came after the release.
        extension.released_ms = 50;
        assert_eq!(shown(&extension, 0), (false, 0));
    }

    #[test]
    fn the_fields_are_golden() {
        let extension = ShardExtension {
            marks_restored: true,
            released_ms: 2,
            ..ShardExtension::default()
        };
        assert_eq!(extension.encode_to_vec(), b"\x88\x01\x01\x90\x01\x02");
        let state = RecipientState {
            restored_ms: 3,
            ..RecipientState::default()
        };
        assert_eq!(state.encode_to_vec(), b"\xf8\x14\x03");
    }
}
