use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::*;

const MAIL: ShardId = ShardId::new(1);

/// Node 1 of three.
struct Watching {
    monitor: Monitor,
    time: Arc<AtomicU64>,
    news: Vec<NodeHealth>,
}

fn vitals(id: u64, unreachable: &[u64]) -> Vitals {
    Vitals {
        host: format!("store-{id}"),
        unreachable: unreachable.to_vec(),
        ..Vitals::default()
    }
}

impl Watching {
    fn new() -> Self {
        let time = Arc::new(AtomicU64::new(0));
        let read = Arc::clone(&time);
        let clock = Arc::new(move || Duration::from_millis(read.load(Ordering::Relaxed)));
        Self {
            monitor: Monitor::new(1, "n1".to_owned(), clock),
            time,
            news: Vec::new(),
        }
    }

    /// Runs heartbeats. `down` are the links that are down; `heard` the peers, with those that they cannot reach.
    fn run(&mut self, beats: u32, down: &[u64], heard: &[(u64, &[u64])]) {
        for _ in 0..beats {
            self.time.fetch_add(400, Ordering::Relaxed);
            for (id, unreachable) in heard {
                self.monitor.hear(*id, vitals(*id, unreachable));
            }
            let peers = [2, 3].map(|id| (id, (format!("n{id}"), !down.contains(&id))));
            let news = self.monitor.observe(Observation {
                own: vitals(1, &[]),
                peers: peers.into(),
                marks: Vec::new(),
            });
            self.news.extend(news.map(|verdict| verdict.health));
        }
    }

    fn fitness(&self, shard: ShardId) -> [Fitness; 3] {
        [1, 2, 3].map(|node| self.monitor.fitness(shard, node))
    }
}

#[test]
fn a_node_learns_from_its_peers_that_they_cannot_reach_it() {
    let mut node = Watching::new();
    node.run(3, &[], &[(2, &[1]), (3, &[1])]);
    assert_eq!(node.fitness(MAIL)[0], Fitness::Sick);
    node.run(3, &[], &[(2, &[]), (3, &[])]);
    assert_eq!(node.fitness(MAIL)[0], Fitness::Recovering);
    assert_eq!(node.news, [NodeHealth::Unreachable, NodeHealth::Up]);
}

#[test]
fn a_restart_demotes_nobody() {
    let mut node = Watching::new();
    node.run(20, &[2], &[(3, &[2])]);
    assert_eq!(node.monitor.vitals().unreachable, [2]);
    node.run(1, &[2], &[(2, &[]), (3, &[2])]);
    assert!(node.monitor.vitals().unreachable.is_empty());
    node.run(3, &[], &[(2, &[]), (3, &[])]);
    assert_eq!(node.fitness(ShardId::CONTROL), [Fitness::Fit; 3]);
    assert_eq!(node.news, []);
}

#[test]
fn a_broken_link_moves_only_the_control_group() {
    let mut node = Watching::new();
    node.run(10, &[2], &[(3, &[])]);
    assert_eq!(node.fitness(MAIL), [Fitness::Fit; 3]);
    let [own, _, third] = node.fitness(ShardId::CONTROL);
    assert_eq!((own, third), (Fitness::Sick, Fitness::Fit));
}

#[test]
fn a_complaint_counts_only_about_a_peer_that_is_reached() {
    let mut node = Watching::new();
    node.run(6, &[3], &[(2, &[3])]);
    for endpoint in ["n2", "n3", "elsewhere"] {
        node.monitor.complain(endpoint, "queue on edge");
    }
    node.run(3, &[3], &[(2, &[3])]);
    assert_eq!(node.monitor.demoted(), [2].into());
    node.run(5, &[3], &[(2, &[3])]);
    assert_eq!(node.monitor.vitals().complaints, []);
}

#[test]
fn a_leader_whose_responses_are_late_for_both_followers_is_deserted() {
    let mut node = Watching::new();
    let mut run = |beats, took, third: &[u64]| {
        for _ in 0..beats {
            node.monitor.answered(2, Duration::from_millis(took));
            node.monitor.answered(3, Duration::ZERO);
            node.run(1, &[], &[(2, &[]), (3, third)]);
        }
        (node.monitor.vitals().unreachable, node.monitor.deserters(2))
    };
    assert_eq!(run(20, 700, &[]), (vec![], [].into()));
    assert_eq!(run(7, 1200, &[]), (vec![2], [].into()));
    assert_eq!(run(5, 1200, &[]), (vec![2], [1].into()));
    assert_eq!(run(1, 1200, &[2]), (vec![2], [1, 3].into()));
    assert_eq!(run(1, 10, &[2]), (vec![], [].into()));
}

#[test]
fn a_link_that_any_node_has_lost_ends_the_calm() {
    let monitor = Monitor::new(1, String::new(), Arc::new(|| Duration::ZERO));
    let observe = |is_up| {
        monitor.observe(Observation {
            peers: [(2, ("http://n2:1".to_owned(), is_up))].into(),
            ..Observation::default()
        });
    };
    observe(false);
    assert!(!monitor.is_calm());
    observe(true);
    assert!(monitor.is_calm());
    let vitals = Vitals {
        unreachable: vec![3],
        ..Vitals::default()
    };
    monitor.hear(2, vitals);
    assert!(!monitor.is_calm());
}
