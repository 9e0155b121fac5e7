//! Takes the events of application mail from each shard. Posts them to the accounts' webhooks, or suppresses
//! their recipients.
//!
//! A shard's leader hands out one batch per endpoint at a time, and delays the next one after a failure.

mod payload;

use std::sync::Arc;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use postino_client::{CallError, StoreClient};
use postino_proto::application::{IN_USE, SUPPRESSOR};
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{
    Account, AccountWebhook, ChangeSuppressedRequest, FinishSentEventsRequest, PrincipalEntry,
    RecordKind, SentEvent, SentEventBatch, SentMessage, SentState, SuppressedAddress,
    TakeSentEventsRequest,
};
use postino_types::EmailAddress;
use postino_web_egress::Egress;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use payload::Payload;

/// How often a process asks whether any account has had a webhook or suppression. Until then it does nothing else.
const IN_USE_POLL: Duration = Duration::from_secs(5);
/// Requests of a process at the same time.
const CONNECTIONS: usize = 256;
/// Requests of a batch at the same time.
const PARALLEL: usize = 8;
/// How long a batch starts new requests. With [`REQUEST`], this is less than the batch's lease.
const BATCH: Duration = Duration::from_secs(30);
/// Timeout for one request, including its wait for a connection.
const REQUEST: Duration = Duration::from_secs(25);

/// The numbers of a batch's events. The others keep their place in the queue.
#[derive(Default)]
struct Outcome {
    done: Vec<u64>,
    failed: Vec<u64>,
}

impl Outcome {
    fn all_done(batch: &SentEventBatch) -> Self {
        Self {
            done: batch.events.iter().map(|event| event.number).collect(),
            failed: Vec::new(),
        }
    }
}

struct Follower {
    store: StoreClient,
    egress: Option<Egress>,
    connections: Semaphore,
}

/// Serves the endpoints of all accounts, and never returns. Without `egress`, the events of webhooks wait.
pub async fn follow(store: StoreClient, egress: Option<Egress>) {
    loop {
        sleep(IN_USE_POLL).await;
        if let Ok(Some(_)) = store.record(RecordKind::Push, IN_USE).await {
            break;
        }
    }
    let follower = Arc::new(Follower {
        store: store.clone(),
        egress,
        connections: Semaphore::new(CONNECTIONS),
    });
    let take = |shard: u32| Arc::clone(&follower).take(shard);
    store.follow_shards("application events", take).await;
}

impl Follower {
    /// Each batch gets its own task, so a slow endpoint delays no other.
    async fn take(self: Arc<Self>, shard: u32) -> Result<(), CallError> {
        let request = TakeSentEventsRequest { shard };
        let mut batches = self.store.take_sent_events(request).await?;
        while let Some(batch) = batches.try_next().await? {
            if !batch.events.is_empty() {
                let work = Arc::clone(&self).work(shard, batch);
                postino_task::spawn(postino_telemetry::in_current_role(work));
            }
        }
        Ok(())
    }

    async fn work(self: Arc<Self>, shard: u32, batch: SentEventBatch) {
        let account = batch.account;
        let outcome = match self.deliver(&batch).await {
            Ok(outcome) => outcome,
            Err(error) => {
                tracing::debug!(account, %error, "application events are deferred");
                Outcome::default()
            }
        };
        let request = FinishSentEventsRequest {
            shard,
            account,
            webhook: batch.webhook,
            done: outcome.done,
            failed: outcome.failed,
        };
        if let Err(error) = self.store.finish_sent_events(request).await {
            tracing::debug!(account, %error, "application events will be repeated");
        }
    }

    /// Drops events only if their account or webhook is known to be gone, or the account is disabled.
    async fn deliver(&self, batch: &SentEventBatch) -> Result<Outcome, CallError> {
        let Some(owner) = self.store.cached_principal(batch.account).await? else {
            return Ok(Outcome::all_done(batch));
        };
        let account = Account {
            account: owner.id,
            shard: owner.shard,
        };
        if batch.webhook == SUPPRESSOR {
            let request = ChangeSuppressedRequest {
                account: Some(account),
                add: suppressions(batch),
                lift: Vec::new(),
            };
            self.store.change_suppressed(request).await?;
            return Ok(Outcome::all_done(batch));
        }
        if self.is_disabled(&owner).await? {
            return Ok(Outcome::all_done(batch));
        }
        let (settings, _) = self.store.application_settings(account).await?;
        let Some(webhook) = settings.webhooks.iter().find(|it| it.id == batch.webhook) else {
            return Ok(Outcome::all_done(batch));
        };
        let (mut payloads, mut dropped) = (Vec::new(), Vec::new());
        for event in &batch.events {
            match message_of(batch, event).and_then(|message| Payload::of(event, message)) {
                Some(payload) => payloads.push((event.number, payload)),
                None => dropped.push(event.number),
            }
        }
        let post = |payload: Payload| self.post(&owner, webhook, payload);
        let mut outcome = post_all(payloads, post).await;
        outcome.done.extend(dropped);
        Ok(outcome)
    }

