//! The scheduled messages of an API key. They are found in the queue, since only its removal asks for them.

use bytes::Bytes;
use postino_proto::store::v1::{ScheduledByKeyPage, ScheduledByKeyRequest, SentState};
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::{Rows, applications, spool};

use super::states;

/// Queued messages that one page examines.
const PAGE: usize = 2_000;

pub(super) fn page(
    rows: &impl Rows,
    space: Space,
    request: &ScheduledByKeyRequest,
) -> Result<ScheduledByKeyPage, DbError> {
    let range = spool::dues(space).after(space.key().bytes(&request.after));
    let queued = rows.page(Family::Spool, &range, PAGE)?;
    let mut page = ScheduledByKeyPage::default();
    if let Some((last, _)) = queued.get(PAGE - 1) {
        page.next = Bytes::copy_from_slice(&last[space.key().as_slice().len()..]);
    }
    for (key, _) in queued {
        let (_, id) = spool::parse_due(&key)?;
        let message = applications::find_message(rows, space, &id)?;
        let wanted = (request.account, request.api_key_id);
        let Some(mut message) = message.filter(|it| (it.account, it.api_key_id) == wanted) else {
            continue;
        };
        let updates = states::updates(rows, space, &id, &message)?;
        states::overlay(&mut message, updates);
        let mut recipients = message.recipients.iter();
        if recipients.any(|it| it.state() == SentState::Scheduled) {
            page.queue_ids.push(message.queue_id);
        }
    }
    Ok(page)
}
