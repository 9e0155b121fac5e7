//! Hands the events of each endpoint to one access process at a time.
//!
//! Leases and backoff are in the leader's memory, so a new leader may repeat a batch. Nothing runs while
//! no stream is open, and access opens none before the first webhook or suppression.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_clock::now_ms;
use postino_proto::store::v1::application_command::Change;
use postino_proto::store::v1::{
    ApplicationDone, FinishSentEventsRequest, SentEvent, SentEventBatch,
};
use postino_store_cluster::shards::{Shards, broken, elsewhere};
use postino_store_db::{DbError, Family, Space};
use postino_store_raft::Group;
use postino_store_request::leadership::{followed, led_until, shared_ticks, ticks};
use postino_store_request::pages::{self, End, Pages, Sender};
use postino_store_state::model::Rows;
use postino_store_state::model::applications::{self, CountRow};
use postino_types::{QueueId, ShardId};
use prost::Message as _;
use tokio::sync::Notify;
use tokio::time::Instant;
use tonic::Response;

use super::{Applications, Done};

/// How often a stream looks for events.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long a batch may be under way.
const LEASE: Duration = Duration::from_secs(60);
const FIRST_BACKOFF: Duration = Duration::from_secs(1);
const LONGEST_BACKOFF: Duration = Duration::from_secs(300);
/// Events, and bytes, after which a batch ends.
const BATCH: usize = 64;
const BATCH_BYTES: usize = 512 << 10;

/// An account, and one of its webhooks.
type Endpoint = (u64, u64);

/// The endpoints of the shards that this node has led.
#[derive(Default)]
pub(super) struct Endpoints(Mutex<HashMap<ShardId, Arc<OfShard>>>);

impl Endpoints {
    fn of(&self, shard: ShardId) -> Arc<OfShard> {
        let mut shards = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(shards.entry(shard).or_default())
    }
}

#[derive(Default)]
struct OfShard {
    schedule: Mutex<Schedule>,
    /// Wakes one stream after a full batch, so that `INTERVAL` does not limit an endpoint's rate.
    backlog: Notify,
}

impl OfShard {
    fn lock(&self) -> MutexGuard<'_, Schedule> {
        self.schedule.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The endpoints of a shard that are leased or have failed.
#[derive(Default)]
struct Schedule {
    waits: HashMap<Endpoint, Wait>,
    /// The number of the latest stream.
    streams: u64,
}

struct Wait {
    /// The end of the lease or of the backoff.
    until: Instant,
    /// The stream that has the lease.
    holder: Option<u64>,
    /// Zero unless the latest batch has failed.
    backoff: Duration,
}

impl Schedule {
    /// Leases an endpoint unless it has to wait. Returns the number of events for its batch.
    fn lease(&mut self, endpoint: Endpoint, stream: u64, now: Instant) -> Option<usize> {
        let wait = self.waits.entry(endpoint).or_insert(Wait {
            until: now,
            holder: None,
            backoff: Duration::ZERO,
        });
        if wait.until > now {
            return None;
        }
        (wait.until, wait.holder) = (now + LEASE, Some(stream));
        Some(if wait.backoff.is_zero() { BATCH } else { 1 })
    }

    fn free(&mut self, endpoint: Endpoint) {
        self.waits.remove(&endpoint);
    }

    fn back_off(&mut self, endpoint: Endpoint, now: Instant) {
        // A repeated call finds no lease, and does not double the backoff again.
        let wait = self.waits.get_mut(&endpoint);
        if let Some(wait) = wait.filter(|wait| wait.holder.is_some()) {
            wait.backoff = (wait.backoff * 2).clamp(FIRST_BACKOFF, LONGEST_BACKOFF);
            (wait.until, wait.holder) = (now + wait.backoff, None);
        }
    }

    /// Ends the leases of a stream.
    fn close(&mut self, stream: u64, now: Instant) {
        for wait in self.waits.values_mut() {
            if wait.holder == Some(stream) {
                (wait.until, wait.holder) = (now, None);
            }
        }
    }

