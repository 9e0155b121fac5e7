//! Who is told what. An attendee learns only of the occurrences that they are invited to
//! (RFC 6638 section 3.2.6).

use std::collections::{BTreeMap, BTreeSet};

use postino_calendar::Component;

use super::guests;
use crate::meeting::{Key, Meeting, is_cancelled};
use crate::{Addresses, Error, MAX_ATTENDEES, party};

/// Attendees who get the same messages.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Audience {
    /// The components that name them.
    before: BTreeSet<Key>,
    after: BTreeSet<Key>,
    forced: bool,
    /// Their addresses need SMTPUTF8, which the servers of the others may lack.
    international: bool,
}

/// Each audience with its addresses, sorted.
pub(super) fn all(
    own: &Addresses,
    old: &Meeting,
    new: &Meeting,
    forced: &BTreeSet<String>,
) -> Result<BTreeMap<Audience, Vec<String>>, Error> {
    let (mut before, mut after) = (invitations(own, old), invitations(own, new));
    if after.len() > MAX_ATTENDEES {
        return Err(Error::TooManyAttendees);
    }
    let addresses: BTreeSet<_> = before.keys().chain(after.keys()).cloned().collect();
    let mut audiences = BTreeMap::<_, Vec<_>>::new();
    for address in addresses {
        let audience = Audience {
            before: before.remove(&address).unwrap_or_default(),
            after: after.remove(&address).unwrap_or_default(),
            forced: forced.contains(&address),
            international: !address.is_ascii(),
        };
        audiences.entry(audience).or_default().push(address);
    }
    Ok(audiences)
}

fn invitations(own: &Addresses, meeting: &Meeting) -> BTreeMap<String, BTreeSet<Key>> {
    let mut all = BTreeMap::<_, BTreeSet<_>>::new();
    if !meeting.master().is_some_and(is_cancelled) {
        for (key, item) in &meeting.items {
            for guest in guests(own, item) {
                all.entry(guest).or_default().insert(*key);
            }
        }
    }
    all
}

impl Audience {
    pub(super) fn was_invited(&self) -> bool {
        !self.before.is_empty()
    }

    /// The components of their CANCEL and of their REQUEST.
    pub(super) fn news(
        &self,
        old: &Meeting,
        new: &Meeting,
        updated: &BTreeSet<Key>,
    ) -> Result<(Vec<Component>, Vec<Component>), Error> {
        let changed = &self.after & updated;
        let (lost, sent) = match (self.before.contains(&None), self.after.contains(&None)) {
            (true, false) => (BTreeSet::from([None]), self.after.clone()),
            (false, true) => (BTreeSet::new(), self.after.clone()),
            (false, false) if self.forced => (&self.before - &self.after, self.after.clone()),
            (false, false) => (
                &self.before - &self.after,
                &changed | &(&self.after - &self.before),
            ),
            (true, true) => {
                let before = &old.excluded() | &withheld(old, &self.before);
                let after = &new.excluded() | &withheld(new, &self.after);
                match self.forced || changed.contains(&None) || !before.is_subset(&after) {
                    true => (BTreeSet::new(), self.after.clone()),
                    false => (&after - &before, changed),
                }
            }
        };
        let mut requested = instances(new, &sent)?;
        if let Some(series) = requested.first_mut().filter(|_| sent.contains(&None)) {
            let dates = withheld(new, &self.after).into_iter().flatten();
            series
                .properties
                .extend(dates.map(|it| new.time_of(it).to_property("EXDATE")));
        }
        // Outlook sends no reply without RSVP.
        for attendee in requested.iter_mut().flat_map(|it| it.all_mut("ATTENDEE")) {
            if attendee.parameter("RSVP").is_none()
                && party::partstat(attendee) == party::NEEDS_ACTION
            {
                party::set_partstat(attendee, party::NEEDS_ACTION);
            }
        }
        Ok((instances(old, &lost)?, requested))
    }
}

fn withheld(meeting: &Meeting, invited: &BTreeSet<Key>) -> BTreeSet<Key> {
    meeting
        .items
        .keys()
        .filter(|it| !invited.contains(it))
        .copied()
        .collect()
}

fn instances(meeting: &Meeting, keys: &BTreeSet<Key>) -> Result<Vec<Component>, Error> {
    keys.iter()
        .filter_map(|key| meeting.instance(*key).transpose())
        .collect()
}
