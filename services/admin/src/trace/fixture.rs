//! Timelines for tests.

use postino_proto::admin::v1::Timeline;
use postino_proto::mail::v1::{Delay, DelayStep};
use postino_proto::store::v1::{FolderRole, OutcomeRecord, TrackingEvent, TrackingKind};

pub(super) const GROUP: &str = "all@a.test";

/// A page of the members m0@a.test, m1@a.test and so on. The last two are deferred, and the others delivered.
pub(super) fn members(count: usize) -> Timeline {
    let addresses = Vec::from_iter((0..count).map(|number| format!("m{number}@a.test")));
    let event = |kind: TrackingKind, recipients: &[String]| TrackingEvent {
        kind: kind.into(),
        queue_id: "PAGE".to_owned(),
        recipients: recipients.to_vec(),
        ..TrackingEvent::default()
    };
    let mut delay = Delay::since(0);
    delay.extend(DelayStep::Store, "", 4);
    delay.extend(DelayStep::Hold, "operator", 2004);
    let accepted = addresses.chunks(100);
    let mut events = Vec::from_iter(accepted.map(|to| event(TrackingKind::Accepted, to)));
    for (number, to) in addresses.chunks(1).enumerate() {
        let (kind, reply) = match number + 2 < count {
            true => (TrackingKind::Delivered, "250 2.1.5 ok"),
            false => (TrackingKind::Deferred, "452 4.2.2 full"),
        };
        events.push(TrackingEvent {
            original_recipient: GROUP.to_owned(),
            reason: reply.to_owned(),
            record: Some(OutcomeRecord {
                delay: Some(delay.clone()),
                ..FolderRole::Inbox.into()
            }),
            ..event(kind, to)
        });
    }
    Timeline {
        events,
        ..Timeline::default()
    }
}
