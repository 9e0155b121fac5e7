//! Delivery to groups. The queue submits the message again for each page of members, with the same body.
//!
//! Members are taken in the order of a key that never changes. The `Settle` that spools a page also
//! records its last key in the groups' states. After a crash, the next attempt reads the members again
//! and continues behind that key, so no member gets two copies even if the groups have changed.

mod members;
mod withheld;

use bytes::Bytes;
use postino_clock::now_ms;
use postino_proto::groups::HOLD_PAGES_LEVEL;
use postino_proto::legacy::{GROUP_EXPANDED, MORE_MEMBERS, QUEUED_AS};
use postino_proto::mail::v1::{DelayStep, Envelope, LocalTarget, Recipient};
use postino_proto::passage::{Stop, loop_reply};
use postino_proto::store::v1::recipient_outcome::Outcome;
use postino_proto::store::v1::{
    Deferred, Letter, LetterOutcome, NewLetter, OutcomeCause, RecipientOutcome, RecipientState,
    RecipientStatus,
};
use postino_rules::Stage;
use postino_types::{EnhancedStatus, QueueId, Reply};

pub(crate) use self::members::Members;
use self::members::Paths;
use crate::delay::Timing;
use crate::derived::evaluation::{Evaluator, Source, has_rules};
use crate::derived::ids::Parent;
use crate::derived::resubmit::resolved;
use crate::derived::treatment::{child_id, clear_spam};
use crate::ports::CallError;
use crate::remote::sites::Postponed;
use crate::shard::settle::Settler;
use crate::telemetry::tracking;
use crate::work::Desk;
use crate::work::group::GroupEnd;
use crate::work::record::{flow, state_of};
use crate::work::result::RecipientResult;

/// The messages that one process expands at once.
pub(crate) const AT_ONCE: usize = 16;
/// The members of one page. Its envelope should fit into the delivery history.
const PAGE: usize = 500;

impl Desk {
    /// Spools all pages of these group recipients but the last, which is settled with their results.
    pub(crate) async fn fan_out(
        &self,
        id: QueueId,
        letter: &Letter,
        groups: &[u32],
        settler: &Settler,
        timing: &Timing<'_>,
    ) -> (GroupEnd, Option<NewLetter>) {
        timing.stopwatch.enter(DelayStep::Turn);
        let _permit = self.expansions.acquire(flow(letter)).await;
        timing.stopwatch.enter(DelayStep::Store);
        let paged = self.spool_pages(id, letter, groups, settler, timing).await;
        paged.unwrap_or_else(|error| {
            tracing::debug!(queue_id = %id, %error, "a group cannot be expanded yet");
            let later = Postponed::briefly(self.internal_retry);
            (GroupEnd::postponed(later), None)
        })
    }

    async fn spool_pages(
        &self,
        id: QueueId,
        letter: &Letter,
        groups: &[u32],
        settler: &Settler,
        timing: &Timing<'_>,
    ) -> Result<(GroupEnd, Option<NewLetter>), CallError> {
        let paths = has_rules(&*self.store).await?.then_some(Paths);
        let mut members = Members::read(&*self.notifier.routing, letter, paths).await?;
        let mut states = states_of(letter, groups);
        let treats = members.needs_treatments(groups);
        if treats {
            members.add_quarantined();
        }
        members.keep_remaining(&states);
        let parent = self.parent(id, letter);
        let email = self.spooled(parent).plain_email().await?;
        let source = Source::Spooled(id, letter.size);
        let mut evaluator = Evaluator::new(&*self.store, &self.metrics, source);
        loop {
            let (recipients, last_key) = members.take(PAGE.min(self.recipients_limit));
            let names_withheld = treats && members.is_empty() && members.withheld.has_any(groups);
            let quarantines = recipients.iter().any(|it| members.is_quarantined(it));
            let mut page = match recipients.is_empty() && !names_withheld {
                true => None,
                false => Some(NewLetter {
                    email: email.clone(),
                    ..page(parent, groups, recipients, &mut evaluator).await?
                }),
            };
            if let Some(page) = page.as_mut().and_then(|it| it.envelope.as_mut()) {
                if quarantines {
                    let is_meant = |it: &Recipient| members.is_quarantined(it);
                    postino_rules::quarantine(page, Stop::Spam.reason(), &is_meant);
                }
                if let Some(parent) = letter.envelope.as_ref().filter(|_| names_withheld) {
                    members.withheld.append_to(page, parent, groups);
                }
                if let Some(first) = page.recipients.first_mut() {
                    first.held.append(&mut members.held);
                }
            }
            match page {
                Some(mut page) if !members.is_empty() => {
                    timing.continue_in(groups.first().copied().unwrap_or(0), &mut page);
                    self.spool_page(id, page, &states, &last_key, settler)
                        .await?;
                    states = self.unchanged_states(id, groups, &last_key).await?;
                }
                last => {
                    let result = |it: &RecipientState| {
                        result_of(it.recipient, &members, last.as_ref(), treats)
                    };
                    let end = GroupEnd::results(states.iter().map(result).collect());
                    if last.is_none()
                        && !members.held.is_empty()
                        && self.stores_are_at(HOLD_PAGES_LEVEL).await?
                    {
                        let page = page_for_holds(parent, groups, members.held)?;
                        return Ok((end, Some(NewLetter { email, ..page })));
                    }
                    return Ok((end, last));
                }
            }
        }
    }

    /// Fails while the level is unknown: a guess would lose a copy, or give one to a store that misreads it.
    async fn stores_are_at(&self, level: u32) -> Result<bool, CallError> {
        match self.store.directory() {
            Some(client) => Ok(client.has_level(level).await?),
            None => Ok(true),
        }
    }

