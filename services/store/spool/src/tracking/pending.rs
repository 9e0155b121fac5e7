//! Moves a shard's pending events to its history, on its leader.
//!
//! One command appends a batch and deletes its rows, so no failure loses or repeats an event. Events get
//! their cursors only then, so acceptance does not wait for the readers' floor. The same command
//! brings the records of applications' messages up to date.

use std::time::Duration;

use bytes::Bytes;
use postino_client::{TRACKING_DELAY, Tracker};
use postino_proto::mail::v1::{Envelope, TraceContext};
use postino_proto::store::v1::{
    AppendEventsCommand, PendingPlace, SentUpdate, TrackingEvent, TrackingKind,
};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_raft::Group;
use postino_store_state::model::pending_events::{self, PendingRow};
use postino_store_state::model::spool::{self, ShardExtension};
use postino_store_state::model::{Rows, sieve};
use prost::Message as _;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::Status;

use super::{History, batch, limits};
use crate::SpoolService;
use crate::applications::states::Updates;

/// The time between two ticks. A busy shard appends one batch at each of its ticks, and full ones at once.
const INTERVAL: Duration = Duration::from_secs(1);
/// The shards that share a tick. More take turns, so that a cluster's batches do not grow in number with them.
const SHARDS_PER_TICK: u32 = 16;
/// The most ticks between two batches of a busy shard.
const MOST_TURNS: u32 = 4;
/// Bytes of events, and rows, after which a batch ends.
const BATCH_BYTES: usize = 384 << 10;
const BATCH_ROWS: u64 = 4_000;
/// How long a search waits for the pending events, and how many batches it tries to append.
const CATCH_UP: Duration = Duration::from_secs(2);
const CATCH_UP_BATCHES: usize = 4;

/// The oldest pending events.
struct Pending {
    from: PendingPlace,
    to: PendingPlace,
    events: Vec<TrackingEvent>,
    sent: Vec<SentUpdate>,
    more: bool,
}

impl SpoolService {
    /// Keeps moving pending events to the history. Runs on the leader of each mail shard.
    #[postino_boxed::boxed]
    pub async fn publish_events(&self, group: &Group) {
        let follower = self.notifier.follow_events(group.shard());
        loop {
            match self.history.publish(group).await {
                Ok(true) => {}
                Ok(false) => {
                    let shards = self.shards.mail_shards().unwrap_or(1);
                    let wait =
                        until_next_tick(postino_clock::now_ms(), group.shard().get(), shards);
                    let earliest = Instant::now() + wait;
                    follower.arrived().await;
                    sleep_until(earliest.max(Instant::now() + TRACKING_DELAY)).await;
                }
                Err(error) => {
                    tracing::debug!(%error, "tracking events are not in the history yet");
                    sleep(INTERVAL).await;
                }
            }
        }
    }
}

impl History {
    /// Tries to move the pending events of a shard that this node leads, so that a search finds them.
    #[postino_boxed::boxed]
    pub async fn catch_up(&self, group: &Group) {
        let batches = async {
            for _ in 0..CATCH_UP_BATCHES {
                // A batch fails if another one was first.
                if matches!(self.publish(group).await, Ok(false)) {
                    break;
                }
            }
        };
        let _ = timeout(CATCH_UP, batches).await;
    }

    /// Appends one batch. Whether more events are pending.
    async fn publish(&self, group: &Group) -> Result<bool, Status> {
        let pending = self.shards.look(group.shard(), |snapshot, space| {
            read(snapshot, space).map_err(broken)
        });
        let pending = pending.await?;
        if pending.from == pending.to {
            return Ok(false);
        }
        // Ingress and queue have logged the other kinds.
        let is_ours = |event: &&TrackingEvent| event.kind() == TrackingKind::Cancelled;
        let unlogged: Vec<_> = pending.events.iter().filter(is_ours).cloned().collect();
        let command = AppendEventsCommand {
            mail: batch(pending.events),
            pending_from: Some(pending.from),
            pending_to: Some(pending.to),
            sent: pending.sent,
            ..limits(&self.config.tracking)
        };
        self.propose(group.clone(), command).await?;
        unlogged.iter().for_each(Tracker::log);
        Ok(pending.more)
    }
}

/// The time to the next multiple of [`INTERVAL`] that is this shard's turn, in a cluster of `shards` mail shards.
/// The batches of a tick share their rounds and syncs, instead of each delaying a commit of mail.
fn until_next_tick(now_ms: u64, shard: u32, shards: u32) -> Duration {
    let turns = shards.div_ceil(SHARDS_PER_TICK).clamp(1, MOST_TURNS);
    let (period, ahead) = (INTERVAL * turns, INTERVAL * (shard % turns));
    let passed = (u128::from(now_ms) + ahead.as_millis()) % period.as_millis();
    period - Duration::from_millis(u64::try_from(passed).unwrap_or(0))
}

