//! Restarts processes that end by themselves, as Kubernetes would.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tokio::time::{sleep, timeout};

use super::RECOVERY;
use super::arena::Arena;
use crate::load::cost::get;
use crate::process::is_alive;
use crate::wait::{seconds, until};

/// The interval at which processes are checked.
const INTERVAL: Duration = Duration::from_millis(500);
/// The least time between two starts of a process.
const BACK_OFF: Duration = Duration::from_secs(3);
/// A store may still end this long after its disk has recovered.
const GRACE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
struct State {
    /// Processes that a fault stops and starts itself.
    held: BTreeSet<String>,
    /// Stores that have a reason to end, and until when.
    excused: BTreeMap<String, Option<Instant>>,
    /// Processes that ended without a reason.
    unexcused: Vec<String>,
}

/// Which processes are to run.
#[derive(Debug, Default)]
pub(super) struct Kubelet(Mutex<State>);

impl Kubelet {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Leaves a process alone until [`Self::release`].
    pub(super) fn hold(&self, name: &str) {
        self.state().held.insert(name.to_owned());
    }

    /// Allows a store to end until shortly after [`Self::release`].
    pub(super) fn excuse(&self, name: &str) {
        self.state().excused.insert(name.to_owned(), None);
    }

    /// Ends a hold.
    pub(super) fn resume(&self, name: &str) {
        self.state().held.remove(name);
    }

    /// Ends a hold and an excuse.
    pub(super) fn release(&self, name: &str) {
        self.resume(name);
        if let Some(until @ None) = self.state().excused.get_mut(name) {
            *until = Some(Instant::now() + GRACE);
        }
    }

    /// An error if a process has ended although its disk had no fault.
    pub(super) fn check(&self) -> Result<()> {
        let ended = &self.state().unexcused;
        ensure!(ended.is_empty(), "ended without a reason: {ended:?}");
        Ok(())
    }
}

impl Arena {
    /// Keeps all processes running.
    pub(super) async fn supervise(&self) -> Infallible {
        let nodes = self.cluster.nodes().unwrap_or_default();
        futures::future::join_all(nodes.iter().map(|node| self.keep_running(&node.name))).await;
        std::future::pending().await
    }

    async fn keep_running(&self, name: &str) {
        loop {
            sleep(INTERVAL).await;
            let has_ended = self.cluster.node(name).is_ok_and(|it| !is_alive(it.pid));
            if !has_ended || self.kubelet.state().held.contains(name) {
                continue;
            }
            self.recorder.say(format!("  {name} has ended by itself"));
            let excuse = self.kubelet.state().excused.get(name).copied();
            if excuse.is_none_or(|until| until.is_some_and(|until| Instant::now() >= until)) {
                self.kubelet.state().unexcused.push(name.to_owned());
            }
            // A store whose disk still fails ends again.
            let _ = tokio::join!(self.launch(name), sleep(BACK_OFF));
        }
    }

    /// Starts a process, and returns once it listens. It may not become ready during another fault.
    pub(super) async fn launch(&self, name: &str) -> Result<()> {
        let old = self.cluster.node(name)?.pid;
        let is_new = async || self.cluster.node(name).ok().filter(|node| node.pid != old);
        tokio::select! {
            started = self.cluster.start(name) => started,
            listens = until("it listens", RECOVERY, is_new) => listens.map(drop),
        }
    }

    pub(super) async fn until_ended(&self, name: &str) -> Result<()> {
        let pid = self.cluster.node(name)?.pid;
        let ended = async || (!is_alive(pid)).then_some(());
        until(&format!("{name} ends"), seconds(60), ended).await
    }

    pub(super) async fn until_ready(&self, name: &str) -> Result<()> {
        let ready = async || {
            let asked = get(self.cluster.address(name, "http").ok()?, "/readyz");
            let (status, _) = timeout(seconds(5), asked).await.ok()?.ok()?;
            (status == 200).then_some(())
        };
        until(&format!("{name} is ready"), RECOVERY, ready).await
    }
}
