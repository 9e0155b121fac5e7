//! Checks that the archive still has its base backups and their log, and records damage.
//!
//! It runs beside the job, since a base can take hours. A failed request is never damage.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use postino_clock::now_ms;
use postino_store_cluster::backup::bases::Complete;
use postino_store_cluster::backup::log::{Claim, Damage, Scrub};
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::blocking::failed;
use crate::{Archiver, detached};

/// The pause between two checks, in intervals, and its limit.
const PAUSE_INTERVALS: u32 = 60;
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// After a failure, the pause is this many times shorter.
const HASTE: u32 = 5;

impl Archiver {
    /// Never returns.
    pub(super) async fn keep_checking(&self, claim: &Claim, scrub: Scrub) {
        let (known, interval) = (self.known_bases(), self.config().interval.get());
        let scrub = Arc::new(Mutex::new(scrub));
        let pause = (interval * PAUSE_INTERVALS).min(LONGEST_PAUSE);
        known.change(|facts| facts.unchecked_since = Some(Instant::now()));
        loop {
            let newest = known.facts().base().cloned();
            let (outcome, pause) = match newest {
                Some(base) => (self.check_round(claim, base, &scrub).await, pause),
                None => (self.record_damage(claim, Vec::new()).await, interval),
            };
            let pause = match outcome {
                Ok(()) => {
                    known.change(|facts| {
                        facts.unchecked_since = Some(Instant::now());
                        facts.check_error.clear();
                    });
                    pause
                }
                Err(status) => {
                    tracing::debug!(%status, "the archive is checked later");
                    known.change(|facts| facts.check_error = status.message().to_owned());
                    interval.max(pause / HASTE)
                }
            };
            tokio::select! {
                () = sleep(pause) => {}
                () = self.inner.check_now.notified() => {}
            }
        }
    }

    async fn check_round(
        &self,
        claim: &Claim,
        base: Complete,
        scrub: &Arc<Mutex<Scrub>>,
    ) -> Result<(), Status> {
        let (known, began_ms, newest_ms) = (self.known_bases(), now_ms(), base.taken_ms);
        // A directory that is not mounted looks empty, but then it has no claim either.
        self.confirm_claim(claim).await?;
        let newest = move |it: &mut Scrub| it.newest(&base.name, base.taken_ms, base.positions);
        let damage = with_scrub(scrub, newest).await?.map_err(failed)?;
        let is_newest = known.facts().base().map(|it| it.taken_ms) == Some(newest_ms);
        if !damage.is_empty() && !is_newest {
            return Err(Status::aborted("the base backup was replaced meanwhile"));
        }
        self.record_damage(claim, damage).await?;

        let keep_for_ms = self.config().keep_for.as_millis();
        let older = move |it: &mut Scrub| {
            let damage = it.older(newest_ms, keep_for_ms);
            (damage, it.checked_from_ms(newest_ms))
        };
        let (damage, from_ms) = with_scrub(scrub, older).await?;
        match damage {
            Ok(damage) if damage.is_empty() => {}
            Ok(damage) => self.record_damage(claim, damage).await?,
            // The status names those times as not checked.
            Err(error) => tracing::info!(%error, "an older base backup cannot be checked"),
        }
        known.change(|facts| (facts.checked_ms, facts.checked_from_ms) = (began_ms, from_ms));
        Ok(())
    }

    /// Records the damage that is new, and tells the job all records of the claim's history.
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
            Ok((new, archive.recorded(&own)?, archive.verified_ms()?))
        });
        let (new, all, verified_ms) = recorded.await?;
        for what in new {
            tracing::warn!(damage = what, "the archive is damaged");
            self.inner.counters.damage.fetch_add(1, Ordering::Relaxed);
        }
        self.known_bases()
            .change(|facts| (facts.damage, facts.verified_ms) = (all, verified_ms));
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

async fn with_scrub<T: Send + 'static>(
    scrub: &Arc<Mutex<Scrub>>,
    work: impl FnOnce(&mut Scrub) -> T + Send + 'static,
) -> Result<T, Status> {
    let scrub = Arc::clone(scrub);
    let done = detached(move || {
        let mut scrub = scrub.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(work(&mut scrub))
    });
    done.await
}
