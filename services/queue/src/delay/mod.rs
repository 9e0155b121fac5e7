//! Each recipient's delay: what it had, then its wait, then the attempt.
//!
//! A group's recipients share the attempt's [`Stopwatch`], but each has a past and a wait of its own. A wait gets its
//! spans with the next outcome. So it gets them once, however often and by whichever process the message is read.

mod memory;
mod wait;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_client::Stopwatch;
use postino_clock::now_ms;
use postino_proto::mail::v1::{Delay, DelayStep};
use postino_proto::store::v1::{Letter, NewLetter, RecipientState};
use postino_scheduler::schedule::millis;
use postino_types::QueueId;
use tracing::Span;

use self::memory::Waiting;
pub(crate) use self::memory::Waits;
pub(crate) use self::wait::Cause;
use self::wait::{Facts, Read, Stretch, divide};
use crate::telemetry::spans::{first_id, letter_span};
use crate::work::group::recipient;
use crate::work::record::state_of;
use crate::work::result::RecipientResult;

/// The detail of a wait for a site, unless the site names another limit.
pub(crate) const USUAL_LIMIT: &str = "connections";
/// A recipient with more long stretches gets their spans before its outcome.
const UNSHOWN: usize = 8;
/// Times are rounded down, and a wait must not seem to begin before the span that has queued the message.
const ROUNDING_MS: u64 = 2;

/// One read of a message. Its groups share it.
pub(crate) struct Visit<'a> {
    id: QueueId,
    letter: &'a Letter,
    read: Read,
    waits: &'a Waits,
    /// The value of `queue.one_trace`.
    one_trace: Duration,
    /// The stretches that have got a span. Most are the same for all recipients.
    shown: Mutex<Vec<Stretch>>,
}

/// Times the attempt of one group.
pub(crate) struct Timing<'a> {
    visit: &'a Visit<'a>,
    /// Runs from the end of the read.
    pub(crate) stopwatch: Stopwatch,
    in_lane_until_ms: Option<u64>,
    /// What the lease holder has remembered of the group's recipients.
    waiting: Vec<(u32, Waiting)>,
}

impl<'a> Visit<'a> {
    pub(crate) fn new(
        id: QueueId,
        letter: &'a Letter,
        read: Read,
        waits: &'a Waits,
        one_trace: Duration,
    ) -> Self {
        Self {
            id,
            letter,
            read,
            waits,
            one_trace,
            shown: Mutex::default(),
        }
    }

