//! The outcome of each recipient. Spans, `postino trace` and the console all take it from here.

use std::collections::BTreeMap;

use crate::admin::v1::{StopCause, Timeline};
use crate::mail::v1::Envelope;
use crate::store::v1::{FolderRole, OutcomeCause, TrackingEvent, TrackingKind};

/// What has become of a recipient. Of several, the least describes their attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// Failed permanently.
    Bounced,
    /// Failed temporarily.
    Deferred,
    /// No attempt has ended yet.
    Queued,
    /// Waits for an administrator.
    Quarantined,
    /// Delivered to INBOX.
    Inbox,
    /// Delivered to Junk.
    Junk,
    /// Delivered to another folder.
    Folder,
    /// Accepted by another server.
    Remote,
    /// Dropped by a filter, a script or a rule.
    Discarded,
    /// Deleted from the quarantine.
    Deleted,
    /// Cancelled by its sender.
    Cancelled,
    /// Removed from the queue by an operator.
    Removed,
    /// A group or a redirect. Its targets have outcomes of their own.
    Forwarded,
}

impl Outcome {
    /// The value of `mail.outcome`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Bounced => "bounced",
            Self::Deferred => "deferred",
            Self::Queued => "queued",
            Self::Quarantined => "quarantined",
            Self::Inbox | Self::Junk | Self::Folder | Self::Remote => "delivered",
            Self::Discarded | Self::Deleted => "discarded",
            Self::Cancelled | Self::Removed => "cancelled",
            Self::Forwarded => "forwarded",
        }
    }

    /// The value of `mail.outcome_detail`.
    pub const fn detail(self) -> Option<&'static str> {
        Some(match self {
            Self::Inbox => "inbox",
            Self::Junk => "junk",
            Self::Folder => "folder",
            Self::Remote => "remote",
            Self::Discarded => "filter",
            Self::Deleted => "quarantine",
            Self::Cancelled => "sender",
            Self::Removed => "operator",
            Self::Bounced | Self::Deferred | Self::Queued | Self::Quarantined | Self::Forwarded => {
                return None;
            }
        })
    }

    /// The outcome that an event gives its recipients.
    pub fn of(event: &TrackingEvent) -> Option<Self> {
        match event.kind() {
            TrackingKind::Accepted => Some(Self::Queued),
            TrackingKind::Deferred => Some(Self::Deferred),
            TrackingKind::Bounced => Some(Self::Bounced),
            TrackingKind::Discarded => Some(Self::Discarded),
            TrackingKind::Delivered => Some(Self::of_delivery(event)),
            TrackingKind::Cancelled => Self::of_stop(event.record().stop_cause()),
            TrackingKind::Refused
            | TrackingKind::TlsFailed
            | TrackingKind::Complained
            | TrackingKind::SlowCommit
            | TrackingKind::Unspecified => None,
        }
    }

    /// Every success is a `delivered` event, so the record decides.
    fn of_delivery(event: &TrackingEvent) -> Self {
        let record = event.record();
        match (record.folder(), record.cause()) {
            _ if !event.remote.is_empty() => Self::Remote,
            (FolderRole::Inbox, _) => Self::Inbox,
            (FolderRole::Junk, _) => Self::Junk,
            (FolderRole::Other, _) | (_, OutcomeCause::Stored) => Self::Folder,
            (_, OutcomeCause::RedirectFailed | OutcomeCause::Rejected) => Self::Bounced,
            // The script has also sent a reply or a notification.
            (_, OutcomeCause::Discarded) => Self::Discarded,
            _ => Self::Forwarded,
        }
    }

    /// The outcome of a recipient that is quarantined, or has left the queue without an attempt.
    pub const fn of_stop(cause: StopCause) -> Option<Self> {
        match cause {
            StopCause::Unspecified => None,
            StopCause::Quarantined => Some(Self::Quarantined),
            StopCause::Deleted => Some(Self::Deleted),
            StopCause::Cancelled => Some(Self::Cancelled),
            StopCause::Removed => Some(Self::Removed),
        }
    }
}

/// The released `state` of a message: the worst of its recipients' latest events. `Accepted` stands for a
/// recipient that is still queued. `None` if no event is about a recipient's delivery.
pub fn worst_state(latest: &[TrackingKind]) -> Option<TrackingKind> {
    use TrackingKind::{Accepted, Bounced, Deferred, Delivered, Discarded};
    [Deferred, Accepted, Bounced, Discarded, Delivered]
        .into_iter()
        .find(|kind| latest.contains(kind))
}

impl TrackingEvent {
    /// Whether the event gives its recipients this state: `refused`, `unknown`, or the name of an outcome.
    pub fn gives_state(&self, state: &str) -> bool {
        match Outcome::of(self) {
            Some(outcome) => outcome.name() == state,
            None if state == "unknown" => self.is_outcome_unknown(),
            None => self.kind() == TrackingKind::Refused && state == "refused",
        }
    }

    /// The kind that counts for `worst_state`. A copy that is not passed on does not hide a delivery.
    pub fn state_kind(&self, has_delivery: bool) -> TrackingKind {
        let is_withheld = self.kind() == TrackingKind::Discarded
            && !self.original_recipient.is_empty()
            && self.record().cause() == OutcomeCause::StoppedByRule;
        match has_delivery && is_withheld {
            true => TrackingKind::Delivered,
            false => self.kind(),
        }
    }
}

