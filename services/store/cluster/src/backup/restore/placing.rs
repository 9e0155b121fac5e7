//! Where the replicas of a restored cluster go. The rules are those of the running cluster's placement
//! (`placement/src/replicas.rs`), so that it finds nothing to move.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use postino_proto::admin::v1::RestoreTarget;

/// A shard that fits on too few nodes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct NoRoom {
    pub(super) shard: usize,
    /// Bytes of all replicas.
    pub(super) needed: u64,
}

/// What decides between nodes whose zones are equally good.
#[derive(Clone, Copy)]
enum Prefer {
    /// As the running cluster does.
    FewReplicas,
    /// For disks of different sizes.
    FreeSpace,
}

/// For each shard, the positions in `nodes` of its replicas. `sizes` has the bytes of each shard, from 0.
pub(super) fn place(nodes: &[RestoreTarget], sizes: &[u64]) -> Result<Vec<Vec<usize>>, NoRoom> {
    let placed = fill(nodes, sizes, Prefer::FewReplicas);
    let placed = placed.or_else(|_| fill(nodes, sizes, Prefer::FreeSpace));
    placed.map_err(|shard| {
        let all = sizes.iter().enumerate();
        let all = all.map(|(shard, size)| size.saturating_mul(replicas(nodes, shard) as u64));
        let needed = all.fold(0, u64::saturating_add);
        NoRoom { shard, needed }
    })
}

/// Fails with the first shard that does not fit.
fn fill(nodes: &[RestoreTarget], sizes: &[u64], prefer: Prefer) -> Result<Vec<Vec<usize>>, usize> {
    let mut free: Vec<u64> = nodes.iter().map(|node| node.capacity).collect();
    let mut counts = vec![0_usize; nodes.len()];
    let mut placed = vec![Vec::<usize>::new(); sizes.len()];
    let mut order: Vec<usize> = (0..sizes.len()).collect();
    order.sort_by_key(|shard| Reverse(sizes[*shard]));
    for shard in order {
        let homes = &mut placed[shard];
        for _ in 0..replicas(nodes, shard) {
            let rank = |node: &usize| {
                let same_zone = |other: &&usize| nodes[**other].zone == nodes[*node].zone;
                let count = match prefer {
                    Prefer::FewReplicas => counts[*node],
                    Prefer::FreeSpace => 0,
                };
                let shared = homes.iter().filter(same_zone).count();
                (shared, count, Reverse(free[*node]))
            };
            let fits = |node: &usize| !homes.contains(node) && free[*node] >= sizes[shard];
            let node = (0..nodes.len()).filter(fits).min_by_key(rank);
            let node = node.ok_or(shard)?;
            free[node] -= sizes[shard];
            counts[node] += 1;
            homes.push(node);
        }
        homes.sort_unstable();
    }
    Ok(placed)
}

/// How many replicas a shard gets, by the setting of the first node.
fn replicas(nodes: &[RestoreTarget], shard: usize) -> usize {
    let wanted = nodes.first().map_or(1, |node| node.replicas as usize);
    let mut zones: BTreeMap<&str, usize> = BTreeMap::new();
    for node in nodes {
        *zones.entry(&node.zone).or_default() += 1;
    }
    let per_zone = if zones.len() < 3 { 5 } else { 2 };
    let places: usize = zones.values().map(|nodes| per_zone.min(*nodes)).sum();
    match (shard, wanted, places) {
        (0, 3, 5..) => 5,
        // As after `cluster init`, even two nodes hold everything.
        _ if nodes.len() <= wanted => nodes.len(),
        _ => wanted.saturating_sub(1 - wanted % 2).max(1),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// One node for each letter, which is its zone.
    fn nodes(zones: &str, replicas: u32, capacity: u64) -> Vec<RestoreTarget> {
        let node = |zone: char| RestoreTarget {
            zone: zone.to_string(),
            replicas,
            capacity,
            ..RestoreTarget::default()
        };
        zones.chars().map(node).collect()
    }

    #[test]
    fn shards_get_as_many_replicas_as_in_a_running_cluster() {
        for (zones, wanted, expected) in [
            ("a", 3, [1, 1]),
            ("aa", 3, [2, 2]),
            ("aaaa", 3, [3, 3]),
            ("aaaaa", 3, [5, 3]),
            ("aaabc", 3, [3, 3]),
            ("aabbc", 3, [5, 3]),
            ("aaaaa", 4, [3, 3]),
            ("aaaaa", 1, [1, 1]),
        ] {
            let placed = place(&nodes(zones, wanted, 9), &[1, 1]).unwrap();
            let counts = [placed[0].len(), placed[1].len()];
            assert_eq!(counts, expected, "{zones} {wanted}");
        }
    }

    #[test]
    fn replicas_are_spread_across_zones_and_evenly_within_them() {
        for zones in ["aaaaa", "aaaaaaa", "abcabc", "aaabbc", "abcd"] {
            let nodes = nodes(zones, 3, 10_000);
            let sizes: Vec<u64> = (0..65).map(|shard| shard * 37 % 101).collect();
            let placed = place(&nodes, &sizes).unwrap();
            let all: BTreeSet<char> = zones.chars().collect();
            for homes in &placed[1..] {
                let used: BTreeSet<_> = homes.iter().map(|node| &nodes[*node].zone).collect();
                assert_eq!(used.len(), all.len().min(3), "{zones} {homes:?}");
            }
            let count = |node| placed.iter().filter(|it| it.contains(&node)).count();
            for (one, other) in (0..nodes.len()).flat_map(|one| (0..one).map(move |it| (one, it))) {
                if nodes[one].zone == nodes[other].zone {
                    assert!(count(one).abs_diff(count(other)) <= 1, "{zones} {placed:?}");
                }
            }
        }
    }

    #[test]
    fn no_node_gets_more_than_fits() {
        let mut nodes = nodes("aaa", 1, 10);
        nodes[2].capacity = 40;
        let placed = place(&nodes, &[0, 10, 10, 10, 10, 10, 10]).unwrap();
        let count = |node| placed[1..].iter().filter(|it| it[0] == node).count();
        assert_eq!([0, 1, 2].map(count), [1, 1, 4]);
        // The sum would fit, but a shard is not split.
        let refused = place(&nodes, &[1, 41]);
        let (shard, needed) = (1, 42);
        assert_eq!(refused, Err(NoRoom { shard, needed }));
    }
}
