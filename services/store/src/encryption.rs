//! The background job that removes all plaintext from a node with a key, and its metrics.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use postino_seal::{KeyId, Keyring};
use postino_store_cluster::damage;
use postino_store_db::{Conversion, Db, DbError};
use postino_store_search::SearchService;
use postino_telemetry::metric::Exposition;
use tokio_util::sync::CancellationToken;

use crate::store::DATABASE;

/// How often a sleeping job looks whether the node stops, and a waiting one whether its readers have ended.
const LOOK: Duration = Duration::from_millis(100);
/// How often it looks for free space, or for set-aside databases.
const WAIT: Duration = Duration::from_secs(5);
/// The pause after an error, and between two warnings.
const RETRY: Duration = Duration::from_secs(60);

/// The state of a node's encryption. The default is a node without a key.
#[derive(Clone, Default)]
pub(crate) struct Status {
    key: Option<KeyId>,
    is_pending: Arc<AtomicBool>,
}

impl Status {
    pub(crate) fn write_metrics(&self, to: &mut Exposition) {
        let is_pending = self.is_pending.load(Ordering::Relaxed);
        let help = "Whether the node has a master key, and no plaintext is left";
        let is_encrypted = self.key.is_some() && !is_pending;
        to.gauge("postino_store_encrypted", help)
            .put(&[], u8::from(is_encrypted));
        let help = "Whether the node is still encrypting the data that it had before its key";
        to.gauge("postino_store_encryption_pending", help)
            .put(&[], u8::from(is_pending));
        if let Some(key) = self.key {
            let help = "The id of the master key that opens the node's data";
            to.gauge("postino_store_encryption_key_info", help)
                .put(&[("key", &key.to_string())], 1);
        }
    }
}

/// What the job works on.
pub(crate) struct Converter {
    pub(crate) db: Db,
    pub(crate) search: SearchService,
    pub(crate) keyring: Keyring,
    /// Bytes per second; 0: no limit.
    pub(crate) rate: u64,
    /// Bytes of the disk that stay free.
    pub(crate) reserve: u64,
}

impl Converter {
    /// Runs until no plaintext is left, or the node stops.
    pub(crate) fn start(self, stop: &CancellationToken) -> Status {
        let status = Status {
            key: Some(self.keyring.id()),
            is_pending: Arc::new(AtomicBool::new(true)),
        };
        let (is_pending, stop) = (Arc::clone(&status.is_pending), stop.child_token());
        // A runtime that ends drops its tasks, and then waits for its blocking threads.
        let ends_with_task = stop.clone().drop_guard();
        let job = postino_task::blocking(move || self.run(&stop, &is_pending));
        postino_task::spawn(async move {
            let _ends_with_task = ends_with_task;
            job.await
        });
        status
    }

    fn run(self, stop: &CancellationToken, is_pending: &AtomicBool) {
        let (key, converts) = (self.keyring.id(), self.db.is_converting());
        if converts {
            tracing::info!(%key, "encrypting the existing data in the background");
        }
        let mut pacer = Pacer {
            stop,
            rate: self.rate,
            resumed: Instant::now(),
            warned: None,
            has_awaited_layout: false,
        };
        loop {
            let pause = match self.remove_plaintext(&mut pacer) {
                Ok(true) => break,
                Ok(false) => WAIT,
                Err(error) => {
                    tracing::error!(%error, "encrypting the existing data failed; it is retried");
                    RETRY
                }
            };
            if pacer.sleep(pause).is_break() {
                return;
            }
        }
        is_pending.store(false, Ordering::Relaxed);
        match converts {
            true => tracing::info!(%key, "the existing data is encrypted; no plaintext is left"),
            false => tracing::info!(%key, "the data is encrypted"),
        }
    }

    /// Returns whether none is left.
    fn remove_plaintext(&self, pacer: &mut Pacer<'_>) -> Result<bool, DbError> {
        // First, since the operator may drop the old key as soon as the node runs.
        let plain_aside = self.rotate_set_aside()?;
        let is_done = self.search.delete_unencrypted()?
            && self
                .db
                .convert(self.reserve, &mut |step| pacer.pace(step))?;
        if let Some(aside) = plain_aside.as_ref().filter(|_| is_done && pacer.may_warn()) {
            tracing::warn!(
                aside,
                "a damaged database that was set aside may hold plaintext; it is deleted once \
                 the cluster has replaced its node"
            );
        }
        Ok(is_done && plain_aside.is_none())
    }

    /// Rotates the master key of the set-aside databases. Returns one that may hold plaintext.
    fn rotate_set_aside(&self) -> Result<Option<String>, DbError> {
        let mut plain = None;
        for aside in damage::all_aside(&self.db.path().with_file_name(""))? {
            if !Db::rotate_key(&aside.join(DATABASE), &self.keyring).unwrap_or(false) {
                plain = Some(aside.display().to_string());
            }
        }
        Ok(plain)
    }
}

/// Holds the job to its rate, and to half of one core.
struct Pacer<'a> {
    stop: &'a CancellationToken,
    rate: u64,
    resumed: Instant,
    warned: Option<Instant>,
    has_awaited_layout: bool,
}

impl Pacer<'_> {
    fn pace(&mut self, step: Conversion) -> ControlFlow<()> {
        let pause = match step {
            Conversion::Read(bytes) => pause_after(bytes, self.resumed.elapsed(), self.rate),
            Conversion::NeedsSpace(bytes) => {
                if self.may_warn() {
                    let lacking_mib = bytes.div_ceil(1 << 20);
                    tracing::warn!(
                        lacking_mib,
                        "encrypting the existing data waits for free space"
                    );
                }
                WAIT
            }
            Conversion::NeedsLayout => {
                if !std::mem::replace(&mut self.has_awaited_layout, true) {
                    tracing::info!(
                        "encrypting the existing data waits until the message bodies are converted"
                    );
                }
                LOOK
            }
            _ => LOOK,
        };
        self.sleep(pause)
    }

    fn may_warn(&mut self) -> bool {
        let is_due = self.warned.is_none_or(|at| at.elapsed() >= RETRY);
        if is_due {
            self.warned = Some(Instant::now());
        }
        is_due
    }

    /// Breaks if the node stops.
    fn sleep(&mut self, mut left: Duration) -> ControlFlow<()> {
        while !self.stop.is_cancelled() {
            if left.is_zero() {
                self.resumed = Instant::now();
                return ControlFlow::Continue(());
            }
            std::thread::sleep(left.min(LOOK));
            left = left.saturating_sub(LOOK);
        }
        ControlFlow::Break(())
    }
}

/// The pause after a step that read `bytes` in the time `worked`.
fn pause_after(bytes: u64, worked: Duration, rate: u64) -> Duration {
    let due = bytes.saturating_mul(1_000_000).checked_div(rate);
    let due = Duration::from_micros(due.unwrap_or(0));
    match bytes {
        0 => Duration::ZERO,
        _ => due.saturating_sub(worked).max(worked),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_job_keeps_to_its_rate_and_to_half_a_core() {
        let ms = Duration::from_millis;
        assert_eq!(pause_after(1000, ms(100), 1000), ms(900));
        assert_eq!(pause_after(1000, ms(700), 1000), ms(700));
        assert_eq!(pause_after(1000, ms(5), 0), ms(5));
        assert_eq!(pause_after(0, ms(60_000), 1000), ms(0));
    }
}
