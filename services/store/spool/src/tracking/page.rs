//! A page of one shard's events in order of cursors, merged from both classes.

use bytes::Bytes;
use postino_proto::store::v1::{EventPage, ReadEventsRequest};
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::tracking::{self, BatchEntry, Class, Extent, SegmentRow};
use postino_store_state::model::{Flow, Rows, decode, last_u64};
use prost::Message as _;

use super::{cursor, events_of};

/// Events after which a page ends.
pub(super) const PAGE_EVENTS: usize = 500;
/// Bytes after which a page ends.
pub(super) const PAGE_BYTES: usize = 256 << 10;

/// The page that `request` asks for; `None` if its cursor is past the end.
pub fn read(
    rows: &impl Rows,
    space: Space,
    request: ReadEventsRequest,
) -> Result<Option<EventPage>, DbError> {
    let head = tracking::head(rows, space)?;
    let end = cursor::of(space.shard(), head.cursor);
    let after = request.after.unwrap_or(end);
    if after > end {
        return Ok(None);
    }
    let number = cursor::last_number(space.shard(), after);
    let mut page = EventPage {
        cursor: end,
        gap: after > 0 && number < head.mail.expired.max(head.refusals.expired),
        ..EventPage::default()
    };
    if after == end {
        return Ok(Some(page));
    }
    let mut batches = Vec::new();
    for class in Class::ALL {
        let (part, start) = ((class, head.extent(class)), (number, request.since_ms));
        let entries = entries(rows, space, part, start)?;
        batches.extend(entries.into_iter().map(|entry| (class, entry)));
    }
    batches.sort_by_key(|(_, entry)| entry.first);
    // Each class has given at least a page of events, or all that it has. So both are complete
    // until a page of events has been passed.
    let (mut passed, mut bytes) = (0, 0);
    for (class, entry) in &batches {
        let events = events_of(rows, space, *class, entry)?.into_iter();
        for event in events.filter(|event| event.cursor > after) {
            let cursor = event.cursor;
            (passed, bytes) = (passed + 1, bytes + event.encoded_len());
            if event.at_ms >= request.since_ms {
                page.events.push(event);
            }
            if passed == PAGE_EVENTS || bytes >= PAGE_BYTES {
                (page.cursor, page.more) = (cursor, cursor < end);
                return Ok(Some(page));
            }
        }
    }
    Ok(Some(page))
}

/// The batches of a class that have its next page of events. `after` is a number of the shard.
fn entries(
    rows: &impl Rows,
    space: Space,
    (class, extent): (Class, Extent),
    (after, since_ms): (u64, u64),
) -> Result<Vec<BatchEntry>, DbError> {
    let mut range = tracking::segments(space, class, extent);
    let next = tracking::segment(space, class, after + 1);
    let earlier = range.clone().below(next).reverse();
    if let Some((key, _)) = rows.head(Family::Directory, &earlier)? {
        range = range.from(tracking::segment(space, class, last_u64(&key)?));
    }
    let (mut entries, mut events) = (Vec::new(), 0);
    rows.visit(Family::Directory, &range, &mut |_, row| {
        let segment: SegmentRow = decode(Bytes::copy_from_slice(row))?;
        for entry in segment.batches {
            if entry.last() > after && entry.latest_ms >= since_ms {
                events += entry.last() - after.max(entry.first - 1);
                entries.push(entry);
            }
        }
        Ok(match events >= PAGE_EVENTS as u64 {
            true => Flow::Break(()),
            false => Flow::Continue(()),
        })
    })?;
    Ok(entries)
}
