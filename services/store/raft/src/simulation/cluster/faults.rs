//! The faults, one or two at a time.

use std::time::Duration;

use futures::future::join;
use postino_types::ShardId;
use tempfile::TempDir;

use super::SHARDS;
use super::World;
use super::connection::ask;
use super::scene::{CLIENTS, Harm, inside, shards, time};
use crate::RaftNode;
use crate::runtime::sleep;
use crate::simulation::chance::{below, millis, one_in};
use crate::simulation::executor;
use crate::simulation::history::Event;
use crate::simulation::replica::End;

/// After this time, each peer has durably heard of a sync that a copy of a volume lacks.
const PROVEN: Duration = Duration::from_secs(10);
/// How long an old volume may take to catch up while nothing else is wrong.
const REPAIR: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Kill,
    PowerCut,
    Suspension,
    BlockedPort,
    CutLink,
    OneWayLink,
    Isolation,
    ClientsCutOff,
    RoughNetwork,
    SlowSyncs,
    HungSyncs,
    Election,
    Transfer,
    OldVolume,
    /// C is cut off while A and B commit. B restarts on an old volume, and the cut heals.
    OldVolumeAfterCut,
    /// The same, and A is away when B starts.
    OldVolumeWithoutWitness,
}

use Kind::*;

/// The last two are sequences of their own, and have no second fault.
pub(super) const KINDS: [Kind; 16] = [
    Kill,
    PowerCut,
    Suspension,
    BlockedPort,
    CutLink,
    OneWayLink,
    Isolation,
    ClientsCutOff,
    RoughNetwork,
    SlowSyncs,
    HungSyncs,
    Election,
    Transfer,
    OldVolume,
    OldVolumeAfterCut,
    OldVolumeWithoutWitness,
];

fn pick<T: Copy>(among: &[T]) -> T {
    among[usize::try_from(below(among.len() as u64)).unwrap()]
}

fn any_shard() -> ShardId {
    ShardId::new(u32::try_from(below(u64::from(SHARDS) + 1)).unwrap())
}

/// Most faults end while the cluster reacts to them. Those that outlast the longest outage show whether it heals.
fn length() -> Duration {
    match below(32) {
        0 => Duration::from_secs(20) + millis(40_000),
        1..=6 => Duration::from_secs(12) + millis(4000),
        _ => millis(5000),
    }
}

/// A copy of a volume, and whether the operator marks it as old before the start.
struct Backup {
    volume: TempDir,
    is_marked: bool,
}

impl World {
    /// Injects one fault, or two if `most` allows it, and waits for their end. Returns their kinds.
    pub(super) async fn episode(&self, kinds: &[Kind], most: usize) -> Vec<Kind> {
        let (first, one) = (pick(kinds), self.victim());
        if matches!(first, OldVolumeAfterCut | OldVolumeWithoutWitness) {
            self.restore_after_cut(first).await;
            return vec![first];
        }
        if most < 2 || kinds != KINDS || one_in(2) {
            let backup = (first == OldVolume).then(|| self.back_up(one));
            self.inject(first, one, backup).await;
            return vec![first];
        }
        // Two old volumes could destroy the only copy of a write.
        let second = pick(&KINDS[..KINDS.len() - 3]);
        let stops = |kind| matches!(kind, Kill | PowerCut | Suspension | OldVolume);
        let other = match self.victim() {
            other if other == one && stops(first) && stops(second) => self.other_than(one),
            other => other,
        };
        let mut backup = (first == OldVolume).then(|| self.back_up(one));
        // Beside a second fault, the product needs a peer's proof or the operator's marker.
        match &mut backup {
            Some(backup) if one_in(2) => backup.is_marked = true,
            Some(_) => sleep(PROVEN).await,
            None => {}
        }
        let later = async {
            sleep(millis(pick(&[1, 3000]))).await;
            self.inject(second, other, None).await;
        };
        join(self.inject(first, one, backup), later).await;
        vec![first, second]
    }

    fn victim(&self) -> u64 {
        match one_in(2) {
            true => self.clients.leader(any_shard()).1,
            false => 1 + below(self.scene.nodes),
        }
    }

    fn other_than(&self, node: u64) -> u64 {
        (node + below(self.scene.nodes - 1)) % self.scene.nodes + 1
    }

    async fn suffer(&self, harms: &[Harm], length: Duration) {
        harms.iter().for_each(|harm| self.scene.harm(*harm));
        sleep(length).await;
        harms.iter().for_each(|harm| self.scene.heal(*harm));
    }

