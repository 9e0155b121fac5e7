//! How the storage for one day's reports is shared among domains, and among the networks that send them.

use std::collections::BTreeMap;

/// Bytes for one domain and day.
const DOMAIN_LIMIT: usize = 4 << 20;
/// Bytes for one day, over all domains. Beyond them, only domains below [`GUARANTEED`] get more space.
const DAY_LIMIT: usize = 64 << 20;
/// Bytes for one domain and day, whatever other domains use. The largest report fits.
const GUARANTEED: usize = 256 << 10;
/// Bytes that a record counts for beside its value.
const OVERHEAD: usize = 256;

/// A report's record.
pub(super) struct Stored {
    pub(super) key: String,
    pub(super) size: usize,
}

impl Stored {
    fn network(&self) -> &str {
        self.key.split_once(' ').map_or("", |(_, network)| network)
    }

    pub(super) fn cost(&self) -> usize {
        self.size + OVERHEAD
    }
}

/// The records to delete so that `new` fits; `None` if it is refused. `stored` are the reports of its
/// domain and day, and `day_total` is the cost of all domains' reports. Only the network that uses the
/// most loses reports, and only to a network that would still use less.
pub(super) fn evictions<'a>(
    stored: &'a [Stored],
    new: &Stored,
    day_total: usize,
) -> Option<Vec<&'a Stored>> {
    let mut networks: BTreeMap<&str, (usize, Vec<&Stored>)> = BTreeMap::new();
    for record in stored {
        let (used, records) = networks.entry(record.network()).or_default();
        *used += record.cost();
        records.push(record);
    }
    let own = new.cost() + networks.get(new.network()).map_or(0, |(used, _)| *used);
    let before: usize = stored.iter().map(Stored::cost).sum();
    let limit = (before + DAY_LIMIT.saturating_sub(day_total)).clamp(GUARANTEED, DOMAIN_LIMIT);
    let mut total = before + new.cost();
    let mut evicted = Vec::new();
    while total > limit {
        let (used, records) = networks.values_mut().max_by_key(|(used, _)| *used)?;
        let record = records.pop().filter(|_| *used > own)?;
        *used -= record.cost();
        total -= record.cost();
        evicted.push(record);
    }
    Some(evicted)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(id: usize, network: &str) -> Stored {
        Stored {
            key: format!("{id} {network}"),
            size: (64 << 10) - OVERHEAD,
        }
    }

    fn evicted(stored: &[Stored], new: &Stored, day_total: usize) -> Option<String> {
        let records = evictions(stored, new, day_total)?;
        Some(records.iter().map(|it| it.key.as_str()).collect())
    }

    #[test]
    fn a_flood_neither_displaces_nor_blocks_other_networks() {
        let mut stored = vec![report(0, "small")];
        for id in 1..64 {
            assert_eq!(
                evicted(&stored, &report(id, "flood"), 0).as_deref(),
                Some("")
            );
            stored.push(report(id, "flood"));
        }
        assert_eq!(evicted(&stored, &report(64, "flood"), 0), None);
        for network in ["small", "new"] {
            let evicted = evicted(&stored, &report(64, network), 0);
            assert_eq!(evicted.as_deref(), Some("63 flood"));
        }
    }

    #[test]
    fn on_a_full_day_a_domain_keeps_its_space_and_a_small_one_gets_more() {
        let stored: Vec<Stored> = (0..10).map(|id| report(id, "one")).collect();
        let on_full_day =
            |count: usize, network| evicted(&stored[..count], &report(99, network), DAY_LIMIT);
        assert_eq!(on_full_day(3, "one").as_deref(), Some(""));
        assert_eq!(on_full_day(4, "one"), None);
        assert_eq!(on_full_day(10, "other").as_deref(), Some("9 one"));
    }
}