    async fn is_disabled(&self, owner: &PrincipalEntry) -> Result<bool, CallError> {
        let Ok(address) = owner.address.parse::<EmailAddress>() else {
            return Ok(false);
        };
        let found = self.store.cached_lookup(address.folded()).await?;
        Ok(match &found.entry {
            Some(Entry::Account(entry)) => entry.account == owner.id && entry.disabled,
            _ => false,
        })
    }

    /// Whether the endpoint has accepted the event.
    async fn post(
        &self,
        owner: &PrincipalEntry,
        webhook: &AccountWebhook,
        payload: Payload,
    ) -> bool {
        let error = match timeout(REQUEST, self.request(&owner.address, webhook, payload)).await {
            Ok(Ok(())) => return true,
            Ok(Err(error)) => error,
            Err(_) => "timed out".to_owned(),
        };
        let webhook = format!("{:016x}", webhook.id);
        tracing::info!(account = owner.id, %webhook, %error, "an account's webhook has failed");
        false
    }

    async fn request(
        &self,
        owner: &str,
        webhook: &AccountWebhook,
        payload: Payload,
    ) -> Result<(), String> {
        let egress = self.egress.as_ref().ok_or("web_egress.enabled is off")?;
        let _permit = self.connections.acquire().await;
        let fields = payload.fields(&webhook.secret, postino_clock::now_ms() / 1000);
        match egress
            .post_webhook(owner, &webhook.url, &fields, payload.body)
            .await
        {
            Ok(status) if status.is_success() => Ok(()),
            Ok(status) => Err(format!("HTTP status {status}")),
            Err(error) => Err(error.to_string()),
        }
    }
}

fn message_of<'a>(batch: &'a SentEventBatch, event: &SentEvent) -> Option<&'a SentMessage> {
    let mut messages = batch.messages.iter();
    messages.find(|message| message.queue_id == event.queue_id)
}

fn suppressions(batch: &SentEventBatch) -> Vec<SuppressedAddress> {
    let entry = |event: &SentEvent| {
        let recipients = &message_of(batch, event)?.recipients;
        let recipient = recipients.get(event.recipient as usize)?;
        Some(SuppressedAddress {
            address: recipient.address.to_lowercase(),
            complaint: event.state() == SentState::Complained,
            created_ms: event.at_ms,
            queue_id: event.queue_id.clone(),
        })
    };
    batch.events.iter().filter_map(entry).collect()
}

/// Posts the first event alone, so that a dead endpoint costs one request. Starts none after a failure.
async fn post_all<T, F>(events: Vec<(u64, T)>, post: impl Fn(T) -> F) -> Outcome
where
    F: Future<Output = bool>,
{
    let deadline = Instant::now() + BATCH;
    let (mut waiting, mut running) = (events.into_iter(), FuturesUnordered::new());
    let mut outcome = Outcome::default();
    loop {
        let limit = if outcome.done.is_empty() { 1 } else { PARALLEL };
        let may_start = outcome.failed.is_empty() && Instant::now() < deadline;
        while may_start
            && running.len() < limit
            && let Some((number, event)) = waiting.next()
        {
            running.push(post(event).map(move |is_accepted| (number, is_accepted)));
        }
        match running.next().await {
            Some((number, true)) => outcome.done.push(number),
            Some((number, false)) => outcome.failed.push(number),
            None => return outcome,
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::SentRecipient;

    use super::*;

    /// The number of events that are done, and those that have failed, if one of 64 is refused.
    async fn refusing(refused: u64) -> (usize, Vec<u64>) {
        let events = Vec::from_iter((0..64_u64).map(|number| (number, number)));
        let post = |number: u64| std::future::ready(number != refused);
        let outcome = post_all(events, post).await;
        (outcome.done.len(), outcome.failed)
    }

    #[tokio::test]
    async fn a_batch_starts_with_one_request_and_stops_at_a_failure() {
        assert_eq!(refusing(64).await, (64, vec![]));
        assert_eq!(refusing(0).await, (0, vec![0]));
        let (done, failed) = refusing(1).await;
        assert!((PARALLEL..64 - PARALLEL).contains(&done), "{done}");
        assert_eq!(failed, [1]);
    }

    #[test]
    fn only_a_known_recipient_is_suppressed() {
        let event = |queue_id: &str, recipient| SentEvent {
            queue_id: queue_id.into(),
            recipient,
            state: SentState::Complained.into(),
            ..SentEvent::default()
        };
        let batch = SentEventBatch {
            events: vec![event("expired", 0), event("Q", 1), event("Q", 0)],
            messages: vec![SentMessage {
                queue_id: "Q".into(),
                recipients: vec![SentRecipient {
                    address: "Bob@b.test".into(),
                    ..SentRecipient::default()
                }],
                ..SentMessage::default()
            }],
            ..SentEventBatch::default()
        };
        let expected = SuppressedAddress {
            address: "bob@b.test".into(),
            complaint: true,
            created_ms: 0,
            queue_id: "Q".into(),
        };
        assert_eq!(suppressions(&batch), [expected]);
    }
}
