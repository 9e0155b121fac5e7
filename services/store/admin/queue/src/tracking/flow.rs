//! Mail flow: tracking events counted by five minutes. The counts are a cache in memory, which each
//! request brings up to date, so an event is read once and a request does bounded work.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::{Mutex, PoisonError};

use postino_proto::FLOW_BUCKET_MS;
use postino_proto::console::v1::{CountEventsRequest, Flow, FlowBucket};
use postino_proto::store::v1::{FolderRole, ReadEventsRequest, TrackingEvent, TrackingKind};
use postino_store_admin_base::console::View;
use postino_store_db::{DbError, Space};
use postino_store_spool::tracking::page;
use postino_store_state::model::Rows;
use postino_types::ShardId;

/// How far back counts are kept.
pub(crate) const KEPT_MS: u64 = 31 * 86_400_000;
/// Pages of up to 500 events that one request counts, over all shards.
pub(super) const PAGES: u32 = 400;
/// Views whose counts are kept for each shard, at most 900 KiB each. `DomainMail` counts for all
/// but the global one.
const VIEWS: usize = 32;

/// For each shard, the counts of the views that were asked for last.
#[derive(Default)]
pub struct Flows(Mutex<HashMap<ShardId, VecDeque<Counts>>>);

#[derive(Clone, Default)]
pub(crate) struct Counts {
    domains: Option<BTreeSet<String>>,
    /// The last event that is counted.
    cursor: u64,
    /// The last accepted message. One with many recipients is accepted in several events.
    accepted: String,
    buckets: BTreeMap<u64, FlowBucket>,
}

impl Flows {
    /// The buckets of one shard.
    pub(super) fn read(
        &self,
        rows: &impl Rows,
        space: Space,
        request: CountEventsRequest,
        now_ms: u64,
    ) -> Result<Flow, DbError> {
        let view = View::from_message(request.view.clone());
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_ours = |counts: &&Counts| counts.domains.as_ref() == view.domains();
        let known = lock()
            .get(&space.shard())
            .and_then(|all| all.iter().find(is_ours).cloned());
        let mut counts = known.unwrap_or_else(|| Counts {
            domains: view.domains().cloned(),
            ..Counts::default()
        });
        let since_ms = now_ms.saturating_sub(KEPT_MS);
        let counting = counts.advance((rows, space), &view, since_ms, request.pages)?;
        let flow = Flow {
            buckets: counts.within(&request),
            counting,
            ..Flow::default()
        };
        let mut shards = lock();
        let all = shards.entry(space.shard()).or_default();
        all.retain(|counts| !is_ours(&counts));
        all.push_front(counts);
        all.truncate(VIEWS);
        Ok(flow)
    }
}

/// The flow of several shards together.
pub(crate) fn sum(parts: impl Iterator<Item = Flow>) -> Flow {
    let (mut flow, mut buckets) = (Flow::default(), BTreeMap::<u64, FlowBucket>::new());
    for part in parts {
        flow.counting |= part.counting;
        for bucket in part.buckets {
            let total = buckets.entry(bucket.at_ms).or_default();
            total.at_ms = bucket.at_ms;
            total.received += bucket.received;
            total.delivered += bucket.delivered;
            total.deferred += bucket.deferred;
            total.bounced += bucket.bounced;
            total.refused += bucket.refused;
            total.local += bucket.local;
            total.junk += bucket.junk;
        }
    }
    flow.buckets = buckets.into_values().collect();
    flow
}

/// Whether a local delivery was spam. The verdict covers spam in other folders, and the folder
/// covers scripts and events without a verdict.
fn is_junk(delivery: &TrackingEvent) -> bool {
    delivery.spam.starts_with("junk") || delivery.record().folder() == FolderRole::Junk
}

impl Counts {
    /// Counts new events. Whether there are more.
    fn advance(
        &mut self,
        (rows, space): (&impl Rows, Space),
        view: &View,
        since_ms: u64,
        pages: u32,
    ) -> Result<bool, DbError> {
        self.drop_before(since_ms);
        for _ in 0..pages {
            let request = ReadEventsRequest {
                after: Some(self.cursor),
                since_ms,
                cancelled: true,
                complained: true,
            };
            // No page: a concurrent request has counted a later snapshot.
            let Some(page) = page::read(rows, space, request)? else {
                return Ok(false);
            };
            self.cursor = page.cursor;
            for event in page.events.into_iter().filter_map(|it| view.event(it)) {
                self.count(event);
            }
            if !page.more {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(crate) fn drop_before(&mut self, since_ms: u64) {
        self.buckets = self.buckets.split_off(&since_ms);
    }

    /// The number of buckets.
    pub(crate) fn size(&self) -> usize {
        self.buckets.len()
    }

    /// The buckets that start in the request's period.
    pub(crate) fn within(&self, request: &CountEventsRequest) -> Vec<FlowBucket> {
        let later = self.buckets.range(request.since_ms..).map(|(_, it)| *it);
        later.take_while(|it| it.at_ms < request.until_ms).collect()
    }

    pub(crate) fn count(&mut self, event: TrackingEvent) {
        let at_ms = event.at_ms - event.at_ms % FLOW_BUCKET_MS;
        let bucket = self.buckets.entry(at_ms).or_default();
        bucket.at_ms = at_ms;
        let recipients = event.recipients.len() as u64;
        match event.kind() {
            TrackingKind::Accepted => {
                bucket.received += u64::from(event.queue_id != self.accepted);
                self.accepted = event.queue_id;
            }
            TrackingKind::Delivered => {
                bucket.delivered += recipients;
                if !event.mailbox.is_empty() {
                    bucket.local += recipients;
                    bucket.junk += recipients * u64::from(is_junk(&event));
                }
            }
            TrackingKind::Deferred => bucket.deferred += recipients,
            TrackingKind::Bounced => bucket.bounced += recipients,
            TrackingKind::Refused => bucket.refused += 1,
            TrackingKind::TlsFailed
            | TrackingKind::Discarded
            | TrackingKind::Cancelled
            | TrackingKind::Complained
            | TrackingKind::SlowCommit
            | TrackingKind::Unspecified => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_received_once_and_delivered_for_each_recipient() {
        let mut counts = Counts::default();
        for (at_ms, kind, id) in [
            (1, TrackingKind::Accepted, "a"),
            (1, TrackingKind::Accepted, "a"),
            (2, TrackingKind::Delivered, "a"),
            (299_999, TrackingKind::Delivered, "a"),
            (300_000, TrackingKind::Bounced, "a"),
        ] {
            counts.count(TrackingEvent {
                at_ms,
                kind: kind.into(),
                queue_id: id.into(),
                recipients: vec!["x@a.test".into()],
                ..TrackingEvent::default()
            });
        }
        let buckets = counts.buckets.values();
        let rows = buckets.map(|it| (it.at_ms, it.received, it.delivered, it.bounced));
        assert_eq!(rows.collect::<Vec<_>>(), [(0, 1, 2, 0), (300_000, 0, 0, 1)]);
    }
}