    async fn inject(&self, kind: Kind, node: u64, backup: Option<Backup>) {
        let (other, length) = (self.other_than(node), length());
        let harms = match kind {
            Kill => return self.crash(node, End::Kill, length).await,
            PowerCut => return self.crash(node, End::PowerCut, length).await,
            Suspension => return self.suspend(node, length).await,
            Election | Transfer => return self.unsettle(kind, node).await,
            OldVolume | OldVolumeAfterCut | OldVolumeWithoutWitness => {
                sleep(millis(6000)).await;
                return self.restore(node, backup.unwrap(), millis(2000)).await;
            }
            BlockedPort => vec![Harm::Port(node)],
            CutLink => vec![Harm::Cut(node, other), Harm::Cut(other, node)],
            OneWayLink => vec![Harm::Cut(node, other)],
            Isolation => vec![Harm::Isolated(node)],
            ClientsCutOff => vec![Harm::Hidden(node)],
            RoughNetwork => vec![Harm::Rough(node)],
            SlowSyncs => vec![Harm::Slow(node, millis(4000))],
            HungSyncs => vec![Harm::Hung(node)],
        };
        self.suffer(&harms, length).await;
    }

    async fn crash(&self, node: u64, how: End, length: Duration) {
        self.scene.harm(Harm::Down(node));
        let volume = self.processes.end(node, how);
        match how {
            End::Kill => sleep(length).await,
            End::PowerCut => self.suffer(&[Harm::Silent(node)], length).await,
        }
        self.processes.start(node, volume).await;
        self.scene.heal(Harm::Down(node));
    }

    /// Suspends a node, and reads from it as soon as it resumes.
    async fn suspend(&self, node: u64, length: Duration) {
        executor::current().unwrap().pause(node);
        self.suffer(&[Harm::Silent(node)], length).await;
        executor::current().unwrap().resume(node);
        for shard in shards() {
            let clients = self.clients.clone();
            drop(inside(CLIENTS, async move {
                clients.try_read(shard, node).await
            }));
        }
    }

    /// Has a node campaign without cause, or give its leadership away.
    async fn unsettle(&self, kind: Kind, node: u64) {
        let (shard, what) = (any_shard(), format!("{kind:?}({node})"));
        self.scene.record_in_all(&Event::Fault { what });
        let act = move |node: RaftNode| async move {
            let group = node.group(shard).unwrap();
            if kind == Transfer {
                node.transfer_leaderships(Duration::from_secs(2)).await;
            } else if group.is_member() && group.may_lead() {
                group.raft().trigger().elect(false).await.unwrap();
            }
        };
        drop(inside(CLIENTS, ask(CLIENTS, node, act)));
        sleep(millis(1000)).await;
    }

    fn back_up(&self, node: u64) -> Backup {
        let what = format!("the volume of {node} is copied");
        self.scene.record_in_all(&Event::Fault { what });
        Backup {
            volume: self
                .scene
                .node(node)
                .unwrap()
                .db()
                .image_of_kill()
                .directory,
            is_marked: false,
        }
    }

    /// Restarts a node on an old volume after a pause, and waits until it has caught up.
    async fn restore(&self, node: u64, backup: Backup, pause: Duration) {
        self.scene.harm(Harm::Old(node));
        drop(self.processes.end(node, End::Kill));
        if backup.is_marked {
            std::fs::write(backup.volume.path().join("old-volume"), "").unwrap();
        }
        sleep(pause).await;
        self.processes.start(node, backup.volume).await;
        let (goals, mut since) = (self.goals(), time());
        let is_old = || self.scene.node(node).unwrap().wellbeing().inquiry.is_old();
        loop {
            sleep(Duration::from_millis(250)).await;
            if self.scene.look(|state| state.harms.len() > 1) {
                since = time();
            }
            let behind = self.behind(node, &goals);
            if behind.is_none() && !is_old() {
                break;
            }
            if time() > since + REPAIR {
                self.give_up(
                    behind.unwrap_or(ShardId::CONTROL),
                    node,
                    "its old volume is not repaired",
                );
                break;
            }
        }
        self.scene.heal(Harm::Old(node));
    }

    async fn restore_after_cut(&self, kind: Kind) {
        let shard = any_shard();
        let (a, mut others) = (self.clients.leader(shard).1, self.scene.voters(shard));
        others.retain(|node| *node != a);
        let b = pick(&others);
        others.retain(|node| *node != b);
        let backup = self.back_up(b);
        // Without proof that its volume is old, B waits only 3 s for A, which must also connect again.
        let mut away = millis(1000);
        if kind == OldVolumeWithoutWitness && one_in(2) {
            sleep(PROVEN).await;
            away = Duration::from_secs(3) + millis(5000);
        }
        let cut = Duration::from_secs(3) + millis(4000);
        self.suffer(&[Harm::Isolated(pick(&others))], cut).await;
        let witness = async {
            if kind == OldVolumeWithoutWitness {
                self.suffer(&[Harm::Isolated(a)], away).await;
            }
        };
        join(witness, self.restore(b, backup, Duration::ZERO)).await;
    }
}
