//! Names the failure behind a wait that was no call of the waiting message.

use std::time::{Duration, Instant};

use postino_telemetry::outage::{FailedPeer, Outage};
use postino_types::ShardId;
use tonic::Status;

use super::StoreClient;
use crate::attempts::{Attempts, Callee, Cause};
use crate::failover;
use crate::retry::{Verdict, is_down, judge};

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
            client: self.clone(),
            path,
            endpoint,
            shards: vec![shard],
        })
    }
}

/// The store that has most likely cost a shard its leader. A leader that still answers may have lost its quorum, or
/// may be transferring its leadership to a dead store.
pub(super) fn suspect(leader: Option<String>, mut skipped: Vec<String>) -> Option<String> {
    match leader {
        Some(leader) if skipped.contains(&leader) => Some(leader),
        leader => skipped.pop().or(leader),
    }
}

/// The store at the other end of a stream, which is not repeated if it breaks.
pub(crate) struct Source {
    pub(super) client: StoreClient,
    /// The gRPC path.
    pub(super) path: &'static str,
    pub(crate) endpoint: String,
    pub(super) shards: Vec<ShardId>,
}

impl Source {
    /// The stream has ended with `status`, after a wait that began at `since`.
    pub(crate) fn failed(&self, status: &Status, since: Instant) {
        let outages = &self.client.0.outages;
        if is_down(status) {
            for &shard in &self.shards {
                let mut attempts = Attempts::new(self.path, Some((shard, outages)));
                let attempt = attempts.begin(Callee::at(&self.endpoint), since);
                attempt.failed(status, Cause::Down);
            }
        } else if matches!(judge(status), Verdict::Elsewhere(_))
            && let Some(dead) = self.client.skipped_stores().pop()
        {
            // An outage begins, although the reader's next call may already find a new leader.
            for &shard in &self.shards {
                let now = Instant::now();
                let outage = Outage {
                    since: now,
                    until: now,
                    shard: Some(shard.get()),
                    peer: Some(FailedPeer::at(&dead, outages.node(&dead))),
                };
                outages.note(shard, &outage, &Cause::Leaderless(None));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_that_answers_is_suspected_last() {
        for (leader, skipped, suspected) in [
            (Some("a"), vec!["a", "b"], Some("a")),
            (Some("a"), vec!["b"], Some("b")),
            (None, vec!["b"], Some("b")),
            (Some("a"), vec![], Some("a")),
        ] {
            let skipped = Vec::from_iter(skipped.into_iter().map(str::to_owned));
            let found = suspect(leader.map(str::to_owned), skipped);
            assert_eq!(found.as_deref(), suspected);
        }
    }
}
