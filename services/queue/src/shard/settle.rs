//! Recording outcomes. A busy shard gets one commit per [`INTERVAL`], which many messages share. The
//! first outcome after a pause is committed at once.

use std::sync::Arc;
use std::time::Duration;

use postino_proto::store::v1::{LetterOutcome, SettleRequest, SettleResponse};
use prost::Message;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{Instrument, Span};

use crate::lease::Lease;
use crate::telemetry::metrics::Metrics;
use crate::ports::{CallError, Store};

/// The time between the starts of two commits, unless a full batch is waiting. No client waits for an
/// outcome, but a crash within this time repeats the remote deliveries.
const INTERVAL: Duration = Duration::from_millis(20);

/// The outcome was not recorded; the recipients stay as they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotSettled {
    /// The lease is lost: nobody here may record anything any more.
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
        settings: SettleSettings,
        metrics: Metrics,
    ) -> (Self, impl Future<Output = ()> + Send) {
        let (sender, orders) = mpsc::channel(settings.letters.max(1) * 2);
        (Self(sender), run(store, lease, settings, metrics, orders))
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
    store: Arc<dyn Store>,
    lease: Lease,
    settings: SettleSettings,
    metrics: Metrics,
    mut orders: mpsc::Receiver<Order>,
) {
    let mut not_before = Instant::now();
    while let Some(first) = orders.recv().await {
        if Instant::now() < not_before && orders.len() + 1 < settings.letters {
            sleep_until(not_before).await;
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
        commit(store.as_ref(), &lease, settings, batch).await;
    }
}

/// Octets that an outcome takes in a commit: notifications, and what hosts said.
fn weight(outcome: &LetterOutcome) -> usize {
    outcome.encoded_len()
}

/// Commits a batch. If the store refuses it, each letter goes alone, so that one that cannot be
/// recorded does not hold up the others.
async fn commit(store: &dyn Store, lease: &Lease, settings: SettleSettings, batch: Vec<Order>) {
    let outcomes = batch.iter().map(|order| order.outcome.clone()).collect();
    // One commit, one span below it: that of the first letter, which the others link to.
    let span = batch
        .first()
        .map_or_else(Span::none, |order| order.span.clone());
    for order in batch.iter().skip(1) {
        order.span.follows_from(&span);
    }
    let result = submit(store, lease, settings, outcomes)
        .instrument(span)
        .await;
    if result == Err(NotSettled::Refused) && batch.len() > 1 {
        for order in batch {
            let alone = vec![order.outcome.clone()];
            let span = order.span.clone();
            let result = submit(store, lease, settings, alone).instrument(span).await;
            let _ = order.done.send(result);
        }
        return;
    }
    for order in batch {
        // Its letter may have been aborted meanwhile; the record stands.
        let _ = order.done.send(result);
    }
}

/// Settles until the store answers or the lease ends. Recording an outcome twice is harmless: the
/// store does not touch a settled recipient, and knows a deferral by the number of its attempt.
async fn submit(
    store: &dyn Store,
    lease: &Lease,
    settings: SettleSettings,
    letters: Vec<LetterOutcome>,
) -> Result<SettleResponse, NotSettled> {
    let request = SettleRequest {
        shard: lease.shard.get(),
        holder: lease.holder.to_string(),
        lease_epoch: lease.epoch.get(),
        letters,
    };
    loop {
        match store.settlement(request.clone()).await {
            Ok(response) => return Ok(response),
            Err(CallError::LeaseLost) => {
                tracing::warn!(
                    shard = lease.shard.get(),
                    "delivery results were refused: the lease is lost"
                );
                lease.tenure.lose();
                return Err(NotSettled::LeaseLost);
            }
            Err(CallError::Refused(why)) => {
                tracing::error!(
                    shard = lease.shard.get(),
                    why,
                    "the store refused a delivery result"
                );
                return Err(NotSettled::Refused);
            }
            Err(CallError::Unavailable(why)) => {
                tracing::debug!(
                    shard = lease.shard.get(),
                    why,
                    "delivery results are not recorded yet"
                );
            }
        }
        sleep(settings.retry).await;
        if !lease.tenure.holds(Instant::now()) {
            return Err(NotSettled::LeaseLost);
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::recipient_outcome::Outcome;
    use postino_proto::store::v1::{Bounced, RecipientOutcome};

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
}
