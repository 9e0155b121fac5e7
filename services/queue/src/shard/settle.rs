//! Recording outcomes. A busy shard gets one commit per [`INTERVAL`], which many messages share. The
//! first outcome after a pause is committed at once.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use postino_proto::store::v1::recipient_outcome::Outcome;
use postino_proto::store::v1::{LetterOutcome, SettleRequest, SettleResponse};
use prost::Message;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{Instrument, Span};

use super::unsettled::Predecessors;
use crate::lease::Lease;
use crate::ports::{CallError, Store};
use crate::telemetry::metrics::Metrics;

/// The time between the starts of two commits, unless a full batch is waiting. No client waits for an
/// outcome, but a crash within this time repeats the remote deliveries.
const INTERVAL: Duration = Duration::from_millis(20);

/// How often a late commit is repeated after a refusal of its epoch. The lease may just be changing.
const LATE_REPEATS: u32 = 10;

/// The outcome was not recorded; the recipients stay as they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotSettled {
    /// The lease is lost: only final replies of remote servers may still count.
    #[error("the lease is lost")]
    LeaseLost,
    /// The store refuses this letter's outcome.
    #[error("the store refused the delivery result")]
    Refused,
}

/// Settings of a settler.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SettleSettings {
    /// Letters in one commit.
    pub(crate) letters: usize,
    /// Octets settled in one commit.
    pub(crate) size: usize,
    /// Diagnostic: a wait before each commit.
    pub(crate) delay: Duration,
    /// Wait before a commit is asked for again that got no answer.
    pub(crate) retry: Duration,
}

struct Order {
    outcome: LetterOutcome,
    span: Span,
    since: Instant,
    done: oneshot::Sender<Result<SettleResponse, NotSettled>>,
}

/// Hands outcomes to a shard's settler; clones share it.
#[derive(Clone)]
pub(crate) struct Settler(mpsc::Sender<Order>);

impl Settler {
    /// A settler for a lease, and the task that does its work until all clones are dropped.
    pub(crate) fn new(
        store: Arc<dyn Store>,
        lease: Lease,
        predecessors: Predecessors,
        settings: SettleSettings,
        metrics: Metrics,
    ) -> (Self, impl Future<Output = ()> + Send) {
        let (sender, orders) = mpsc::channel(settings.letters.max(1) * 2);
        let writer = Writer {
            store,
            lease,
            predecessors,
            retry: settings.retry,
        };
        (Self(sender), run(writer, settings, metrics, orders))
    }

    /// Records an outcome; returns once it is durable, or will never be.
    pub(crate) async fn settle(
        &self,
        outcome: LetterOutcome,
    ) -> Result<SettleResponse, NotSettled> {
        let (done, result) = oneshot::channel();
        let span = Span::current();
        let order = Order {
            outcome,
            span,
            since: Instant::now(),
            done,
        };
        self.0
            .send(order)
            .await
            .map_err(|_| NotSettled::LeaseLost)?;
        result.await.unwrap_or(Err(NotSettled::LeaseLost))
    }
}

async fn run(
    writer: Writer,
    settings: SettleSettings,
    metrics: Metrics,
    mut orders: mpsc::Receiver<Order>,
) {
    let mut not_before = Instant::now();
    while let Some(first) = orders.recv().await {
        if Instant::now() < not_before && orders.len() + 1 < settings.letters {
            sleep_until(not_before).await;
        } else {
            // The other messages of a batch of local deliveries have ended too.
            tokio::task::yield_now().await;
        }
        let mut batch = vec![first];
        let mut size = weight(&batch[0].outcome);
        while batch.len() < settings.letters && size < settings.size {
            let Ok(next) = orders.try_recv() else { break };
            size += weight(&next.outcome);
            batch.push(next);
        }
        let is_full = batch.len() >= settings.letters || size >= settings.size;
        not_before = Instant::now() + if is_full { Duration::ZERO } else { INTERVAL };
        if !settings.delay.is_zero() {
            sleep(settings.delay).await;
        }
        metrics.settled(batch.len());
        writer.commit(batch).await;
    }
}

/// Octets that an outcome takes in a commit: notifications, and what hosts said.
fn weight(outcome: &LetterOutcome) -> usize {
    outcome.encoded_len()
}

/// Makes the commits of one lease.
struct Writer {
    store: Arc<dyn Store>,
    lease: Lease,
    predecessors: Predecessors,
    retry: Duration,
}

impl Writer {
    /// Commits a batch. If the store refuses it, each letter goes alone, so that one that cannot be
    /// recorded does not hold up the others.
    async fn commit(&self, mut batch: Vec<Order>) {
        // One commit, one span below it: that of the first letter, which the others link to.
        let span = batch
            .first()
            .map_or_else(Span::none, |order| order.span.clone());
        for order in batch.iter().skip(1) {
            order.span.follows_from(&span);
        }
        let result = self.submit(&mut batch).instrument(span).await;
        if result != Err(NotSettled::Refused) || batch.len() == 1 {
            return self.answer(batch, result);
        }
        for order in batch {
            let span = order.span.clone();
            let mut alone = vec![order];
            let result = self.submit(&mut alone).instrument(span).await;
            self.answer(alone, result);
        }
    }

