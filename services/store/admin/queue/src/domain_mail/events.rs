//! The batches of a shard's history by domain.
//!
//! The latest batches are indexed for all domains, as far as memory allows. The older ones are searched once for
//! each domain that asks.

use std::collections::{BTreeMap, HashMap, HashSet};

use postino_proto::store::v1::TrackingEvent;
use postino_store_db::{DbError, Family, Space};
use postino_store_spool::tracking::segments::Segments;
use postino_store_spool::tracking::{events_of, pending_events, terms};
use postino_store_state::model::tracking::{self, BatchEntry, Class, Extent, SegmentRow};
use postino_store_state::model::{Flow, Rows};
use postino_types::ShardId;
use tonic::Status;

use super::key::Key;
use super::lock;
use super::replica::Replica;

/// Index entries of a node for recent mail, about 70 bytes each. Older mail may have as many, at half the
/// size. Refusals get a quarter.
const ENTRIES: usize = 600_000;

/// A batch with an event of some domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Batch {
    pub(super) class: Class,
    /// The number of its first event.
    pub(super) first: u64,
    segment: u64,
    /// The time of the domain's latest event in it, or a later one.
    pub(super) latest_ms: u64,
}

#[derive(Default)]
pub(super) struct EventIndex {
    applied: u64,
    classes: [ClassIndex; 2],
    /// The domains of the events that are not in the history yet; `None` if there are too many.
    pending: Option<HashSet<Key>>,
}

#[derive(Default)]
struct ClassIndex {
    extent: Extent,
    /// The latest batch that is indexed.
    end: u64,
    /// `recent` is complete from this batch on.
    start: u64,
    recent: BTreeMap<(Key, u64), Batch>,
    /// The batches before `start`, for some domains.
    older: HashMap<Key, Vec<Batch>>,
}

/// Calls `each` with the batches of the segments that may have the terms of an alternative, latest first.
fn visit(
    (rows, space): (&impl Rows, Space),
    class: Class,
    alternatives: &[Vec<u64>],
    mut each: impl FnMut(Batch, &BatchEntry) -> Result<Flow, DbError>,
) -> Result<(), DbError> {
    Segments::new(rows, space, class).visit(alternatives, &mut |row| {
        let segment = row.batches.first().map_or(0, |entry| entry.first);
        for entry in row.batches.iter().rev() {
            let batch = Batch {
                class,
                first: entry.first,
                segment,
                latest_ms: entry.latest_ms,
            };
            if each(batch, entry)?.is_break() {
                return Ok(Flow::Break(()));
            }
        }
        Ok(Flow::Continue(()))
    })
}

impl ClassIndex {
    /// Adds the new batches. After a long pause, it starts again with the latest ones.
    fn update(
        &mut self,
        (rows, space): (&impl Rows, Space),
        (class, extent): (Class, Extent),
        limit: usize,
    ) -> Result<(), DbError> {
        if extent == self.extent {
            return Ok(());
        }
        let (mut new, mut events, mut gap) = (BTreeMap::new(), 0, None);
        let mut end = self.end;
        visit((rows, space), class, &[Vec::new()], |batch, entry| {
            if batch.first <= self.end {
                return Ok(Flow::Break(()));
            }
            if events > limit / 2 {
                gap = Some(batch.first);
                return Ok(Flow::Break(()));
            }
            (events, end) = (events + entry.count as usize, end.max(batch.first));
            for event in events_of(rows, space, class, entry)? {
                for key in Key::of_event(&event) {
                    let latest_ms = event.at_ms;
                    let known = new.entry((key, batch.first));
                    let known = known.or_insert(Batch { latest_ms, ..batch });
                    known.latest_ms = known.latest_ms.max(latest_ms);
                }
            }
            Ok(Flow::Continue(()))
        })?;
        if let Some(skipped) = gap {
            *self = Self::default();
            self.start = skipped + 1;
        }
        (self.extent, self.end) = (extent, end);
        self.recent.extend(new);
        if self.recent.len() > limit {
            self.drop_older_half();
        }
        Ok(())
    }