    /// Forgets the endpoints that have no events any more. `listed` is sorted.
    fn prune(&mut self, listed: &[Endpoint], now: Instant) {
        self.waits
            .retain(|endpoint, wait| wait.until > now || listed.binary_search(endpoint).is_ok());
    }
}

/// One `TakeSentEvents` call. Its leases end with it.
struct Taker {
    shards: Shards,
    shard: ShardId,
    endpoints: Arc<OfShard>,
    number: u64,
}

impl Drop for Taker {
    fn drop(&mut self) {
        self.endpoints.lock().close(self.number, Instant::now());
    }
}

impl Taker {
    /// Sends a batch of each endpoint that does not have to wait.
    async fn round(&self, pages: &Sender<SentEventBatch>) -> Result<(), End> {
        let listed = self
            .shards
            .look_small(self.shard, |rows, space| list(rows, space).map_err(broken));
        let listed = listed.await?;
        self.endpoints.lock().prune(&listed, Instant::now());
        for endpoint in listed {
            let now = Instant::now();
            let limit = self.endpoints.lock().lease(endpoint, self.number, now);
            let Some(limit) = limit else {
                continue;
            };
            // Read under the lease, so that the events of the previous batch are gone.
            let read = self.shards.look(self.shard, move |rows, space| {
                batch(rows, space, endpoint, limit).map_err(broken)
            });
            match read.await {
                Ok(batch) if batch.events.is_empty() => self.endpoints.lock().free(endpoint),
                Ok(batch) => pages.send(batch).await?,
                // `broken` has logged it. The other endpoints go on.
                Err(_) => self.endpoints.lock().back_off(endpoint, now),
            }
        }
        Ok(())
    }
}

impl Applications {
    pub(super) fn hand_out(&self, group: Group) -> Pages<SentEventBatch> {
        let endpoints = self.endpoints.of(group.shard());
        let number = {
            let mut schedule = endpoints.lock();
            schedule.streams += 1;
            schedule.streams
        };
        let taker = Taker {
            shards: self.spool.shards.clone(),
            shard: group.shard(),
            endpoints,
            number,
        };
        let term = group.leadership().borrow().term;
        pages::stream(move |pages| async move {
            let over = led_until(group.leadership(), term);
            tokio::pin!(over);
            let (mut heartbeats, mut rounds) = (ticks(), shared_ticks(INTERVAL));
            loop {
                tokio::select! {
                    biased;
                    () = &mut over => return Err(elsewhere(&group).into()),
                    () = pages.closed() => return Ok::<(), End>(()),
                    _ = heartbeats.tick() => {
                        followed(&group)?;
                        pages.send(SentEventBatch::default()).await?;
                    }
                    _ = rounds.tick() => taker.round(&pages).await?,
                    () = taker.endpoints.backlog.notified() => taker.round(&pages).await?,
                }
            }
        })
    }

