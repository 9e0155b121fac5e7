//! Which nodes have been down for so long that their replicas are rebuilt.
//!
//! The times are in the memory of the control group's leader. A new leader counts from the start, so
//! nothing is rebuilt because the whole cluster was down.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use postino_types::NodeId;
use tokio::time::Instant;

/// Since when each node is down.
#[derive(Default)]
pub(crate) struct Outages(BTreeMap<NodeId, Instant>);

impl Outages {
    /// Notes the nodes that are down now. Returns those that have been for `limit`; none if that is 0.
    pub(crate) fn lost(
        &mut self,
        down: impl Iterator<Item = NodeId>,
        limit: Duration,
        now: Instant,
    ) -> BTreeSet<NodeId> {
        let since = |node| (node, self.0.get(&node).copied().unwrap_or(now));
        self.0 = down.map(since).collect();
        let lost = self.0.iter();
        let lost = lost.filter(|(_, since)| !limit.is_zero() && now - **since >= limit);
        lost.map(|(node, _)| *node).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unbroken_outage_counts() {
        let (mut outages, start) = (Outages::default(), Instant::now());
        let mut lost = |down: &[u64], limit, at| {
            let down = down.iter().copied().map(NodeId::new);
            let now = start + Duration::from_secs(at);
            let lost = outages.lost(down, Duration::from_secs(limit), now);
            Vec::from_iter(lost.into_iter().map(NodeId::get))
        };
        assert!(lost(&[1, 2], 60, 0).is_empty());
        assert!(lost(&[1], 60, 59).is_empty());
        assert_eq!(lost(&[1, 2], 60, 60), [1]);
        assert!(lost(&[1, 2], 0, 600).is_empty());
    }
}
