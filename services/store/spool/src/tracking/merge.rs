//! Pages of the whole history, merged from the pages of the shards.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_proto::store::v1::shard_events_server::ShardEvents;
use postino_proto::store::v1::{
    EventPage, GetLastCursorRequest, ReadEventsRequest, ReadShardEventsRequest, TrackingEvent,
};
use postino_types::ShardId;
use prost::Message as _;
use tokio::time::Instant;
use tonic::{Request, Status};

use super::gather::gather;
use super::page::{PAGE_BYTES, PAGE_EVENTS};
use super::{History, cursor, past_the_end};

/// The time limit of a call to a shard. Clients wait 4 s for a page.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Unfinished readers that are kept, and for how long.
const READERS: usize = 4;
const KEPT: Duration = Duration::from_secs(60);

/// Readers that wait for the request of their next page. Without them, each page would read a page of
/// every shard again.
#[derive(Default)]
pub(super) struct Readers(Mutex<VecDeque<(Reader, Instant)>>);

impl Readers {
    fn lock(&self) -> MutexGuard<'_, VecDeque<(Reader, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn take(&self, request: ReadEventsRequest) -> Option<Reader> {
        let mut readers = self.lock();
        readers.retain(|(_, at)| at.elapsed() < KEPT);
        let wanted = (request.after?, request.since_ms);
        let mut all = readers.iter();
        let place = all.position(|(it, _)| (it.cursor, it.since_ms) == wanted)?;
        readers.remove(place).map(|(reader, _)| reader)
    }

    fn keep(&self, reader: Reader) {
        let mut readers = self.lock();
        readers.push_front((reader, Instant::now()));
        readers.truncate(READERS);
    }
}

/// Reads the events after `cursor`, up to the end that the history had at the start.
struct Reader {
    cursor: u64,
    upto: u64,
    since_ms: u64,
    parts: HashMap<ShardId, Part>,
}

/// What is read of one shard.
struct Part {
    /// The shard's events up to this cursor are passed on, or in `events`.
    read: u64,
    events: VecDeque<TrackingEvent>,
}

impl Reader {
    /// The next events that no unread event can precede.
    fn page(&mut self) -> EventPage {
        let read = self.parts.values().map(|part| part.read);
        self.cursor = read.min().unwrap_or(self.upto);
        let (mut page, mut bytes) = (EventPage::default(), 0);
        while let Some(event) = self.pop(self.cursor) {
            bytes += event.encoded_len();
            if page.events.len() + 1 == PAGE_EVENTS || bytes >= PAGE_BYTES {
                self.cursor = event.cursor;
            }
            page.events.push(event);
        }
        (page.cursor, page.more) = (self.cursor, self.cursor < self.upto);
        page
    }

    /// The first event, unless it is after `last`.
    fn pop(&mut self, last: u64) -> Option<TrackingEvent> {
        let parts = self.parts.values_mut();
        let fronts = parts.filter_map(|part| Some((part.events.front()?.cursor, part)));
        let (cursor, part) = fronts.min_by_key(|(cursor, _)| *cursor)?;
        (cursor <= last).then(|| part.events.pop_front())?
    }
}

impl History {
    pub(super) async fn merged_page(
        &self,
        request: ReadEventsRequest,
    ) -> Result<EventPage, Status> {
        let mut reader = match self.readers.take(request) {
            Some(reader) => reader,
            None => self.reader(request).await?,
        };
        let mut gap = self.fill(&mut reader).await?;
        // A shard that was added meanwhile may have events before the end.
        while self.add_parts(&mut reader)? {
            gap |= self.fill(&mut reader).await?;
        }
        let page = reader.page();
        if page.more {
            self.readers.keep(reader);
        }
        Ok(EventPage { gap, ..page })
    }

    async fn reader(&self, request: ReadEventsRequest) -> Result<Reader, Status> {
        let wanted = request.after.unwrap_or(0);
        let mut end = self.end(wanted).await?;
        if end.is_none() {
            // A new leader may not have applied its log yet. A read waits for that.
            let starts = self.parts()?.into_iter().map(|shard| (shard, 0));
            self.read(&starts.collect(), 0, u64::MAX).await?;
            end = self.end(wanted).await?;
        }
        let upto = end.ok_or_else(past_the_end)?;
        let mut reader = Reader {
            cursor: request.after.unwrap_or(upto),
            upto,
            since_ms: request.since_ms,
            parts: HashMap::new(),
        };
        self.add_parts(&mut reader)?;
        Ok(reader)
    }

    /// The cursor of the latest event; `None` if the history has not reached `after`.
    async fn end(&self, after: u64) -> Result<Option<u64>, Status> {
        let call = |shard: ShardId| {
            let shard = shard.get();
            self.get_last_cursor(Request::new(GetLastCursorRequest { shard }))
        };
        let ends = gather(self.parts()?, TIMEOUT, &call).await.all()?;
        let has_reached = ends.iter().any(|(shard, end)| {
            after <= end.cursor && (shard.is_control() || cursor::is_timed(after))
        });
        let end = ends.iter().map(|(_, end)| end.cursor).max();
        Ok(end.filter(|_| has_reached))
    }

    /// Adds the shards that the reader lacks. Whether there were any.
    fn add_parts(&self, reader: &mut Reader) -> Result<bool, Status> {
        let known = reader.parts.len();
        for shard in self.parts()? {
            let (read, events) = (reader.cursor, VecDeque::new());
            reader.parts.entry(shard).or_insert(Part { read, events });
        }
        Ok(reader.parts.len() > known)
    }

    /// Reads a page of each shard whose events are used up. Whether events expired unread.
    async fn fill(&self, reader: &mut Reader) -> Result<bool, Status> {
        let parts = reader.parts.iter();
        let empty = parts.filter(|(_, part)| part.events.is_empty() && part.read < reader.upto);
        let starts = empty.map(|(shard, part)| (*shard, part.read)).collect();
        let mut gap = false;
        for (shard, page) in self.read(&starts, reader.upto, reader.since_ms).await? {
            gap |= page.gap;
            let (read, events) = (page.cursor, page.events.into());
            reader.parts.insert(shard, Part { read, events });
        }
        Ok(gap)
    }

    /// A page of each shard in `starts`, after the cursor there.
    async fn read(
        &self,
        starts: &HashMap<ShardId, u64>,
        upto: u64,
        since_ms: u64,
    ) -> Result<Vec<(ShardId, EventPage)>, Status> {
        let call = |shard: ShardId| {
            self.read_shard_events(Request::new(ReadShardEventsRequest {
                shard: shard.get(),
                after: starts[&shard],
                upto,
                since_ms,
            }))
        };
        let mut shards: Vec<ShardId> = starts.keys().copied().collect();
        shards.sort_unstable();
        gather(shards, TIMEOUT, &call).await.all()
    }
}
