//! The tracking history: ingress and queue append events; operators search and follow them.
//!
//! Each shard has a part. `shard` serves one part, `gather` asks all of them, and `merge` puts their
//! events in the order that `cursor` defines. `pending` adds the events that commits have recorded.

pub mod cursor;
pub mod gather;
mod group_mail;
mod merge;
pub mod page;
mod pending;
pub mod search;
pub mod segments;
mod shard;
pub mod terms;

use std::sync::Arc;

use postino_clock::now_ms;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::tracking_log_server::TrackingLog;
use postino_proto::store::v1::{
    AppendEventsCommand, AppendEventsRequest, AppendEventsResponse, EventPage, ReadEventsRequest,
    TrackingBatch, TrackingEvent, TrackingEvents, TrackingKind,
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

use crate::applications::failures;
pub use pending::pending_events;

/// The history of all shards, as one node serves it. Clones share their state.
#[derive(Clone)]
pub struct History {
    config: Arc<StoreConfig>,
    shards: Shards,
    floors: Arc<shard::Floors>,
    readers: Arc<merge::Readers>,
}

impl History {
    pub(crate) fn new(config: Arc<StoreConfig>, shards: Shards) -> Self {
        Self {
            config,
            shards,
            floors: Arc::default(),
            readers: Arc::default(),
        }
    }

    /// The shards that may have events now. This node must hold a replica of the control group.
    pub fn parts(&self) -> Result<Vec<ShardId>, Status> {
        let groups = self.shards.node()?.groups();
        Ok(groups.iter().map(Group::shard).collect())
    }
}

fn past_the_end() -> Status {
    Status::out_of_range("the cursor is past the end of the history")
}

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

/// The events of a batch, with their cursors and the classes of their replies.
pub fn events_of(
    rows: &impl Rows,
    space: Space,
    class: Class,
    entry: &BatchEntry,
) -> Result<Vec<TrackingEvent>, DbError> {
    let key = tracking::batch(space, class, entry.first);
    let batch: Option<TrackingEvents> = rows.row(Family::Directory, key)?;
    let mut events = batch.unwrap_or_default().events;
    for (number, event) in (entry.first..).zip(&mut events) {
        event.cursor = cursor::of(space.shard(), number);
        if matches!(event.kind(), TrackingKind::Deferred | TrackingKind::Bounced) {
            let class = failures::class(&event.record(), &event.reason, &event.recipients);
            event.class = class.name().to_owned();
        }
    }
    Ok(events)
}

/// Expires old events while no new ones come. Runs on the leader of each shard.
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
impl TrackingLog for History {
    async fn append_events(
        &self,
        request: Request<AppendEventsRequest>,
    ) -> Result<Response<AppendEventsResponse>, Status> {
        let group = self.shards.led(ShardId::CONTROL)?;
        self.append(group, request.into_inner()).await
    }

    async fn read_events(
        &self,
        request: Request<ReadEventsRequest>,
    ) -> Result<Response<EventPage>, Status> {
        let request = request.into_inner();
        self.shards.replica(ShardId::CONTROL)?;
        let mut page = self.merged_page(request).await?;
        page.events.retain(|event| match event.kind() {
            TrackingKind::Cancelled => request.cancelled,
            TrackingKind::Complained => request.complained,
            TrackingKind::SlowCommit => false,
            _ => true,
        });
        Ok(Response::new(page))
    }
}
