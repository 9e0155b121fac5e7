//! Names the failure behind a wait that was no call of the waiting message.

use std::sync::Arc;
use std::time::Duration;

use postino_types::ShardId;

use super::StoreClient;
use crate::failover;
use crate::outages::Source;

impl StoreClient {
    /// The current work has just waited this long for other calls to a shard, such as a batch. If those have met an
    /// outage, it gets a span in the current trace, and counts as failover on the current stopwatch.
    pub fn waited_for(&self, shard: ShardId, wait: Duration) {
        failover::waited(self.0.outages.within(shard, wait));
    }

    /// Whether the shard had an outage during a wait that ends now.
    pub(crate) fn had_outage(&self, shard: ShardId, wait: Duration) -> bool {
        self.0.outages.within(shard, wait).is_some()
    }

    /// The store that calls to the shard go to now, for a stream of the gRPC method at `path`.
    pub(crate) fn source(&self, path: &'static str, shard: ShardId) -> Option<Source> {
        let endpoint = self.lock_view().leader(shard)?.to_owned();
        Some(Source {
            outages: Arc::clone(&self.0.outages),
            path,
            endpoint,
            shards: vec![shard],
        })
    }
}
