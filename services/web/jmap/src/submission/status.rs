//! Copies the delivery state from the spool and its history into submissions, where it outlives both.

use std::collections::BTreeMap;

use postino_client::CallError;
use postino_jmap::{MethodError, SetError};
use postino_proto::store::v1::{
    DeliveryState, DocumentWrite, MessageProgress, MessageStage, RecipientProgress,
    TrackMessagesRequest, TrackedMessage,
};
use postino_types::ShardId;

use super::record::{Delivery, KIND, Record, State, Submission, Undo};
use crate::call::Call;
use crate::documents::{self, Documents};
use crate::failure::refused;

/// Messages of one `TrackMessages`.
pub(super) const BATCH: usize = 100;
/// Bytes after which a write takes no further document.
const WRITE_SIZE: usize = 128 << 10;
/// Characters of a reply that are kept.
const MAX_REPLY: usize = 300;

/// The account's submissions, brought up to date. While a shard cannot be reached or written, they
/// keep their last state.
pub(super) async fn read(call: &Call) -> Result<(Documents, Vec<Submission>), MethodError> {
    let mut stored = Documents::read(call, KIND).await?;
    let mut shards: BTreeMap<ShardId, Vec<Submission>> = BTreeMap::new();
    for submission in stored.live().filter_map(Submission::decode) {
        if submission.record.may_change() {
            let shard = submission.queue_id.shard();
            shards.entry(shard).or_default().push(submission);
        }
    }
    let mut writes = Vec::new();
    for (shard, mut submissions) in shards {
        for batch in submissions.chunks_mut(BATCH) {
            match track(call, shard, batch).await {
                Ok(tracked) => {
                    let pairs = batch.iter_mut().zip(&tracked);
                    writes.extend(pairs.filter_map(|(it, progress)| it.advance(progress)));
                }
                Err(error) => tracing::warn!(%error, "the state of submissions cannot be read"),
            }
        }
    }
    if !writes.is_empty() {
        save(call, writes).await;
        stored = Documents::read(call, KIND).await?;
    }
    let all = stored.live().filter_map(Submission::decode);
    let visible = all.filter(|it| it.record.accepted).collect();
    Ok((stored, visible))
}

/// Brings one submission up to date, and returns the stage of its message.
pub(super) async fn refresh(
    call: &Call,
    submission: &mut Submission,
) -> Result<MessageStage, SetError> {
    let shard = submission.queue_id.shard();
    let tracked = track(call, shard, std::slice::from_ref(submission)).await;
    let progress = tracked.map_err(refused)?.pop().unwrap_or_default();
    let write = submission.advance(&progress);
    if submission.version > 0 {
        save(call, write.into_iter().collect()).await;
    }
    Ok(progress.stage())
}

pub(super) async fn track(
    call: &Call,
    shard: ShardId,
    submissions: &[Submission],
) -> Result<Vec<MessageProgress>, CallError> {
    let messages = submissions.iter().map(|it| TrackedMessage {
        queue_id: it.queue_id.to_string(),
        recipients: it.record.envelope.recipients(),
    });
    let request = TrackMessagesRequest {
        shard: shard.get(),
        account: call.account().account,
        messages: messages.collect(),
    };
    Ok(call.store().track_messages(request).await?.messages)
}

/// A conflict means that another request has saved the state. After an error, the next read does.
pub(super) async fn save(call: &Call, mut writes: Vec<DocumentWrite>) {
    while !writes.is_empty() {
        let (mut batch, mut size) = (Vec::new(), 0);
        while size < WRITE_SIZE
            && let Some(write) = writes.pop()
        {
            size += write.value.len() + write.id.len();
            batch.push(write);
        }
        if let Err(error) = documents::write_with(call, batch, None).await {
            tracing::debug!(%error, "the state of submissions was not saved");
        }
    }
}

impl Submission {
    /// Applies what the store knows, and returns the write that records a change.
    fn advance(&mut self, progress: &MessageProgress) -> Option<DocumentWrite> {
        if !self.record.accepted && progress.stage() == MessageStage::Abandoned {
            return Some(documents::delete(KIND, &self.id, self.version));
        }
        let old = self.record.clone();
        self.record.advance(progress, postino_clock::now_ms());
        (self.record != old).then(|| DocumentWrite {
            recreate: !old.accepted,
            ..self.put()
        })
    }
}

