//! Recipients whose turn came, but whom nobody tried: what is settled of them all the same.

use postino_proto::store::v1::Letter;
use postino_types::{EnhancedStatus, Reply};

use crate::delay::Cause;
use crate::outcome::{Decision, Outcome};
use crate::remote::sites::Postponed;
use crate::work::group::{Group, GroupEnd};
use crate::work::record::{history, state_of};
use crate::work::result::RecipientResult;
use postino_scheduler::schedule::{Notice, Schedule, millis};

/// For recipients whose time is over, and whose site is known to be dead: what was last said of them. Who
/// waits for another reason is tried first, however late: it may be the queue that stood still.
pub(crate) fn expired(
    schedule: &Schedule,
    letter: &Letter,
    group: &Group,
    end: &GroupEnd,
    now: u64,
) -> Option<Vec<RecipientResult>> {
    let postponed = end.postponed.as_ref()?;
    let reason = postponed.reason.as_ref()?;
    let recipients = group.recipients().iter();
    let accepted_ms = recipients
        .map(|one| history(letter, *one).accepted_ms)
        .max()?;
    if now < schedule.expiry_ms(accepted_ms) {
        return None;
    }
    let result = |&recipient: &u32| {
        let last = state_of(letter, recipient).map(|state| RecipientResult {
            recipient,
            outcome: Outcome::Temporary,
            reply: state.last_reply.clone(),
            remote: state.last_remote.clone(),
            record: state.record(),
        });
        // That the store could not read it is no word on the site.
        let last = last.filter(|last| !last.reply.is_empty() && !last.is_unread());
        last.unwrap_or_else(|| RecipientResult::untried(recipient, reason, postponed.scope))
    };
    Some(
        group
            .recipients()
            .iter()
            .filter(|index| !end.tried(**index))
            .map(result)
            .collect(),
    )
}

/// Recipients whose mailboxes' shard does not answer, once their sender is to hear of the delay.
/// They are never returned, since the letter may be in their mailboxes: nothing else tells of them.
pub(crate) fn unanswered(
    schedule: &Schedule,
    letter: &Letter,
    group: &Group,
    end: &GroupEnd,
    now: u64,
) -> Vec<(RecipientResult, Decision)> {
    let (Group::Local { recipients, .. }, Some(postponed)) = (group, &end.postponed) else {
        return Vec::new();
    };
    let status = EnhancedStatus::temporary(3, 0);
    let reply = Reply::new(451, status, "the mailbox store does not answer");
    let decision = Decision::Deferred {
        next_attempt_ms: now + millis(postponed.wait).max(1),
        notice: Notice::Due,
    };
    let is_late = |recipient: &&u32| {
        let history = history(letter, **recipient);
        !end.tried(**recipient) && schedule.notice(history, now) == Notice::Due
    };
    recipients
        .iter()
        .filter(is_late)
        .map(|&recipient| (RecipientResult::ours(recipient, &reply), decision.clone()))
        .collect()
}

/// Recipients that wait for a site which is left alone, if nothing was said of them so far, or their
/// sender is to hear of the delay: what is said of the site is noted, so that nobody waits without a
/// reason.
pub(crate) fn suspended(
    schedule: &Schedule,
    letter: &Letter,
    group: &Group,
    end: &GroupEnd,
    now: u64,
) -> Vec<(RecipientResult, Decision)> {
    let Some(Postponed {
        wait,
        reason: Some(reason),
        scope,
    }) = &end.postponed
    else {
        return Vec::new();
    };
    let next_attempt_ms = now + millis(*wait).max(1);
    let states = letter.recipients.iter();
    states
        .filter(|state| {
            group.recipients().contains(&state.recipient) && !end.tried(state.recipient)
        })
        .filter_map(|state| {
            let notice = schedule.notice(history(letter, state.recipient), now);
            let decision = Decision::Deferred {
                next_attempt_ms,
                notice,
            };
            let is_news = state.last_reply.is_empty() || notice == Notice::Due;
            is_news.then(|| {
                (
                    RecipientResult::untried(state.recipient, reason, *scope),
                    decision,
                )
            })
        })
        .collect()
}

/// Parked recipients whose sender is to hear of the delay. They stay due, and keep their position in the line.
pub(crate) fn parked(
    schedule: &Schedule,
    letter: &Letter,
    group: &Group,
    reason: &Reply,
    now: u64,
) -> Vec<(RecipientResult, Decision)> {
    let late = |&recipient: &u32| {
        let notice = schedule.notice(history(letter, recipient), now);
        let decision = Decision::Deferred {
            next_attempt_ms: state_of(letter, recipient)?.next_attempt_ms,
            notice,
        };
        (notice == Notice::Due)
            .then(|| (RecipientResult::untried(recipient, reason, None), decision))
    };
    group.recipients().iter().filter_map(late).collect()
}

