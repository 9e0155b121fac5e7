//! A routed message takes a place in its lane's line before it goes to the site's owner.

use postino_clock::now_ms;
use postino_proto::store::v1::Letter;
use postino_types::{Domain, EnhancedStatus, Reply};

use super::admission::Lane;
use super::{Parcel, Remote};
use crate::group::GroupEnd;
use crate::lines::{Arrival, Deadlines, ENTRIES_PER_WAITING, Place, Turn, Verdict};
use crate::record::history;
use crate::schedule::millis;

/// How a delivery to remote recipients ended.
pub(crate) enum Delivery {
    Ended(GroupEnd),
    /// The recipients wait in a line. The reply is the reason for a delay notice.
    Parked(Reply),
}

impl Remote {
    /// The place of a parcel in its lane, or the end of its delivery.
    pub(super) fn gate(
        &self,
        parcel: &Parcel,
        letter: &Letter,
        domain: &Domain,
        lane: &Lane<'_>,
        turn: Turn,
    ) -> Result<Place, Box<Delivery>> {
        let arrival = Arrival {
            id: parcel.id,
            recipient: parcel.recipients.first().map_or(0, |(index, _)| *index),
            flow: parcel.flow,
            lane: &lane.name,
            is_limited: lane.is_limited(),
            interval_ms: lane.interval().map(millis),
            route_key: letter.route_key(),
            deadlines: self.deadlines(parcel, letter),
        };
        let reply = |text: String| Reply::new(451, EnhancedStatus::temporary(4, 5), text);
        // The schedule decides whether a temporary failure defers or bounces.
        let failed = |text| Delivery::Ended(GroupEnd::results(parcel.all(&reply(text), "")));
        let end = match self.lines.enter(&arrival, turn, now_ms()) {
            Verdict::Placed(place) => return Ok(place),
            Verdict::Parked => Delivery::Parked(reply(format!("waiting for its turn at {domain}"))),
            Verdict::Expired => failed(format!("the message did not get its turn at {domain}")),
            Verdict::Full => failed(format!(
                "too many messages wait in the queue \
                 (the limit is {ENTRIES_PER_WAITING} times queue.waiting_messages)"
            )),
            Verdict::Closed => Delivery::Ended(GroupEnd::postponed(self.soon())),
        };
        Err(Box::new(end))
    }

    /// The first delay notice and the last expiry among the recipients.
    fn deadlines(&self, parcel: &Parcel, letter: &Letter) -> Deadlines {
        let mut all = Deadlines {
            notice_ms: u64::MAX,
            expiry_ms: 0,
        };
        for (index, _) in &parcel.recipients {
            let history = history(letter, *index);
            let own = Deadlines::new(&self.schedule, history.accepted_ms);
            all.expiry_ms = all.expiry_ms.max(own.expiry_ms);
            if !history.delay_notified {
                all.notice_ms = all.notice_ms.min(own.notice_ms);
            }
        }
        all
    }
}
