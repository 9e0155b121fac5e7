//! What a client knows about the cluster: shards, leaders, nodes.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use postino_proto::store::v1::Topology;
use postino_types::ShardId;
use tokio::time::Instant;

/// How long new messages avoid a shard after a call to it has failed. Nodes keep naming a leader that has
/// lost its quorum, so the topology does not show such a shard.
const AVOIDED: Duration = Duration::from_secs(20);
/// Failures of a shard that are further apart belong to different outages.
const OUTAGE_GAP: Duration = Duration::from_secs(5);

/// A view that grows with every answer; it may be old, and is then corrected by the next refusal.
#[derive(Debug, Clone, Default)]
pub(crate) struct View {
    /// Mail shards; 0 until the first answer.
    mail_shards: u32,
    /// The mail shards with which the cluster began.
    first_mail_shards: u32,
    leaders: HashMap<ShardId, Leader>,
    endpoints: BTreeSet<String>,
    /// The shards whose calls have failed, unless a retry has succeeded.
    failed: HashMap<ShardId, Failures>,
}

#[derive(Debug, Clone, Copy)]
struct Failures {
    first: Instant,
    last: Instant,
}

#[derive(Debug, Clone, Default)]
struct Leader {
    term: u64,
    /// `None`: it failed, or is not known.
    endpoint: Option<String>,
}

impl View {
    pub(crate) fn new(endpoints: &[String]) -> Self {
        Self {
            endpoints: endpoints.iter().cloned().collect(),
            ..Self::default()
        }
    }

    pub(crate) fn mail_shards(&self) -> u32 {
        self.mail_shards
    }

    pub(crate) fn shard_of_hash(&self, hash: u64) -> ShardId {
        ShardId::of_hash_since(hash, self.first_mail_shards, self.mail_shards)
    }

    pub(crate) fn leader(&self, shard: ShardId) -> Option<&str> {
        self.leaders.get(&shard)?.endpoint.as_deref()
    }

    pub(crate) fn term(&self, shard: ShardId) -> u64 {
        self.leaders.get(&shard).map_or(0, |leader| leader.term)
    }

    /// Whether a node other than `endpoint` leads the shard, in a term after `term`.
    pub(crate) fn has_successor(&self, shard: ShardId, term: u64, endpoint: &str) -> bool {
        self.term(shard) > term && self.leader(shard).is_some_and(|it| it != endpoint)
    }

    /// Forgets which shards a node leads.
    pub(crate) fn forget_leaderships(&mut self, endpoint: &str) {
        for leader in self.leaders.values_mut() {
            leader.endpoint.take_if(|known| known == endpoint);
        }
    }

    /// Forgets a node that has left the cluster.
    pub(crate) fn remove(&mut self, endpoint: &str) {
        self.endpoints.remove(endpoint);
        self.forget_leaderships(endpoint);
    }

    /// All nodes, in a fixed order.
    pub(crate) fn endpoints(&self) -> Vec<String> {
        self.endpoints.iter().cloned().collect()
    }

    /// Whom to ask about a shard, but for the silent: the leader, if it is known; otherwise the nodes in
    /// turn, each of which may know it, or answer in its place.
    pub(crate) fn whom(
        &self,
        shard: ShardId,
        is_silent: impl Fn(&str) -> bool,
        turn: usize,
    ) -> Option<&str> {
        if let Some(leader) = self.leader(shard)
            && !is_silent(leader)
        {
            return Some(leader);
        }
        let nodes = self.endpoints.iter().map(String::as_str);
        let others: Vec<_> = nodes.filter(|node| !is_silent(node)).collect();
        others.get(turn.checked_rem(others.len())?).copied()
    }

    /// Takes an answer in. Of two leaders the one of the later term is right; in the same term
    /// there is only one (Raft's election safety), so an answer fills what is not known.
    pub(crate) fn merge(&mut self, topology: Topology) {
        // A node may not know of added shards yet.
        self.mail_shards = self.mail_shards.max(topology.mail_shards);
        self.first_mail_shards = match topology.first_mail_shards {
            0 => topology.mail_shards,
            first => first,
        };
        self.endpoints
            .extend(topology.endpoints.into_iter().filter(|e| !e.is_empty()));
        for answer in topology.leaders {
            let shard = ShardId::new(answer.shard);
            let endpoint = Some(answer.endpoint).filter(|endpoint| !endpoint.is_empty());
            let known = self.leaders.entry(shard).or_default();
            let newer = answer.term > known.term;
            if newer || (answer.term == known.term && known.endpoint.is_none()) {
                *known = Leader {
                    term: answer.term,
                    endpoint,
                };
            }
        }
    }

