//! Answers to a REQUEST: by a user's click, or by a room.

use std::collections::BTreeSet;

use postino_calendar::{Component, Period, Property};

use super::Incoming;
use crate::booking::{MAX_DECLINED, takes_place};
use crate::meeting::{Key, Meeting};
use crate::{
    Addresses, Answer, Conflict, Error, Ledger, Message, Method, Replier, attendee, party,
};

/// The bytes that declined dates may add to a meeting. The organiser's copy must take them too.
const MAX_GROWTH: usize = 400 << 10;

impl Incoming {
    /// The address at which the person is invited in `copy`, and their answer to what this REQUEST is about.
    pub fn attendance(
        &self,
        own: &Addresses,
        copy: &Component,
    ) -> Option<(String, Option<Answer>)> {
        let copy = Meeting::new(copy);
        if self.method != Method::Request || own.contains(&copy.organizer()?) {
            return None;
        }
        let item = copy.instance(*self.keys(&copy).first()?).ok()??;
        let attendee = own.attendee(&item)?;
        Some((party::address(attendee)?, Answer::of(attendee)))
    }

    /// Records the person's answer in `copy`, which the message has been applied to. Returns the reply,
    /// unless the server has sent this answer before.
    pub fn answer(
        &self,
        own: &Addresses,
        copy: &mut Component,
        answer: Answer,
        ledger: &mut Ledger,
        now: i64,
    ) -> Result<Vec<Message>, Error> {
        let mut meeting = Meeting::new(copy);
        let was_sent = attendee::server_replies(&meeting, Replier::Named);
        match self.attendance(own, copy) {
            None => return Err(Error::Invalid("the message asks for no answer")),
            Some((_, before)) if was_sent && before == Some(answer) => return Ok(Vec::new()),
            Some(_) => {}
        }
        let keys = self.keys(&meeting);
        for &key in &keys {
            if let Some(mut item) = meeting.instance(key)? {
                own.set_partstat(&mut item, answer.partstat());
                meeting.items.insert(key, item);
            }
        }
        let items = keys.iter().filter_map(|key| meeting.items.get(key));
        let replies = attendee::reply(own, &meeting, items, ledger.next_stamp(now))?;
        attendee::record_status(&mut meeting);
        *copy = meeting.to_calendar();
        Ok(replies)
    }

    /// A room's copy as it is if the room accepts all that the message asks for.
    pub fn claim(&self, room: &Addresses, copy: &Component) -> Component {
        let mut meeting = Meeting::new(copy);
        let keys = self.keys(&meeting);
        for (_, item) in meeting
            .items
            .iter_mut()
            .filter(|(key, _)| keys.contains(key))
        {
            room.set_partstat(item, Answer::Accepted.partstat());
            item.set(Property::new("TRANSP", "OPAQUE"));
        }
        meeting.to_calendar()
    }

    /// A room's decision on a [claim](Self::claim): the copy, unless nothing stays booked, and the reply.
    /// The room declines the dates that are taken, or the series if those are too many or all.
    /// Without `conflicts`, the room declines all that the message asks for.
    pub fn settle(
        &self,
        room: &Addresses,
        claim: &Component,
        conflicts: Option<&[Conflict]>,
        ledger: &mut Ledger,
        now: i64,
    ) -> Result<(Option<Component>, Vec<Message>), Error> {
        let mut meeting = Meeting::new(claim);
        let asked = self.keys(&meeting);
        let mut declined = match conflicts {
            Some(conflicts) => conflicts.iter().map(|it| it.key).collect(),
            None => asked.clone(),
        };
        if !declined.contains(&None) && !detach(room, &mut meeting, &declined, now)? {
            declined.insert(None);
        }
        if declined.contains(&None) {
            declined.extend(meeting.items.keys());
        }
        for (_, item) in meeting
            .items
            .iter_mut()
            .filter(|(key, _)| declined.contains(key))
        {
            room.set_partstat(item, party::DECLINED);
        }
        let items = asked
            .union(&declined)
            .filter_map(|key| meeting.items.get(key));
        // A declined copy is not kept, nor is its ledger. The request's stamp orders the replies then.
        let stamp = ledger.next_stamp(now.max(self.stamp().unwrap_or(now)));
        let replies = attendee::reply(room, &meeting, items, stamp)?;
        let is_booked = meeting.items.values().any(|it| takes_place(room, it));
        Ok((is_booked.then(|| meeting.to_calendar()), replies))
    }

    /// The components of `copy` that the message asks an answer for.
    fn keys(&self, copy: &Meeting) -> BTreeSet<Key> {
        match (self.method, self.calendar.master()) {
            (Method::Request, Some(_)) => copy.items.keys().copied().collect(),
            (Method::Request, None) => self.meeting(copy).items.into_keys().collect(),
            _ => BTreeSet::new(),
        }
    }
}

/// Gives each declined date a component. False, without a change, if the room must decline the series.
fn detach(
    room: &Addresses,
    meeting: &mut Meeting,
    declined: &BTreeSet<Key>,
    now: i64,
) -> Result<bool, Error> {
    let dates = Vec::from_iter(declined.iter().filter(|it| !meeting.items.contains_key(it)));
    let Some(master) = meeting.master().filter(|_| !dates.is_empty()) else {
        return Ok(true);
    };
    if declined.len() > MAX_DECLINED || dates.len() * master.to_string().len() > MAX_GROWTH {
        return Ok(false);
    }
    let mut items = meeting.items.clone();
    for &key in dates {
        let Some(item) = meeting.derive(key)? else {
            return Ok(false);
        };
        items.insert(key, item);
    }
    let calendar = meeting.wrap(items.values());
    let series = meeting.expander.series(&calendar)?;
    let keeps_some = items.keys().zip(calendar.items()).any(|(key, item)| {
        !declined.contains(key)
            && takes_place(room, item)
            && series.overlaps(item, Period::new(now, i64::MAX)) != Ok(false)
    });
    if keeps_some {
        meeting.items = items;
    }
    Ok(keeps_some)
}
