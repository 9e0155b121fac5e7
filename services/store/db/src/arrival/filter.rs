//! The compaction filter that drops a slice's garbage, and limits the rate of that compaction.
//!
//! A tombstone in the memory table would make the next file overlap all old ones. A filter needs none, but it
//! ignores views and the write-ahead log: see `reclaim`.

use std::ffi::CStr;
use std::sync::Arc;

use parking_lot::Mutex;
use rocksdb::CompactionDecision;
use rocksdb::compaction_filter::CompactionFilter;
use rocksdb::compaction_filter_factory::{CompactionFilterContext, CompactionFilterFactory};

use super::Number;
use crate::pace::Pace;

const NAME: &CStr = c"postino-garbage";

#[derive(Clone, Default)]
struct Order {
    /// Sorted.
    dead: Arc<[Number]>,
    rate: u64,
}

/// Passes the garbage of the running job to RocksDB's threads.
#[derive(Clone, Default)]
pub(crate) struct Filter(Arc<Mutex<Order>>);

impl Filter {
    /// Manual compactions drop these sorted numbers while `compact` runs.
    pub(super) fn dropping<T>(&self, dead: &[Number], rate: u64, compact: impl FnOnce() -> T) -> T {
        let dead = dead.into();
        *self.0.lock() = Order { dead, rate };
        let outcome = compact();
        *self.0.lock() = Order::default();
        outcome
    }
}

impl CompactionFilterFactory for Filter {
    type Filter = Pass;

    fn create(&mut self, context: CompactionFilterContext) -> Pass {
        let Order { dead, rate } = match context.is_manual_compaction {
            true => self.0.lock().clone(),
            false => Order::default(),
        };
        let pace = Pace::new(rate);
        Pass { dead, pace }
    }

    fn name(&self) -> &CStr {
        NAME
    }
}

/// The filter of one compaction.
pub(crate) struct Pass {
    dead: Arc<[Number]>,
    pace: Pace,
}

impl CompactionFilter for Pass {
    fn filter(&mut self, _level: u32, key: &[u8], value: &[u8]) -> CompactionDecision {
        let size = value.len() as u64;
        if self.dead.binary_search_by(|it| it.0[..].cmp(key)).is_ok() {
            // It is only read.
            self.pace.spend(size / 4);
            return CompactionDecision::Remove;
        }
        self.pace.spend(size);
        CompactionDecision::Keep
    }

    fn name(&self) -> &CStr {
        NAME
    }
}
