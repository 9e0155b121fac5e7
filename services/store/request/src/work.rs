//! Tracks the requests that a stopping node must finish.

use std::sync::Arc;

use tokio::sync::watch;

/// The uploads and multi-step changes in progress on a node. Clones share them.
#[derive(Clone, Default)]
pub struct Work(Arc<watch::Sender<()>>);

impl Work {
    /// Counts as work in progress until the result is dropped.
    pub fn begin(&self) -> watch::Receiver<()> {
        self.0.subscribe()
    }

    /// Returns once no work is in progress.
    pub async fn ends(&self) {
        self.0.closed().await;
    }
}
