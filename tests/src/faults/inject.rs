//! Carrying faults out, and undoing them.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use rustix::process::Signal;
use tokio::time::{sleep, sleep_until};

use super::Plan;
use super::arena::{Arena, RESERVE};
use super::drive::Drive;
use super::firewall::Cut;
use super::proxy::Weather;
use super::schedule::{Fault, Kind, Left, Step, Victim, Ways, needed, store_name};
use super::timeline::Span;
use crate::process::is_alive;

/// How long after a disk was freed a store may end because of it.
const LATE_FAILURE: Duration = Duration::from_secs(8);

impl Arena {
    /// Carries out one step after the other; each is undone before the next. What is left when the
    /// time is over is left out: to undo a fault takes time, too. Returns how many there were.
    pub(super) async fn suffer(&self, plan: &Plan, steps: &[Step], stop: Instant) -> Result<usize> {
        let mut random = Rng::with_seed(plan.seed);
        let has_all_kinds = plan.length >= needed(&plan.kinds, plan.pace);
        let mut missing = plan.kinds.clone();
        for (done, step) in steps.iter().enumerate() {
            sleep(step.after).await;
            if Instant::now() >= stop && (missing.is_empty() || !has_all_kinds) {
                return Ok(done);
            }
            missing.retain(|kind| *kind != step.fault.kind());
            // A replica that is being rebuilt, or is far behind, would be a second fault.
            let needs_replicas = step.faults().any(|fault| {
                let is_judged = plan.has_limits && !fault.impaired(self.stores).is_empty();
                is_judged || fault.kind().destroys()
            });
            let mut stay = None;
            if needs_replicas {
                stay = Some(self.replicas_stay.lock().await);
                self.until_whole().await?;
            }
            let start = self.recorder.now();
            let first = self.carry_out(step.fault, step.lasting, random.fork());
            let second = async {
                let Some(second) = step.second else {
                    return Ok(());
                };
                sleep(second.after).await;
                let random = random.fork();
                self.carry_out(second.fault, second.lasting, random).await
            };
            let (first, second) = tokio::join!(first, second);
            drop(stay);
            if let Some(longest) = self.recorder.so_far().since(start) {
                self.recorder
                    .say(format!("  over; longest outages: {longest}"));
            }
            first.and(second).and_then(|()| self.kubelet.check())?;
        }
        Ok(steps.len())
    }

    /// Returns when the fault is undone, and its victims run.
    async fn carry_out(&self, fault: Fault, lasting: Duration, mut random: Rng) -> Result<()> {
        let fault = self.aim(fault).await;
        self.recorder.say(format!("{fault:?} for {lasting:.1?}"));
        let end = Instant::now() + lasting;
        let done = match fault {
            Fault::Corrupt(store) => self.corrupt(store, end).await,
            Fault::OldVolume(store, cut) => self.roll_back(store, cut, lasting).await,
            _ => {
                let lasts = async {
                    let cut = self.begin(fault)?;
                    match fault {
                        Fault::Reset(ways) => self.reset(&mut random, ways, lasting).await,
                        _ if fault.kind().needs_peers() => {
                            let peers = self.peers.as_ref().context("no peers were started")?;
                            let outcome = Box::pin(peers.disturb(&self.cluster, fault, end)).await;
                            self.recorder.say(format!("  {outcome}"));
                        }
                        _ => sleep_until(end.into()).await,
                    }
                    cut.heal()?;
                    self.end(fault).await.context("its end")
                };
                self.during(fault, Some(lasting), lasts).await
            }
        };
        let processes = fault.processes(self.stores);
        processes.iter().for_each(|name| self.kubelet.release(name));
        done.with_context(|| format!("{fault:?}"))
    }

    /// Shifts a link so that it ends at the leader of shard 0, if that is known.
    async fn aim(&self, fault: Fault) -> Fault {
        let Fault::Link(one, other) = fault else {
            return fault;
        };
        let leader = tokio::time::timeout(Duration::from_secs(5), self.cluster.leader(0)).await;
        let leader = leader.ok().and_then(Result::ok);
        let leads = |store: &usize| Some(store_name(*store)) == leader;
        let (stores, leader) = (self.stores, (1..=self.stores).find(leads).unwrap_or(one));
        Fault::Link(leader, (leader + other + stores - one - 1) % stores + 1)
    }

    /// Notes in the timeline that a fault is active during `work`, and watches the status meanwhile.
    /// That must show the fault for as long as it lasts; without `lasting`, until the work is done.
    pub(super) async fn during<T>(
        &self,
        fault: Fault,
        lasting: Option<Duration>,
        work: impl Future<Output = T>,
    ) -> T {
        let (start, impaired) = (self.recorder.now(), fault.impaired(self.stores));
        let end = lasting.map_or(u64::MAX, |it| start + it.as_millis() as u64);
        let is_long = end - start >= super::outage::STATUS_LIMIT;
        let watched = impaired.first().filter(|_| is_long && impaired.len() == 1);
        let span = Span {
            visible: watched.filter(|_| fault.shows()).map(|_| start..end),
            ..Span::of(fault.kind(), format!("{fault:?}"), impaired.clone())
        };
        let span = self.recorder.open(span);
        let watching = async {
            match watched {
                Some(stores) => self.watch(span, stores).await,
                None => std::future::pending().await,
            }
        };
        let done = tokio::select! {
            done = work => done,
            never = watching => match never {},
        };
        self.recorder.close(span);
        done
    }

