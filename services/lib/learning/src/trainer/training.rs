//! Trainings from all samples: one at a time, in the background, at a bounded rate.

use std::sync::Arc;
use std::time::Duration;

use postino_client::CallError;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::learner::Learner;
use super::samples::Corpus;
use crate::store::Store;

/// The shortest pause between two trainings.
const MIN_PAUSE: Duration = Duration::from_secs(2);
/// The pause after a training, as a multiple of its duration.
const PAUSE_FACTOR: u32 = 4;
/// The pause after a training that could not start its thread, or panicked.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
enum TrainingError {
    #[error(transparent)]
    Store(#[from] CallError),
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
    #[error("the thread ended without a model")]
    Panicked(#[from] oneshot::error::RecvError),
}

pub(super) struct Trainings {
    running: JoinSet<Result<(Learner, Duration), TrainingError>>,
    pub(super) not_before: Instant,
}

impl Trainings {
    pub(super) fn new() -> Self {
        Self {
            running: JoinSet::new(),
            not_before: Instant::now(),
        }
    }

    pub(super) fn is_running(&self) -> bool {
        !self.running.is_empty()
    }

    pub(super) fn end_pause(&mut self) {
        self.not_before = Instant::now();
    }

    /// Starts a training, unless one runs or the pause after the last one lasts.
    pub(super) fn start_if_due(&mut self, store: &Arc<dyn Store>) {
        if !self.is_running() && self.not_before <= Instant::now() {
            let training = train(Arc::clone(store));
            self.running
                .spawn(postino_telemetry::in_current_role(training));
        }
    }

    /// Waits up to `limit` for the result of a training.
    pub(super) async fn finished(&mut self, limit: Duration) -> Option<Learner> {
        let result = tokio::select! {
            Some(Ok(result)) = self.running.join_next() => result,
            () = sleep(limit) => return None,
        };
        let (learner, pause) = match result {
            Ok((learner, duration)) => (Some(learner), MIN_PAUSE.max(duration * PAUSE_FACTOR)),
            Err(TrainingError::Store(error)) => {
                tracing::debug!(%error, "cannot read the spam filter's samples");
                (None, MIN_PAUSE)
            }
            Err(error) => {
                tracing::warn!(%error, "cannot train the spam filter");
                (None, PAUSE_AFTER_FAILURE)
            }
        };
        self.not_before = Instant::now() + pause;
        learner
    }
}

/// The new model, and the time that its computation took.
async fn train(store: Arc<dyn Store>) -> Result<(Learner, Duration), TrainingError> {
    let corpus = Corpus::read(&*store).await?;
    let (started, (done, result)) = (Instant::now(), oneshot::channel());
    // Not in the runtime's blocking pool, for which a process that stops would wait.
    let thread = std::thread::Builder::new().name("spam-training".into());
    thread.spawn(move || drop(done.send(Learner::train(corpus))))?;
    Ok((result.await?, started.elapsed()))
}
