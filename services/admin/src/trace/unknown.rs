//! Messages whose client got a temporary error although the store may have accepted them.

use postino_proto::acceptance::is_only_unknown;
use postino_proto::admin::v1::{SearchHistoryRequest, Timeline};
use postino_types::QueueId;

use crate::AdminError;
use crate::target::Target;

/// The value of `--outcome`, and the state of such a message if the history has nothing else of it.
pub(super) const OUTCOME: &str = "unknown";

/// Whether a search with this `--outcome` is for such messages.
pub(super) fn is_searched(outcome: Option<&str>) -> Result<bool, AdminError> {
    match outcome {
        None => Ok(false),
        Some(OUTCOME) => Ok(true),
        Some(other) => Err(AdminError::Input(format!(
            "--outcome {other} needs a queue id; a search takes only --outcome {OUTCOME}"
        ))),
    }
}

/// Whether the history has such a refusal under this id.
pub(super) async fn is_recorded(id: QueueId, target: &Target) -> Result<bool, AdminError> {
    let request = SearchHistoryRequest {
        queue_id: id.to_string(),
        outcome_unknown: true,
        ..SearchHistoryRequest::default()
    };
    let found = target.admin()?.search_history(request).await?;
    Ok(found.timelines.iter().any(Timeline::is_outcome_unknown))
}

/// What the client's retry of such a message means.
pub(super) fn verdict(timeline: &Timeline) -> Option<&'static str> {
    match (
        timeline.is_outcome_unknown(),
        is_only_unknown(&timeline.events),
    ) {
        (false, _) => None,
        (true, true) => Some("not accepted, as far as the history shows"),
        (true, false) => Some("stored anyway, so the client's retry is a duplicate"),
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::{OutcomeCause, TrackingEvent, TrackingKind};

    use super::*;

    #[test]
    fn only_a_stored_message_is_a_duplicate() {
        let event = |kind: TrackingKind| TrackingEvent {
            kind: kind.into(),
            ..TrackingEvent::default()
        };
        let unknown = || TrackingEvent {
            record: Some(OutcomeCause::Unknown.into()),
            ..event(TrackingKind::Refused)
        };
        for (events, is_duplicate) in [
            (vec![event(TrackingKind::Refused)], None),
            (vec![unknown(), unknown()], Some(false)),
            (vec![event(TrackingKind::Accepted), unknown()], Some(true)),
        ] {
            let found = verdict(&Timeline {
                events,
                ..Timeline::default()
            });
            assert_eq!(found.map(|it| it.contains("duplicate")), is_duplicate);
        }
    }
}