    fn begin(&self, fault: Fault) -> Result<Cut> {
        for name in fault.processes(self.stores) {
            match fault.kind() {
                // A start needs free space.
                Kind::Kill | Kind::Terminate | Kind::Full => self.kubelet.hold(&name),
                Kind::SlowSync | Kind::Hung | Kind::Eio => self.kubelet.excuse(&name),
                _ => {}
            }
        }
        let (cluster, firewall) = (&self.cluster, &self.firewall);
        match fault {
            Fault::Kill(victim) => self.signal(victim, Signal::KILL)?,
            Fault::Terminate(victim) => self.signal(victim, Signal::TERM)?,
            Fault::Stop(victim) => self.signal(victim, Signal::STOP)?,
            Fault::Frozen(name) => cluster.signal(name, Signal::STOP)?,
            Fault::Deaf(store) => self.network.deafen(store, true)?,
            Fault::Mute(store) => self.network.mute(store, true)?,
            Fault::Slow(ways, delay) => self.proxy.set(ways, Weather::Slow(delay)),
            Fault::Stall(ways) => self.proxy.set(ways, Weather::Still),
            Fault::Cut(ways) => self.proxy.set(ways, Weather::Lost),
            Fault::Reset(_) | Fault::Corrupt(_) | Fault::OldVolume(..) => {}
            Fault::Readers(_) | Fault::Receivers(_) | Fault::Uploaders(_) => {}
            Fault::Clock(victim, seconds) => self.set_clocks(victim, seconds)?,
            Fault::Full(left) => self.disk.fill(match left {
                Left::Half => RESERVE / 2,
                Left::Eighth => RESERVE / 8,
                Left::Nothing => 0,
            })?,
            Fault::SlowSync(store, by) => self.drives.set(&store_name(store), Drive::Slow(by))?,
            Fault::Hung(store) => self.drives.set(&store_name(store), Drive::Hung)?,
            Fault::Eio(store) => self.drives.set(&store_name(store), Drive::Unreadable)?,
            Fault::Port(store) => return firewall.block_port(cluster, &store_name(store)),
            Fault::Clients(store) => return firewall.cut_clients(cluster, &store_name(store)),
            Fault::Client(name, store) => return firewall.cut(cluster, name, &store_name(store)),
            Fault::Link(one, other) => {
                return firewall.cut_link(cluster, &store_name(one), &store_name(other));
            }
        }
        Ok(Cut::default())
    }

    async fn end(&self, fault: Fault) -> Result<()> {
        match fault {
            Fault::Kill(victim) | Fault::Terminate(victim) => {
                // Each is ready only once a majority is there.
                let names = victim.names(self.stores);
                let starts = names.iter().map(|name| self.restart(name));
                let started = futures::future::join_all(starts).await;
                started.into_iter().collect()
            }
            Fault::Stop(victim) => self.signal(victim, Signal::CONT),
            Fault::Frozen(name) => self.cluster.signal(name, Signal::CONT),
            Fault::Deaf(store) => self.network.deafen(store, false),
            Fault::Mute(store) => self.network.mute(store, false),
            Fault::Slow(ways, _) | Fault::Stall(ways) | Fault::Cut(ways) => {
                self.proxy.set(ways, Weather::Fine);
                Ok(())
            }
            Fault::Clock(victim, _) => self.set_clocks(victim, 0),
            Fault::Full(_) => {
                self.disk.empty()?;
                self.start_if_it_ended().await
            }
            Fault::SlowSync(store, _) | Fault::Hung(store) | Fault::Eio(store) => {
                self.drives.set(&store_name(store), Drive::Healthy)?;
                self.until_ready(&store_name(store)).await
            }
            Fault::Reset(_) | Fault::Corrupt(_) | Fault::OldVolume(..) => Ok(()),
            Fault::Port(_) | Fault::Clients(_) | Fault::Client(..) | Fault::Link(..) => Ok(()),
            Fault::Readers(_) | Fault::Receivers(_) | Fault::Uploaders(_) => Ok(()),
        }
    }

    async fn restart(&self, name: &str) -> Result<()> {
        self.until_ended(name).await?;
        self.launch(name).await?;
        self.until_ready(name).await
    }

    /// A store that could not write must end rather than lose anything, and a write that fails after
    /// the disk was freed counts, too: RocksDB looks for room when it likes. It may want more of it
    /// than is left in every case, to merge files.
    async fn start_if_it_ended(&self) -> Result<()> {
        let small = self.small();
        let pid = self.cluster.node(&small)?.pid;
        let freed = Instant::now();
        while is_alive(pid) {
            if freed.elapsed() > LATE_FAILURE {
                return Ok(());
            }
            sleep(Duration::from_millis(100)).await;
        }
        self.without_room.fetch_add(1, Ordering::Relaxed);
        self.restart(&small).await
    }

    /// Resets connections at moments that are drawn.
    async fn reset(&self, random: &mut Rng, ways: Ways, lasting: Duration) {
        let end = Instant::now() + lasting;
        while Instant::now() < end {
            self.proxy.reset(ways);
            let pause = Duration::from_millis(random.u64(20..800));
            sleep(pause.min(end.saturating_duration_since(Instant::now()))).await;
        }
    }

    /// All at once: none sees another one fall.
    fn signal(&self, victim: Victim, signal: Signal) -> Result<()> {
        let names = victim.names(self.stores);
        let mut names = names.iter();
        names.try_for_each(|name| self.cluster.signal(name, signal))
    }

    fn set_clocks(&self, victim: Victim, seconds: i64) -> Result<()> {
        let names = victim.names(self.stores);
        let mut names = names.iter();
        names.try_for_each(|name| self.clocks.set(name, seconds))
    }

    /// An error if a process has ended that nobody ended.
    pub(super) fn all_run(&self) -> Result<()> {
        for node in self.cluster.nodes()? {
            ensure!(is_alive(node.pid), "{} has ended by itself", node.name);
        }
        Ok(())
    }
}
