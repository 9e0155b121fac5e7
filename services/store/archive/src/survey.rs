//! What follows from the progress of all nodes.

use postino_proto::cluster::v1::{ArchiveStanding, NodeProgress, ShardProgress};

/// Clocks that differ by less are not corrected; see `postino_clock`.
const CLOCK_TOLERANCE_MS: u64 = 60_000;

/// The nodes that have answered.
pub(crate) struct Survey {
    /// This node is the first.
    pub(crate) nodes: Vec<NodeProgress>,
    /// How many nodes the cluster has.
    pub(crate) size: usize,
}

impl Survey {
    pub(crate) fn own(&self) -> &NodeProgress {
        &self.nodes[0]
    }

    pub(crate) fn peers(&self) -> &[NodeProgress] {
        &self.nodes[1..]
    }

    pub(crate) fn has_majority(&self) -> bool {
        self.nodes.len() * 2 > self.size
    }

    /// Whether most nodes have this node's time.
    pub(crate) fn confirms_clock(&self) -> bool {
        let own = self.own().clock_ms;
        let is_near = |node: &&NodeProgress| node.clock_ms.abs_diff(own) <= CLOCK_TOLERANCE_MS;
        self.nodes.iter().filter(is_near).count() * 2 > self.size
    }

    /// The replicas of a shard, with their nodes.
    pub(crate) fn replicas(
        &self,
        shard: u32,
    ) -> impl Iterator<Item = (&NodeProgress, &ShardProgress)> {
        self.nodes.iter().filter_map(move |node| {
            // They are in the order of their numbers.
            let at = node.shards.binary_search_by_key(&shard, |it| it.shard);
            Some((node, &node.shards[at.ok()?]))
        })
    }

    /// Up to which index a history has the log of a shard.
    pub(crate) fn uploaded(&self, history: &str, shard: u32) -> u64 {
        self.greatest(history, shard, |replica| replica.uploaded)
    }

    /// The time before which a history has all that a shard has committed; 0 if it is unknown.
    pub(crate) fn reach_ms(&self, history: &str, shard: u32) -> u64 {
        self.greatest(history, shard, |replica| replica.reach_ms)
    }

    fn greatest(&self, history: &str, shard: u32, of: fn(&ShardProgress) -> u64) -> u64 {
        let replicas = self.replicas(shard);
        let replicas = replicas.filter(|(node, _)| node.history == history);
        replicas.map(|(_, replica)| of(replica)).max().unwrap_or(0)
    }

    /// Up to which index nothing has to wait for a shard: it is uploaded, or given up.
    pub(crate) fn settled(&self, history: &str, shard: u32) -> u64 {
        let replicas = self.replicas(shard).map(|(_, replica)| replica);
        let replicas = replicas.filter(|replica| replica.history == history);
        let archived = replicas.map(|replica| replica.archived).max();
        self.uploaded(history, shard).max(archived.unwrap_or(0))
    }

    /// The history that the shards should archive for. `None` while the nodes' settings differ, and while no
    /// node owns an archive that it can reach.
    pub(crate) fn wanted_history(&self) -> Option<&str> {
        let owners = || {
            let nodes = self.nodes.iter();
            nodes.filter(|node| node.standing() == ArchiveStanding::Owner)
        };
        let working = owners().filter(|node| node.error.is_empty());
        let newest = working.max_by_key(|node| node.epoch)?;
        let mut nodes = self.nodes.iter();
        let is_stale = nodes.any(|node| node.url == newest.url && node.epoch > newest.epoch);
        let is_disputed = owners().any(|it| it.url != newest.url && it.history != newest.history);
        let all_have_urls = self.nodes.iter().all(|node| !node.url.is_empty());
        let has_begun = self.replicas(0).any(|(_, it)| it.history == newest.history);
        let may_begin = has_begun || self.has_majority() && all_have_urls;
        (may_begin && !is_stale && !is_disputed).then_some(newest.history.as_str())
    }

    /// Whether no node will upload what the shards keep.
    pub(crate) fn is_abandoned(&self) -> bool {
        use ArchiveStanding::{Foreign, Off, Unclaimed};
        let is_out = |node: &NodeProgress| matches!(node.standing(), Off | Unclaimed | Foreign);
        self.has_majority() && self.nodes.iter().all(is_out)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Three nodes, of which these answer. Those with a url have read the claim of the history `h`.
    pub(crate) fn survey(standings: &[ArchiveStanding]) -> Survey {
        let node = |(node, standing): (u64, &ArchiveStanding)| {
            let has_url = *standing != ArchiveStanding::Off;
            let shard = |shard| ShardProgress {
                shard,
                ..ShardProgress::default()
            };
            NodeProgress {
                node,
                volume: format!("v{node}"),
                url: "/a".repeat(has_url.into()),
                history: "h".repeat(has_url.into()),
                epoch: has_url.into(),
                standing: (*standing).into(),
                shards: (0..3).map(shard).collect(),
                ..NodeProgress::default()
            }
        };
        let nodes = (1..).zip(standings).map(node).collect();
        Survey { nodes, size: 3 }
    }

    #[test]
    fn a_rolling_change_of_the_url_neither_starts_nor_ends_archiving() {
        use ArchiveStanding::{Checking, Off, Owner};
        let mut mixed = survey(&[Owner, Off, Off]);
        assert!(mixed.wanted_history().is_none() && !mixed.is_abandoned());
        mixed.nodes[1].shards[0].history = "h".into();
        assert_eq!(mixed.wanted_history(), Some("h"));
        assert_eq!(survey(&[Owner, Checking]).wanted_history(), Some("h"));
        assert!(survey(&[Off, Off]).is_abandoned());
        assert!(!survey(&[Off]).is_abandoned() && !survey(&[Off, Checking]).is_abandoned());

        let mut two = survey(&[Owner, Owner, Owner]);
        (two.nodes[0].history, two.nodes[0].epoch) = ("next".into(), 2);
        assert_eq!(two.wanted_history(), Some("next"));
        two.nodes[0].url = "/b".into();
        assert_eq!(two.wanted_history(), None);
    }

    #[test]
    fn only_most_nodes_confirm_a_clock() {
        let mut survey = survey(&[ArchiveStanding::Owner; 3]);
        survey.nodes[2].clock_ms = 86_400_000;
        assert!(survey.confirms_clock());
        survey.nodes.reverse();
        assert!(!survey.confirms_clock());
    }
}
