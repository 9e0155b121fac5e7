//! Faults that cost a store its data. Each lasts until the cluster has repaired the store, so that no
//! second copy is damaged before.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rustix::process::Signal;
use tokio::time::{sleep, sleep_until, timeout};

use super::RECOVERY;
use super::arena::Arena;
use super::firewall::Cut;
use super::schedule::{Fault, store_name};
use super::timeline::Span;
use super::volume::{Corruption, Snapshot};
use crate::wait::{seconds, until};

/// The longest time between a snapshot and the restart on it.
const FORGOTTEN: Duration = Duration::from_secs(10);

impl Arena {
    /// Corrupts a store's tables. If it has not noticed by `end`, `cluster verify` makes it read them.
    pub(super) async fn corrupt(&self, store: usize, end: Instant) -> Result<()> {
        let (name, witness) = (store_name(store), store_name(store % self.stores + 1));
        self.kubelet.excuse(&name);
        let repaired = async {
            let corruption = Corruption::inflict(&self.cluster, &name)?;
            let is_gone = async || {
                if Instant::now() > end && !corruption.is_gone() {
                    let verify = self.cluster.command_at(&witness, &["cluster", "verify"]);
                    let _ = timeout(seconds(20), verify).await;
                }
                corruption.is_gone().then_some(())
            };
            let limit = end.saturating_duration_since(Instant::now()) + RECOVERY;
            until("the corrupt tables are set aside", limit, is_gone).await?;
            self.until_ready(&name).await?;
            self.until_whole().await?;
            self.recorder.say(format!("  {name} is repaired"));
            anyhow::Ok(())
        };
        self.during(Fault::Corrupt(store), None, repaired).await
    }

    /// Takes a snapshot of a store's volume, lets mail flow, and restarts the store on the snapshot.
    /// The store `other` is cut off while the mail flows, so that only one store keeps that mail.
    pub(super) async fn roll_back(
        &self,
        store: usize,
        other: Option<usize>,
        lasting: Duration,
    ) -> Result<()> {
        let (fault, name) = (Fault::OldVolume(store, other), store_name(store));
        let (cluster, end) = (&self.cluster, Instant::now() + lasting);
        let phase = |what: &str, store: usize| {
            let what = format!("{what} store-{store}");
            self.recorder.say(format!("  {what}"));
            let span = Span::of(fault.kind(), what, vec![vec![store]]);
            self.recorder.open(span)
        };
        let paused = phase("snapshot of", store);
        let snapshot = Snapshot::take(cluster, &name).await?;
        self.recorder.close(paused);

        let isolated = other.map(|other| phase("isolation of", other));
        let isolate = |other| self.firewall.isolate(cluster, &store_name(other));
        let cut = other.map_or(Ok(Cut::default()), isolate)?;
        sleep(FORGOTTEN.min(lasting / 2)).await;

        let stopped = phase("rollback of", store);
        self.kubelet.hold(&name);
        cluster.signal(&name, Signal::KILL)?;
        self.until_ended(&name).await?;
        snapshot.restore(cluster).await?;
        self.launch(&name).await?;
        cut.heal()?;
        self.kubelet.excuse(&name);
        self.kubelet.resume(&name);
        for span in isolated.into_iter().chain([stopped]) {
            self.recorder.close(span);
        }

        let repaired = self.during(fault, None, self.catch_up()).await;
        repaired.with_context(|| format!("{name} is not repaired"))?;
        self.recorder.say(format!("  {name} has caught up"));
        self.until_whole().await?;
        sleep_until(end.into()).await;
        Ok(())
    }
}