    async fn spool_page(
        &self,
        id: QueueId,
        page: NewLetter,
        states: &[RecipientState],
        last_key: &Bytes,
        settler: &Settler,
    ) -> Result<(), CallError> {
        // The attempt's number makes a repeated `Settle` harmless.
        let progress = |state: &RecipientState| RecipientOutcome {
            recipient: state.recipient,
            attempt: state.attempts.saturating_add(1),
            cause: None,
            record: Some(OutcomeCause::GroupPage.with_child(&page.queue_id)),
            outcome: Some(Outcome::Deferred(Deferred {
                next_attempt_ms: state.next_attempt_ms,
                reply: format!("{MORE_MEMBERS}; {QUEUED_AS}{}", page.queue_id),
                expanded_to: last_key.max(&state.expanded_to).clone(),
                ..Deferred::default()
            })),
        };
        let outcome = LetterOutcome {
            queue_id: id.to_string(),
            recipients: states.iter().map(progress).collect(),
            notifications: vec![page],
            events: Vec::new(),
        };
        let settled = tracking::settle(settler, &self.remote.tracker, id, outcome, Vec::new());
        settled
            .await
            .map(drop)
            .map_err(|error| CallError::Unavailable(error.to_string()))
    }

    /// The groups' states after a page. Fails if an operator has held, cancelled or removed the message.
    async fn unchanged_states(
        &self,
        id: QueueId,
        groups: &[u32],
        last_key: &Bytes,
    ) -> Result<Vec<RecipientState>, CallError> {
        let states = states_of(&self.store.letter(id).await?.unwrap_or_default(), groups);
        let continues = |it: &RecipientState| {
            it.status() == RecipientStatus::Pending
                && !it.cancelled
                && !it.held
                && !it.is_quarantined()
                && it.expanded_to == *last_key
        };
        match !states.is_empty() && states.iter().all(continues) {
            true => Ok(states),
            false => Err(CallError::Unavailable("the message has changed".into())),
        }
    }
}

fn states_of(letter: &Letter, groups: &[u32]) -> Vec<RecipientState> {
    let states = groups.iter().filter_map(|index| state_of(letter, *index));
    states.cloned().collect()
}

/// The message for one page of members, without its `email`.
async fn page(
    parent: Parent<'_>,
    groups: &[u32],
    recipients: Vec<Recipient>,
    evaluator: &mut Evaluator<'_>,
) -> Result<NewLetter, CallError> {
    let Parent { id, letter, .. } = parent;
    let original = letter.envelope.clone().unwrap_or_default();
    let mut envelope = Envelope {
        expanded_from: id.to_string(),
        first_queue_id: original.first_id(&id.to_string()),
        // Time that the message was scheduled or held must not shorten the page's lifetime.
        accepted_ms: now_ms(),
        release_ms: 0,
        // Members get their copies even over quota.
        awaits_room: false,
        ..resolved(original, recipients)
    };
    if states_of(letter, groups)
        .iter()
        .any(|it| it.released_ms != 0)
    {
        clear_spam(&mut envelope);
    }
    evaluator.annotate(&mut envelope, Stage::Page).await?;
    Ok(NewLetter {
        queue_id: child_id(parent, "page", groups, &envelope.recipients)?.to_string(),
        envelope: Some(envelope),
        trace: letter.trace.clone(),
        shared_octets: letter.size,
        ..NewLetter::default()
    })
}

/// Carries the members on legal hold that only forward, if all their targets get the message by another way.
fn page_for_holds(
    parent: Parent<'_>,
    groups: &[u32],
    held: Vec<LocalTarget>,
) -> Result<NewLetter, CallError> {
    let original = parent.letter.envelope.as_ref();
    let envelope = Envelope {
        reverse_path: original
            .map(|it| it.reverse_path.clone())
            .unwrap_or_default(),
        recipients: vec![Recipient {
            held,
            ..Recipient::default()
        }],
        expanded_from: parent.id.to_string(),
        ..Envelope::default()
    };
    Ok(NewLetter {
        queue_id: child_id(parent, "page", groups, &envelope.recipients)?.to_string(),
        envelope: Some(envelope),
        shared_octets: parent.letter.size,
        ..NewLetter::default()
    })
}

/// Spam and forgeries cause no bounce, unless the stores are too old to record what became of them.
fn result_of(
    group: u32,
    members: &Members,
    last: Option<&NewLetter>,
    treats: bool,
) -> RecipientResult {
    let (tally, page) = (members.tally(group), last.map_or("", |page| &page.queue_id));
    if !(tally.is_reached || (tally.is_suspect && treats)) {
        let text = "no member of the group accepts this message";
        let reply = match tally.has_looped {
            true => loop_reply(),
            false => Reply::new(550, EnhancedStatus::permanent(2, 4), text),
        };
        let page = members.withheld.has_any(&[group]).then_some(page);
        let record = OutcomeCause::Attempted.with_child(page.unwrap_or_default());
        return RecipientResult::new(group, &reply, record);
    }
    let mut text = GROUP_EXPANDED.to_owned();
    if tally.skipped > 0 {
        text += &format!("; members skipped: {}", tally.skipped);
    }
    text += &members.withheld.counts(group);
    if let Some(page) = last {
        text += &format!("; {QUEUED_AS}{}", page.queue_id);
    }
    let reply = Reply::new(250, EnhancedStatus::success(0, 0), text);
    RecipientResult::new(group, &reply, OutcomeCause::GroupExpanded.with_child(page))
}