    /// A node said who leads: believed until an answer of a later term.
    pub(crate) fn hint(&mut self, shard: ShardId, leader: String) {
        let known = self.leaders.entry(shard).or_default();
        self.endpoints.insert(leader.clone());
        known.endpoint = Some(leader);
    }

    /// An endpoint answered where the leader is not known, or one of the `silent`: it is asked first, until the
    /// next topology says more, since it need not lead.
    pub(crate) fn stand_in(&mut self, shard: ShardId, silent: &[String], endpoint: &str) {
        let known = self.leaders.entry(shard).or_default();
        let leader = known.endpoint.as_ref();
        if leader.is_none_or(|leader| silent.contains(leader)) {
            *known = Leader {
                // An answer of the same term counts, too.
                term: known.term.saturating_sub(1),
                endpoint: Some(endpoint.to_owned()),
            };
        }
    }

    /// An endpoint did not lead, or did not answer: it is asked last.
    pub(crate) fn forget(&mut self, shard: ShardId, endpoint: &str) {
        if let Some(known) = self.leaders.get_mut(&shard) {
            known.endpoint.take_if(|known| known == endpoint);
        }
    }

    pub(crate) fn avoid(&mut self, shard: ShardId, now: Instant) {
        let earlier = self.failed.get(&shard);
        let ongoing = earlier.filter(|it| now < it.last + OUTAGE_GAP);
        let first = ongoing.map_or(now, |it| it.first);
        self.failed.insert(shard, Failures { first, last: now });
    }

    /// For how long calls to a shard have kept failing.
    pub(crate) fn outage(&self, shard: ShardId) -> Duration {
        let failed = self.failed.get(&shard);
        failed.map_or(Duration::ZERO, |it| it.last - it.first)
    }

    pub(crate) fn stop_avoiding(&mut self, shard: ShardId) {
        self.failed.remove(&shard);
    }

    /// Whether a shard has a leader, and no call to it has failed lately.
    pub(crate) fn is_available(&self, shard: ShardId) -> bool {
        let failed = self.failed.get(&shard);
        self.leader(shard).is_some() && failed.is_none_or(|it| it.last.elapsed() >= AVOIDED)
    }

    /// Whether any mail shard is available.
    pub(crate) fn has_available_shard(&self) -> bool {
        (1..=self.mail_shards).any(|shard| self.is_available(ShardId::new(shard)))
    }

