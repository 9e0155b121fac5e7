//! What the job knows, for the status and the metrics.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_proto::cluster::v1::NodeProgress;
use postino_store_cluster::backup::bases::Complete;
use postino_store_cluster::backup::log::{Damage, Part};
use postino_telemetry::metric::Exposition;
use tokio::time::Instant;

use super::Need;
use crate::Archiver;

/// After this time without a complete check, the status has an error.
const OVERDUE: Duration = Duration::from_secs(600);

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
    /// An operator wants a base that is not older than this; 0: none is wanted.
    pub(super) wanted_ms: u64,
    /// That request is new, and ends the pause after a failure.
    pub(super) is_urged: bool,
    /// All that is recorded in the history.
    pub(crate) damage: Vec<Damage>,
    /// When the last complete check of a base and its log began; 0: there was none.
    pub(crate) checked_ms: u64,
    /// The time of the oldest base from which this job has checked all; 0: none.
    pub(crate) checked_from_ms: u64,
    /// When `postino archive verify` last passed; 0: never, or not read yet.
    pub(crate) verified_ms: u64,
    /// The end of the last check, or else the job's start. `None` in a demoted cluster.
    pub(super) unchecked_since: Option<Instant>,
    pub(super) check_error: String,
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

    /// The last base, unless it is recorded as missing or damaged.
    pub(crate) fn intact_base(&self) -> Option<&Complete> {
        let base = self.base()?;
        let taken_ms = base.taken_ms;
        let mut parts = self.damage.iter().map(|it| it.part);
        (!parts.any(|it| it == Part::Base { taken_ms })).then_some(base)
    }

    /// Whether recorded damage keeps the present from being restored, so that a new base is needed.
    pub(crate) fn is_damaged(&self) -> bool {
        let Some(base) = self.intact_base() else {
            return self.newest.is_some() && !self.damage.is_empty();
        };
        self.damage.iter().any(|damage| match damage.part {
            Part::Log { shard, index } => {
                let place = base.positions.get(&shard);
                place.is_some_and(|place| place.index < index)
            }
            Part::Base { .. } => false,
        })
    }

    /// The error for a check that is overdue. Earlier, the uploads report an archive that is unavailable.
    pub(crate) fn overdue_check(&self) -> Option<String> {
        let age = self.unchecked_since?.elapsed();
        let why = match self.check_error.as_str() {
            "" => "the check is still running",
            error => error,
        };
        let minutes = age.as_secs() / 60;
        (age > OVERDUE).then(|| format!("the archive was not checked for {minutes} minutes: {why}"))
    }
}

impl Archiver {
    /// The gauges are 0 on the nodes that do not lead shard 0.
    pub(crate) fn write_bases(&self, nodes: &[NodeProgress], to: &mut Exposition) {
        let facts = self.known_bases().facts();
        let is_failing = !facts.base_error.is_empty()
            || !facts.prune_error.is_empty()
            || facts.overdue_check().is_some();
        let need = self.need(nodes, facts.base());
        for (name, help, value) in [
            (
                "postino_store_archive_base_timestamp_seconds",
                "Time of the newest base backup in the archive; 0 if there is none",
                facts.intact_base().map_or(0, |base| base.taken_ms / 1000),
            ),
            (
                "postino_store_archive_oldest_timestamp_seconds",
                "Time of the oldest base backup in the archive, and so of the earliest restore",
                facts.oldest_ms / 1000,
            ),
            (
                "postino_store_archive_verified_timestamp_seconds",
                "Time when postino archive verify last found the archive intact; 0 if it never has",
                facts.verified_ms / 1000,
            ),
            (
                "postino_store_archive_base_failing",
                "Whether the last base backup or prune of the archive failed, or its check is overdue",
                u64::from(is_failing),
            ),
            (
                "postino_store_archive_gap",
                "Whether the archive has a gap that no base backup has ended yet",
                u64::from(need == Need::Gap || facts.is_damaged()),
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

#[cfg(test)]
mod tests {
    use postino_store_raft::Place;

    use super::*;

    #[test]
    fn only_damage_of_the_last_base_or_its_log_needs_a_new_base() {
        let base = Complete {
            taken_ms: 500,
            positions: [(1, Place { term: 1, index: 10 })].into(),
            ..Complete::default()
        };
        let log = |index| Part::Log { shard: 1, index };
        for (newest, part, expected) in [
            (Some(&base), log(10), false),
            (Some(&base), log(11), true),
            (Some(&base), Part::Base { taken_ms: 400 }, false),
            (Some(&base), Part::Base { taken_ms: 500 }, true),
            (None, Part::Base { taken_ms: 500 }, true),
        ] {
            let damage = Damage {
                history: "h".to_owned(),
                part,
                resumed_ms: 0,
                what: String::new(),
            };
            let facts = Facts {
                newest: Some(newest.cloned()),
                damage: vec![damage],
                ..Facts::default()
            };
            assert_eq!(facts.is_damaged(), expected, "{part:?}");
        }
    }
}
