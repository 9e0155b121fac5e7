//! Cancels a scheduled message on its sender's behalf.

use postino_client::outcome_spans;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{EndScheduleCommand, OutcomeCause};
use postino_store_admin_base::admin_queue::{self, QueueAdmin};
use postino_store_request::convert;
use tonic::{Code, Status};

use crate::trace;

/// Returns false if the message was no longer scheduled.
#[doc(hidden)]
#[postino_boxed::boxed]
pub async fn cancel(context: &QueueAdmin, queue_id: String) -> Result<bool, Status> {
    let group = context
        .shards
        .group(convert::queue_id(&queue_id)?.shard())?;
    let letter = match admin_queue::show(context, queue_id.clone()).await {
        Err(status) if status.code() == Code::NotFound => return Ok(false),
        letter => letter?,
    };
    // A cancel that comes too late stays out of the log, where a restore could act on it.
    if !letter.recipients.iter().any(|it| it.scheduled) {
        return Ok(false);
    }
    let cancel = Kind::EndSchedule(EndScheduleCommand {
        queue_id: queue_id.clone(),
        cancel: true,
    });
    let shards = &context.shards;
    shards.propose_anywhere(group.shard(), cancel).await?;
    // The release may have come first.
    let history = trace::ask(context, &group, &queue_id).await?.story;
    if let (Some(envelope), Some(trace)) = (&letter.envelope, &letter.trace) {
        outcome_spans::removed(&queue_id, envelope, trace, &history);
    }
    let mut ends = history.iter().flat_map(|entry| &entry.ends);
    Ok(ends.any(|end| end.record().cause() == OutcomeCause::CancelledBySender))
}