impl Timeline {
    /// Each recipient with its latest outcome, ordered by address. An alias's targets replace the alias.
    pub fn outcomes(&self) -> Vec<(&str, Outcome)> {
        let mut steps: Vec<(&str, &str, Outcome)> = Vec::new();
        for event in &self.events {
            if let Some(outcome) = Outcome::of(event) {
                let original = event.original_recipient.as_str();
                steps.extend(
                    event
                        .recipients
                        .iter()
                        .map(|to| (to.as_str(), original, outcome)),
                );
            }
        }
        for one in &self.stopped {
            if let Some(outcome) = Outcome::of_stop(one.cause()) {
                steps.push((one.address.as_str(), one.original.as_str(), outcome));
            }
        }
        let mut latest: BTreeMap<String, (&str, Outcome)> = BTreeMap::new();
        for (address, original, outcome) in steps {
            let original = original.to_lowercase();
            if matches!(latest.get(&original), Some((_, Outcome::Queued))) {
                latest.remove(&original);
            }
            latest.insert(address.to_lowercase(), (address, outcome));
        }
        // Another recipient may have passed the message on to the same address.
        let records = self.events.iter().flat_map(|it| &it.record);
        for address in records.flat_map(|it| &it.withheld) {
            let withheld = (address.as_str(), Outcome::Discarded);
            latest.entry(address.to_lowercase()).or_insert(withheld);
        }
        latest.into_values().collect()
    }

    /// Whether a recipient may have an outcome that only the queue's records show.
    pub fn may_be_stopped(&self) -> bool {
        let is_open = |it: &(&str, Outcome)| matches!(it.1, Outcome::Queued | Outcome::Deferred);
        // The acceptance does not list an alias's other targets.
        let has_alias = self
            .events
            .iter()
            .any(|it| !it.original_recipient.is_empty());
        has_alias || self.outcomes().iter().any(is_open)
    }
}

impl Envelope {
    /// The queue id that the client got, for a message whose own id is `queue_id`.
    pub fn first_id(&self, queue_id: &str) -> String {
        if !self.first_queue_id.is_empty() {
            self.first_queue_id.clone()
        } else if self.continues_parent() {
            self.child_of.clone()
        } else {
            queue_id.to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::v1::StoppedRecipient;
    use crate::legacy::REDIRECT_FAILED;
    use crate::store::v1::OutcomeRecord;

    #[test]
    fn a_delivered_event_is_a_delivery_only_with_a_mailbox_or_a_host() {
        for (mailbox, spam, reason, expected) in [
            ("Bills, INBOX", "", "250 2.1.5 keep", Outcome::Inbox),
            ("Spam", "junk; score=9", "250 2.1.5 ok", Outcome::Junk),
            ("Lists", "junk", "250 2.1.5 fileinto x", Outcome::Folder),
            ("", "", "250 2.1.5 redirect a@b", Outcome::Forwarded),
            ("", "", "250 2.1.5 discard; vacation", Outcome::Discarded),
            ("", "", "250 2.0.0 group expanded", Outcome::Forwarded),
            ("", "", REDIRECT_FAILED, Outcome::Bounced),
        ] {
            let event = TrackingEvent {
                kind: TrackingKind::Delivered.into(),
                mailbox: mailbox.to_owned(),
                spam: spam.to_owned(),
                reason: reason.to_owned(),
                ..TrackingEvent::default()
            };
            assert_eq!(Outcome::of(&event), Some(expected), "{reason}");
        }
    }

    #[test]
    fn a_withheld_redirect_is_discarded_unless_another_copy_reaches_its_target() {
        let mut timeline = Timeline::default();
        for (to, withheld) in [("x@far", vec![]), ("bob@a", vec!["X@far", "y@far"])] {
            timeline.events.push(TrackingEvent {
                kind: TrackingKind::Delivered.into(),
                recipients: vec![to.to_owned()],
                record: Some(OutcomeRecord {
                    withheld: withheld.into_iter().map(String::from).collect(),
                    ..FolderRole::Junk.into()
                }),
                ..TrackingEvent::default()
            });
        }
        let expected = [("x@far", Outcome::Junk), ("y@far", Outcome::Discarded)];
        assert_eq!(timeline.outcomes()[1..], expected);
    }

    #[test]
    fn a_stopped_target_replaces_its_alias() {
        let mut timeline = Timeline::default();
        timeline.events.push(TrackingEvent {
            kind: TrackingKind::Accepted.into(),
            recipients: vec!["Info@a".to_owned()],
            ..TrackingEvent::default()
        });
        assert!(timeline.may_be_stopped());
        timeline.stopped.push(StoppedRecipient {
            address: "bob@a".to_owned(),
            original: "info@a".to_owned(),
            cause: OutcomeRecord::from(OutcomeCause::QuarantineExpired)
                .stop_cause()
                .into(),
            reason: String::new(),
        });
        assert_eq!(timeline.outcomes(), [("bob@a", Outcome::Deleted)]);
    }
}
