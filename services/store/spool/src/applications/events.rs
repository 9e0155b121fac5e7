//! Hands the events of each endpoint to one access process at a time.
//!
//! Nothing runs while no stream is open, and access opens none before the first webhook or suppression.

mod batch;
mod schedule;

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
use postino_store_state::model::applications::{self, EventQueue};
use postino_types::ShardId;
use tokio::sync::Notify;
use tokio::time::Instant;
use tonic::Response;

use self::batch::BATCH;
use self::schedule::{Endpoint, Ready, Schedule};
use super::{Applications, Done};

/// How often a stream looks for events.
const INTERVAL: Duration = Duration::from_millis(250);
/// Bytes of the stored error of a failed attempt.
const MAX_ERROR: usize = 200;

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

/// One `TakeSentEvents` call. Its leases end with it.
struct Taker {
    shards: Shards,
    shard: ShardId,
    endpoints: Arc<OfShard>,
    number: u64,
}

impl Drop for Taker {
    fn drop(&mut self) {
        self.endpoints.lock().close(self.number);
    }
}

impl Taker {
    /// Sends a batch of each endpoint that does not have to wait.
    async fn round(&self, pages: &Sender<SentEventBatch>) -> Result<(), End> {
        let queues = self.shards.look_small(self.shard, |rows, space| {
            EventQueue::all(rows, space).map_err(broken)
        });
        let queues = queues.await?;
        let listed = Vec::from_iter(queues.iter().map(|it| (it.account, it.webhook)));
        self.endpoints.lock().prune(&listed, Instant::now());
        for (queue, endpoint) in queues.iter().zip(listed) {
            let (now, now_ms) = (Instant::now(), now_ms());
            let ready = match queue.untried() {
                0 if queue.has_due_retry(now_ms) => Ready::OnlyRetries,
                0 => continue,
                _ => Ready::Untried,
            };
            let health = self
                .endpoints
                .lock()
                .lease(endpoint, ready, self.number, now);
            let Some(health) = health else {
                continue;
            };
            // Read under the lease, so that the events of the previous batch are gone.
            let read = self.shards.look(self.shard, move |rows, space| {
                batch::read(rows, space, endpoint, health, now_ms).map_err(broken)
            });
            match read.await {
                Ok(batch) if batch.events.is_empty() => self.endpoints.lock().release(endpoint),
                Ok(batch) => pages.send(batch).await?,
                // `broken` has logged it. The endpoint waits until its lease ends, and the others go on.
                Err(_) => {}
            }
        }
        Ok(())
    }
}

impl Applications {
    pub(super) fn hand_out(&self, group: Group) -> Pages<SentEventBatch> {
        let endpoints = self.endpoints.of(group.shard());
        let number = endpoints.lock().open();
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

    pub(super) async fn finish(&self, mut request: FinishSentEventsRequest) -> Done {
        let error = &request.error[..request.error.floor_char_boundary(MAX_ERROR)];
        request.error = error.replace(char::is_control, " ");
        let group = self.spool.shards.mail(request.shard)?;
        let (endpoint, done) = ((request.account, request.webhook), request.done.len());
        let (tried, mut expired) = (done + request.failed.len(), 0);
        if !request.failed.is_empty() {
            let (shards, failed) = (&self.spool.shards, request.failed.clone());
            let counted = shards.look_small(group.shard(), move |rows, space| {
                count_expired(rows, space, endpoint, &failed, now_ms()).map_err(broken)
            });
            expired = counted.await.unwrap_or_default();
        }
        let outcome = match tried {
            0 => Ok(Response::new(ApplicationDone::default())),
            _ => self.commit(&group, Change::Finish(request)).await,
        };
        if expired > 0 && outcome.is_ok() {
            warn_of_expired_events(endpoint.0, endpoint.1, expired);
        }
        let endpoints = self.endpoints.of(group.shard());
        if done == 0 || outcome.is_err() {
            endpoints.lock().failed(endpoint, Instant::now());
        } else {
            endpoints.lock().accepted(endpoint);
            if tried >= BATCH {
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

#[cfg(test)]
mod tests {
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::encode;

    use super::*;

    #[test]
    fn only_stored_events_count_as_expired() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = db.space(ShardId::new(1)).unwrap();
        let mut rows = db.batch();
        for number in 0..4 {
            let key = applications::events(space, 7, 2).u64(number);
            rows.put(Family::Spool, key, encode(&SentEvent::default()));
        }
        db.write(rows).unwrap();
        let expired = |now_ms| count_expired(&db, space, (7, 2), &[1, 3, 9], now_ms).unwrap();
        assert_eq!(expired(applications::EVENT_MS), 0);
        assert_eq!(expired(applications::EVENT_MS + 1), 2);
    }
}
