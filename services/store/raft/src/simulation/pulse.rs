//! Beats and elections of a simulated replica. The product decides (`beat`, `election`); the waiting and the
//! network are simulated.

use std::sync::Arc;

use openraft::AsyncRuntime;

use super::chance::below;
use super::runtime::Runtime;
use super::wire::{Peer, Wire};
use crate::RaftSettings;
use crate::beat::{Beater, Load};
use crate::election::{self, Step, Timer};
use crate::lease::Promise;

fn random() -> f64 {
    below(1000) as f64 / 1000.0
}

/// Sends the beats of a leader.
pub(super) async fn beat_on(node: u64, me: Peer, wire: Wire) {
    let (settings, mut beater) = (RaftSettings::default(), Beater::default());
    loop {
        Runtime::sleep(settings.heartbeat).await;
        let Some(plan) = beater.plan(&me.raft, &me.lease, &settings, Load::Idle) else {
            continue;
        };
        if plan.heartbeat && me.raft.trigger().heartbeat().await.is_err() {
            return;
        }
        let others = plan.members.nodes().map(|(id, _)| *id);
        for to in others.filter(|id| plan.beats && *id != node) {
            let (wire, lease, life) = (wire.clone(), Arc::clone(&me.lease), me.life);
            let (term, sent) = (plan.term, lease.now());
            Runtime::spawn(async move {
                if let Some((length, committed)) = wire.beat(node, life, to, term).await {
                    let promise = Promise {
                        term,
                        sent,
                        length,
                        committed,
                    };
                    lease.promised(to, promise);
                }
            });
        }
    }
}

/// Starts the elections of a follower.
pub(super) async fn elect_on(me: Peer) {
    let settings = RaftSettings::default();
    let mut timer = Timer::new(me.lease.now(), random());
    loop {
        let wait = match timer.step(&me.raft, &me.lease, &settings, 1, random()) {
            Step::Rest => settings.heartbeat,
            Step::Wait(wait) => wait,
            Step::Campaign(vote, wait) => {
                if me.with_a_voice().is_some() {
                    Runtime::spawn(election::campaign(me.raft.clone(), vote));
                }
                wait
            }
        };
        // A slow clock would otherwise approach its deadline in ever smaller steps.
        Runtime::sleep(wait.clamp(settings.heartbeat / 40, settings.heartbeat)).await;
    }
}
