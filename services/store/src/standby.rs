//! The metrics of a standby. A member of a cluster has none.

use postino_proto::cluster::v1::standby_status::Phase;
use postino_store_cluster::Cluster;
use postino_telemetry::metric::Exposition;

pub(crate) fn write_metrics(cluster: &Cluster, to: &mut Exposition) {
    let Some(status) = cluster.standby_status().filter(|_| cluster.is_standby()) else {
        return;
    };
    let reach_ms = status.shards.iter().map(|shard| shard.reach_ms).min();
    let is_frozen = matches!(status.phase(), Phase::Frozen | Phase::Finalised);
    for (name, help, value) in [
        (
            "postino_store_standby",
            "1 on a store that follows an archive",
            1,
        ),
        (
            "postino_store_standby_reach_timestamp_seconds",
            "The time up to which the standby has all shards; 0 before it has loaded a base backup",
            reach_ms.unwrap_or(0) / 1000,
        ),
        (
            "postino_store_standby_failing",
            "1 while the standby cannot follow the archive",
            u64::from(!status.problem.is_empty()),
        ),
        (
            "postino_store_standby_frozen",
            "1 while a promotion keeps the standby from following",
            u64::from(is_frozen),
        ),
        (
            "postino_store_standby_missing_packs",
            "Packs whose objects the standby's bucket lacks, so that it keeps their bodies",
            status.missing_packs,
        ),
        (
            "postino_store_standby_unreadable_packs",
            "Packs that the standby has not found in its bucket, and whose bodies it does not have",
            status.unreadable_packs,
        ),
    ] {
        to.gauge(name, help).put(&[], value);
    }
}
