//! The metrics of the uploader. A node without `archive.url` has none, unless it has caused a gap.

use std::sync::atomic::{AtomicU64, Ordering};

use postino_proto::cluster::v1::{ArchiveStanding, ShardProgress};
use postino_telemetry::metric::Exposition;

use crate::survey::Survey;
use crate::{Archiver, keys};

const STANDINGS: [(ArchiveStanding, &str); 6] = [
    (ArchiveStanding::Checking, "checking"),
    (ArchiveStanding::Owner, "owner"),
    (ArchiveStanding::Unclaimed, "unclaimed"),
    (ArchiveStanding::Foreign, "foreign"),
    (ArchiveStanding::Fenced, "fenced"),
    (ArchiveStanding::Lost, "lost"),
];

/// Since the process started.
#[derive(Default)]
pub(crate) struct Counters {
    pub(crate) segments: AtomicU64,
    pub(crate) bytes: AtomicU64,
    pub(crate) errors: AtomicU64,
    pub(crate) gaps: AtomicU64,
    pub(crate) damage: AtomicU64,
}

impl Archiver {
    /// Writes the metrics.
    pub fn write_metrics(&self, to: &mut Exposition) {
        let gaps = self.inner.counters.gaps.load(Ordering::Relaxed);
        // A standby has no identity, and metrics of its own.
        let archives = self.archive().is_some() && self.shards().cluster().node().is_some();
        if archives || gaps > 0 {
            to.counter(
                "postino_store_archive_gaps",
                "Backlogs of shards that this node has given up as their leader",
            )
            .put(&[], gaps);
        }
        if archives {
            let survey = self.with_last_answers(self.progress());
            self.write_node(&survey, to);
            self.write_shards(&survey, to);
            self.write_bases(&survey.nodes, to);
        }
    }

    fn write_node(&self, survey: &Survey, to: &mut Exposition) {
        let (own, counters) = (survey.own(), &self.inner.counters);
        let lacks_key = self.book().lacks_key;
        let mut standings = to.gauge(
            "postino_store_archive_standing",
            "Whether this node has this standing with the archive; only an owner uploads",
        );
        for (standing, name) in STANDINGS {
            standings.put(&[("standing", name)], u8::from(own.standing() == standing));
        }
        for (name, help, value) in [
            (
                "postino_store_archive_available",
                "Whether this node's last use of the archive has succeeded",
                u64::from(own.error.is_empty()),
            ),
            (
                "postino_store_archive_key_mismatch",
                "Whether this node has no key for an encrypted archive, or a key that another node lacks",
                u64::from(lacks_key || keys::unshared(own, &survey.nodes).is_some()),
            ),
            (
                "postino_store_archive_backlog_bytes",
                "Log entries and bodies that this node keeps until they are archived",
                own.backlog_bytes,
            ),
            (
                "postino_store_archive_backlog_limit_bytes",
                "The backlog beyond which the archive gets a gap",
                self.config().backlog.get(),
            ),
        ] {
            to.gauge(name, help).put(&[], value);
        }
        for (name, help, counter) in [
            (
                "postino_store_archive_segments",
                "Segments that this node has uploaded",
                &counters.segments,
            ),
            (
                "postino_store_archive_uploaded_bytes",
                "Size of the segments that this node has uploaded",
                &counters.bytes,
            ),
            (
                "postino_store_archive_errors",
                "Failed uploads and checks of the archive's claim",
                &counters.errors,
            ),
            (
                "postino_store_archive_damage",
                "Holes in the archive's log and damaged base backups that this node has recorded",
                &counters.damage,
            ),
        ] {
            to.counter(name, help)
                .put(&[], counter.load(Ordering::Relaxed));
        }
    }

    /// Each replica reports, so that a shard without a leader is seen to lag.
    fn write_shards(&self, survey: &Survey, to: &mut Exposition) {
        let own = survey.own();
        let archived = own.shards.iter().filter(|it| !it.history.is_empty());
        let archived: Vec<&ShardProgress> = archived.collect();
        let reach = |it: &ShardProgress| {
            Some(survey.reach_ms(&it.history, it.shard)).filter(|reach_ms| *reach_ms > 0)
        };
        let mut write = |name: &str, help: &str, of: &dyn Fn(&ShardProgress) -> Option<u64>| {
            let mut gauge = to.gauge(name, help);
            for &replica in &archived {
                if let Some(value) = of(replica) {
                    let shard = replica.shard.to_string();
                    gauge.put(&[("shard", shard.as_str())], value);
                }
            }
        };
        write(
            "postino_store_archive_reach_timestamp_seconds",
            "The archive has all that the shard has committed before this time",
            &|it| Some(reach(it)? / 1000),
        );
        write(
            "postino_store_archive_lag_seconds",
            "Age of the shard's reach in the archive",
            &|it| Some(own.clock_ms.saturating_sub(reach(it)?) / 1000),
        );
        write(
            "postino_store_archive_lag_entries",
            "Applied log entries that are not known to be archived",
            &|it| {
                Some(
                    it.applied
                        .saturating_sub(survey.settled(&it.history, it.shard)),
                )
            },
        );
    }
}
