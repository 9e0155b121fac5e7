//! Series for the busiest few names, and one for all others. Senders choose the names, and must not choose the number
//! of series.
//!
//! Weights decide which names have a place, and decay. The exported values never move between series, so they only
//! rise. A name that loses its place and returns starts at zero, which Prometheus reads as a counter reset.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The label of all names without a place.
const OTHERS: &str = "others";
/// Bytes of a label at most, which fits any domain.
const LABEL: usize = 253;
/// Unnamed names whose weight is tracked. A name with over a thousandth of the unnamed traffic is always among them.
const CANDIDATES: usize = 1024;
/// All weights are halved this often.
const HALF_LIFE: Duration = Duration::from_secs(120);
/// The extra weight that a name needs to displace another, so that single messages displace none.
const MARGIN: u64 = 5;
/// The least time between two displacements. Prometheus keeps every series that it has seen.
const PAUSE: Duration = Duration::from_secs(10);
/// After this time without a count, any name may take the place.
const IDLE: Duration = Duration::from_secs(3600);

/// Values of type `T` by name, for a bounded number of names. Clones share them.
#[derive(Debug, Clone)]
pub struct Busiest<T>(Arc<Mutex<Table<T>>>);

#[derive(Debug)]
struct Table<T> {
    limit: usize,
    zero: fn() -> T,
    places: Vec<Place<T>>,
    others: T,
    /// Lower bounds of the weights of unnamed names (the Misra-Gries summary).
    candidates: HashMap<String, u64>,
    halved: Instant,
    next_displacement: Instant,
}

#[derive(Debug)]
struct Place<T> {
    name: String,
    value: T,
    weight: u64,
    counted: Instant,
}

impl<T> Busiest<T> {
    /// A table of at most `limit` names. `zero` makes the value of a new series.
    pub fn new(limit: usize, zero: fn() -> T) -> Self {
        let table = Table::new(limit, zero, Instant::now());
        Self(Arc::new(Mutex::new(table)))
    }

    /// Notes `weight` events for `name`, and lets `add` change its value, or that of the others.
    pub fn count(&self, name: &str, weight: u64, add: impl FnOnce(&mut T)) {
        add(self.table().value(name, weight, Instant::now()));
    }

    /// Passes the label and the value of every series to `show`. The last label is `others`.
    pub fn read(&self, show: impl FnOnce(&[(&str, &T)])) {
        show(&self.table().series());
    }

    fn table(&self) -> MutexGuard<'_, Table<T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Table<T> {
    fn new(limit: usize, zero: fn() -> T, now: Instant) -> Self {
        Self {
            limit,
            zero,
            places: Vec::new(),
            others: zero(),
            candidates: HashMap::new(),
            halved: now,
            next_displacement: now,
        }
    }

    fn series(&self) -> Vec<(&str, &T)> {
        let named = self.places.iter().map(|it| (it.name.as_str(), &it.value));
        named.chain([(OTHERS, &self.others)]).collect()
    }

    fn value(&mut self, name: &str, weight: u64, now: Instant) -> &mut T {
        self.decay(now);
        match self.place(&label(name), weight, now) {
            Some(at) => &mut self.places[at].value,
            None => &mut self.others,
        }
    }

    /// Adds to a name's weight, and returns its place if it has or gets one.
    fn place(&mut self, name: &str, weight: u64, now: Instant) -> Option<usize> {
        if let Some(at) = self.places.iter().position(|it| it.name == name) {
            let place = &mut self.places[at];
            place.weight += weight;
            place.counted = now;
            return Some(at);
        }
        if weight == 0 {
            return None;
        }
        let is_idle = |it: &Place<T>| now.saturating_duration_since(it.counted) >= IDLE;
        let unused = (self.places.len() < self.limit).then_some(self.places.len());
        if let Some(at) = unused.or_else(|| self.places.iter().position(is_idle)) {
            self.put(at, name.to_owned(), weight, now);
            return Some(at);
        }
        let weight = self.add_candidate(name, weight);
        let at = self.displaced_by(weight, now)?;
        // Another candidate may be busier still.
        let heaviest = self.candidates.iter().max_by_key(|it| *it.1);
        let (heaviest, weight) = heaviest.map(|it| (it.0.clone(), *it.1))?;
        let is_named = heaviest == name;
        self.put(at, heaviest, weight, now);
        self.next_displacement = now + PAUSE;
        is_named.then_some(at)
    }

    /// The lightest place, if `weight` is clearly above twice its weight, or above that of every place.
    fn displaced_by(&self, weight: u64, now: Instant) -> Option<usize> {
        if weight <= MARGIN || now < self.next_displacement {
            return None;
        }
        let places = self.places.iter().enumerate();
        let (at, lightest) = places.min_by_key(|(_, it)| (it.weight, it.counted))?;
        let most = self.places.iter().map(|it| it.weight).max()?;
        (weight > most.min(2 * lightest.weight) + MARGIN).then_some(at)
    }

    fn put(&mut self, at: usize, name: String, weight: u64, now: Instant) {
        self.candidates.remove(&name);
        let place = Place {
            name,
            value: (self.zero)(),
            weight,
            counted: now,
        };
        match self.places.get_mut(at) {
            Some(old) => *old = place,
            None => self.places.push(place),
        }
    }

    /// Adds to a candidate's weight, and returns the sum. If there are too many, all lose the weight of the lightest.
    fn add_candidate(&mut self, name: &str, weight: u64) -> u64 {
        if let Some(sum) = self.candidates.get_mut(name) {
            *sum += weight;
            return *sum;
        }
        self.candidates.insert(name.to_owned(), weight);
        if self.candidates.len() <= CANDIDATES {
            return weight;
        }
        let least = self.candidates.values().copied().fold(weight, u64::min);
        self.lower_candidates(|it| it - least);
        weight - least
    }

