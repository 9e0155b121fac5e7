//! A search for the console: in pages, newest first, and within a view. Conditions are tested on the
//! visible part of an event, so that a match reveals nothing that is hidden.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use postino_proto::admin::v1::{SearchHistoryRequest, Timeline};
use postino_proto::console::v1::TimelinePage;
use postino_proto::store::v1::TrackingEvent;
use postino_store_db::{DbError, Space};
use postino_store_spool::tracking::search::{RESPONSE_BYTES, messages, visit};
use postino_store_spool::tracking::{events_of, terms};
use postino_store_state::model::tracking::{self, BatchEntry, Class};
use postino_store_state::model::{Flow, Rows};
use prost::Message as _;

use crate::admin::console::View;

/// Events that one page of a search for parts of addresses reads.
const SCANNED: u64 = 100_000;

/// The order of results: an event's time, then its queue id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::admin) struct Position(u64, String);

impl Position {
    /// Reads `TimelinePage::next`. The empty text is the start.
    pub(in crate::admin) fn parse(text: &str) -> Option<Self> {
        if text.is_empty() {
            return Some(Self(u64::MAX, String::new()));
        }
        let (at_ms, id) = text.split_once('-')?;
        Some(Self(at_ms.parse().ok()?, id.to_owned()))
    }

    fn of(event: &TrackingEvent) -> Self {
        let id = match event.queue_id.as_str() {
            // Tells refusals of one millisecond apart. The whole cursor would count all domains' events.
            "" => format!("{:02x}", event.cursor % 256),
            id => id.to_owned(),
        };
        Self(event.at_ms, id)
    }
}

/// One search.
pub(in crate::admin) struct Browse {
    view: View,
    terms: Vec<u64>,
    parts: Option<Parts>,
    /// With `parts`, the events that one page reads.
    pub(super) budget: u64,
    /// A batch has visible mail only if it has one of these. `None`: everything is visible.
    domain_terms: Option<Vec<u64>>,
    since_ms: u64,
    until_ms: u64,
    before: Position,
    limit: usize,
}

/// Text that the sender and a recipient must contain, in lower case.
struct Parts {
    from: String,
    to: String,
}

impl Parts {
    fn matches(&self, event: &TrackingEvent) -> bool {
        let has = |address: &String, part: &str| address.to_lowercase().contains(part);
        let mut recipients = event.recipients.iter().chain([&event.original_recipient]);
        let has_sender = match self.from.as_str() {
            "" => true,
            "<>" => event.sender.as_deref() == Some(""),
            part => event.sender.iter().any(|sender| has(sender, part)),
        };
        has_sender && recipients.any(|to| has(to, &self.to))
    }
}

/// The time back to which the newest batches have `budget` events; 0 if all have no more. A batch is
/// given as the time of its latest event and its number of events.
fn horizon(mut batches: Vec<(u64, u32)>, budget: u64) -> u64 {
    batches.sort_unstable();
    let mut events = 0;
    let last = batches.into_iter().rev().find(|(_, count)| {
        events += u64::from(*count);
        events > budget
    });
    last.map_or(0, |(latest_ms, _)| latest_ms)
}

/// The latest matching events, one for each message.
#[derive(Default)]
struct Hits {
    events: BTreeMap<Position, TrackingEvent>,
    /// The time of each message's event.
    times: HashMap<String, u64>,
}

impl Browse {
    pub(in crate::admin) fn new(
        view: View,
        search: &SearchHistoryRequest,
        before: Position,
        limit: usize,
    ) -> Self {
        let of_domains =
            |own: &BTreeSet<String>| own.iter().flat_map(|it| terms::of_domain(it)).collect();
        Self {
            domain_terms: view.domains().map(of_domains),
            view,
            terms: terms::of_search(search),
            parts: None,
            budget: SCANNED,
            since_ms: search.since_ms,
            until_ms: match search.until_ms {
                0 => u64::MAX,
                until_ms => until_ms,
            },
            before,
            limit,
        }
    }

    /// A search whose `from` and `to` are parts of addresses.
    pub(in crate::admin) fn partial(
        view: View,
        search: &SearchHistoryRequest,
        before: Position,
        limit: usize,
    ) -> Self {
        let mut indexed = search.clone();
        let [from, to] = [&mut indexed.from, &mut indexed.to].map(std::mem::take);
        let [from, to] = [from, to].map(|part| part.trim().to_lowercase());
        Self {
            parts: Some(Parts { from, to }),
            ..Self::new(view, &indexed, before, limit)
        }
    }

