//! `TrackingLog` and `Tracking`: ingress and queue append events; operators search and follow them.

pub mod page;
pub mod search;
pub mod terms;

use postino_clock::now_ms;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::tracking_log_server::TrackingLog;
use postino_proto::store::v1::{
    AppendEventsCommand, AppendEventsRequest, AppendEventsResponse, EventPage, ReadEventsRequest,
    TrackingBatch, TrackingEvent, TrackingEvents,
};
use postino_store_cluster::config::{StoreConfig, TrackingConfig};
use postino_store_cluster::shards::{Shards, broken};
use postino_store_db::{DbError, Family, Space};
use postino_store_raft::Group;
use postino_store_state::model::tracking::{self, BatchEntry, Class, SegmentRow};
use postino_store_state::model::{Rows, decode};
use postino_types::ShardId;
use prost::Message as _;
use tokio::time::sleep;
use tonic::{Request, Response, Status};

use super::SpoolService;

/// Bytes of one request.
const REQUEST_LIMIT: usize = 768 << 10;

/// A command without events.
fn limits(config: &TrackingConfig) -> AppendEventsCommand {
    AppendEventsCommand {
        keep_ms: u64::try_from(config.lifetime.get().as_millis()).unwrap_or(u64::MAX),
        keep_mail_bytes: config.size.get(),
        keep_refusal_bytes: config.refusals_size.get(),
        ..AppendEventsCommand::default()
    }
}

fn batch(events: Vec<TrackingEvent>) -> Option<TrackingBatch> {
    Some(TrackingBatch {
        latest_ms: events.iter().map(|event| event.at_ms).max()?,
        earliest_ms: events.iter().map(|event| event.at_ms).min()?,
        count: u32::try_from(events.len()).ok()?,
        terms: terms::index(&events),
        events: TrackingEvents { events }.encode_to_vec().into(),
    })
}

/// The events of a batch, with their cursors.
pub fn events_of(
    rows: &impl Rows,
    space: Space,
    class: Class,
    entry: &BatchEntry,
) -> Result<Vec<TrackingEvent>, DbError> {
    let key = tracking::batch(space, class, entry.first);
    let batch: Option<TrackingEvents> = rows.row(Family::Directory, key)?;
    let mut events = batch.unwrap_or_default().events;
    for (cursor, event) in (entry.first..).zip(&mut events) {
        event.cursor = cursor;
    }
    Ok(events)
}

/// Expires old events while no new ones come. Runs on the leader of the control group.
#[postino_boxed::boxed]
pub async fn expire_history(shards: &Shards, config: &StoreConfig, group: &Group) {
    let command = limits(&config.tracking);
    loop {
        sleep(config.reap_interval.get()).await;
        let limits = command.clone();
        let is_due = shards.look(group.shard(), move |snapshot, space| {
            has_surplus(snapshot, space, &limits).map_err(broken)
        });
        if is_due.await.unwrap_or(false) {
            let kind = Kind::AppendEvents(command.clone());
            if let Err(error) = shards.propose(group, kind, None).await {
                tracing::debug!(%error, "old tracking events are not deleted yet");
            }
        }
    }
}

fn has_surplus(
    rows: &impl Rows,
    space: Space,
    limits: &AppendEventsCommand,
) -> Result<bool, DbError> {
    let head = tracking::head(rows, space)?;
    for class in Class::ALL {
        let segments = tracking::segments(space, class, head.extent(class));
        if let Some((_, row)) = rows.head(Family::Directory, &segments)?
            && decode::<SegmentRow>(row)?.is_expired(now_ms(), limits.keep_ms)
        {
            return Ok(true);
        }
    }
    Ok(head.mail.bytes > limits.keep_mail_bytes || head.refusals.bytes > limits.keep_refusal_bytes)
}

#[tonic::async_trait]
impl TrackingLog for SpoolService {
    async fn append_events(
        &self,
        request: Request<AppendEventsRequest>,
    ) -> Result<Response<AppendEventsResponse>, Status> {
        let request = request.into_inner();
        if request.encoded_len() > REQUEST_LIMIT {
            let why = format!("a request has at most {REQUEST_LIMIT} bytes");
            return Err(Status::invalid_argument(why));
        }
        let group = self.shards.led(ShardId::CONTROL)?;
        let events = request.events.into_iter();
        let (refusals, mail) = events.partition(|event| event.queue_id.is_empty());
        let command = AppendEventsCommand {
            writer: request.writer,
            number: request.number,
            mail: batch(mail),
            refusals: batch(refusals),
            ..limits(&self.config.tracking)
        };
        let kind = Kind::AppendEvents(command);
        self.shards.propose(&group, kind, None).await?;
        Ok(Response::new(AppendEventsResponse {}))
    }

    async fn read_events(
        &self,
        request: Request<ReadEventsRequest>,
    ) -> Result<Response<EventPage>, Status> {
        let request = request.into_inner();
        let group = self.shards.replica(ShardId::CONTROL)?;
        let page = self.shards.read(&group, move |snapshot, space| {
            let page = page::read(snapshot, space, request).map_err(broken)?;
            page.ok_or_else(|| Status::out_of_range("the cursor is past the end of the history"))
        });
        page.await.map(Response::new)
    }
}