    fn decay(&mut self, now: Instant) {
        let elapsed = now.saturating_duration_since(self.halved);
        let halvings = (elapsed.as_secs() / HALF_LIFE.as_secs()).min(63);
        if halvings == 0 {
            return;
        }
        self.halved = now;
        for place in &mut self.places {
            place.weight >>= halvings;
        }
        self.lower_candidates(|it| it >> halvings);
    }

    fn lower_candidates(&mut self, lower: impl Fn(u64) -> u64) {
        self.candidates.retain(|_, weight| {
            *weight = lower(*weight);
            *weight > 0
        });
    }
}

/// A name as a label: bounded, printable, and not that of the others. Names with the same label share a series.
fn label(name: &str) -> Cow<'_, str> {
    let name = &name[..name.floor_char_boundary(LABEL)];
    if name == OTHERS || name.is_empty() {
        Cow::Owned(format!("'{name}'"))
    } else if name.contains(char::is_control) {
        Cow::Owned(name.replace(char::is_control, "?"))
    } else {
        Cow::Borrowed(name)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::{MetricsFormat, Registry};

    /// A table of counters, with a clock.
    struct Counts {
        table: Table<u64>,
        now: Instant,
    }

    impl Counts {
        fn new(limit: usize) -> Self {
            let now = Instant::now();
            let table = Table::new(limit, u64::default, now);
            Self { table, now }
        }

        fn add(&mut self, name: &str, weight: u64) {
            *self.table.value(name, weight, self.now) += weight;
        }

        fn shown(&self) -> BTreeMap<String, u64> {
            let series = self.table.series().into_iter();
            series.map(|it| (it.0.to_owned(), *it.1)).collect()
        }

        fn has(&self, name: &str) -> bool {
            self.table.places.iter().any(|it| it.name == name)
        }
    }

    #[test]
    fn fifty_thousand_names_add_no_series_and_a_later_flood_is_named() {
        let mut counts = Counts::new(20);
        for number in 0..50_000 {
            counts.add(&format!("{number}.test"), 1);
            counts.now += Duration::from_millis(1);
        }
        let shown = counts.shown();
        assert_eq!((shown.len(), shown[OTHERS]), (21, 49_980));
        assert!((0..20).all(|number| counts.has(&format!("{number}.test"))));
        // One message in a hundred, for two seconds.
        for number in 0..2000 {
            counts.add(&format!("{number}.test"), 1);
            if number % 100 == 0 {
                counts.add("flood.test", 1);
            }
            counts.now += Duration::from_millis(1);
        }
        assert!(counts.has("flood.test"));
        assert_eq!(counts.shown().len(), 21);
        assert!(counts.table.candidates.len() <= CANDIDATES);
    }

    #[test]
    fn a_newcomer_overtakes_names_that_have_been_busy_for_hours() {
        let mut counts = Counts::new(2);
        let second = |counts: &mut Counts, new| {
            counts.add("a", 100);
            counts.add("b", 100);
            counts.add("new", new);
            counts.now += Duration::from_secs(1);
        };
        for _ in 0..3 * 3600 {
            second(&mut counts, 0);
        }
        assert!(!counts.has("new"));
        for _ in 0..120 {
            second(&mut counts, 300);
        }
        assert!(counts.has("new"));
    }

    #[test]
    fn no_series_falls_and_displacements_are_rare() {
        let mut counts = Counts::new(3);
        let (mut before, mut new_series) = (counts.shown(), 0);
        for step in 0..1000_u64 {
            counts.add(&(step * 7 % 11).to_string(), step * step);
            counts.now += Duration::from_millis(100);
            let after = counts.shown();
            for (name, count) in &after {
                match before.get(name) {
                    Some(earlier) => assert!(count >= earlier, "{name}"),
                    None => new_series += 1,
                }
            }
            before = after;
        }
        assert!((4..=13).contains(&new_series), "{new_series}");
    }

    #[test]
    fn a_rare_name_gets_only_an_idle_place() {
        let mut counts = Counts::new(2);
        counts.add("a", 1);
        counts.now += IDLE / 2;
        counts.add("b", 1);
        counts.add("c", 2);
        assert!(!counts.has("c"));
        counts.now += IDLE / 2;
        counts.add("c", 1);
        assert_eq!(counts.table.series(), [("c", &1), ("b", &1), (OTHERS, &2)]);
    }

    #[test]
    fn any_text_makes_a_valid_label() {
        let busiest = Busiest::new(9, u64::default);
        let long = "é".repeat(1000);
        let longer = format!("{long}x");
        for name in ["a\"} 1\r\n\\", OTHERS, "", long.as_str(), longer.as_str()] {
            busiest.count(name, 1, |count| *count += 1);
        }
        let registry = Registry::new();
        registry.source(move |exposition| {
            let mut samples = exposition.counter("x", "X");
            busiest.read(|all| {
                for &(name, count) in all {
                    samples.put(&[("of", name)], count);
                }
            });
        });
        let text = registry.encode(MetricsFormat::Text);
        let cut = format!("x_total{{of=\"{}\"}} 2", "é".repeat(126));
        let expected = [
            r#"x_total{of="a\"} 1??\\"} 1"#,
            r#"x_total{of="'others'"} 1"#,
            r#"x_total{of="''"} 1"#,
            cut.as_str(),
            r#"x_total{of="others"} 0"#,
        ];
        assert_eq!(Vec::from_iter(text.lines().skip(2)), expected);
    }
}