    /// Starts to time a group. `in_lane_until_ms` is set if it was parked in a lane.
    pub(crate) fn time(&self, recipients: &[u32], in_lane_until_ms: Option<u64>) -> Timing<'_> {
        let stopwatch = Stopwatch::resume(Delay::since(self.read.ms.end), DelayStep::Turn);
        stopwatch.set_queue_id(first_id(self.id, self.letter));
        let take = |&index: &u32| Some((index, self.waits.take(self.id, index)?));
        Timing {
            visit: self,
            stopwatch,
            in_lane_until_ms,
            waiting: recipients.iter().filter_map(take).collect(),
        }
    }

    /// The delay with which the message went to the store.
    fn accepted(&self) -> Delay {
        let envelope = self.letter.envelope.as_ref();
        let known = envelope.and_then(|it| it.delay.clone());
        known.unwrap_or_else(|| {
            let accepted_ms = envelope.map(|it| it.accepted_ms).filter(|it| *it > 0);
            Delay::since(accepted_ms.unwrap_or(self.id.unix_millis()))
        })
    }

    fn shown(&self) -> MutexGuard<'_, Vec<Stretch>> {
        self.shown.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Timing<'_> {
    /// Puts the delay until now into each result's record, and into the message that takes the recipients over.
    pub(crate) fn finish(&self, results: &mut [RecipientResult], child: Option<&mut NewLetter>) {
        let attempt = self.stopwatch.read();
        for result in &mut *results {
            result.record.delay = Some(self.finished(result.recipient, &attempt));
        }
        if let Some((child, first)) = child.zip(results.first()) {
            hand_on(first.record.delay.clone(), child);
        }
    }

    /// Puts a recipient's delay until now into a message that is made for it.
    pub(crate) fn continue_in(&self, index: u32, child: &mut NewLetter) {
        hand_on(Some(self.finished(index, &self.stopwatch.read())), child);
    }

    /// Has the lease holder remember the delays of recipients that have no outcome, and why they wait.
    pub(crate) fn wait(&self, recipients: &[u32], cause: Cause) {
        let (visit, attempt) = (self.visit, self.stopwatch.read());
        for &index in recipients {
            let (delay, mut unshown) = self.account(index, &attempt, cause.0);
            if unshown.len() > UNSHOWN {
                self.show(&unshown, USUAL_LIMIT);
            }
            unshown.retain(|it| !visit.shown().contains(it));
            let waiting = Waiting {
                attempts: state_of(visit.letter, index).map_or(0, |it| it.attempts),
                delay,
                unshown,
                cause,
            };
            visit.waits.keep(visit.id, index, waiting);
        }
    }

    /// The delay of an outcome. Its waits get their spans.
    fn finished(&self, index: u32, attempt: &Delay) -> Delay {
        let (mut delay, unshown) = self.account(index, attempt, DelayStep::Unspecified);
        // The limit that the attempt has met at the site has also held up the line before it.
        let mut met = attempt.parts.iter();
        let met = met.find(|it| it.step() == DelayStep::SiteLimit && !it.detail.is_empty());
        let limit = met.map_or(USUAL_LIMIT, |it| it.detail.as_str());
        for part in &mut delay.parts {
            if part.step() == DelayStep::SiteLimit && part.detail.is_empty() {
                limit.clone_into(&mut part.detail);
            }
        }
        self.show(&unshown, limit);
        delay
    }

    /// A recipient's delay at the end of `attempt`, and its long stretches without a span. `next` follows it.
    fn account(&self, index: u32, attempt: &Delay, next: DelayStep) -> (Delay, Vec<Stretch>) {
        let Visit { letter, read, .. } = self.visit;
        let unknown = RecipientState::default();
        let state = state_of(letter, index).unwrap_or(&unknown);
        let mut waiting = self.waiting.iter();
        let waiting = waiting.find(|(own, it)| *own == index && it.attempts == state.attempts);
        let waiting = waiting.map(|(_, it)| it);
        let stored = state.record.as_ref().and_then(|it| it.delay.as_ref());
        let accepted = self.visit.accepted();
        // A derived message has its parent's holds too.
        let inherited_ms = accepted.step_ms(DelayStep::Hold);
        // Without a stored delay, the earlier attempts count as `retry`. They have their spans.
        let earlier_ms = stored.map_or(state.last_attempt_ms, |_| 0);
        let shown_from_ms = earlier_ms.max(accepted.until_ms().saturating_add(ROUNDING_MS));
        let known = waiting.map(|it| &it.delay).or(stored);
        let mut delay = known.cloned().unwrap_or(accepted);
        delay.adjust_to(read.ms.start);
        let stretches = divide(&Facts {
            read,
            state,
            is_remote: recipient(letter, index).is_some_and(|it| it.local.is_none()),
            minted_ms: self.visit.id.unix_millis(),
            from_ms: delay.until_ms(),
            held_ms: delay.step_ms(DelayStep::Hold).saturating_sub(inherited_ms),
            cause: waiting.map(|it| it.cause),
            in_lane_until_ms: self.in_lane_until_ms,
            meets_limit: next == DelayStep::SiteLimit
                || attempt.step_ms(DelayStep::SiteLimit) >= Stopwatch::SHOWN_MS,
        });
        let mut unshown = waiting.map(|it| it.unshown.clone()).unwrap_or_default();
        // Later retries have traces of their own, so there is no gap between them.
        let accepted_ms = letter.envelope.as_ref().map_or(0, |it| it.accepted_ms);
        let trace_ends_ms = accepted_ms.saturating_add(millis(self.visit.one_trace));
        for Stretch { cause, ms } in stretches {
            delay.extend(cause.0, cause.1, ms.end);
            let ms = ms.start.max(shown_from_ms)..ms.end;
            if state.attempts == 0 || ms.start < trace_ends_ms {
                note(&mut unshown, Stretch { cause, ms });
            }
        }
        delay.append(attempt);
        (delay, unshown)
    }

    /// Adds waits to the message's trace. They cannot be children of the attempt, which begins after them.
    fn show(&self, stretches: &[Stretch], limit: &str) {
        for stretch in stretches {
            let mut shown = self.visit.shown();
            if shown.contains(stretch) {
                continue;
            }
            shown.push(stretch.clone());
            let Cause(step, detail) = stretch.cause;
            let detail = if stretch.cause == Cause::LINE {
                limit
            } else {
                detail
            };
            let parent = letter_span(self.visit.letter).exported();
            self.stopwatch
                .show_wait(&parent, step, detail, stretch.ms.clone());
        }
    }
}

/// A journal report is a message of its own, like a DSN.
fn hand_on(delay: Option<Delay>, child: &mut NewLetter) {
    if let Some(envelope) = child.envelope.as_mut().filter(|it| !it.is_journal_copy()) {
        envelope.delay = delay;
    }
}

/// Adds a stretch if it deserves a span. A short read between two stretches of one cause does not part them.
fn note(unshown: &mut Vec<Stretch>, stretch: Stretch) {
    let Stretch { cause, ms } = &stretch;
    if let Some(last) = unshown.last_mut()
        && last.cause == *cause
        && ms.start.saturating_sub(last.ms.end) < Stopwatch::SHOWN_MS
    {
        last.ms.end = last.ms.end.max(ms.end);
    } else if ms.end.saturating_sub(ms.start) >= Stopwatch::SHOWN_MS {
        unshown.push(stretch);
    }
}

/// Names the site of the current attempt, in its span and in those of its steps.
pub(crate) fn name_site(site: &str) {
    Span::current().record("mail.site", site);
    if let Some(stopwatch) = Stopwatch::current() {
        stopwatch.set_site(site);
    }
}

