use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

#[test]
fn clones_share_entries_and_find_them_by_a_borrowed_key() {
    let cache = Cache::<String, u32>::new(10);
    let clone = cache.clone();
    cache.insert("a".to_owned(), 1);
    clone.insert("b".to_owned(), 2);
    clone.insert("a".to_owned(), 3);
    let found = ["a", "b", "c"].map(|key| cache.get(key));
    assert_eq!(found, [Some(3), Some(2), None]);
    clone.invalidate(&"a".to_owned());
    assert!(!cache.contains_key(&"a".to_owned()));
    assert!(cache.contains_key(&"b".to_owned()));
}

#[test]
fn keys_with_one_hash_stay_apart() {
    #[derive(PartialEq, Eq)]
    struct Colliding(u8);
    impl Hash for Colliding {
        fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
    }
    let cache = Cache::new(10);
    cache.insert(Colliding(1), "one");
    cache.insert(Colliding(2), "two");
    let found = [1, 2, 3].map(|key| cache.get(&Colliding(key)));
    assert_eq!(found, [Some("one"), Some("two"), None]);
}

#[test]
fn the_capacity_limits_entries_or_weight() {
    let counted = Cache::new(100);
    let weighed = Cache::builder(100).weigher(|weight| *weight).build();
    for key in 0..1000 {
        counted.insert(key, 30);
        weighed.insert(key, 30);
    }
    assert_eq!(counted.entries.weight(), 100);
    assert_eq!(weighed.entries.weight(), 90);
}

#[test]
fn entries_expire() {
    let builder = || Cache::<u8, u8>::builder(10);
    for (lifetime, expected) in [(Duration::ZERO, None), (Duration::from_secs(3600), Some(2))] {
        for cache in [
            builder().time_to_live(lifetime).build(),
            builder().time_to_idle(lifetime).build(),
        ] {
            cache.insert(1, 2);
            assert_eq!(cache.get(&1), expected);
        }
    }
}

#[test]
fn only_absent_and_stale_values_are_made() {
    let cache = Cache::<u8, u8>::new(10);
    assert_eq!(cache.get_with(&1, || 10), 10);
    assert_eq!(cache.get_with(&1, || 11), 10);
    assert_eq!(cache.get_or_replace(&1, || 12, |old| *old != 10), 10);
    assert_eq!(cache.get_or_replace(&1, || 13, |old| *old == 10), 13);
    assert_eq!(cache.optionally_get_with(2, || None), None);
    assert_eq!(cache.optionally_get_with(2, || Some(20)), Some(20));
    assert_eq!(cache.optionally_get_with(2, || None), Some(20));
}

#[test]
fn concurrent_calls_make_one_value() {
    let (cache, made) = (Cache::<u32, usize>::new(10_000), AtomicUsize::new(0));
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                for key in 0..1000 {
                    cache.get_with(&key, || made.fetch_add(1, Ordering::Relaxed));
                }
            });
        }
    });
    assert_eq!(made.into_inner(), 1000);
}
