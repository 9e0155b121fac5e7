//! The metrics of object storage. A node without a bucket has none.

use std::sync::atomic::Ordering;

use postino_proto::admin::v1::ShardPacks;
use postino_telemetry::metric::Exposition;

use crate::link::{Link, OPERATIONS, OUTCOMES};
use crate::{Packs, lock};

impl Packs {
    /// Writes the metrics.
    pub fn write_metrics(&self, to: &mut Exposition) {
        let Some(storage) = self.storage() else {
            return;
        };
        requests(&storage.link, to);
        let surveys = lock(&self.inner.surveys);
        let sum = |of: fn(&ShardPacks) -> u64| surveys.values().map(of).sum::<u64>();
        let mut bytes = to.gauge(
            "postino_store_bucket_bytes",
            "Bytes in the bucket of the shards that this node leads, as of their last passes",
        );
        for (state, value) in [
            ("live", sum(|it| it.live_bytes)),
            ("garbage", sum(|it| it.bytes.saturating_sub(it.live_bytes))),
            ("pinned", sum(|it| it.pinned_bytes)),
            ("deletable", sum(|it| it.deletable_bytes)),
            ("foreign", sum(|it| it.foreign_bytes)),
        ] {
            bytes.put(&[("state", state)], value);
        }
        let bad = surveys
            .keys()
            .map(|shard| storage.link.bad(shard.get()).len());
        let pins = surveys.values().flat_map(|it| &it.pins);
        let ages = pins.map(|pin| postino_clock::now_ms().saturating_sub(pin.pinned_ms));
        for (name, help, value) in [
            (
                "postino_store_bucket_bad_objects",
                "Missing or damaged objects of the shards that this node leads",
                bad.sum::<usize>() as u64,
            ),
            (
                "postino_store_bucket_failing_shards",
                "Shards that this node leads, and whose last pass of moving and deleting failed",
                sum(|it| (!it.error.is_empty() && !it.copy).into()),
            ),
            (
                "postino_store_bucket_copy_shards",
                "Shards that this node leads, and whose objects another copy of the cluster owns",
                sum(|it| it.copy.into()),
            ),
            (
                "postino_store_bucket_oldest_pin_seconds",
                "Age of the oldest backup that keeps objects in the bucket",
                ages.max().unwrap_or(0) / 1000,
            ),
        ] {
            to.gauge(name, help).put(&[], value);
        }
    }
}

fn requests(link: &Link, to: &mut Exposition) {
    to.gauge(
        "postino_store_bucket_up",
        "Whether this node can read the bucket",
    )
    .put(&[], u8::from(link.outage().is_none()));
    to.counter(
        "postino_store_bucket_moved_bytes",
        "Bytes of bodies that this node has moved to the bucket, before compression",
    )
    .put(&[], link.moved_bytes.load(Ordering::Relaxed));
    let mut requests = to.counter(
        "postino_store_bucket_requests",
        "Requests to the bucket; retries are not counted",
    );
    for (row, operation) in OPERATIONS.into_iter().enumerate() {
        for (column, outcome) in OUTCOMES.into_iter().enumerate() {
            let labels = [("operation", operation), ("outcome", outcome)];
            requests.put(&labels, link.requests(row, column));
        }
    }
}
