//! A search for the console: in pages, newest first, and within a view. Conditions are tested on the
//! visible part of an event, so that a match reveals nothing that is hidden.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use postino_proto::acceptance;
use postino_proto::admin::v1::Timeline;
use postino_proto::console::v1::{FoundEvents, SearchMessagesRequest, TimelinePage};
use postino_proto::store::v1::{TrackingEvent, TrackingKind};
use postino_store_admin_base::console::View;
use postino_store_db::{DbError, Space};
use postino_store_spool::tracking::search::{self, RESPONSE_BYTES};
use postino_store_spool::tracking::segments::Segments;
use postino_store_spool::tracking::{cursor, events_of, terms};
use postino_store_state::model::tracking::{BatchEntry, Class};
use postino_store_state::model::{Flow, Rows};
use prost::Message as _;
use tonic::Status;

/// Events that one page of a search for a state or for parts of addresses reads.
pub const SCANNED: u64 = 100_000;

/// The states that a search can ask for.
const STATES: [&str; 7] = [
    "refused",
    "deferred",
    "delivered",
    "bounced",
    "discarded",
    "cancelled",
    "unknown",
];

/// The order of results: an event's time, then its queue id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position(u64, String);

impl Position {
    /// Reads `TimelinePage::next`. The empty text is the start.
    pub fn parse(text: &str) -> Option<Self> {
        if text.is_empty() {
            return Some(Self(u64::MAX, String::new()));
        }
        let (at_ms, id) = text.split_once('-')?;
        Some(Self(at_ms.parse().ok()?, id.to_owned()))
    }

    fn of(event: &TrackingEvent) -> Self {
        let id = match event.queue_id.as_str() {
            // Tells refusals of one millisecond apart. The whole cursor would count all domains' events.
            "" => format!("{:02x}", cursor::low_part(event.cursor)),
            id => id.to_owned(),
        };
        Self(event.at_ms, id)
    }
}

/// One search.
pub(crate) struct Browse {
    view: View,
    wanted: terms::Wanted,
    /// Only the events of ingress name the user, so another event of the message may then give the state and
    /// the delay.
    by_user: bool,
    parts: Option<Parts>,
    /// Empty: any state.
    state: String,
    /// The terms give a delay only roughly.
    by_delay: bool,
    /// With `parts`, `state` or `by_delay`, the events that one page reads of a shard.
    budget: u64,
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
        let named = event.recipients.iter().chain([&event.original_recipient]);
        let mut recipients = named.chain(event.targets());
        let has_sender = match self.from.as_str() {
            "" => true,
            "<>" => event.sender.as_deref() == Some(""),
            part => event
                .sender
                .iter()
                .chain([&event.header_from])
                .any(|it| has(it, part)),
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
    /// With `request.partial`, `from` and `to` are parts of addresses. With that, a state or a delay, a shard
    /// reads `budget` events.
    pub(crate) fn new(
        view: View,
        request: SearchMessagesRequest,
        budget: u64,
    ) -> Result<Self, Status> {
        let before = Position::parse(&request.after);
        let before = before.ok_or_else(|| Status::invalid_argument("the cursor is not valid"))?;
        if !request.state.is_empty() && !STATES.contains(&request.state.as_str()) {
            let why = format!("the state must be one of {}", STATES.join(", "));
            return Err(Status::invalid_argument(why));
        }
        let mut search = request.search.unwrap_or_default();
        let parts = request.partial.then(|| {
            let [from, to] = [&mut search.from, &mut search.to].map(std::mem::take);
            let [from, to] = [from, to].map(|part| part.trim().to_lowercase());
            Parts { from, to }
        });
        let of_domains =
            |own: &BTreeSet<String>| own.iter().flat_map(|it| terms::of_domain(it)).collect();
        Ok(Self {
            domain_terms: view.domains().map(of_domains),
            view,
            wanted: terms::Wanted::new(&search),
            by_user: !search.user.is_empty(),
            parts,
            state: request.state,
            by_delay: search.slower_than_ms > 0,
            budget,
            since_ms: search.since_ms,
            until_ms: match search.until_ms {
                0 => u64::MAX,
                until_ms => until_ms,
            },
            before,
            limit: search::limit(&search),
        })
    }

    pub(crate) fn since_ms(&self) -> u64 {
        self.since_ms
    }

    /// Whether the terms cannot find the matches, so that a page reads a limited number of events.
    fn has_budget(&self) -> bool {
        self.parts.is_some() || !self.state.is_empty() || self.by_delay
    }

    pub(crate) fn scan(&self) -> Scan<'_> {
        Scan {
            browse: self,
            hits: Hits::default(),
            events: 0,
            horizon_ms: 0,
        }
    }

