//! The end of an attempt, as a site's owner tells it to the lease holder.

use std::time::Duration;

use postino_proto::queue::v1::{AttemptOutcome, AttemptResponse, AttemptResult};
use postino_proto::store::v1::RefusalScope;
use postino_types::{EnhancedStatus, Reply};

use super::Parcel;
use crate::outcome::Outcome;
use crate::remote::sites::Postponed;
use crate::work::group::GroupEnd;
use crate::work::result::RecipientResult;
use postino_scheduler::schedule::millis;

pub(super) fn unknown() -> Reply {
    let text = "the delivering process was lost; the outcome is unknown";
    Reply::new(451, EnhancedStatus::temporary(3, 0), text)
}

pub(super) fn end_of(parcel: &Parcel, response: AttemptResponse) -> GroupEnd {
    let postponed = response.postponed_ms.map(Duration::from_millis);
    let postponed = postponed.map(|wait| match response.site_paused {
        true => paused(wait, &response),
        false => Postponed {
            scope: response.pause_scope().known(),
            ..Postponed::briefly(wait)
        },
    });
    let result = |&(index, _): &(u32, _)| {
        let found = response
            .results
            .iter()
            .find(|result| result.recipient == index);
        let Some(found) = found else {
            return postponed
                .is_none()
                .then(|| RecipientResult::ours(index, &unknown()));
        };
        let outcome = match found.outcome() {
            AttemptOutcome::Delivered => Outcome::Delivered,
            AttemptOutcome::Permanent => Outcome::Permanent,
            AttemptOutcome::Temporary | AttemptOutcome::Unspecified => Outcome::Temporary,
        };
        let (reply, remote) = (found.reply.clone(), found.remote.clone());
        Some(RecipientResult {
            recipient: index,
            outcome,
            reply,
            remote,
            record: found.record(),
        })
    };
    let end = GroupEnd::results(parcel.recipients.iter().filter_map(result).collect());
    GroupEnd { postponed, ..end }
}

pub(super) fn response_of(end: GroupEnd) -> AttemptResponse {
    let postponed = end.postponed.as_ref();
    let reason = postponed.and_then(|postponed| postponed.reason.as_ref());
    let scope = postponed.and_then(|postponed| postponed.scope);
    AttemptResponse {
        postponed_ms: postponed.map(|postponed| millis(postponed.wait)),
        site_paused: reason.is_some(),
        pause_reason: reason.map_or_else(String::new, |reason| reason.lines().join(" ")),
        pause_scope: RefusalScope::from(scope).into(),
        stopping: false,
        delay: None,
        results: end.results.into_iter().map(result_of).collect(),
    }
}

fn paused(wait: Duration, response: &AttemptResponse) -> Postponed {
    let mut postponed = Postponed::paused_elsewhere(wait);
    postponed.scope = response.pause_scope().known();
    let reason = response.pause_reason.as_str();
    postponed.reason = Some(Reply::new(451, EnhancedStatus::temporary(4, 1), reason));
    postponed
}

fn result_of(attempted: RecipientResult) -> AttemptResult {
    let outcome = match attempted.outcome {
        Outcome::Delivered => AttemptOutcome::Delivered,
        Outcome::Temporary => AttemptOutcome::Temporary,
        Outcome::Permanent => AttemptOutcome::Permanent,
    };
    AttemptResult {
        recipient: attempted.recipient,
        outcome: outcome.into(),
        reply: attempted.reply,
        remote: attempted.remote,
        record: Some(attempted.record),
    }
}

#[cfg(test)]
mod tests {
    use postino_types::{QueueId, ReversePath, Scope, ShardId};

    use super::*;

    /// With a long `queue.internal_retry`, letters past their time came back untried.
    #[test]
    fn a_long_wait_at_a_peer_is_no_dead_site() {
        let parcel = Parcel {
            id: QueueId::mint(ShardId::new(1), 1, 1).expect("fits"),
            reverse_path: ReversePath::Null,
            recipients: Vec::new(),
            size: 0,
            eight_bit: false,
            sender: crate::dkim::Sender::Unauthenticated,
            flow: Default::default(),
            message_id: String::new(),
            next_hop: String::new(),
            prefetched: None,
            passage_fields: String::new(),
            split_fields: String::new(),
            own_route: String::new(),
            options: Default::default(),
            past: Default::default(),
            started: Default::default(),
        };
        let minute = Duration::from_secs(60);
        let (brief, paused) = (
            Postponed::briefly(minute),
            Postponed::paused_elsewhere(minute),
        );
        let text = "delivery to the site is paused after: 421 4.7.0 not today";
        let mut quoted = paused.clone();
        quoted.reason = Some(Reply::new(451, EnhancedStatus::temporary(4, 1), text));
        quoted.scope = Some(Scope::Sender);
        for postponed in [&brief, &Postponed::crowded(minute), &paused, &quoted] {
            let response = response_of(GroupEnd::postponed(postponed.clone()));
            let end = end_of(&parcel, response);
            assert_eq!(end.postponed.as_ref(), Some(postponed));
        }
    }
}
