//! A search: first the latest matching events, then the other events of their messages.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use postino_proto::admin::v1::{SearchHistoryRequest, SearchHistoryResponse, Timeline};
use postino_proto::store::v1::TrackingEvent;
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::tracking::{self, BatchEntry, Class, SegmentRow};
use postino_store_state::model::{Flow, Range, Rows, decode};
use prost::Message as _;

use super::{events_of, terms};

const DEFAULT_LIMIT: usize = 50;
const LIMIT: usize = 1000;
/// Bytes of events in one response.
pub const RESPONSE_BYTES: usize = 2 << 20;
/// Bytes of the events of one message.
const TIMELINE_BYTES: usize = 1 << 20;

/// The timelines of the latest messages that match `search`.
pub fn run(
    rows: &impl Rows,
    space: Space,
    search: &SearchHistoryRequest,
) -> Result<SearchHistoryResponse, DbError> {
    let limit = match search.limit as usize {
        0 => DEFAULT_LIMIT,
        limit => limit.min(LIMIT),
    };
    let head = tracking::head(rows, space)?;
    let segments = |class| tracking::segments(space, class, head.extent(class));
    let mut hits = Vec::new();
    for class in Class::ALL {
        let range = segments(class).reverse();
        hits.extend(latest(rows, space, (class, &range), search, limit + 1)?);
    }
    hits.sort_by_key(|event| Reverse((event.at_ms, event.cursor)));
    let found = hits.len();
    hits.truncate(limit);
    let mut messages = messages(rows, space, &segments(Class::Mail), &hits)?;
    let mut bytes = 0;
    let timelines = hits.into_iter().map(|hit| {
        messages.remove(&hit.queue_id).unwrap_or_else(|| Timeline {
            events: vec![hit],
            truncated: false,
        })
    });
    let fitting = timelines.take_while(|timeline| {
        bytes += timeline.encoded_len();
        bytes <= RESPONSE_BYTES
    });
    let mut timelines: Vec<Timeline> = fitting.collect();
    timelines.sort_by_key(|timeline| timeline.events.first().map(|it| (it.at_ms, it.cursor)));
    Ok(SearchHistoryResponse {
        more: timelines.len() < found,
        timelines,
        unavailable_shards: Vec::new(),
    })
}

/// Calls `each` with the batches of a range of segments, each segment's latest batch first.
pub fn visit(
    rows: &impl Rows,
    range: &Range,
    mut each: impl FnMut(&BatchEntry) -> Result<Flow, DbError>,
) -> Result<(), DbError> {
    rows.visit(Family::Directory, range, &mut |_, row| {
        let segment: SegmentRow = decode(Bytes::copy_from_slice(row))?;
        for entry in segment.batches.iter().rev() {
            if each(entry)?.is_break() {
                return Ok(Flow::Break(()));
            }
        }
        Ok(Flow::Continue(()))
    })
}

/// The latest `limit` matching events of a class, one for each message.
fn latest(
    rows: &impl Rows,
    space: Space,
    (class, range): (Class, &Range),
    search: &SearchHistoryRequest,
    limit: usize,
) -> Result<Vec<TrackingEvent>, DbError> {
    let wanted = terms::of_search(search);
    let until_ms = match search.until_ms {
        0 => u64::MAX,
        until_ms => until_ms,
    };
    let (mut hits, mut seen, mut own) = (Vec::new(), HashSet::new(), Vec::new());
    visit(rows, range, |entry| {
        let is_in_time = entry.latest_ms >= search.since_ms && entry.earliest_ms <= until_ms;
        if !is_in_time || !wanted.iter().all(|term| terms::has(&entry.terms, *term)) {
            return Ok(Flow::Continue(()));
        }
        for event in events_of(rows, space, class, entry)?.into_iter().rev() {
            own.clear();
            terms::of_event(&event, &mut own);
            if (search.since_ms..=until_ms).contains(&event.at_ms)
                && wanted.iter().all(|term| own.contains(term))
                && (event.queue_id.is_empty() || seen.insert(event.queue_id.clone()))
            {
                hits.push(event);
            }
            if hits.len() == limit {
                return Ok(Flow::Break(()));
            }
        }
        Ok(Flow::Continue(()))
    })?;
    Ok(hits)
}

/// The timelines of the messages among `hits`, by queue id.
pub fn messages(
    rows: &impl Rows,
    space: Space,
    range: &Range,
    hits: &[TrackingEvent],
) -> Result<HashMap<String, Timeline>, DbError> {
    let ids = hits.iter().map(|hit| &hit.queue_id);
    let ids = ids.filter(|id| !id.is_empty());
    let mut found: HashMap<String, (Timeline, usize)> =
        ids.map(|id| (id.clone(), Default::default())).collect();
    if found.is_empty() {
        return Ok(HashMap::new());
    }
    let wanted = found.keys().map(|id| terms::short(terms::of_queue_id(id)));
    let wanted: HashSet<[u8; 4]> = wanted.collect();
    // Every stored term is tested, so most must be ruled out without hashing.
    let slot = |term: &[u8; 4]| usize::from(u16::from_be_bytes([term[2], term[3]]));
    let mut slots = vec![false; 1 << 16];
    wanted.iter().for_each(|term| slots[slot(term)] = true);
    visit(rows, range, |entry| {
        let mut own = entry.terms.as_chunks::<4>().0.iter();
        if !own.any(|term| slots[slot(term)] && wanted.contains(term)) {
            return Ok(Flow::Continue(()));
        }
        for event in events_of(rows, space, Class::Mail, entry)? {
            if let Some((timeline, bytes)) = found.get_mut(&event.queue_id) {
                *bytes += event.encoded_len();
                match *bytes <= TIMELINE_BYTES {
                    true => timeline.events.push(event),
                    false => timeline.truncated = true,
                }
            }
        }
        Ok(Flow::Continue(()))
    })?;
    let sorted = found.into_iter().map(|(id, (mut timeline, _))| {
        // The queue may record an attempt before ingress records the acceptance.
        let order = |event: &TrackingEvent| (!event.is_acceptance(), event.at_ms, event.cursor);
        timeline.events.sort_by_key(order);
        (id, timeline)
    });
    Ok(sorted.collect())
}