    /// The time before which this page reads nothing; 0 if it has no such limit.
    fn horizon(&self, rows: &impl Rows, space: Space) -> Result<u64, DbError> {
        if !self.has_budget() {
            return Ok(0);
        }
        let mut batches = Vec::new();
        for class in Class::ALL {
            Segments::new(rows, space, class).batches(&[self.wanted.terms()], |entry| {
                if self.may_match(entry, class) {
                    batches.push((entry.latest_ms, entry.count));
                }
                Ok(Flow::Continue(()))
            })?;
        }
        // The next page must start earlier than this one.
        Ok(horizon(batches, self.budget).min(self.before.0.saturating_sub(1)))
    }

    /// The hits of one shard.
    pub(super) fn find(&self, rows: &impl Rows, space: Space) -> Result<FoundEvents, DbError> {
        let mut scan = self.scan();
        scan.horizon_ms = self.horizon(rows, space)?;
        for class in Class::ALL {
            Segments::new(rows, space, class).batches(&[self.wanted.terms()], |entry| {
                if entry.latest_ms >= scan.horizon_ms
                    && self.may_match(entry, class)
                    && !scan.hits.is_past(entry.latest_ms, self.limit)
                {
                    scan.add(events_of(rows, space, class, entry)?);
                }
                Ok(Flow::Continue(()))
            })?;
        }
        Ok(scan.finish())
    }

    /// The hits of all shards, back to the time that every one of them has searched.
    pub(super) fn combine(&self, parts: Vec<FoundEvents>) -> FoundEvents {
        let horizon_ms = parts.iter().map(|part| part.horizon_ms).max().unwrap_or(0);
        let mut hits = Hits::default();
        for event in parts.into_iter().flat_map(|part| part.events) {
            if event.at_ms >= horizon_ms {
                hits.add(event, self.limit);
            }
        }
        let events = hits.events.into_values().rev().collect();
        FoundEvents { events, horizon_ms }
    }

    /// The hits that belong on the page.
    pub(super) fn shown<'a>(&self, found: &'a FoundEvents) -> &'a [TrackingEvent] {
        &found.events[..found.events.len().min(self.limit)]
    }

    /// The page, from the timelines of the first hits.
    pub(super) fn page(&self, found: &FoundEvents, timelines: Vec<Timeline>) -> TimelinePage {
        let mut has_more = found.events.len() > timelines.len();
        let (mut page, mut bytes) = (TimelinePage::default(), 0);
        for (hit, mut timeline) in found.events.iter().zip(timelines) {
            // A refusal is its hit. Its node has applied the view, but knows no removals of domains.
            if !hit.queue_id.is_empty() || self.view.has_removals() {
                let events = timeline.events.into_iter();
                timeline.events = events.filter_map(|it| self.view.event(it)).collect();
            }
            // The earlier pages have tested the events as they are stored.
            let is_earlier_hit =
                |it: &TrackingEvent| self.matches(it) && Position::of(it) >= self.before;
            let was_listed = timeline.events.iter().any(is_earlier_hit);
            acceptance::merge(&mut timeline.events);
            bytes += timeline.encoded_len();
            if bytes > RESPONSE_BYTES && !page.next.is_empty() {
                has_more = true;
                break;
            }
            let Position(at_ms, id) = Position::of(hit);
            page.next = format!("{at_ms}-{id}");
            if !was_listed && self.has_outcome(&timeline) {
                timeline.events.iter_mut().for_each(|it| it.cursor = 0);
                page.timelines.push(timeline);
            }
        }
        page.by_user = self.by_user;
        if !has_more {
            page.next = match found.horizon_ms {
                0 => String::new(),
                horizon_ms => format!("{horizon_ms}-"),
            };
        }
        page
    }

    pub(crate) fn may_match(&self, entry: &BatchEntry, class: Class) -> bool {
        let has = |term: &u64| terms::has(&entry.terms, *term);
        // A refusal may be visible by its user alone, which older batches do not index.
        let domains = self.domain_terms.as_ref();
        let domains = domains.filter(|_| matches!(class, Class::Mail));
        entry.latest_ms >= self.since_ms
            && entry.earliest_ms <= self.until_ms.min(self.before.0)
            && self.wanted.may_be_in(&entry.terms)
            && domains.is_none_or(|terms| terms.iter().any(has))
    }

    fn has_state(&self, event: &TrackingEvent) -> bool {
        self.state.is_empty() || event.gives_state(&self.state)
    }

    /// Whether a timeline has the state and the delay. A hit that names the user or a slow commit does not prove that.
    fn has_outcome(&self, timeline: &Timeline) -> bool {
        let is_proven = !self.by_user && (!self.by_delay || timeline.truncated);
        let mut events = timeline.events.iter();
        events.any(|it| is_proven || (self.has_state(it) && self.wanted.is_slow(it)))
    }

    /// Whether the event has the final delay of outcomes that may have the state.
    fn may_complete_state(&self, event: &TrackingEvent) -> bool {
        self.by_delay
            && event.kind() == TrackingKind::SlowCommit
            && matches!(self.state.as_str(), "delivered" | "discarded")
    }

    fn matches(&self, event: &TrackingEvent) -> bool {
        (self.since_ms..=self.until_ms).contains(&event.at_ms)
            && (self.by_user || self.has_state(event) || self.may_complete_state(event))
            && self.wanted.matches(event)
            && self.parts.as_ref().is_none_or(|parts| parts.matches(event))
    }
}

