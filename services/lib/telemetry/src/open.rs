//! The open spans of a process that exports spans.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use tracing::Metadata;
use tracing::span::Id;

use crate::record::Record;

/// Slots in the first chunk. Each further chunk has twice as many as the one before.
const FIRST_CHUNK: usize = 64;
const CHUNKS: usize = 27;

/// A span's place among the others. It does not change while the span is open.
#[derive(Clone)]
pub(crate) struct Place {
    pub(crate) metadata: &'static Metadata<'static>,
    pub(crate) parent: Option<Id>,
    /// The span's id in the log's registry, if it is there.
    pub(crate) logged: Option<Id>,
    /// `logged` of the span, or else of its nearest ancestor that has one.
    pub(crate) log_scope: Option<Id>,
}

#[derive(Default)]
struct Slot {
    /// The span's handles and children.
    references: AtomicUsize,
    /// Has a lock of its own, since each log event reads it.
    place: Mutex<Option<Place>>,
    record: Mutex<Option<Record>>,
}

#[derive(Default)]
struct Free {
    /// The slot that was freed last is used first, since it is most likely in a CPU cache.
    slots: Vec<u32>,
    never_used: u32,
}

/// Slots that never move, so that finding a span takes no lock.
///
/// Ids count down from `u64::MAX`. The log's registry would need billions of open spans to reach them.
#[derive(Default)]
pub(crate) struct OpenSpans {
    chunks: [OnceLock<Box<[Slot]>>; CHUNKS],
    free: Mutex<Free>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn index_of(id: &Id) -> Option<u32> {
    u32::try_from(u64::MAX - id.into_u64()).ok()
}

/// Whether an id is one of [`OpenSpans`], and not of the log's registry.
pub(crate) fn is_own(id: &Id) -> bool {
    index_of(id).is_some()
}

impl OpenSpans {
    /// Adds a span with one handle. The span keeps its parent open.
    pub(crate) fn open(&self, place: Place, record: Option<Record>) -> Id {
        if let Some(parent) = &place.parent {
            self.retain(parent);
        }
        let mut free = lock(&self.free);
        let index = free.slots.pop().unwrap_or(free.never_used);
        free.never_used = free.never_used.max(index + 1);
        drop(free);
        let slot = self.at(index);
        slot.references.store(1, Ordering::Relaxed);
        *lock(&slot.place) = Some(place);
        *lock(&slot.record) = record;
        Id::from_u64(u64::MAX - u64::from(index))
    }

    /// Adds a reference.
    pub(crate) fn retain(&self, id: &Id) {
        if let Some(slot) = self.slot(id) {
            slot.references.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Drops a reference. After the last one it removes the span, and the caller must release the parent.
    pub(crate) fn release(&self, id: &Id) -> Option<(Place, Option<Record>)> {
        let index = index_of(id)?;
        let slot = self.at(index);
        if slot.references.fetch_sub(1, Ordering::AcqRel) != 1 {
            return None;
        }
        let place = lock(&slot.place).take()?;
        let record = lock(&slot.record).take();
        lock(&self.free).slots.push(index);
        Some((place, record))
    }

    pub(crate) fn place(&self, id: &Id) -> Option<Place> {
        lock(&self.slot(id)?.place).clone()
    }

    /// Changes the record of a span; `None` if it has none. `change` runs under a lock and must not log.
    pub(crate) fn edit<T>(&self, id: &Id, change: impl FnOnce(&mut Record) -> T) -> Option<T> {
        lock(&self.slot(id)?.record).as_mut().map(change)
    }

    /// As [`Self::edit`], for the span or else its nearest ancestor that has a record.
    pub(crate) fn edit_nearest<T>(
        &self,
        id: &Id,
        change: impl FnOnce(&mut Record) -> T,
    ) -> Option<T> {
        let mut id = id.clone();
        loop {
            let mut record = lock(&self.slot(&id)?.record);
            if let Some(record) = record.as_mut() {
                return Some(change(record));
            }
            drop(record);
            id = self.place(&id)?.parent?;
        }
    }

    fn slot(&self, id: &Id) -> Option<&Slot> {
        index_of(id).map(|index| self.at(index))
    }

    fn at(&self, index: u32) -> &Slot {
        let position = index as usize + FIRST_CHUNK;
        let chunk = (position / FIRST_CHUNK).ilog2() as usize;
        let size = FIRST_CHUNK << chunk;
        let slots = self.chunks[chunk].get_or_init(|| (0..size).map(|_| Slot::default()).collect());
        &slots[position - size]
    }
}
