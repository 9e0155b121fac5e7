//! A search: first the latest matching events, then the other events of their messages.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use postino_proto::admin::v1::{SearchHistoryRequest, Timeline};
use postino_proto::store::v1::shard_events_server::ShardEvents;
use postino_proto::store::v1::{ReadTimelinesRequest, ShardTimeline, TrackingEvent};
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::tracking::{BatchEntry, Class, SegmentRow};
use postino_store_state::model::{Flow, Range, Rows, decode};
use postino_types::ShardId;
use prost::Message as _;
use tonic::{Request, Status};

use super::gather::{SEARCH_TIMEOUT, gather};
use super::group_mail::GroupMail;
use super::segments::Segments;
use super::{History, events_of, terms};

const DEFAULT_LIMIT: usize = 50;
const LIMIT: usize = 1000;
/// Bytes of events in one response.
pub const RESPONSE_BYTES: usize = 2 << 20;
/// Bytes of the events of one message.
const TIMELINE_BYTES: usize = 1 << 20;

/// The timelines that a search asks for.
pub fn limit(search: &SearchHistoryRequest) -> usize {
    match search.limit as usize {
        0 => DEFAULT_LIMIT,
        limit => limit.min(LIMIT),
    }
}

/// A shard's latest matching events, newest first: one more than the limit, if it has them.
/// The recipient is a member of the groups with the given addresses.
pub fn hits(
    rows: &impl Rows,
    space: Space,
    search: &SearchHistoryRequest,
    groups: &[String],
) -> Result<Vec<TrackingEvent>, DbError> {
    let (mut hits, limit) = (Vec::new(), limit(search) + 1);
    for class in Class::ALL {
        hits.extend(latest(rows, space, class, search, groups, limit)?);
    }
    hits.sort_by_key(|event| Reverse((event.at_ms, event.cursor)));
    hits.truncate(limit);
    Ok(hits)
}

/// Hits as a shard sends them. The timeline of a message is read afterwards, so its hit is cut down.
pub fn shortened(hits: Vec<TrackingEvent>) -> Vec<TrackingEvent> {
    fitting(hits.into_iter().map(|hit| match hit.queue_id.is_empty() {
        true => hit,
        false => TrackingEvent {
            cursor: hit.cursor,
            at_ms: hit.at_ms,
            queue_id: hit.queue_id,
            ..TrackingEvent::default()
        },
    }))
}

/// The items up to the first one that exceeds [`RESPONSE_BYTES`], which shows that the response is full.
fn fitting<T: prost::Message>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut bytes = 0;
    let has_space = |item: &T| {
        let before = bytes;
        bytes += item.encoded_len();
        before <= RESPONSE_BYTES
    };
    items.take_while(has_space).collect()
}

impl History {
    /// The timelines of the first hits, as many as may fit in a response, from all available shards. A
    /// timeline is empty if its events are gone. Adds the shards that do not answer to `unavailable`.
    /// The events are as [`join`] gives them.
    #[postino_boxed::boxed]
    pub async fn timelines(
        &self,
        hits: &[TrackingEvent],
        unavailable: &mut Vec<u32>,
    ) -> Result<Vec<Timeline>, Status> {
        let ids = hits.iter().map(|hit| hit.queue_id.clone());
        let ids: Vec<String> = ids.filter(|id| !id.is_empty()).collect();
        let mut shards = self.parts()?;
        shards.retain(|shard| !ids.is_empty() && !unavailable.contains(&shard.get()));
        let call = |shard: ShardId| {
            let (shard, queue_ids) = (shard.get(), ids.clone());
            self.read_timelines(Request::new(ReadTimelinesRequest { shard, queue_ids }))
        };
        let found = gather(shards, SEARCH_TIMEOUT, &call).await;
        unavailable.extend(found.unavailable);
        unavailable.sort_unstable();
        let lists = found.answers.into_iter().map(|(_, it)| it.timelines);
        Ok(join(hits, lists.collect()))
    }
}

/// The timelines of the first hits. Each list has a part of the timelines of the hits with a queue id.
/// The events are as stored: [`postino_proto::acceptance::merge`] them before they are shown.
pub fn join(hits: &[TrackingEvent], lists: Vec<Vec<ShardTimeline>>) -> Vec<Timeline> {
    let mut lists: Vec<_> = lists.into_iter().map(Vec::into_iter).collect();
    let timelines = hits.iter().map_while(|hit| {
        if hit.queue_id.is_empty() {
            return Some(Timeline {
                events: vec![hit.clone()],
                ..Timeline::default()
            });
        }
        let parts: Option<Vec<_>> = lists.iter_mut().map(Iterator::next).collect();
        parts.map(joined)
    });
    timelines.collect()
}

