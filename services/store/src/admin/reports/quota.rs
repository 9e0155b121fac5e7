//! How the storage for one day's reports is shared among the networks that send them.

use std::collections::BTreeMap;

/// Bytes for one day, over all domains.
const DAY_LIMIT: usize = 4 << 20;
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

    fn cost(&self) -> usize {
        self.size + OVERHEAD
    }
}

/// The keys to delete so that `new` fits; `None` if it is refused. Only the network that uses the most
/// loses reports, and only to a network that would still use less.
pub(super) fn evictions<'a>(stored: &'a [Stored], new: &Stored) -> Option<Vec<&'a str>> {
    let mut networks: BTreeMap<&str, (usize, Vec<&Stored>)> = BTreeMap::new();
    for record in stored {
        let (used, records) = networks.entry(record.network()).or_default();
        *used += record.cost();
        records.push(record);
    }
    let own = new.cost() + networks.get(new.network()).map_or(0, |(used, _)| *used);
    let mut total = new.cost() + stored.iter().map(Stored::cost).sum::<usize>();
    let mut evicted = Vec::new();
    while total > DAY_LIMIT {
        let (used, records) = networks.values_mut().max_by_key(|(used, _)| *used)?;
        let record = records.pop().filter(|_| *used > own)?;
        *used -= record.cost();
        total -= record.cost();
        evicted.push(record.key.as_str());
    }
    Some(evicted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_neither_displaces_nor_blocks_other_networks() {
        let report = |id: usize, network: &str| Stored {
            key: format!("{id} {network}"),
            size: (64 << 10) - OVERHEAD,
        };
        let mut stored = vec![report(0, "small")];
        for id in 1..64 {
            assert_eq!(evictions(&stored, &report(id, "flood")), Some(vec![]));
            stored.push(report(id, "flood"));
        }
        assert_eq!(evictions(&stored, &report(64, "flood")), None);
        for network in ["small", "new"] {
            let evicted = evictions(&stored, &report(64, network));
            assert_eq!(evicted, Some(vec!["63 flood"]));
        }
    }
}