/// The postponed recipients of which nothing is settled, and why they wait.
pub(crate) fn left_waiting(
    group: &Group,
    end: &GroupEnd,
    decided: &[(RecipientResult, Decision)],
) -> Option<(Vec<u32>, Cause)> {
    let is_partial = group.is_remote() && !end.results.is_empty();
    let cause = Cause::of_postponed(end.postponed.as_ref()?, is_partial);
    let is_left =
        |one: &u32| !end.tried(*one) && decided.iter().all(|(it, _)| it.recipient != *one);
    let recipients = group.recipients().iter().copied();
    Some((recipients.filter(is_left).collect(), cause))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use postino_proto::legacy::UNREAD;
    use postino_proto::mail::v1::Envelope;
    use postino_proto::store::v1::RecipientState;
    use postino_types::Scope;

    use super::*;

    const SCHEDULE: Schedule = Schedule {
        min_backoff: Duration::from_secs(1),
        max_backoff: Duration::from_secs(1),
        jitter: 0.0,
        lifetime: Duration::from_secs(5),
        delay_notice: None,
    };

    /// All letters came back after the queue had not run for long.
    #[test]
    fn only_a_dead_site_ends_a_letter_untried() {
        let state = |recipient, last_reply: &str| RecipientState {
            recipient,
            last_reply: last_reply.to_owned(),
            ..RecipientState::default()
        };
        let letter = Letter {
            envelope: Some(Envelope::default()),
            recipients: vec![state(0, ""), state(1, "451 x"), state(2, UNREAD)],
            ..Letter::default()
        };
        let group = Group::Broken {
            recipients: vec![0, 1, 2],
        };
        let expired = |reason, now| {
            let wait = Duration::from_secs(1);
            let end = GroupEnd::postponed(Postponed {
                reason,
                ..Postponed::briefly(wait)
            });
            let results = expired(&SCHEDULE, &letter, &group, &end, now)?;
            let replies = results.into_iter().map(|result| result.reply);
            Some(replies.collect::<Vec<_>>())
        };
        let dead = || Some(Reply::plain(451, "dead"));
        assert_eq!(expired(dead(), 4_999), None);
        assert_eq!(expired(None, 5_000), None);
        let replies = ["451 dead", "451 x", "451 dead"].map(str::to_owned);
        assert_eq!(expired(dead(), 5_000), Some(replies.to_vec()));
    }

    #[test]
    fn time_on_hold_does_not_count_towards_expiry() {
        let letter = Letter {
            envelope: Some(Envelope::default()),
            recipients: vec![RecipientState {
                paused_ms: 60_000,
                ..RecipientState::default()
            }],
            ..Letter::default()
        };
        let group = Group::Broken {
            recipients: vec![0],
        };
        let end = GroupEnd::postponed(Postponed::paused_elsewhere(Duration::from_secs(1)));
        assert!(expired(&SCHEDULE, &letter, &group, &end, 64_999).is_none());
        assert!(expired(&SCHEDULE, &letter, &group, &end, 65_000).is_some());
    }

    #[test]
    fn who_waits_for_a_dead_site_gets_a_reason_once() {
        let state = |recipient, last_reply: &str| RecipientState {
            recipient,
            last_reply: last_reply.to_owned(),
            ..RecipientState::default()
        };
        let letter = Letter {
            recipients: vec![state(0, ""), state(1, "451 x"), state(2, ""), state(3, "")],
            ..Letter::default()
        };
        let wait = Duration::from_millis(50);
        let reason = Reply::plain(451, "dead");
        let paused = Postponed {
            wait,
            reason: Some(reason.clone()),
            scope: Some(Scope::Sender),
        };
        let group = Group::Broken {
            recipients: vec![0, 1, 2],
        };
        let mut end = GroupEnd::postponed(paused);
        end.results.push(RecipientResult::ours(2, &reason));
        let decision = Decision::Deferred {
            next_attempt_ms: 1_050,
            notice: Notice::NotDue,
        };
        let expected = [(
            RecipientResult::untried(0, &reason, Some(Scope::Sender)),
            decision,
        )];
        assert_eq!(suspended(&SCHEDULE, &letter, &group, &end, 1_000), expected);
        end.postponed = Some(Postponed::briefly(wait));
        assert_eq!(suspended(&SCHEDULE, &letter, &group, &end, 1_000), []);
    }

    /// It came only once this very letter had tried the site again.
    #[test]
    fn the_notice_of_a_delay_does_not_wait_for_a_dead_site() {
        let state = |recipient, delay_notified| RecipientState {
            recipient,
            last_reply: "451 x".to_owned(),
            delay_notified,
            ..RecipientState::default()
        };
        let letter = Letter {
            recipients: vec![state(0, false), state(1, true)],
            ..Letter::default()
        };
        let group = Group::Broken {
            recipients: vec![0, 1],
        };
        let reason = Reply::plain(451, "dead");
        let end = GroupEnd::postponed(Postponed {
            wait: Duration::from_millis(50),
            reason: Some(reason.clone()),
            scope: None,
        });
        let schedule = Schedule {
            delay_notice: Some(Duration::from_secs(1)),
            ..SCHEDULE
        };
        assert_eq!(suspended(&schedule, &letter, &group, &end, 999), []);
        let decision = Decision::Deferred {
            next_attempt_ms: 1_050,
            notice: Notice::Due,
        };
        let expected = [(RecipientResult::untried(0, &reason, None), decision)];
        assert_eq!(suspended(&schedule, &letter, &group, &end, 1_000), expected);
    }
}