/// The timeline of a message, from its events on each shard.
fn joined(parts: Vec<ShardTimeline>) -> Timeline {
    let is_cut = parts.iter().any(|part| part.truncated);
    let mut events: Vec<_> = parts.into_iter().flat_map(|part| part.events).collect();
    // The queue may record an attempt before ingress records the acceptance.
    events.sort_by_key(|event| (!event.is_acceptance(), event.at_ms, event.cursor));
    let mut bytes = 0;
    events.retain(|event| {
        bytes += event.encoded_len();
        bytes <= TIMELINE_BYTES
    });
    let truncated = is_cut || bytes > TIMELINE_BYTES;
    Timeline {
        events,
        truncated,
        stopped: Vec::new(),
    }
}

/// Calls `each` with the batches of a range of segments, each segment's latest batch first. Searches use the
/// index by term instead; this remains for programs written against a release.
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
    class: Class,
    search: &SearchHistoryRequest,
    groups: &[String],
    limit: usize,
) -> Result<Vec<TrackingEvent>, DbError> {
    let wanted = terms::Wanted::new(search);
    let mut group_mail = GroupMail::new(search, groups);
    let until_ms = match search.until_ms {
        0 => u64::MAX,
        until_ms => until_ms,
    };
    let (mut hits, mut seen) = (Vec::new(), HashSet::new());
    let mut alternatives = group_mail.terms();
    alternatives.push(wanted.terms());
    Segments::new(rows, space, class).batches(&alternatives, |entry| {
        let is_in_time = entry.latest_ms >= search.since_ms && entry.earliest_ms <= until_ms;
        if !is_in_time || !(wanted.may_be_in(&entry.terms) || group_mail.may_be_in(&entry.terms)) {
            return Ok(Flow::Continue(()));
        }
        for event in events_of(rows, space, class, entry)?.into_iter().rev() {
            if (search.since_ms..=until_ms).contains(&event.at_ms)
                && (wanted.matches(&event) || group_mail.takes(&event))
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

/// A shard's events of the messages with these queue ids, for as many of them as fit in a response.
pub(super) fn timelines(
    rows: &impl Rows,
    space: Space,
    ids: &[String],
) -> Result<Vec<ShardTimeline>, DbError> {
    let alternatives = Vec::from_iter(ids.iter().map(|id| vec![terms::of_queue_id(id)]));
    let mut entries = Vec::new();
    let mut found = Timelines::new(ids);
    Segments::new(rows, space, Class::Mail).batches(&alternatives, |entry| {
        if found.may_be_in(entry) {
            entries.push(entry.clone());
        }
        Ok(Flow::Continue(()))
    })?;
    // A timeline that is too long keeps its beginning.
    for entry in entries.iter().rev() {
        found.add(events_of(rows, space, Class::Mail, entry)?);
    }
    Ok(found.finish())
}

/// Collects the events of some messages.
pub struct Timelines<'a> {
    ids: &'a [String],
    /// With the bytes of the events so far.
    found: HashMap<&'a str, (ShardTimeline, usize)>,
    wanted: HashSet<[u8; 4]>,
    /// Every stored term is tested, so most must be ruled out without hashing.
    slots: Vec<bool>,
}

fn slot(term: &[u8; 4]) -> usize {
    usize::from(u16::from_be_bytes([term[2], term[3]]))
}

impl<'a> Timelines<'a> {
    /// For the messages with these queue ids.
    pub fn new(ids: &'a [String]) -> Self {
        let wanted = ids.iter().map(|id| terms::short(terms::of_queue_id(id)));
        let wanted: HashSet<[u8; 4]> = wanted.collect();
        let mut slots = vec![false; 1 << 16];
        wanted.iter().for_each(|term| slots[slot(term)] = true);
        let found = ids.iter().map(|id| (id.as_str(), Default::default()));
        Self {
            ids,
            found: found.collect(),
            wanted,
            slots,
        }
    }

    /// Whether a batch may have an event of the messages.
    pub fn may_be_in(&self, entry: &BatchEntry) -> bool {
        let mut own = entry.terms.as_chunks::<4>().0.iter();
        own.any(|term| self.slots[slot(term)] && self.wanted.contains(term))
    }

    /// Keeps the events of the messages.
    pub fn add(&mut self, events: Vec<TrackingEvent>) {
        for event in events {
            if let Some((timeline, bytes)) = self.found.get_mut(event.queue_id.as_str()) {
                *bytes += event.encoded_len();
                match *bytes <= TIMELINE_BYTES {
                    true => timeline.events.push(event),
                    false => timeline.truncated = true,
                }
            }
        }
    }

    /// The timelines in the order of the ids, as many as fit in a response.
    pub fn finish(mut self) -> Vec<ShardTimeline> {
        let own = self.ids.iter().map(|id| self.found.remove(id.as_str()));
        fitting(own.map(|it| it.unwrap_or_default().0))
    }
}
