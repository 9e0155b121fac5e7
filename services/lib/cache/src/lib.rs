//! A bounded, concurrent cache with expiry.
//!
//! moka does the work. Each pair of key and value types that moka is used with costs about 150 KB of code and
//! several seconds of build time, so [`Cache`] boxes keys and values, and all caches share one copy.

mod untyped;

use std::any::Any;
use std::borrow::Borrow;
use std::hash::{BuildHasher, Hash, RandomState};
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use untyped::{Key, Limits, Probe, Untyped, Value};

/// A cache from `K` to `V`. Clones share their entries. Lookups clone the value.
pub struct Cache<K, V> {
    entries: Untyped,
    hasher: RandomState,
    weigher: Option<fn(&V) -> u32>,
    key: PhantomData<fn(K)>,
}

/// The limits of a [`Cache`].
#[must_use]
pub struct Builder<K, V> {
    limits: Limits,
    weigher: Option<fn(&V) -> u32>,
    key: PhantomData<fn(K)>,
}

impl<K, V> Builder<K, V> {
    /// An entry expires this long after it was inserted.
    pub fn time_to_live(mut self, lifetime: Duration) -> Self {
        self.limits.time_to_live = Some(lifetime);
        self
    }

    /// An entry expires this long after it was inserted or last read.
    pub fn time_to_idle(mut self, lifetime: Duration) -> Self {
        self.limits.time_to_idle = Some(lifetime);
        self
    }

    /// The capacity limits the sum of these weights instead of the number of entries. A value is weighed when it is
    /// inserted.
    pub fn weigher(mut self, weigher: fn(&V) -> u32) -> Self {
        self.limits.is_weighed = true;
        self.weigher = Some(weigher);
        self
    }

    /// An empty cache with these limits.
    pub fn build(self) -> Cache<K, V> {
        Cache {
            entries: Untyped::new(&self.limits),
            hasher: RandomState::new(),
            weigher: self.weigher,
            key: PhantomData,
        }
    }
}

impl<K, V> Cache<K, V>
where
    K: Hash + Eq + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    /// A cache of at most `capacity` entries, which do not expire.
    pub fn new(capacity: u64) -> Self {
        Self::builder(capacity).build()
    }

    /// A cache of at most `capacity` entries, with further limits.
    pub fn builder(capacity: u64) -> Builder<K, V> {
        Builder {
            limits: Limits::new(capacity),
            weigher: None,
            key: PhantomData,
        }
    }

    /// The value of a key, unless it is absent or has expired.
    pub fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let found = self.probe(key, |probe| self.entries.get(probe))?;
        Some(typed::<V>(&found).clone())
    }

    /// Whether the key has a value. This does not count as a read.
    pub fn contains_key(&self, key: &K) -> bool {
        self.probe(key, |probe| self.entries.contains(probe))
    }

    /// Stores a value, in place of any that the key has.
    pub fn insert(&self, key: K, value: V) {
        self.entries.insert(self.key(key), self.value(value));
    }

    /// Removes the value of a key.
    pub fn invalidate(&self, key: &K) {
        self.probe(key, |probe| self.entries.remove(probe));
    }

    /// The value of a key, which `make` supplies if it is absent. Concurrent calls for one key share one `make`.
    pub fn get_with<Q>(&self, key: &Q, make: impl FnOnce() -> V) -> V
    where
        K: Borrow<Q>,
        Q: ToOwned<Owned = K> + Hash + Eq + ?Sized,
    {
        self.get_or_replace(key, make, |_| false)
    }

    /// Like [`get_with`](Self::get_with), and also replaces a value that is stale.
    pub fn get_or_replace<Q>(
        &self,
        key: &Q,
        make: impl FnOnce() -> V,
        is_stale: impl Fn(&V) -> bool,
    ) -> V
    where
        K: Borrow<Q>,
        Q: ToOwned<Owned = K> + Hash + Eq + ?Sized,
    {
        if let Some(value) = self.get(key).filter(|value| !is_stale(value)) {
            return value;
        }
        let found = self.entries.get_or_replace(
            self.key(key.to_owned()),
            Box::new(|| self.value(make())),
            &|value| is_stale(typed(value)),
        );
        typed::<V>(&found).clone()
    }

    /// Like [`get_with`](Self::get_with), but stores nothing if `make` has no value.
    pub fn optionally_get_with(&self, key: K, make: impl FnOnce() -> Option<V>) -> Option<V> {
        let make = Box::new(|| make().map(|value| self.value(value)));
        let found = self.entries.optionally_get_with(self.key(key), make)?;
        Some(typed::<V>(&found).clone())
    }

    fn probe<Q: Hash + Eq + ?Sized, R>(&self, key: &Q, with: impl FnOnce(&Probe<'_>) -> R) -> R
    where
        K: Borrow<Q>,
    {
        let matches = |other: &dyn Any| other.downcast_ref().is_some_and(|k| K::borrow(k) == key);
        with(&Probe {
            hash: self.hasher.hash_one(key),
            matches: &matches,
        })
    }

    fn key(&self, key: K) -> Key {
        Key {
            hash: self.hasher.hash_one(&key),
            key: Box::new(key),
        }
    }

    fn value(&self, value: V) -> Value {
        Value {
            weight: self.weigher.map_or(1, |weigh| weigh(&value)),
            value: Arc::new(value),
        }
    }
}

fn typed<V: 'static>(stored: &Value) -> &V {
    let value = stored.value.downcast_ref();
    value.expect("a cache stores values of one type")
}

impl<K, V> Clone for Cache<K, V> {
    fn clone(&self) -> Self {
        Self {
            entries: self.entries.clone(),
            hasher: self.hasher.clone(),
            weigher: self.weigher,
            key: PhantomData,
        }
    }
}

impl<K, V> std::fmt::Debug for Cache<K, V> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cache").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