    fn drop_older_half(&mut self) {
        let mut all: Vec<u64> = self.recent.keys().map(|(_, first)| *first).collect();
        all.sort_unstable();
        let start = all.get(all.len() / 2).map_or(self.start, |it| it + 1);
        let (older, expired) = (&mut self.older, self.extent.expired);
        self.recent.retain(|(key, first), batch| {
            if let Some(batches) = older.get_mut(key).filter(|_| *first < start) {
                batches.push(*batch);
            }
            *first >= start
        });
        for batches in older.values_mut() {
            batches.retain(|batch| batch.first > expired);
        }
        self.start = start;
    }

    /// The batches of a domain; `None` if its older ones must be searched first.
    fn batches(&self, key: Key) -> Option<impl Iterator<Item = &Batch>> {
        let older = match self.older.get(&key) {
            Some(older) => older.as_slice(),
            None if self.start <= self.extent.expired + 1 => &[],
            None => return None,
        };
        let recent = self.recent.range((key, 0)..=(key, u64::MAX));
        let all = older.iter().chain(recent.map(|(_, batch)| batch));
        Some(all.filter(|batch| batch.first > self.extent.expired))
    }

    /// Keeps the result of [`search`], in place of other domains' if memory is short.
    fn add_older(&mut self, key: Key, batches: Vec<Batch>, limit: usize) {
        let mut size = batches.len();
        self.older.retain(|_, other| {
            size += other.len() + 2;
            size <= limit
        });
        self.older.insert(key, batches);
    }
}

/// A domain's batches before `start`.
fn search(
    (rows, space): (&impl Rows, Space),
    class: Class,
    domain: &str,
    start: u64,
) -> Result<Vec<Batch>, DbError> {
    let ([to, from], key) = (terms::of_domain(domain), Key::of_domain(domain));
    let (wanted, mut found) = ([to, from, terms::of_user(domain)], Vec::new());
    let has_key = |event: &TrackingEvent| Key::of_event(event).any(|it| Some(it) == key);
    visit(
        (rows, space),
        class,
        &wanted.map(|term| vec![term]),
        |batch, entry| {
            let has_domain = match class {
                _ if batch.first >= start => false,
                // A refusal may be visible by its user alone, which older batches do not index.
                Class::Refusals if !terms::has_users(&entry.terms) => {
                    events_of(rows, space, class, entry)?.iter().any(has_key)
                }
                _ => wanted.iter().any(|term| terms::has(&entry.terms, *term)),
            };
            found.extend(has_domain.then_some(batch));
            Ok(Flow::Continue(()))
        },
    )?;
    Ok(found)
}

/// The entries that each of `led` shards may have.
fn limit(class: Class, led: usize) -> usize {
    match class {
        Class::Mail => ENTRIES / led,
        Class::Refusals => ENTRIES / 4 / led,
    }
}

impl Replica {
    /// Brings the index up to date. Returns whether one of `keys` may have events that are still pending.
    pub(super) fn index_events(&self, keys: &[Key], led: usize) -> Result<bool, Status> {
        let mut index = lock(&self.indexes.events);
        if index.applied < self.applied {
            self.read(|rows, space| {
                let head = tracking::head(rows, space)?;
                for class in Class::ALL {
                    let (part, limit) = ((class, head.extent(class)), limit(class, led));
                    index.classes[class as usize].update((rows, space), part, limit)?;
                }
                let pending = pending_events(rows, space)?;
                index.pending = pending.map(|all| all.iter().flat_map(Key::of_event).collect());
                Ok(())
            })?;
            index.applied = self.applied;
        }
        let pending = index.pending.as_ref();
        Ok(pending.is_none_or(|pending| keys.iter().any(|key| pending.contains(key))))
    }

    /// The batches of `domains` that are `wanted`, each once, in order of numbers.
    pub(super) fn batches(
        &self,
        domains: &[(String, Key)],
        led: usize,
        wanted: impl Fn(&Batch) -> bool,
    ) -> Result<Vec<Batch>, Status> {
        let mut found: Vec<Batch> = Vec::new();
        for class in Class::ALL {
            for (domain, key) in domains {
                let mut searched: Option<(u64, Vec<Batch>)> = None;
                loop {
                    let mut index = lock(&self.indexes.events);
                    let part = &mut index.classes[class as usize];
                    let start = part.start;
                    if let Some((_, older)) = searched.take().filter(|(to, _)| *to == start) {
                        part.add_older(*key, older, limit(class, led));
                    }
                    if let Some(batches) = part.batches(*key) {
                        found.extend(batches.filter(|batch| wanted(batch)));
                        break;
                    }
                    // Other viewers must not wait for the search.
                    drop(index);
                    let older =
                        self.read(|rows, space| search((rows, space), class, domain, start));
                    searched = Some((start, older?));
                }
            }
        }
        found.sort_unstable_by_key(|batch| (batch.first, u64::MAX - batch.latest_ms));
        found.dedup_by_key(|batch| batch.first);
        Ok(found)
    }