    pub(super) async fn finish(&self, request: FinishSentEventsRequest) -> Done {
        let group = self.spool.shards.mail(request.shard)?;
        let (endpoint, done) = ((request.account, request.webhook), request.done.len());
        let mut expired = 0;
        if !request.failed.is_empty() {
            let (shards, failed) = (&self.spool.shards, request.failed.clone());
            let counted = shards.look_small(group.shard(), move |rows, space| {
                count_expired(rows, space, endpoint, &failed, now_ms()).map_err(broken)
            });
            expired = counted.await.unwrap_or_default();
        }
        let outcome = match done + request.failed.len() {
            0 => Ok(Response::new(ApplicationDone {})),
            _ => self.commit(&group, Change::Finish(request)).await,
        };
        if expired > 0 && outcome.is_ok() {
            warn_of_expired_events(endpoint.0, endpoint.1, expired);
        }
        let endpoints = self.endpoints.of(group.shard());
        if done == 0 || outcome.is_err() {
            endpoints.lock().back_off(endpoint, Instant::now());
        } else {
            endpoints.lock().free(endpoint);
            if done >= BATCH {
                endpoints.backlog.notify_one();
            }
        }
        outcome
    }
}

/// Logs that a webhook will never get this number of events.
pub fn warn_of_expired_events(account: u64, webhook: u64, events: usize) {
    let webhook = format!("{webhook:016x}");
    tracing::warn!(account, %webhook, events, "webhook events have expired and are dropped");
}

/// The endpoints that have events, sorted.
fn list(rows: &impl Rows, space: Space) -> Result<Vec<Endpoint>, DbError> {
    let queues = applications::queues(rows, space)?.into_iter();
    Ok(queues
        .map(|(account, webhook, _)| (account, webhook))
        .collect())
}

/// How many of these failed events apply drops instead of queuing them again.
fn count_expired(
    rows: &impl Rows,
    space: Space,
    (account, webhook): Endpoint,
    failed: &[u64],
    now_ms: u64,
) -> Result<usize, DbError> {
    let mut count = 0;
    for number in failed {
        let key = applications::events(space, account, webhook).u64(*number);
        let event: Option<SentEvent> = rows.row(Family::Spool, key)?;
        count += usize::from(event.is_some_and(|it| applications::is_expired(&it, now_ms)));
    }
    Ok(count)
}

/// The oldest events of an endpoint, with their messages.
fn batch(
    rows: &impl Rows,
    space: Space,
    (account, webhook): Endpoint,
    limit: usize,
) -> Result<SentEventBatch, DbError> {
    let mut batch = SentEventBatch {
        account,
        webhook,
        ..SentEventBatch::default()
    };
    let key = applications::endpoint(space, account, webhook);
    let Some(queue) = rows.row::<CountRow>(Family::Spool, key)? else {
        return Ok(batch);
    };
    let mut bytes = 0;
    for event in applications::waiting(rows, space, account, webhook, &queue, limit)? {
        if !batch.events.iter().any(|it| it.queue_id == event.queue_id)
            && let Ok(id) = event.queue_id.parse::<QueueId>()
            && let Some(message) = applications::find_message(rows, space, &id)?
        {
            bytes += message.encoded_len();
            batch.messages.push(message);
        }
        bytes += event.encoded_len();
        batch.events.push(event);
        if bytes >= BATCH_BYTES {
            break;
        }
    }
    Ok(batch)
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::SentMessage;
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::encode;

    use super::*;

    const DEAD: Endpoint = (7, 1);
    const LIVE: Endpoint = (7, 2);

    #[test]
    fn a_lease_ends_with_its_batch_its_stream_or_its_time() {
        let (mut schedule, now) = (Schedule::default(), Instant::now());
        assert_eq!(schedule.lease(LIVE, 1, now), Some(BATCH));
        schedule.close(2, now);
        schedule.prune(&[], now);
        assert_eq!(schedule.lease(LIVE, 2, now), None);
        schedule.close(1, now);
        assert_eq!(schedule.lease(LIVE, 2, now), Some(BATCH));
        schedule.free(LIVE);
        assert_eq!(schedule.lease(LIVE, 3, now), Some(BATCH));
        assert_eq!(schedule.lease(LIVE, 4, now + LEASE), Some(BATCH));
        schedule.prune(&[], now + 2 * LEASE);
        assert!(schedule.waits.is_empty());
    }

    #[test]
    fn a_failing_endpoint_backs_off_alone() {
        let (mut schedule, mut now) = (Schedule::default(), Instant::now());
        assert_eq!(schedule.lease(DEAD, 1, now), Some(BATCH));
        for seconds in [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300] {
            schedule.back_off(DEAD, now);
            schedule.back_off(DEAD, now);
            assert_eq!(schedule.lease(LIVE, 1, now), Some(BATCH));
            schedule.free(LIVE);
            now += Duration::from_secs(seconds);
            assert_eq!(schedule.lease(DEAD, 1, now - INTERVAL), None);
            schedule.prune(&[DEAD], now);
            assert_eq!(schedule.lease(DEAD, 1, now), Some(1));
        }
        schedule.free(DEAD);
        assert_eq!(schedule.lease(DEAD, 1, now), Some(BATCH));
    }

    #[test]
    fn a_batch_has_the_oldest_events_and_each_message_once() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = db.space(ShardId::new(1)).unwrap();
        let [kept, expired] = [1, 2].map(|it| QueueId::mint(space.shard(), 1_000, it).unwrap());
        let message = SentMessage {
            queue_id: kept.to_string(),
            ..SentMessage::default()
        };
        let mut rows = db.batch();
        let key = applications::message(space, &kept);
        rows.put(Family::Spool, key, encode(&message));
        for (account, webhook) in [DEAD, LIVE] {
            let key = applications::endpoint(space, account, webhook);
            rows.put(Family::Spool, key, encode(&CountRow::default()));
        }
        for (number, id) in (0..).zip([kept, expired, kept, kept]) {
            let event = SentEvent {
                number,
                queue_id: id.to_string(),
                ..SentEvent::default()
            };
            let key = applications::events(space, LIVE.0, LIVE.1).u64(number);
            rows.put(Family::Spool, key, encode(&event));
        }
        db.write(rows).unwrap();

        assert_eq!(list(&db, space).unwrap(), [DEAD, LIVE]);
        let found = batch(&db, space, LIVE, 3).unwrap();
        let numbers = Vec::from_iter(found.events.iter().map(|it| it.number));
        assert_eq!((numbers, found.messages), (vec![0, 1, 2], vec![message]));
        assert!(batch(&db, space, DEAD, BATCH).unwrap().events.is_empty());

        let expired = |now_ms| count_expired(&db, space, LIVE, &[1, 3, 9], now_ms).unwrap();
        assert_eq!(expired(applications::EVENT_MS), 0);
        assert_eq!(expired(applications::EVENT_MS + 1), 2);
    }
}
