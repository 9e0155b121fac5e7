//! Checks that the archive still has the newest base backup and the log after it, and records damage.
//!
//! It runs beside the job, since a base can take hours. It reads names, sizes and new headers, and nothing
//! from before that base, so its cost does not depend on `archive.keep_for`. A failed request is never damage.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use postino_clock::now_ms;
use postino_store_cluster::backup::bases::Complete;
use postino_store_cluster::backup::log::{Claim, Continuity, Damage};
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::{Archiver, detached};

/// The pause between two checks, in intervals, and its limit.
const PAUSE_INTERVALS: u32 = 60;
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// After a failure, the pause is this many times shorter.
const HASTE: u32 = 5;

impl Archiver {
    /// Never returns.
    pub(super) async fn keep_checking(&self, claim: &Claim, log: Continuity) {
        let (known, interval) = (self.known_bases(), self.config().interval.get());
        let (log, pause) = (Arc::new(Mutex::new(log)), interval * PAUSE_INTERVALS);
        let pause = pause.min(LONGEST_PAUSE);
        known.change(|facts| facts.unchecked_since = Some(Instant::now()));
        loop {
            let (newest, began_ms) = (known.facts().base().cloned(), now_ms());
            let has_base = newest.is_some();
            let pause = match self.check_once(claim, newest, Arc::clone(&log)).await {
                Ok(()) => {
                    known.change(|facts| {
                        facts.checked_ms = if has_base { began_ms } else { 0 };
                        facts.unchecked_since = Some(Instant::now());
                        facts.check_error.clear();
                    });
                    if has_base { pause } else { interval }
                }
                Err(status) => {
                    tracing::debug!(%status, "the archive is checked later");
                    known.change(|facts| facts.check_error = status.message().to_owned());
                    pause / HASTE
                }
            };
            tokio::select! {
                () = sleep(pause) => {}
                () = self.inner.check_now.notified() => {}
            }
        }
    }

    async fn check_once(
        &self,
        claim: &Claim,
        newest: Option<Complete>,
        log: Arc<Mutex<Continuity>>,
    ) -> Result<(), Status> {
        let Some(base) = newest else {
            return self.record_damage(claim, Vec::new()).await;
        };
        // A directory that is not mounted looks empty, but then it has no claim either.
        self.confirm_claim(claim).await?;
        let (archive, history, name) =
            (self.reachable()?, claim.history.clone(), base.name.clone());
        let found = detached(move || {
            let mut log = log.lock().unwrap_or_else(PoisonError::into_inner);
            let holes = log.holes(&[(base.taken_ms, base.positions)])?;
            let of_base = archive.check_base(&history, &base.name, base.taken_ms)?;
            Ok((holes, of_base))
        });
        let (mut damage, of_base) = found.await?;
        let facts = self.known_bases().facts();
        if of_base.is_some() && facts.base().is_none_or(|it| it.name != name) {
            return Err(Status::aborted("the base backup was replaced meanwhile"));
        }
        damage.extend(of_base);
        self.record_damage(claim, damage).await
    }

    /// Records the damage that is new, and tells the job all damage of the claim's history.
    pub(super) async fn record_damage(
        &self,
        claim: &Claim,
        found: Vec<Damage>,
    ) -> Result<(), Status> {
        // The job must not get an older list after a newer one.
        let _recording = self.inner.recording.lock().await;
        if !found.is_empty() {
            self.confirm_claim(claim).await?;
        }
        let (archive, own) = (self.reachable()?, claim.history.clone());
        let recorded = detached(move || {
            let mut new = Vec::new();
            if !found.is_empty() {
                for Claim { history, .. } in archive.claims()? {
                    let known = archive.recorded(&history)?;
                    for damage in found.iter().filter(|it| it.history == history) {
                        if known.iter().all(|it| it.part != damage.part) {
                            archive.record(damage)?;
                            new.push(damage.what.clone());
                        }
                    }
                }
            }
            Ok((new, archive.recorded(&own)?))
        });
        let (new, all) = recorded.await?;
        for what in new {
            tracing::warn!(damage = what, "the archive is damaged");
            self.inner.counters.damage.fetch_add(1, Ordering::Relaxed);
        }
        self.known_bases().change(|facts| facts.damage = all);
        Ok(())
    }

    /// Reads the newest claim, and fails unless it is this one.
    pub(super) async fn confirm_claim(&self, claim: &Claim) -> Result<(), Status> {
        match self.confirm().await? == *claim {
            true => Ok(()),
            false => Err(Status::aborted("the archive has a new claim")),
        }
    }
}
