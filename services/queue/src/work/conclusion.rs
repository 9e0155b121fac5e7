//! The end of an attempt: what its results mean, which notifications follow, and the record of both.

use std::time::Duration;

use postino_client::Tracker;
use postino_clock::now_ms;
use postino_proto::mail::v1::DelayStep;
use postino_proto::passage::Dsn;
use postino_proto::store::v1::recipient_outcome::Outcome;
use postino_proto::store::v1::{Letter, LetterOutcome, NewLetter, RecipientOutcome};
use postino_telemetry::mark;
use tokio::time::sleep;
use tracing::Span;

use super::{Desk, Job, Next};
use crate::delay::Timing;
use crate::derived::journal;
use crate::derived::notify::{NotNow, Reported};
use crate::derived::treatment::is_reportable;
use crate::outcome::{Decision, decide};
use crate::ports::CallError;
use crate::shard::settle::NotSettled;
use crate::telemetry::metrics::Notified;
use crate::telemetry::spans::{record_failure, record_outcome};
use crate::telemetry::tracking;
use crate::work::group::{GroupEnd, recipient};
use crate::work::record::{all_legal, history, is_reported, outcome_of};
use crate::work::result::RecipientResult;
use postino_scheduler::schedule::{Notice, millis};

/// How often the DSN for a server's final reply is tried again, before a bounce becomes a deferral.
const DSN_REPEATS: u32 = 3;

impl Desk {
    /// Decides what the results mean and records it, and what is decided of others.
    pub(super) async fn conclude(
        &self,
        job: &Job<'_>,
        timing: &Timing<'_>,
        end: GroupEnd,
        decided: Vec<(RecipientResult, Decision)>,
        mut resubmitted: Option<NewLetter>,
    ) -> Next {
        let GroupEnd {
            mut results,
            filtered,
            causes,
            site,
            ..
        } = end;
        let now = now_ms();
        let tried = !results.is_empty();
        let jitter = fastrand::u64(..);
        let mut decisions: Vec<Decision> = results
            .iter()
            .map(|result| self.decision(job.letter, result, now, jitter))
            .collect();
        retry_together(&mut decisions);
        for (result, decision) in decided {
            results.push(result);
            decisions.push(decision);
        }
        if decisions.iter().any(|it| *it != Decision::Delivered) {
            // Before what follows from it, which is part of the story.
            mark::failed(&Span::current(), "not delivered");
        }
        // A DSN quotes the message.
        timing.stopwatch.enter(DelayStep::Store);
        self.withhold_dsns(job.letter, &mut results, &decisions);
        let mut notifications = match self.notifications(job, &results, &decisions, now).await {
            Ok(notifications) => notifications,
            Err(error) if !tried => {
                // The notice was all there was to record: it comes with a later try.
                tracing::debug!(queue_id = %job.id, %error, "a delay notification is deferred");
                Span::current().record("mail.outcome", "postponed");
                return Next::Postponed(now + millis(self.schedule.min_backoff));
            }
            Err(error) => {
                tracing::warn!(queue_id = %job.id, %error, "a delivery result is waiting for its DSN");
                decisions
                    .iter_mut()
                    .for_each(|decision| self.hold_back(decision, now));
                Vec::new()
            }
        };
        timing.finish(&mut results, resubmitted.as_mut());
        let parent = self.parent(job.id, job.letter);
        notifications.extend(journal::rescue(parent, &results, &decisions));
        notifications.extend(resubmitted);
        let envelopes = notifications.iter().filter_map(|it| it.envelope.as_ref());
        let reports: Vec<_> = envelopes
            .filter(|it| it.is_journal_copy())
            .cloned()
            .collect();
        debug_assert!(
            all_legal(job.letter, &results, &decisions),
            "see the table in state.rs"
        );
        let mut events = tracking::attempted(job.letter, &results, &decisions, &filtered);
        record_outcome(&decisions, &events);
        record_failure(&results, &decisions);
        let outcome = LetterOutcome {
            queue_id: job.id.to_string(),
            recipients: results
                .iter()
                .zip(&decisions)
                .map(|(result, decision)| {
                    let cause = causes.get(&result.recipient).copied();
                    outcome_of(job.letter, result, decision, cause)
                })
                .collect(),
            notifications,
            events: Vec::new(),
        };
        if !tried && is_repetition(job.letter, &outcome) {
            events.clear();
        }
        let reported = events.iter_mut().map(|(_, event)| event);
        Tracker::report_all(reported, job.letter.recipients.len());

        match tracking::settle(job.settler, &self.remote.tracker, job.id, outcome, events).await {
            Ok(events) => {
                reports
                    .iter()
                    .for_each(|it| self.count_report(job.letter, it));
                self.metrics.delivered(site.as_deref(), &events);
                next_of(&decisions)
            }
            Err(NotSettled::LeaseLost | NotSettled::Refused) => {
                Next::Postponed(now + millis(self.schedule.min_backoff))
            }
        }
    }

    fn decision(
        &self,
        letter: &Letter,
        result: &RecipientResult,
        now: u64,
        jitter: u64,
    ) -> Decision {
        let mut schedule = self.schedule;
        let both = letter
            .envelope
            .as_ref()
            .zip(recipient(letter, result.recipient));
        if result.is_unread() || both.is_some_and(|(envelope, to)| envelope.is_journal(to)) {
            // However old: once the store is mended, the letter is as good as ever. A journal
            // recipient ends only with its report.
            schedule.lifetime = Duration::MAX;
        }
        decide(
            result.outcome,
            history(letter, result.recipient),
            &schedule,
            now,
            &mut fastrand::Rng::with_seed(jitter),
        )
    }