impl Record {
    fn may_change(&self) -> bool {
        !self.accepted || self.deliveries.iter().any(|it| it.state.is_waiting())
    }

    fn advance(&mut self, progress: &MessageProgress, now_ms: u64) {
        let undo = match progress.stage() {
            MessageStage::Scheduled => Undo::Pending,
            MessageStage::Canceled => Undo::Canceled,
            MessageStage::Released => Undo::Final,
            MessageStage::Unseen | MessageStage::Abandoned if !self.accepted => return,
            _ if self.undo == Undo::Canceled => return,
            // A filter has discarded it. Its sender sees the same as for a delivery.
            _ if self.accepted && self.undo == Undo::Pending && now_ms < self.send_at_ms => return,
            MessageStage::Unseen | MessageStage::Abandoned => {
                return self.close(Undo::Final, State::Delivered);
            }
            MessageStage::Forgotten => return self.close(Undo::Final, State::Unknown),
        };
        (self.accepted, self.undo) = (true, undo);
        self.deliveries = progress.recipients.iter().map(delivery).collect();
    }

    /// Gives the recipients that still wait a last state.
    pub(super) fn close(&mut self, undo: Undo, state: State) {
        (self.accepted, self.undo) = (true, undo);
        for delivery in &mut self.deliveries {
            if delivery.state.is_waiting() {
                *delivery = Delivery {
                    state,
                    ..Delivery::default()
                };
            }
        }
    }
}

/// The `state` and `smtpReply` of a recipient of any message; `None` if the state is not known.
pub(crate) fn outcome(progress: &RecipientProgress) -> Option<serde_json::Value> {
    let Delivery { state, reply, .. } = delivery(progress);
    let reply = Some(reply).filter(|it| !it.is_empty());
    (state != State::Unknown).then(|| serde_json::json!({"state": state, "smtpReply": reply}))
}

fn delivery(progress: &RecipientProgress) -> Delivery {
    Delivery {
        state: match progress.state() {
            DeliveryState::Unknown => State::Unknown,
            DeliveryState::Scheduled => State::Scheduled,
            DeliveryState::Queued => State::Queued,
            DeliveryState::Deferred => State::Deferred,
            DeliveryState::Held => State::Held,
            DeliveryState::Delivered => State::Delivered,
            DeliveryState::Relayed => State::Relayed,
            DeliveryState::Failed => State::Failed,
            DeliveryState::Canceled => State::Canceled,
        },
        reply: progress.reply.chars().take(MAX_REPLY).collect(),
        remote: progress.remote.clone(),
        attempts: progress.attempts,
        next_attempt_ms: progress.next_attempt_ms,
        held_for_review: progress.held_for_review,
    }
}

#[cfg(test)]
mod tests {
    use MessageStage::{Forgotten, Unseen};

    use super::*;

    #[test]
    fn a_message_that_the_store_lacks_keeps_what_is_known() {
        for (accepted, stage, now_ms, before, expected) in [
            (false, Unseen, 200, State::Queued, (false, State::Queued)),
            (true, Unseen, 50, State::Scheduled, (true, State::Scheduled)),
            (
                true,
                Unseen,
                200,
                State::Scheduled,
                (true, State::Delivered),
            ),
            (
                true,
                Forgotten,
                200,
                State::Deferred,
                (true, State::Unknown),
            ),
            (true, Forgotten, 200, State::Relayed, (true, State::Relayed)),
        ] {
            let mut record = Record {
                accepted,
                undo: Undo::Pending,
                send_at_ms: 100,
                deliveries: vec![Delivery {
                    state: before,
                    ..Delivery::default()
                }],
                ..Record::default()
            };
            let progress = MessageProgress {
                stage: stage.into(),
                recipients: Vec::new(),
            };
            record.advance(&progress, now_ms);
            let after = (record.accepted, record.deliveries[0].state);
            assert_eq!(after, expected, "{stage:?} {before:?}");
        }
    }
}