    /// A mail shard for a new letter: the preferred one, unless it is known to be unavailable; else
    /// one of those that are available, or of all. `random` decides. `None` before the first answer.
    pub(crate) fn choose(&self, preferred: Option<ShardId>, random: u64) -> Option<ShardId> {
        let all: Vec<_> = (1..=self.mail_shards).map(ShardId::new).collect();
        let led: Vec<_> = all
            .iter()
            .copied()
            .filter(|s| self.is_available(*s))
            .collect();
        if let Some(shard) = preferred
            && all.contains(&shard)
            && (led.is_empty() || led.contains(&shard))
        {
            return Some(shard);
        }
        let from = if led.is_empty() { all } else { led };
        let count = u64::try_from(from.len()).ok().filter(|count| *count > 0)?;
        from.get(usize::try_from(random % count).ok()?).copied()
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::ShardLeader;

    use super::*;

    fn answer(shard: u32, term: u64, endpoint: &str) -> Topology {
        Topology {
            mail_shards: 3,
            first_mail_shards: 0,
            leaders: vec![ShardLeader {
                shard,
                term,
                endpoint: endpoint.into(),
                node: 0,
            }],
            endpoints: vec!["a".into(), "b".into()],
            ..Topology::default()
        }
    }

    #[test]
    fn the_later_term_wins_and_the_same_term_fills() {
        let (mut view, shard) = (View::new(&["a".into()]), ShardId::new(1));
        view.merge(answer(1, 5, "a"));
        view.merge(answer(1, 4, "b"));
        assert_eq!(view.leader(shard), Some("a"));
        view.forget(shard, "b");
        assert_eq!(view.leader(shard), Some("a"));
        view.forget(shard, "a");
        assert_eq!(view.leader(shard), None);
        view.merge(answer(1, 4, "b"));
        assert_eq!(view.leader(shard), None);
        view.merge(answer(1, 5, "a"));
        assert_eq!(view.leader(shard), Some("a"));
        view.merge(answer(1, 6, ""));
        assert_eq!(view.leader(shard), None);
        view.hint(shard, "c".into());
        assert_eq!(view.leader(shard), Some("c"));
        assert_eq!(view.endpoints(), ["a", "b", "c"]);
    }

    #[test]
    fn silent_nodes_are_not_asked_even_if_they_lead() {
        let nodes = ["a", "c", "b"].map(str::to_owned);
        let (mut view, shard) = (View::new(&nodes), ShardId::new(1));
        assert_eq!(view.whom(shard, |_| false, 1), Some("b"));
        view.merge(answer(1, 5, "a"));
        for (silent, whom) in [(0, Some("a")), (1, Some("c")), (2, Some("b")), (3, None)] {
            let is_silent = |node: &str| nodes[..silent].iter().any(|it| it == node);
            assert_eq!(view.whom(shard, is_silent, 1), whom, "{silent}");
        }
    }

    /// Each call waited anew for a leader that was silent, although another node had answered the last one.
    #[test]
    fn who_answers_for_a_silent_leader_is_asked_until_the_next_topology() {
        let (mut view, shard) = (View::default(), ShardId::new(1));
        view.merge(answer(1, 5, "a"));
        view.stand_in(shard, &[], "b");
        assert_eq!(view.leader(shard), Some("a"));
        view.stand_in(shard, &["a".into()], "b");
        assert_eq!(view.leader(shard), Some("b"));
        view.merge(answer(1, 4, "a"));
        assert_eq!(view.leader(shard), Some("b"));
        view.merge(answer(1, 5, "a"));
        assert_eq!(view.leader(shard), Some("a"));
    }

    #[test]
    fn new_messages_avoid_a_failed_shard_although_it_has_a_leader() {
        let (mut view, one, two) = (View::default(), ShardId::new(1), ShardId::new(2));
        view.merge(answer(2, 1, "b"));
        view.avoid(one, Instant::now());
        view.merge(answer(1, 1, "a"));
        assert_eq!(view.choose(None, 0), Some(two));
        assert_eq!(view.choose(Some(one), 0), Some(two));
        view.stop_avoiding(one);
        assert_eq!(view.choose(None, 0), Some(one));
        view.avoid(one, Instant::now().checked_sub(AVOIDED).unwrap());
        assert_eq!(view.choose(None, 0), Some(one));
    }

    #[test]
    fn an_outage_lasts_while_failures_follow_each_other() {
        let (mut view, shard, start) = (View::default(), ShardId::new(1), Instant::now());
        for (at, outage) in [(0, 0), (4, 4), (8, 8), (13, 0), (14, 1)] {
            view.avoid(shard, start + Duration::from_secs(at));
            assert_eq!(view.outage(shard).as_secs(), outage, "at {at} s");
        }
    }

    #[test]
    fn new_letters_go_where_there_is_a_leader() {
        let mut view = View::default();
        assert_eq!(view.choose(None, 0), None);
        view.merge(answer(2, 1, "a"));
        assert_eq!(view.choose(None, 7), Some(ShardId::new(2)));
        assert_eq!(view.choose(Some(ShardId::new(3)), 7), Some(ShardId::new(2)));
        view.forget(ShardId::new(2), "a");
        assert_eq!(view.choose(Some(ShardId::new(3)), 7), Some(ShardId::new(3)));
        assert_eq!(
            view.choose(Some(ShardId::CONTROL), 1),
            Some(ShardId::new(2))
        );
    }
}