    /// The events of a batch; none if it has expired.
    pub(super) fn events(&self, batch: &Batch) -> Result<Vec<TrackingEvent>, Status> {
        let entry = BatchEntry {
            first: batch.first,
            ..BatchEntry::default()
        };
        self.read(|rows, space| events_of(rows, space, batch.class, &entry))
    }
}

/// Reads the entries of batches, which have their search terms. Keeps the last segment of each shard and class.
#[derive(Default)]
pub(super) struct Entries(HashMap<(ShardId, usize), (u64, SegmentRow)>);

impl Entries {
    /// `None` if the batch has expired.
    pub(super) fn of(
        &mut self,
        replica: &Replica,
        batch: &Batch,
    ) -> Result<Option<&BatchEntry>, Status> {
        let place = (replica.group.shard(), batch.class as usize);
        let (known, segment) = self.0.entry(place).or_default();
        if *known != batch.segment {
            let row = replica.read(|rows, space| {
                let key = tracking::segment(space, batch.class, batch.segment);
                rows.row::<SegmentRow>(Family::Directory, key)
            })?;
            (*known, *segment) = (batch.segment, row.unwrap_or_default());
        }
        Ok(segment.batches.iter().find(|it| it.first == batch.first))
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::TrackingEvents;
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::encode;
    use postino_store_state::model::tracking::HeadRow;

    use super::*;

    const LIMIT: usize = 8;
    const DOMAINS: [&str; 3] = ["a.test", "b.test", "c.test"];

    /// Stores refusal number `first` in a segment of its own. The domains take turns as its user.
    fn append(db: &Db, space: Space, first: u64) -> Extent {
        let user = format!("x@{}", DOMAINS[first as usize % 3].to_uppercase());
        let events = vec![TrackingEvent {
            user,
            ..TrackingEvent::default()
        }];
        let segment = SegmentRow {
            batches: vec![BatchEntry {
                first,
                count: 1,
                ..BatchEntry::default()
            }],
            ..SegmentRow::default()
        };
        let mut head = HeadRow::default();
        (head.refusals.bytes, head.refusals.open) = (first, first);
        let (mut batch, class) = (db.batch(), Class::Refusals);
        for (key, row) in [
            (tracking::head_key(space), encode(&head)),
            (tracking::segment(space, class, first), encode(&segment)),
            (
                tracking::batch(space, class, first),
                encode(&TrackingEvents { events }),
            ),
        ] {
            batch.put(Family::Directory, key, row);
        }
        db.write(batch).unwrap();
        head.refusals
    }

    #[test]
    fn a_full_index_finds_every_batch_and_searches_only_after_a_gap() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let (space, class) = (db.space(ShardId::new(1)).unwrap(), Class::Refusals);
        let (mut index, mut searches) = (ClassIndex::default(), Vec::new());
        let key = Key::of_domain(DOMAINS[0]).unwrap();
        for last in 1..=90 {
            let extent = append(&db, space, last);
            // Nobody asks for a while.
            if last < 20 || (50..70).contains(&last) {
                continue;
            }
            index.update((&db, space), (class, extent), LIMIT).unwrap();
            assert!(index.recent.len() <= LIMIT);
            if index.batches(key).is_none() {
                let older = search((&db, space), class, DOMAINS[0], index.start).unwrap();
                index.add_older(key, older, LIMIT);
                searches.push(last);
            }
            let mut found = Vec::from_iter(index.batches(key).unwrap().map(|it| it.first));
            found.sort_unstable();
            assert_eq!(found, Vec::from_iter((3..=last).step_by(3)));
        }
        assert_eq!(searches, [20, 70]);
    }
}
