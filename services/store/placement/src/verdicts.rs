//! The health of each node, as the leader of the control group sees it, and what it logs about changes.

use std::collections::BTreeMap;
use std::time::Duration;

use postino_proto::cluster::v1::NodeHealth;
use postino_proto::store::v1::NodeState;
use postino_store_raft::{Sighting, Verdict, judge, label};
use postino_types::NodeId;
use tokio::time::Instant;

use super::facts::Facts;
use super::reports::Heard;

/// How long a health must last before it is logged. A killed node looks unreachable for a moment.
const LASTING: Duration = Duration::from_millis(1500);

/// What is known of every node that is not removed: from its report or its beats, whichever is later.
pub(super) fn sightings(facts: &Facts, heard: &Heard, now: Instant) -> BTreeMap<u64, Sighting> {
    let nodes = facts.nodes.iter();
    let nodes = nodes.filter(|(_, row)| row.standing() != NodeState::Removed);
    let sighting = |id: NodeId, recorded: &str| {
        let mut sighting = heard.beats.get(&id.get()).cloned().unwrap_or_default();
        let report = heard.nodes.get(&id);
        let silent = heard.silent(id, now);
        let is_later = silent.is_some_and(|silent| sighting.silent.is_none_or(|it| silent < it));
        if is_later {
            sighting.vitals = report.and_then(|it| it.vitals.clone()).unwrap_or_default();
            sighting.silent = silent;
        }
        let told = report.and_then(|report| report.node.as_ref());
        sighting.endpoint = told.map_or(recorded, |node| &node.endpoint).to_owned();
        (id.get(), sighting)
    };
    nodes
        .map(|(id, row)| sighting(*id, &row.endpoint))
        .collect()
}

/// The verdicts on these nodes. One that does not report is never up, since its shards are not known.
pub(super) fn verdicts(nodes: &BTreeMap<u64, Sighting>, heard: &Heard) -> BTreeMap<u64, Verdict> {
    let mut verdicts = judge(nodes);
    for (id, verdict) in &mut verdicts {
        if verdict.health == NodeHealth::Up && !heard.is_alive(NodeId::new(*id)) {
            verdict.health = NodeHealth::Down;
            verdict.cause = "it does not report".to_owned();
        }
    }
    verdicts
}

/// Logs each lasting change of a node's health once.
#[derive(Default)]
pub(super) struct Announcer(BTreeMap<u64, Known>);

struct Known {
    logged: NodeHealth,
    health: NodeHealth,
    since: Instant,
}

impl Announcer {
    pub(super) fn announce(&mut self, verdicts: &BTreeMap<u64, Verdict>, now: Instant) {
        for (node, verdict) in self.news(verdicts, now) {
            let (name, health, cause) = (&verdict.name, label(verdict.health), &verdict.cause);
            match verdict.health {
                NodeHealth::Up => tracing::info!(node, name, "a node is healthy again"),
                _ => tracing::warn!(node, name, health, cause, "a node is not healthy"),
            }
        }
    }

    fn news<'a>(
        &mut self,
        verdicts: &'a BTreeMap<u64, Verdict>,
        now: Instant,
    ) -> Vec<(u64, &'a Verdict)> {
        self.0.retain(|node, _| verdicts.contains_key(node));
        let mut news = Vec::new();
        for (node, verdict) in verdicts {
            let known = self.0.entry(*node).or_insert(Known {
                logged: NodeHealth::Up,
                health: NodeHealth::Up,
                since: now,
            });
            if known.health != verdict.health {
                (known.health, known.since) = (verdict.health, now);
            }
            if known.logged != known.health && now >= known.since + LASTING {
                known.logged = known.health;
                news.push((*node, verdict));
            }
        }
        news
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_change_is_logged_once() {
        let (mut announcer, start) = (Announcer::default(), Instant::now());
        let mut is_logged = |seconds, health| {
            let (name, cause) = (String::new(), String::new());
            let verdicts = [(
                1,
                Verdict {
                    name,
                    health,
                    cause,
                },
            )]
            .into();
            let now = start + Duration::from_secs(seconds);
            !announcer.news(&verdicts, now).is_empty()
        };
        assert!(!is_logged(0, NodeHealth::Up) && !is_logged(9, NodeHealth::Up));
        assert!(!is_logged(10, NodeHealth::Unreachable));
        assert!(!is_logged(11, NodeHealth::Down));
        assert!(is_logged(13, NodeHealth::Down));
        assert!(!is_logged(20, NodeHealth::Down));
        assert!(!is_logged(21, NodeHealth::Up));
        assert!(is_logged(23, NodeHealth::Up));
    }
}