    /// Marks the results whose DSN would go to a forged sender.
    fn withhold_dsns(
        &self,
        letter: &Letter,
        results: &mut [RecipientResult],
        decisions: &[Decision],
    ) {
        for (result, decision) in results.iter_mut().zip(decisions) {
            let report = due_report(letter, result, decision);
            result.record.dsn_withheld = report.is_some_and(|it| it.dsn(letter) == Dsn::Withheld);
        }
        if results.iter().any(|it| it.record.dsn_withheld) {
            tracing::info!(queue_id = %letter.queue_id, "no DSN is sent to a forged sender");
            self.metrics.notified(Notified::Withheld);
        }
    }

    async fn notifications(
        &self,
        job: &Job<'_>,
        results: &[RecipientResult],
        decisions: &[Decision],
        now: u64,
    ) -> Result<Vec<NewLetter>, NotNow> {
        let pairs: Vec<Reported<'_>> = results
            .iter()
            .zip(decisions)
            .filter(|(result, _)| !result.record.dsn_withheld)
            .filter_map(|(result, decision)| due_report(job.letter, result, decision))
            .collect();
        if pairs.is_empty() {
            return Ok(Vec::new());
        }
        let is_final = pairs.iter().any(|it| {
            !it.attempted.remote.is_empty() && !matches!(it.decision, Decision::Deferred { .. })
        });
        let mut repeats = 0;
        loop {
            let made = self.notifier.notification(job.id, job.letter, &pairs, now);
            match made.await {
                Err(_) if is_final && repeats < DSN_REPEATS => repeats += 1,
                made => return Ok(made?.into_iter().collect()),
            }
            // Nothing can be recorded during an outage of the shard, so all of it counts as one failure.
            while let Err(CallError::Unavailable(_)) = self.store.letter(job.id).await {
                sleep(self.internal_retry).await;
            }
            sleep(self.internal_retry).await;
        }
    }

    /// Turns a decision that needs a notification into one that does not: a bounce is put off, a
    /// notice of a delay comes with a later deferral.
    fn hold_back(&self, decision: &mut Decision, now: u64) {
        match decision {
            Decision::Bounced(_) => {
                let next_attempt_ms = now + millis(self.schedule.min_backoff);
                *decision = Decision::Deferred {
                    next_attempt_ms,
                    notice: Notice::NotDue,
                };
            }
            Decision::Deferred { notice, .. } => *notice = Notice::NotDue,
            Decision::Delivered => {}
        }
    }
}

/// What a DSN would report of a result, if one is due.
fn due_report<'a>(
    letter: &'a Letter,
    attempted: &'a RecipientResult,
    decision: &'a Decision,
) -> Option<Reported<'a>> {
    let report = Reported {
        recipient: recipient(letter, attempted.recipient)?,
        attempted,
        decision,
    };
    let is_due = report.is_wanted()
        && is_reportable(letter, attempted)
        && !is_reported(letter, attempted.recipient, decision);
    is_due.then_some(report)
}

/// Recipients that were deferred together share their next attempt, even if their attempt counts differ.
/// Otherwise each would get a transfer and a notification of its own.
fn retry_together(decisions: &mut [Decision]) {
    let earliest = next_of(decisions).at();
    for decision in decisions {
        if let Decision::Deferred {
            next_attempt_ms, ..
        } = decision
        {
            *next_attempt_ms = earliest;
        }
    }
}

/// Whether an outcome only defers again for the same reason. Without an attempt that is no event: a large
/// backlog would push all other mail out of the tracking history.
fn is_repetition(letter: &Letter, outcome: &LetterOutcome) -> bool {
    let repeats = |one: &RecipientOutcome| match &one.outcome {
        Some(Outcome::Deferred(deferred)) => letter
            .recipients
            .iter()
            .any(|state| state.recipient == one.recipient && state.last_reply == deferred.reply),
        _ => false,
    };
    outcome.notifications.is_empty() && outcome.recipients.iter().all(repeats)
}

fn next_of(decisions: &[Decision]) -> Next {
    let times = decisions.iter().filter_map(|decision| match decision {
        Decision::Deferred {
            next_attempt_ms, ..
        } => Some(*next_attempt_ms),
        _ => None,
    });
    times.min().map_or(Next::Done, Next::Scheduled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recipients_deferred_together_share_the_earliest_retry() {
        let at = |next_attempt_ms| Decision::Deferred {
            next_attempt_ms,
            notice: Notice::NotDue,
        };
        let mut decisions = [at(30), Decision::Delivered, at(20)];
        retry_together(&mut decisions);
        assert_eq!(decisions, [at(20), Decision::Delivered, at(20)]);
    }

    #[test]
    fn a_deferral_is_repeated_only_for_the_same_reason() {
        use postino_proto::store::v1::{Deferred, RecipientState};
        let letter = Letter {
            recipients: vec![RecipientState {
                last_reply: "451 down".into(),
                ..RecipientState::default()
            }],
            ..Letter::default()
        };
        for (reply, expected) in [("451 down", true), ("451 other", false)] {
            let deferred = Deferred {
                reply: reply.into(),
                ..Deferred::default()
            };
            let outcome = LetterOutcome {
                recipients: vec![RecipientOutcome {
                    outcome: Some(Outcome::Deferred(deferred)),
                    ..RecipientOutcome::default()
                }],
                ..LetterOutcome::default()
            };
            assert_eq!(is_repetition(&letter, &outcome), expected, "{reply}");
        }
    }
}
