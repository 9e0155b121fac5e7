//! The one instance of moka's cache. No function here is generic, so its code is generated in this crate only.

use std::any::Any;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use moka::Equivalent;

pub(crate) struct Limits {
    capacity: u64,
    pub(crate) is_weighed: bool,
    pub(crate) time_to_live: Option<Duration>,
    pub(crate) time_to_idle: Option<Duration>,
}

impl Limits {
    pub(crate) fn new(capacity: u64) -> Self {
        Self {
            capacity,
            is_weighed: false,
            time_to_live: None,
            time_to_idle: None,
        }
    }
}

pub(crate) trait AnyKey: Any + Send + Sync {
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<K: Eq + Any + Send + Sync> AnyKey for K {
    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}

/// A stored key.
pub(crate) struct Key {
    pub(crate) hash: u64,
    pub(crate) key: Box<dyn AnyKey>,
}

impl Hash for Key {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.hash == other.hash && self.key.equals(&*other.key)
    }
}

impl Eq for Key {}

/// A borrowed key, so that a lookup allocates nothing.
pub(crate) struct Probe<'a> {
    pub(crate) hash: u64,
    pub(crate) matches: &'a dyn Fn(&dyn Any) -> bool,
}

impl Hash for Probe<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

impl Equivalent<Key> for Probe<'_> {
    fn equivalent(&self, key: &Key) -> bool {
        self.hash == key.hash && (self.matches)(&*key.key)
    }
}

#[derive(Clone)]
pub(crate) struct Value {
    pub(crate) weight: u32,
    pub(crate) value: Arc<dyn Any + Send + Sync>,
}

#[derive(Clone)]
pub(crate) struct Untyped(Arc<moka::sync::Cache<Key, Value>>);

impl Untyped {
    pub(crate) fn new(limits: &Limits) -> Self {
        let mut cache = moka::sync::Cache::builder().max_capacity(limits.capacity);
        if limits.is_weighed {
            cache = cache.weigher(|_, value: &Value| value.weight);
        }
        if let Some(lifetime) = limits.time_to_live {
            cache = cache.time_to_live(lifetime);
        }
        if let Some(lifetime) = limits.time_to_idle {
            cache = cache.time_to_idle(lifetime);
        }
        Self(Arc::new(cache.build()))
    }

    pub(crate) fn get(&self, key: &Probe<'_>) -> Option<Value> {
        self.0.get(key)
    }

    pub(crate) fn contains(&self, key: &Probe<'_>) -> bool {
        self.0.contains_key(key)
    }

    pub(crate) fn insert(&self, key: Key, value: Value) {
        self.0.insert(key, value);
    }

    pub(crate) fn remove(&self, key: &Probe<'_>) {
        self.0.invalidate(key);
    }

    pub(crate) fn get_or_replace(
        &self,
        key: Key,
        make: Box<dyn FnOnce() -> Value + '_>,
        is_stale: &dyn Fn(&Value) -> bool,
    ) -> Value {
        let entry = self.0.entry(key);
        entry.or_insert_with_if(make, is_stale).into_value()
    }

    pub(crate) fn optionally_get_with(
        &self,
        key: Key,
        make: Box<dyn FnOnce() -> Option<Value> + '_>,
    ) -> Option<Value> {
        self.0.optionally_get_with(key, make)
    }

    /// The weight of all entries, once pending evictions are done.
    #[cfg(test)]
    pub(crate) fn weight(&self) -> u64 {
        self.0.run_pending_tasks();
        self.0.weighted_size()
    }
}
