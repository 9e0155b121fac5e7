//! A process's copy of the model and of the filter's switch.
//!
//! Messages trigger the checks for changes, so an idle process makes almost no calls. A background task
//! runs them. Only messages that arrive after a pause wait for it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use postino_classifier::Model;
use postino_client::StoreClient;
use postino_proto::mail::v1::Reported;
use postino_proto::spam::REPORTS;
use postino_types::ShardId;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use crate::digest::digest;
use crate::read::{self, ModelError, Published};
use crate::reports::Reports;
use crate::store::Store;

/// The age of the copy from which a message triggers a check.
const REFRESH: Duration = Duration::from_millis(700);
/// The age from which the message also waits for that check.
const MAX_AGE: Duration = Duration::from_secs(1);
/// The limit of that wait.
const WAIT: Duration = Duration::from_secs(2);
/// The pause between two checks without messages. They spare the next message a whole download.
const IDLE: Duration = Duration::from_secs(60);

/// The latest known model and switch. Clones share them.
#[derive(Clone)]
pub struct LiveModel {
    store: StoreClient,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    is_enabled: bool,
    model: Arc<Model>,
    /// Reported messages by digest, and the hash that the head had for them.
    reports: (Arc<HashMap<u64, Reported>>, u64),
    /// The end of the last check that a message has triggered.
    checked: Option<Instant>,
    /// Set while such a check is due: the time until which messages wait for it.
    due: Option<Instant>,
}

impl State {
    /// Notes a message. Returns whether it triggers a check.
    fn trigger(&mut self, now: Instant) -> bool {
        let age = self.checked.map_or(MAX_AGE, |checked| now - checked);
        let triggers = self.due.is_none() && age >= REFRESH;
        if triggers {
            self.due = Some(if age >= MAX_AGE { now + WAIT } else { now });
        }
        triggers
    }
}

impl LiveModel {
    /// The filter is off until [`follow`](Self::follow) finds otherwise.
    pub fn new(store: StoreClient) -> Self {
        let state = watch::Sender::default();
        Self { store, state }
    }

    /// The model for a message; `None` if the filter is off. After a pause, this waits up to 2 s for
    /// the store.
    pub async fn active(&self) -> Option<Arc<Model>> {
        let now = Instant::now();
        self.state.send_if_modified(|state| state.trigger(now));
        let deadline = self.state.borrow().due;
        if let Some(deadline) = deadline.filter(|deadline| *deadline > now) {
            let mut state = self.state.subscribe();
            let checked = state.wait_for(|state| state.due != Some(deadline));
            drop(timeout_at(deadline, checked).await);
            for shard in [ShardId::CONTROL, postino_proto::spam::SHARD] {
                self.store.waited_for(shard, now.elapsed());
            }
        }
        let state = self.state.borrow();
        state.is_enabled.then(|| Arc::clone(&state.model))
    }

    /// The accounts that have moved copies of a message, if any has moved one to Junk. `body` is the
    /// start of the body.
    pub fn reported(&self, header: &[u8], body: &[u8]) -> Option<Reported> {
        let reports = Arc::clone(&self.state.borrow().reports.0);
        if reports.is_empty() {
            return None;
        }
        reports.get(&digest(header, body)?).cloned()
    }

    /// Follows the store until the future is dropped. An outage leaves the last known state.
    #[postino_boxed::boxed]
    pub async fn follow(&self) {
        let (mut known, mut has_warned) = (None, false);
        let mut state = self.state.subscribe();
        loop {
            let is_triggered = state.borrow().due.is_some();
            match self.refresh(&mut known).await {
                Ok(()) => has_warned = false,
                Err(error @ (ModelError::Store(_) | ModelError::Missing(_))) => {
                    tracing::debug!(%error, "the spam filter keeps its last known state");
                }
                Err(_) if has_warned => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot read the spam filter's model; keeping the last one");
                    has_warned = true;
                }
            }
            if is_triggered {
                let done = (Some(Instant::now()), None);
                self.state.send_modify(|it| (it.checked, it.due) = done);
            }
            drop(timeout(IDLE, state.wait_for(|state| state.due.is_some())).await);
        }
    }

    async fn refresh(&self, known: &mut Option<Published>) -> Result<(), ModelError> {
        let Self { store, state } = self;
        // The switch and the model are on different shards, and either can be without quorum.
        match store.is_spam_filter_on().await {
            Ok(is_on) => state.send_modify(|state| state.is_enabled = is_on),
            Err(error) => tracing::debug!(%error, "cannot read the spam filter's switch"),
        }
        if !state.borrow().is_enabled {
            return Ok(());
        }
        if let Some(latest) = read::latest(&|key| store.get(key), known.as_ref()).await? {
            state.send_modify(|state| state.model = Arc::clone(&latest.model));
            let hash = latest.head.reports;
            *known = Some(latest);
            if state.borrow().reports.1 != hash {
                let record = store.get(REPORTS.to_owned()).await?.unwrap_or_default();
                let index = Arc::new(Reports(record.value).index());
                state.send_modify(|state| state.reports = (index, hash));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_message_after_a_pause_waits_for_the_store() {
        let now = Instant::now() + IDLE;
        for (age, due) in [
            (None, Some(now + WAIT)),
            (Some(Duration::ZERO), None),
            (Some(REFRESH), Some(now)),
            (Some(MAX_AGE), Some(now + WAIT)),
        ] {
            let mut state = State {
                checked: age.map(|age| now - age),
                ..State::default()
            };
            assert_eq!((state.trigger(now), state.due), (due.is_some(), due));
            // A check that hangs delays no later message.
            assert_eq!(state.trigger(now + IDLE), due.is_none());
        }
    }
}