/// The hits in the batches that were read so far.
pub(crate) struct Scan<'a> {
    browse: &'a Browse,
    hits: Hits,
    /// The number of events that were read.
    events: u64,
    horizon_ms: u64,
}

impl Scan<'_> {
    /// Whether the page ends before a batch with this latest event. The batches must come latest first.
    pub(crate) fn ends_at(&mut self, latest_ms: u64) -> bool {
        let (browse, horizon_ms) = (self.browse, latest_ms.saturating_add(1));
        if self.hits.is_past(latest_ms, browse.limit) {
            return true;
        }
        // The next page must start earlier than this one.
        if browse.has_budget() && self.events > browse.budget && horizon_ms < browse.before.0 {
            self.horizon_ms = horizon_ms;
        }
        self.horizon_ms > 0
    }

    pub(crate) fn add(&mut self, events: Vec<TrackingEvent>) {
        let browse = self.browse;
        self.events += events.len() as u64;
        for event in events.into_iter().filter_map(|it| browse.view.event(it)) {
            if event.at_ms >= self.horizon_ms
                && browse.matches(&event)
                && Position::of(&event) < browse.before
            {
                self.hits.add(event, browse.limit);
            }
        }
    }

    pub(crate) fn finish(self) -> FoundEvents {
        FoundEvents {
            events: search::shortened(self.hits.events.into_values().rev().collect()),
            horizon_ms: self.horizon_ms,
        }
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

#[cfg(test)]
mod tests {
    use postino_proto::admin::v1::SearchHistoryRequest;
    use postino_proto::mail::v1::{Delay, DelayStep, Recipient};

    use super::*;

    /// The events of a message that is delivered at 100 ms, in a commit that gives it a delay of 5 s.
    fn slow_commit(id: &str, accepted_ms: u64, stored_delay_ms: u64) -> Vec<TrackingEvent> {
        let accepted = TrackingEvent {
            kind: TrackingKind::Accepted.into(),
            at_ms: accepted_ms,
            queue_id: id.to_owned(),
            ..TrackingEvent::default()
        };
        let to = Recipient {
            address: "bob@a.test".to_owned(),
            ..Recipient::default()
        };
        let delivered = |ms: u64| {
            let mut delay = Delay::since(0);
            delay.extend(DelayStep::Store, "", ms);
            let mut event = accepted.filed(&to, "INBOX", None);
            event.at_ms = 100;
            event.with_commit_delay(Some(&delay))
        };
        let slow = accepted.slow_commit(&[delivered(5000)]).unwrap();
        vec![accepted.clone(), delivered(stored_delay_ms), slow]
    }

    /// The queue ids on all pages of a search for delays over 1 s. A page has one message.
    fn listed(events: &[TrackingEvent], state: &str) -> Vec<String> {
        let (mut ids, mut after) = (Vec::new(), String::new());
        loop {
            let request = SearchMessagesRequest {
                search: Some(SearchHistoryRequest {
                    slower_than_ms: 1000,
                    limit: 1,
                    ..SearchHistoryRequest::default()
                }),
                state: state.to_owned(),
                after,
                ..SearchMessagesRequest::default()
            };
            let browse = Browse::new(View::default(), request, SCANNED).unwrap();
            let mut scan = browse.scan();
            scan.add(events.to_vec());
            let found = scan.finish();
            let timeline = |hit: &TrackingEvent| {
                let own = events.iter().filter(|it| it.queue_id == hit.queue_id);
                Timeline {
                    events: own.cloned().collect(),
                    ..Timeline::default()
                }
            };
            let page = browse.page(&found, browse.shown(&found).iter().map(timeline).collect());
            for Timeline { events, .. } in page.timelines {
                assert_eq!(events.len(), 2);
                assert_eq!(events[1].delay().map(Delay::total_ms), Some(5000));
                ids.push(events[0].queue_id.clone());
            }
            after = page.next;
            if after.is_empty() {
                return ids;
            }
        }
    }

    #[test]
    fn a_slow_commit_is_found_once_with_the_state_of_its_deliveries() {
        for stored_delay_ms in [1, 4000] {
            let messages = [("A", 10), ("B", 20)];
            let events = messages.map(|(id, at_ms)| slow_commit(id, at_ms, stored_delay_ms));
            let events = events.concat();
            for state in ["", "delivered"] {
                assert_eq!(listed(&events, state), ["B", "A"], "{state:?}");
            }
            for state in ["discarded", "deferred"] {
                assert!(listed(&events, state).is_empty(), "{state}");
            }
        }
    }
}
