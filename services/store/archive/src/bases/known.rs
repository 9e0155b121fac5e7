//! What the job knows, for the status and the metrics.

use std::sync::{Mutex, MutexGuard, PoisonError};

use postino_proto::cluster::v1::NodeProgress;
use postino_store_cluster::backup::bases::Complete;
use postino_telemetry::metric::Exposition;

use super::Need;
use crate::Archiver;

/// The facts of the running job. A node that runs none has the defaults.
#[derive(Default)]
pub(crate) struct Known(Mutex<Facts>);

#[derive(Clone, Default)]
pub(crate) struct Facts {
    /// The history's last base. The outer `None`: it is not read yet.
    pub(crate) newest: Option<Option<Complete>>,
    /// The time of the archive's first base; 0: not known.
    pub(crate) oldest_ms: u64,
    /// When the running base began; 0: none is running.
    pub(crate) started_ms: u64,
    pub(crate) base_error: String,
    pub(crate) prune_error: String,
}

/// Resets the facts when the job ends.
pub(super) struct Forget<'a>(&'a Known);

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        *self.0.lock() = Facts::default();
    }
}

impl Known {
    pub(super) fn begin(&self) -> Forget<'_> {
        Forget(self)
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut Facts)) {
        change(&mut self.lock());
    }

    pub(crate) fn facts(&self) -> Facts {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, Facts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Facts {
    pub(crate) fn base(&self) -> Option<&Complete> {
        self.newest.as_ref()?.as_ref()
    }
}

impl Archiver {
    /// The gauges are 0 on the nodes that do not lead shard 0.
    pub(crate) fn write_bases(&self, nodes: &[NodeProgress], to: &mut Exposition) {
        let facts = self.known_bases().facts();
        let is_failing = !facts.base_error.is_empty() || !facts.prune_error.is_empty();
        let need = self.need(nodes, facts.base());
        for (name, help, value) in [
            (
                "postino_store_archive_base_timestamp_seconds",
                "Time of the newest base backup in the archive; 0 if there is none",
                facts.base().map_or(0, |base| base.taken_ms / 1000),
            ),
            (
                "postino_store_archive_oldest_timestamp_seconds",
                "Time of the oldest base backup in the archive, and so of the earliest restore",
                facts.oldest_ms / 1000,
            ),
            (
                "postino_store_archive_base_failing",
                "Whether the last base backup or prune of the archive failed",
                u64::from(is_failing),
            ),
            (
                "postino_store_archive_gap",
                "Whether the archive has a gap that no base backup has ended yet",
                u64::from(need == Need::Gap),
            ),
        ] {
            to.gauge(name, help).put(&[], value);
        }
    }

    /// This node's progress, and the others' as of the last survey.
    pub(crate) async fn last_survey(&self) -> Vec<NodeProgress> {
        self.with_last_answers(self.own_progress().await).nodes
    }

    pub(crate) fn need(&self, nodes: &[NodeProgress], newest: Option<&Complete>) -> Need {
        match (self.owned(), self.shards().mail_shards()) {
            (Some(claim), Ok(count)) => Need::of(nodes, &claim.history, count, newest),
            _ => Need::Unknown,
        }
    }
}
