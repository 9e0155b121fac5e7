//! Quarantined, held, suspended and removed recipients. The queue's records have their present state.

use std::collections::HashMap;
use std::time::Duration;

use futures::StreamExt;
use postino_client::AdminClient;
use postino_proto::admin::v1::{TraceLetterRequest, TraceLetterResponse};
use postino_proto::store::v1::RecipientStatus;
use serde::Serialize;

use super::event::address;
use crate::output;

/// Lookups that run at the same time.
const PARALLEL: usize = 8;
/// For all lookups together, so that an unavailable shard does not delay a search for long.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A recipient that gets no further attempt for now.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Stopped {
    pub(super) recipient: String,
    /// "quarantined", "held", "suspended" or "removed".
    pub(super) state: &'static str,
}

/// The present state of a message.
#[derive(Debug, Clone, Default)]
pub(super) struct Present {
    pub(super) stopped: Vec<Stopped>,
    pub(super) is_queued: bool,
}

impl Present {
    /// The word that replaces the state from the history, if any.
    pub(super) fn state(&self) -> Option<&'static str> {
        let has = |state: &&str| self.stopped.iter().any(|one| one.state == *state);
        let state = ["quarantined", "held", "suspended", "removed"]
            .into_iter()
            .find(has);
        // A queued message still has other recipients.
        state.filter(|state| *state != "removed" || !self.is_queued)
    }

    fn of(known: &TraceLetterResponse) -> Self {
        let queued = known.letter.as_ref();
        let envelope = queued.and_then(|message| message.envelope.clone());
        let envelope = envelope.or_else(|| known.envelope.clone());
        let envelope = envelope.unwrap_or_default();
        let stop = |recipient, state| Stopped {
            recipient: address(&envelope, recipient),
            state,
        };
        let stopped = match queued {
            Some(message) => {
                let states = message.recipients.iter().filter_map(|one| {
                    let target = envelope.recipient(one.recipient);
                    let is_remote = target.is_some_and(|target| target.local.is_none());
                    let state = match one.status() {
                        RecipientStatus::Removed => "removed",
                        RecipientStatus::Delivered | RecipientStatus::Bounced => return None,
                        _ if one.is_quarantined() => "quarantined",
                        _ if one.held || message.remote_held && is_remote => "held",
                        _ if one.suspended => "suspended",
                        _ => return None,
                    };
                    Some(stop(one.recipient, state))
                });
                states.collect()
            }
            None => {
                let ends = known.story.iter().flat_map(|entry| &entry.ends);
                let removed = ends.filter(|end| end.status() == RecipientStatus::Removed);
                let recipients = removed.flat_map(|end| &end.recipients);
                recipients.map(|one| stop(*one, "removed")).collect()
            }
        };
        Self {
            stopped,
            is_queued: queued.is_some(),
        }
    }
}

/// Asks the queue about these messages. Those without an answer are left out, with a note.
pub(super) async fn look_up(admin: &AdminClient, ids: Vec<String>) -> HashMap<String, Present> {
    let asked = ids.len();
    let calls = ids.into_iter().map(|id| async move {
        let queue_id = id.clone();
        let known = admin.trace_letter(TraceLetterRequest { queue_id }).await;
        known.ok().map(|known| (id, Present::of(&known)))
    });
    let answers = futures::stream::iter(calls).buffer_unordered(PARALLEL);
    let answers = answers.take_until(tokio::time::sleep(TIMEOUT));
    let answers: Vec<_> = answers.collect().await;
    let present: HashMap<_, _> = answers.into_iter().flatten().collect();
    if present.len() < asked {
        output::aside(&format_args!(
            "the queue did not answer for {} messages; they may be held, suspended or removed",
            asked - present.len()
        ));
    }
    present
}