    fn answer(&self, batch: Vec<Order>, result: Result<SettleResponse, NotSettled>) {
        let shard = self.lease.shard.get();
        for order in batch {
            // A commit's calls are only in the trace of its first message.
            let waited = || self.store.waited_for(shard, order.since.elapsed());
            order.span.in_scope(waited);
            // Its letter may have been aborted meanwhile; the record stands.
            let _ = order.done.send(result);
        }
    }

    /// Settles until the store answers. Recording an outcome twice is harmless: the store does not touch a
    /// settled recipient, and knows a deferral by the number of its attempt. Once the lease has ended, orders
    /// without a final reply are dropped from the batch.
    async fn submit(&self, batch: &mut Vec<Order>) -> Result<SettleResponse, NotSettled> {
        let (lease, shard) = (&self.lease, self.lease.shard.get());
        let mut repeats = 0;
        loop {
            let late = lease.tenure.lost().is_cancelled();
            batch.retain(|order| !late || order.outcome.has_final_reply());
            if batch.is_empty() {
                return Err(NotSettled::LeaseLost);
            }
            let request = SettleRequest {
                shard,
                holder: lease.holder.to_string(),
                // The store takes late outcomes under any epoch up to its current one.
                lease_epoch: match late {
                    true => self.predecessors.newest_epoch(),
                    false => lease.epoch.get(),
                },
                letters: merged(batch.iter().map(|order| &order.outcome)),
                late,
            };
            match self.store.settle(request).await {
                Ok(response) => return Ok(response),
                Err(CallError::LeaseLost) if !late => {
                    lease.tenure.lose();
                    continue;
                }
                Err(CallError::LeaseLost) if repeats < LATE_REPEATS => repeats += 1,
                Err(CallError::LeaseLost) => {
                    tracing::warn!(shard, "delivery results were refused: the lease is lost");
                    return Err(NotSettled::LeaseLost);
                }
                Err(CallError::Refused(why)) => {
                    tracing::error!(shard, why, "the store refused a delivery result");
                    return Err(NotSettled::Refused);
                }
                Err(CallError::Unavailable(why)) => {
                    tracing::debug!(shard, why, "delivery results are not recorded yet");
                }
            }
            sleep(self.retry).await;
        }
    }
}

/// Joins each message's local deliveries into one outcome. For each outcome, every replica reads all the
/// message's recipients, and writes its history, progress and events.
fn merged<'a>(outcomes: impl Iterator<Item = &'a LetterOutcome>) -> Vec<LetterOutcome> {
    let mut letters: Vec<LetterOutcome> = Vec::new();
    let mut places: HashMap<&str, usize> = HashMap::new();
    for outcome in outcomes {
        let mut ends = outcome.recipients.iter().map(|it| &it.outcome);
        let is_plain = outcome.notifications.is_empty()
            && ends
                .all(|it| matches!(it, Some(Outcome::Delivered(done)) if done.remote.is_empty()));
        let place = match is_plain {
            true => *places.entry(&outcome.queue_id).or_insert(letters.len()),
            false => letters.len(),
        };
        match letters.get_mut(place) {
            Some(first) => {
                first.recipients.extend_from_slice(&outcome.recipients);
                first.events.extend_from_slice(&outcome.events);
            }
            None => letters.push(outcome.clone()),
        }
    }
    letters
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::{
        Bounced, Delivered, NewLetter, RecipientEvent, RecipientOutcome,
    };

    use super::*;

    /// A batch of them was larger than any message may be: it was sent again and again, and nothing else
    /// of the shard was settled.
    #[test]
    fn long_replies_fill_a_commit_as_notifications_do() {
        let bounced = Bounced {
            reply: "x".repeat(1_000),
            remote: "mx.example".to_owned(),
        };
        let recipient = RecipientOutcome {
            outcome: Some(Outcome::Bounced(bounced)),
            ..RecipientOutcome::default()
        };
        let outcome = LetterOutcome {
            recipients: vec![recipient; 100],
            ..LetterOutcome::default()
        };
        assert!(weight(&outcome) > 100_000);
    }

    #[test]
    fn only_plain_local_deliveries_of_one_message_are_merged() {
        let delivered = |queue_id: &str, recipient: u32, remote: &str| LetterOutcome {
            queue_id: queue_id.to_owned(),
            recipients: vec![RecipientOutcome {
                recipient,
                outcome: Some(Outcome::Delivered(Delivered {
                    remote: remote.to_owned(),
                    ..Delivered::default()
                })),
                ..RecipientOutcome::default()
            }],
            events: vec![RecipientEvent {
                recipient,
                ..RecipientEvent::default()
            }],
            notifications: Vec::new(),
        };
        let mut outcomes = [
            ("A", 0, "mx"),
            ("A", 1, ""),
            ("B", 2, ""),
            ("A", 3, ""),
            ("A", 4, ""),
        ]
        .map(|(queue_id, recipient, remote)| delivered(queue_id, recipient, remote));
        outcomes[3].notifications.push(NewLetter::default());
        let letters = merged(outcomes.iter());
        let mut joined = outcomes[1].clone();
        joined.recipients.extend_from_slice(&outcomes[4].recipients);
        joined.events.extend_from_slice(&outcomes[4].events);
        let [remote, _, other, notified, _] = outcomes;
        assert_eq!(letters, [remote, joined, other, notified]);
    }
}
