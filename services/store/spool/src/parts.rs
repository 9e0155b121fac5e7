//! Names the parts of a queued message, so that a local delivery need not stream it.

use postino_proto::store::v1::{Letter, LetterPart, RecipientStatus};
use postino_store_db::{Bodies, BodyId, Family, ShareId, Snapshot, Space};
use postino_store_request::body::{self, Octets};
use postino_store_state::model::Rows;
use postino_store_state::model::spool::{self, LetterRow};
use postino_types::QueueId;

/// Bytes of small parts that come with their content.
const CONTENT: usize = 32 << 10;
/// A message with more parts is streamed.
const PARTS: usize = 4096;

/// Whether a local recipient on another mail shard than the spool's is pending.
pub(crate) fn goes_to_another_shard(id: &QueueId, letter: &Letter) -> bool {
    let Some(envelope) = &letter.envelope else {
        return false;
    };
    let states = letter.recipients.iter();
    states
        .filter(|state| state.status() == RecipientStatus::Pending)
        .filter_map(|state| envelope.recipient(state.recipient)?.local.as_ref())
        .any(|local| local.shard != 0 && local.shard != id.shard().get())
}

/// The parts in order. `None` if they cannot be read: `ReadBody` then reports the reason.
pub(crate) fn name(snapshot: &Snapshot<'_>, space: Space, id: &QueueId) -> Option<Vec<LetterPart>> {
    let row = snapshot.row::<LetterRow>(Family::Spool, spool::letter(space, id));
    let stored = Some(row.ok()??.body).filter(|parts| parts.len() <= PARTS)?;
    let (mut parts, mut room) = (Vec::with_capacity(stored.len()), CONTENT);
    for part in stored {
        let mut named = LetterPart {
            length: part.length,
            ..LetterPart::default()
        };
        if part.length < ShareId::MIN_LENGTH.min(room) as u64 {
            let octets = vec![Octets::Stored(part)];
            named.content = body::copy(snapshot, space, id.shard(), octets).ok()??;
            room -= named.content.len();
        } else {
            // A part as long as its body is the whole body. Any other gets an id of its own.
            let body = BodyId::new(part.index, part.number);
            let share = Bodies::of(space).share_id(snapshot, body, part.length);
            named.share_id = share.ok()?.unwrap_or_else(ShareId::random).to_bytes();
        }
        parts.push(named);
    }
    Some(parts)
}