/// Counts the time that the current attempt's running step has had as `step` instead.
pub(crate) fn recount(step: DelayStep, detail: &str) {
    if let Some(stopwatch) = Stopwatch::current() {
        stopwatch.count_as(step, detail, u64::MAX);
    }
}

/// Awaits the store in the middle of another step. Only a long wait interrupts that step, and so its span.
pub(crate) async fn from_store<T>(read: impl Future<Output = T>) -> T {
    let began_ms = now_ms();
    let result = read.await;
    if now_ms().saturating_sub(began_ms) >= Stopwatch::SHOWN_MS
        && let Some(stopwatch) = Stopwatch::current()
    {
        stopwatch.count_between(DelayStep::Store, began_ms, u64::MAX);
    }
    result
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{Envelope, Recipient};
    use postino_proto::store::v1::OutcomeRecord;
    use postino_types::ShardId;

    use super::*;
    use crate::lease::Vacancy;

    /// A minute ago, the client took 2 s. Recipient 1 was deferred after a greeting of 3 s, and is due since 5 s.
    fn message(now: u64) -> (QueueId, Letter) {
        let mut accepted = Delay::since(now - 60_000);
        accepted.extend(DelayStep::Client, "", now - 58_000);
        let mut deferred = accepted.clone();
        deferred.extend(DelayStep::Greeting, "", now - 55_000);
        let new = RecipientState {
            next_attempt_ms: now - 58_000,
            ..RecipientState::default()
        };
        let tried = RecipientState {
            recipient: 1,
            attempts: 1,
            next_attempt_ms: now - 5_000,
            record: Some(OutcomeRecord {
                delay: Some(deferred),
                ..OutcomeRecord::default()
            }),
            ..RecipientState::default()
        };
        let letter = Letter {
            envelope: Some(Envelope {
                recipients: vec![Recipient::default(); 2],
                delay: Some(accepted),
                ..Envelope::default()
            }),
            recipients: vec![new, tried],
            ..Letter::default()
        };
        let id = QueueId::mint(ShardId::new(1), now - 60_000, 1).expect("fits");
        (id, letter)
    }

    /// A read at `at_ms` that takes no time.
    fn visit<'a>(id: QueueId, letter: &'a Letter, waits: &'a Waits, at_ms: u64) -> Visit<'a> {
        let read = waits.read(id, None, &Delay::since(at_ms));
        Visit::new(id, letter, read, waits, Duration::MAX)
    }

    #[test]
    fn each_recipient_of_a_group_continues_its_own_delay() {
        let (now, waits) = (now_ms(), Waits::new(Vacancy::default()));
        let (id, letter) = message(now);
        let visit = visit(id, &letter, &waits, now);
        let timing = visit.time(&[0, 1], Some(now));
        let mut attempt = Delay::since(now);
        attempt.extend(DelayStep::SiteLimit, "rate", now + 1_000);
        attempt.extend(DelayStep::Rcpt, "", now + 3_000);
        let [new, tried] = [0, 1].map(|index| timing.finished(index, &attempt));
        assert_eq!(new.to_string(), "client=2 site_limit=59 rcpt=2");
        assert_eq!(
            tried.to_string(),
            "client=2 site_limit=6 retry=50 greeting=3 rcpt=2"
        );
        assert_eq!(new.parts[1].detail, "rate");
    }

    #[test]
    fn a_wait_of_several_reads_gets_one_span() {
        let mut unshown = Vec::new();
        for (cause, ms) in [
            (Cause::LINE, 0..900),
            (Cause::TURN, 900..905),
            (Cause::LINE, 910..2_000),
            (Cause::LINE, 3_000..4_000),
        ] {
            note(&mut unshown, Stretch { cause, ms });
        }
        let times = Vec::from_iter(unshown.into_iter().map(|it| it.ms));
        assert_eq!(times, [0..2_000, 3_000..4_000]);
    }

    #[test]
    fn a_postponed_recipient_goes_on_where_it_was_and_hands_its_delay_on() {
        let (now, waits) = (now_ms(), Waits::new(Vacancy::default()));
        let (id, letter) = message(now);
        let first = visit(id, &letter, &waits, now);
        first.time(&[0], None).wait(&[0], Cause::LINE);
        assert!(first.shown().is_empty());

        let later = now + 3_600_000;
        let second = visit(id, &letter, &waits, later);
        let mut child = NewLetter {
            envelope: Some(Envelope::default()),
            ..NewLetter::default()
        };
        let timing = second.time(&[0], None);
        hand_on(Some(timing.finished(0, &Delay::since(later))), &mut child);
        let delay = child.envelope.and_then(|it| it.delay).expect("a delay");
        assert_eq!(delay.until_ms(), later);
        assert!(delay.step_ms(DelayStep::Turn) >= 58_000, "{delay}");
        assert!(delay.step_ms(DelayStep::SiteLimit) > 3_000_000, "{delay}");
        assert_eq!(second.shown().len(), 2);
    }
}