    /// The time before which this page reads nothing; 0 if it has no such limit.
    fn horizon(&self, rows: &impl Rows, space: Space) -> Result<u64, DbError> {
        if self.parts.is_none() {
            return Ok(0);
        }
        let (head, mut batches) = (tracking::head(rows, space)?, Vec::new());
        for class in Class::ALL {
            let segments = tracking::segments(space, class, head.extent(class));
            visit(rows, &segments, |entry| {
                if self.may_match(entry, class) {
                    batches.push((entry.latest_ms, entry.count));
                }
                Ok(Flow::Continue(()))
            })?;
        }
        // The next page must start earlier than this one.
        Ok(horizon(batches, self.budget).min(self.before.0.saturating_sub(1)))
    }

    pub(in crate::admin) fn run(
        &self,
        rows: &impl Rows,
        space: Space,
    ) -> Result<TimelinePage, DbError> {
        let head = tracking::head(rows, space)?;
        let segments = |class| tracking::segments(space, class, head.extent(class));
        let (mut hits, horizon_ms) = (Hits::default(), self.horizon(rows, space)?);
        for class in Class::ALL {
            visit(rows, &segments(class).reverse(), |entry| {
                if entry.latest_ms >= horizon_ms
                    && self.may_match(entry, class)
                    && !hits.is_past(entry.latest_ms, self.limit)
                {
                    let events = events_of(rows, space, class, entry)?.into_iter();
                    for event in events.filter_map(|event| self.view.event(event)) {
                        if event.at_ms >= horizon_ms
                            && self.matches(&event)
                            && Position::of(&event) < self.before
                        {
                            hits.add(event, self.limit);
                        }
                    }
                }
                Ok(Flow::Continue(()))
            })?;
        }
        let mut has_more = hits.events.len() > self.limit;
        let hits = hits.events.into_values().rev().take(self.limit);
        let hits: Vec<TrackingEvent> = hits.collect();
        let mut found = messages(rows, space, &segments(Class::Mail), &hits)?;
        let (mut page, mut bytes) = (TimelinePage::default(), 0);
        for hit in hits {
            let Position(at_ms, id) = Position::of(&hit);
            let mut timeline = self.timeline(found.remove(&hit.queue_id), hit);
            bytes += timeline.encoded_len();
            if bytes > RESPONSE_BYTES && !page.next.is_empty() {
                has_more = true;
                break;
            }
            page.next = format!("{at_ms}-{id}");
            let was_listed =
                |it: &TrackingEvent| self.matches(it) && Position::of(it) >= self.before;
            if !timeline.events.iter().any(was_listed) {
                timeline.events.iter_mut().for_each(|it| it.cursor = 0);
                page.timelines.push(timeline);
            }
        }
        if !has_more {
            page.next = match horizon_ms {
                0 => String::new(),
                _ => format!("{horizon_ms}-"),
            };
        }
        Ok(page)
    }

    fn timeline(&self, whole: Option<Timeline>, hit: TrackingEvent) -> Timeline {
        let Timeline { events, truncated } = whole.unwrap_or_default();
        let events = events.into_iter().filter_map(|it| self.view.event(it));
        let mut events: Vec<TrackingEvent> = events.collect();
        if events.is_empty() {
            events.push(hit);
        }
        Timeline { events, truncated }
    }

    fn may_match(&self, entry: &BatchEntry, class: Class) -> bool {
        let has = |term: &u64| terms::has(&entry.terms, *term);
        // A refusal may be visible by its user alone, which is not a term.
        let domains = self.domain_terms.as_ref();
        let domains = domains.filter(|_| matches!(class, Class::Mail));
        entry.latest_ms >= self.since_ms
            && entry.earliest_ms <= self.until_ms.min(self.before.0)
            && self.terms.iter().all(has)
            && domains.is_none_or(|terms| terms.iter().any(has))
    }

    fn matches(&self, event: &TrackingEvent) -> bool {
        let mut own = Vec::new();
        if !self.terms.is_empty() {
            terms::of_event(event, &mut own);
        }
        (self.since_ms..=self.until_ms).contains(&event.at_ms)
            && self.terms.iter().all(|term| own.contains(term))
            && self.parts.as_ref().is_none_or(|parts| parts.matches(event))
    }
}

impl Hits {
    /// Whether an event of this time is too old to get in.
    fn is_past(&self, at_ms: u64, limit: usize) -> bool {
        let oldest = self.events.keys().next();
        self.events.len() > limit && oldest.is_some_and(|oldest| at_ms < oldest.0)
    }

    /// Keeps one more than `limit`, which shows that there is another page.
    fn add(&mut self, event: TrackingEvent, limit: usize) {
        let position = Position::of(&event);
        if !event.queue_id.is_empty() {
            let known = self.times.entry(event.queue_id.clone()).or_default();
            if *known > event.at_ms {
                return;
            }
            self.events.remove(&Position(*known, position.1.clone()));
            *known = event.at_ms;
        }
        self.events.insert(position, event);
        if self.events.len() > limit + 1
            && let Some((_, oldest)) = self.events.pop_first()
        {
            self.times.remove(&oldest.queue_id);
        }
    }
}