/// A shard's events that are not in its history yet; `None` if they exceed a batch.
pub fn pending_events(
    rows: &impl Rows,
    space: Space,
) -> Result<Option<Vec<TrackingEvent>>, DbError> {
    let pending = read(rows, space)?;
    Ok((!pending.more).then_some(pending.events))
}

fn read(rows: &impl Rows, space: Space) -> Result<Pending, DbError> {
    let shard: Option<ShardExtension> = rows.row(Family::Spool, spool::shard(space))?;
    let shard = shard.unwrap_or_default();
    let from = shard.published.unwrap_or_default();
    let end = shard.pending_rows.min(from.rows + BATCH_ROWS);
    let (mut to, mut events, mut bytes) = (from, Vec::new(), 0);
    let mut sent = Updates::new(rows, space)?;
    'batch: while to.rows < end && bytes < BATCH_BYTES {
        let key = pending_events::key(space, to.rows);
        let row: Option<PendingRow> = rows.row(Family::Spool, key)?;
        if let Some(row) = &row {
            bytes += sent.add(rows, space, &row.queue_id)?;
        }
        let own = row.map(events_of).unwrap_or_default();
        for event in own.into_iter().skip(to.events as usize) {
            // A batch has at least one event, however many updates its first row has.
            if bytes >= BATCH_BYTES && !events.is_empty() {
                break 'batch;
            }
            bytes += event.wire_size();
            bytes += sent.add(rows, space, &event.queue_id)?;
            // The event of a child's child names the first message only here.
            bytes += sent.add(rows, space, &event.first_queue_id)?;
            events.push(event);
            to.events += 1;
        }
        (to.rows, to.events) = (to.rows + 1, 0);
    }
    Ok(Pending {
        from,
        to,
        events,
        sent: sent.finish(),
        more: to.rows < shard.pending_rows,
    })
}

/// The events of a row, as the history keeps them. A part that cannot be decoded gives none, and does not
/// block later rows.
fn events_of(row: PendingRow) -> Vec<TrackingEvent> {
    let decode = |event: &Bytes| TrackingEvent::decode(event.clone()).ok();
    let given: Vec<TrackingEvent> = row.events.iter().filter_map(decode).collect();
    let envelope = Envelope::decode(row.envelope.clone()).unwrap_or_default();
    let mut derived = removals(&row, &envelope);
    for filed in &row.filed {
        if let (Some(accepted), Some(to)) = (given.first(), envelope.recipient(filed.recipient)) {
            let report = sieve::report(&filed.mark);
            let delivery = accepted.filed(to, envelope.usual_mailbox(), report.as_ref());
            derived.push(delivery.with_commit_delay(envelope.delay.as_ref()));
        }
    }
    // By the clock of ingress, the acceptance may be later than its commit.
    let at_ms = given.first().map_or(0, |it| it.at_ms).max(row.at_ms);
    for event in &mut derived {
        Tracker::prepare(event);
        event.at_ms = at_ms;
    }
    let mut stored = Vec::with_capacity(given.len() + derived.len());
    for event in given.into_iter().chain(derived) {
        event.into_stored(|part| stored.push(part));
    }
    stored
}

fn removals(row: &PendingRow, envelope: &Envelope) -> Vec<TrackingEvent> {
    let trace = TraceContext::decode(row.trace.clone()).unwrap_or_default();
    let mut events = Vec::new();
    for end in &row.removed {
        let reason = match end.reply.as_str() {
            "" => "removed by an operator",
            reply => reply,
        };
        let recipients = end.recipients.iter();
        let recipients = recipients.filter_map(|index| envelope.recipient(*index));
        // An archive is not part of the message's timeline.
        for to in recipients.filter(|to| !envelope.is_journal(to)) {
            events.push(TrackingEvent {
                kind: TrackingKind::Cancelled.into(),
                trace_id: trace.trace_id().to_owned(),
                reason: reason.to_owned(),
                record: end.record.clone(),
                ..TrackingEvent::about(&row.queue_id, envelope).with_recipient(to)
            });
        }
    }
    events
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{Origin, Recipient};
    use postino_proto::store::v1::{
        AttemptEnd, OutcomeRecord, RecipientStatus, RefusalScope, SentFailure, SentMessage,
        SentRecipient, SentState, SmtpStage,
    };
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::spool::StoryRow;
    use postino_store_state::model::{applications, encode, fixed};
    use postino_types::{QueueId, ShardId};

    use super::*;

    #[test]
    fn all_shards_wait_for_the_same_tick() {
        let ticks = [7_000, 7_001, 7_999].map(|now| until_next_tick(now, 3, 16).as_millis());
        assert_eq!(ticks, [1000, 999, 1]);
    }

    #[test]
    fn many_shards_take_turns() {
        for shards in [64, 256] {
            let wait = |shard| until_next_tick(8_500, shard, shards).as_millis();
            assert_eq!([1, 2, 3, 4, 5].map(wait), [2500, 1500, 500, 3500, 2500]);
        }
    }

    #[test]
    fn a_large_row_takes_several_batches_and_an_unused_number_none() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = db.space(ShardId::new(1)).unwrap();
        let addresses = Vec::from_iter((0..1000).map(|number| format!("r{number}@a.test")));
        let recipient = |address: &String| Recipient {
            address: address.clone(),
            ..Recipient::default()
        };
        let envelope = Envelope {
            message_id: "x".repeat(500),
            recipients: addresses.iter().map(recipient).collect(),
            ..Envelope::default()
        };
        let row = encode(&PendingRow {
            removed: vec![AttemptEnd {
                recipients: (0..1000).collect(),
                ..AttemptEnd::default()
            }],
            envelope: envelope.encode_to_vec().into(),
            queue_id: "Q".to_owned(),
            ..PendingRow::default()
        });
        let mut shard = ShardExtension {
            pending_rows: 2,
            ..ShardExtension::default()
        };
        let mut found = Vec::new();
        for more in [true, false] {
            let mut batch = db.batch();
            batch.put(Family::Spool, pending_events::key(space, 1), &row);
            batch.put(Family::Spool, spool::shard(space), encode(&shard));
            db.write(batch).unwrap();
            let pending = read(&db, space).unwrap();
            assert_eq!(pending.more, more);
            shard.published = Some(pending.to);
            found.extend(pending.events.into_iter().flat_map(|it| it.recipients));
        }
        assert_eq!(found, addresses);
    }

    #[test]
    fn a_batch_updates_each_application_message_once() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = db.space(ShardId::new(1)).unwrap();
        let ids = [1, 2, 3, 4].map(|it| QueueId::mint(space.shard(), 1_000, it).unwrap());
        let envelope = Envelope {
            origin: Some(Origin {
                authenticated_account: 7,
                ..Origin::default()
            }),
            recipients: vec![Recipient {
                address: "x@far.test".to_owned(),
                ..Recipient::default()
            }],
            ..Envelope::default()
        };
        let history = StoryRow {
            ends: vec![AttemptEnd {
                recipients: vec![0],
                status: RecipientStatus::Bounced.into(),
                reply: "550 5.1.1 No such user".to_owned(),
                record: Some(OutcomeRecord {
                    stage: SmtpStage::Rcpt.into(),
                    scope: RefusalScope::Recipient.into(),
                    ..OutcomeRecord::default()
                }),
                ..AttemptEnd::default()
            }],
            envelope: envelope.encode_to_vec().into(),
            ..StoryRow::default()
        };
        let mut batch = db.batch();
        for id in &ids {
            batch.put(Family::Spool, spool::story(space, id, 0), encode(&history));
        }
        let [by_row, by_child, damaged, plain] = ids.map(|id| id.to_string());
        for id in &ids[..2] {
            let message = SentMessage {
                queue_id: id.to_string(),
                account: 7,
                recipients: vec![SentRecipient {
                    address: "x@FAR.test".to_owned(),
                    ..SentRecipient::default()
                }],
                ..SentMessage::default()
            };
            let key = applications::message(space, id);
            batch.put(Family::Spool, key, encode(&message));
        }
        let key = applications::message(space, &ids[2]);
        batch.put(Family::Spool, key, Bytes::from_static(b"\xff"));
        let key = applications::message_expiries(space).u64(9);
        batch.put(Family::Spool, key, fixed(&[]));
        let event = TrackingEvent {
            queue_id: plain,
            first_queue_id: by_child.clone(),
            ..TrackingEvent::default()
        };
        let named = |queue_id: &String| PendingRow {
            queue_id: queue_id.clone(),
            ..PendingRow::default()
        };
        let of_child = PendingRow {
            events: vec![event.to_bytes()],
            ..PendingRow::default()
        };
        let rows = [named(&damaged), named(&by_row), of_child, named(&by_row)];
        for (number, row) in (0..).zip(&rows) {
            let key = pending_events::key(space, number);
            batch.put(Family::Spool, key, encode(row));
        }
        let shard = ShardExtension {
            pending_rows: 4,
            ..ShardExtension::default()
        };
        batch.put(Family::Spool, spool::shard(space), encode(&shard));
        db.write(batch).unwrap();

        let bounced = |queue_id| SentUpdate {
            queue_id,
            recipient: 0,
            state: SentState::Bounced.into(),
            reply: "550 5.1.1 No such user".to_owned(),
            suppress: true,
            failure: SentFailure::BadMailbox.into(),
        };
        let pending = read(&db, space).unwrap();
        assert_eq!(pending.sent, [bounced(by_row), bounced(by_child)]);
        assert_eq!((pending.to.rows, pending.more), (4, false));
    }
}
