//! The organiser's REQUEST or CANCEL, applied to an attendee's copy.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use postino_calendar::{Component, Property, is_range};

use super::Effect;
use crate::compare::{Side, is_plain};
use crate::ledger::{RECEIVED, REMOVED};
use crate::meeting::{Key, Meeting, is_cancelled};
use crate::message::{is_personal, set_sequence};
use crate::party::{self, DECLINED, NEEDS_ACTION};
use crate::{Addresses, Error, Ledger, Method, Version};

pub(super) fn apply(
    method: Method,
    own: &Addresses,
    mut message: Meeting,
    stored: &Meeting,
    ledger: &mut Ledger,
) -> Result<Effect, Error> {
    let Some((&first, item)) = message.items.first_key_value() else {
        return Ok(Effect::Repeated);
    };
    let is_current = order(stored, ledger, first, item).is_eq();
    let is_whole = first.is_none() && order(stored, ledger, first, item).is_gt();
    if !is_whole {
        // A later series has removed these occurrences, whatever their SEQUENCE.
        let (excluded, series) = (
            stored.excluded(),
            ledger.get(RECEIVED, None).unwrap_or_default(),
        );
        message
            .items
            .retain(|key, item| !excluded.contains(key) || Version::of(item).stamp >= series.stamp);
        message
            .items
            .retain(|key, item| order(stored, ledger, *key, item).is_gt());
    }
    if message.items.is_empty() {
        return Ok(match stored.instance(first)? {
            None => Effect::Cancelled,
            Some(item) if is_cancelled(&item) => Effect::Cancelled,
            Some(_) if is_current => Effect::Repeated,
            Some(_) => Effect::Outdated,
        });
    }
    if !stored.items.is_empty() {
        crate::continuation::record(own, method, (stored, &message), ledger);
    }
    let mut update = Update {
        own,
        stored,
        ledger,
    };
    let copy = match method {
        Method::Cancel if stored.items.is_empty() => return Ok(Effect::Cancelled),
        Method::Cancel => update.cancel(&message)?,
        _ => update.request(message)?,
    };
    Ok(Effect::Changed(copy))
}

/// How a message's component compares to what the copy has.
fn order(stored: &Meeting, ledger: &Ledger, key: Key, item: &Component) -> Ordering {
    let Some(prior) = stored.items.get(&key).or(stored.master()) else {
        return Ordering::Greater;
    };
    let version = Version::of(item);
    let known = ledger
        .inherited(RECEIVED, key)
        .unwrap_or(Version::new(prior.sequence(), i64::MIN));
    // An occurrence has a SEQUENCE of its own, and a meeting that the organiser restores has its old one.
    let is_first = !stored.items.contains_key(&key);
    if (is_first && version.stamp >= known.stamp)
        || (is_cancelled(prior) && version.stamp > known.stamp)
    {
        return Ordering::Greater;
    }
    match version.cmp(&known) {
        Ordering::Equal if is_cancelled(item) && !is_cancelled(prior) => Ordering::Greater,
        order => order,
    }
}

struct Update<'a> {
    own: &'a Addresses,
    stored: &'a Meeting,
    ledger: &'a mut Ledger,
}

impl Update<'_> {
    fn request(&mut self, mut copy: Meeting) -> Result<Component, Error> {
        copy.adopt_zones(self.stored);
        let masters = self.stored.master().zip(copy.master());
        let is_moved =
            masters.is_some_and(|(old, new)| Side(self.stored, old).is_moved_in(Side(&copy, new)));
        self.keep_removed(&mut copy, is_moved);
        let (mut kept, mut void) = (Vec::new(), BTreeSet::new());
        for (&key, item) in &self.stored.items {
            if self.survives(&copy, key, is_moved)? {
                copy.items.remove(&key);
                kept.push((key, item.clone()));
            } else if !copy.items.contains_key(&key) && is_plain(self.stored, key)? {
                // It holds the attendee's answer or alarm for one occurrence.
                let derived = copy.derive(key)?;
                copy.items.extend(derived.map(|it| (key, it)));
                // The organiser has only the series, which asks again.
                void.extend(is_moved.then_some(key));
            }
        }
        for (key, mut item) in std::mem::take(&mut copy.items) {
            self.ledger.set(RECEIVED, key, Version::of(&item));
            self.personalize(&copy, key, &mut item)?;
            if void.contains(&key) {
                self.own.set_partstat(&mut item, NEEDS_ACTION);
            }
            copy.items.insert(key, item);
        }
        copy.items.extend(kept);
        self.ledger.retain(&copy.items);
        Ok(copy.to_calendar())
    }

    /// The occurrences that the attendee has deleted stay deleted or declined, until they are moved.
    fn keep_removed(&mut self, message: &mut Meeting, is_moved: bool) {
        let (before, after) = (self.stored.excluded(), message.excluded());
        for (key, version) in self.ledger.take(REMOVED) {
            let Some(instant) = key.filter(|_| !is_moved && before.contains(&key)) else {
                continue;
            };
            self.ledger.set(REMOVED, key, version);
            let start = message
                .items
                .get(&key)
                .and_then(|it| Side(message, it).span().0);
            let date = message.time_of(instant).to_property("EXDATE");
            if let Some(item) = message.items.get_mut(&key) {
                if start == key {
                    self.own.set_partstat(item, DECLINED);
                }
            } else if let Some(series) = message
                .items
                .get_mut(&None)
                .filter(|_| !after.contains(&key))
            {
                series.push(date);
            }
        }
    }

    /// Whether the organiser brings back something that they had cancelled.
    fn is_restored(&self, before: Side<'_>, after: Side<'_>) -> bool {
        let dates: BTreeSet<_> = &before.dates("EXDATE") - &after.dates("EXDATE");
        dates
            .into_iter()
            .any(|it| self.ledger.get(REMOVED, Some(it)).is_none())
            || (is_cancelled(before.1) && !is_cancelled(after.1))
    }

    /// Whether a stored component stays as it is.
    fn survives(&self, message: &Meeting, key: Key, is_moved: bool) -> Result<bool, Error> {
        let is_sent = message.items.contains_key(&key);
        let Some(series) = message.master() else {
            return Ok(!is_sent);
        };
        if self.has_overtaken(key, series) {
            return Ok(true);
        }
        // These two send a series without its exceptions, which stay until the series is moved.
        let product = message.shell.value("PRODID").unwrap_or_default();
        Ok(!is_sent
            && (product.contains("Microsoft") || product.contains("Google"))
            && message.derive(key)?.is_some()
            && !is_moved
            && !is_plain(self.stored, key)?)
    }

    /// Whether the stored occurrence is from a later message than this series.
    fn has_overtaken(&self, key: Key, series: &Component) -> bool {
        let known = key.and_then(|_| self.ledger.get(RECEIVED, key));
        known.is_some_and(|it| it.stamp > Version::of(series).stamp)
    }

    /// Carries the attendee's answer, alarms and settings over to the organiser's new component.
    fn personalize(&self, message: &Meeting, key: Key, item: &mut Component) -> Result<(), Error> {
        if self.own.attendee(item).is_none() {
            // The invitation came through a group, or was forwarded.
            item.push(Property::new(
                "ATTENDEE",
                format!("mailto:{}", self.own.main()),
            ));
        }
        let prior = self.stored.instance(key)?;
        let answer = match &prior {
            // The organiser cannot accept for the attendee.
            None => self.own.have_declined(item).then(|| DECLINED.to_owned()),
            Some(prior) => {
                let (before, after) = (Side(self.stored, prior), Side(message, item));
                let is_asked = self.own.partstat(item).is_some_and(|it| it == NEEDS_ACTION);
                let is_void =
                    before.is_moved_in(after) || (is_asked && self.is_restored(before, after));
                self.own.partstat(prior).filter(|_| !is_void)
            }
        };
        self.own
            .set_partstat(item, answer.as_deref().unwrap_or(NEEDS_ACTION));
        let Some(prior) = prior else {
            return Ok(());
        };
        item.components.extend(prior.children("VALARM").cloned());
        item.properties.extend(
            prior
                .properties
                .iter()
                .filter(|it| is_personal(it))
                .cloned(),
        );
        let transparency = prior.property("TRANSP").filter(|_| answer.is_some());
        let class = prior
            .property("CLASS")
            .filter(|_| !prior.has_value("CLASS", "PUBLIC"));
        for setting in transparency.into_iter().chain(class) {
            item.set(setting.clone());
        }
        if let (Some(before), Some(after)) =
            (prior.property("ORGANIZER"), item.property_mut("ORGANIZER"))
            && !party::is_served(before)
        {
            after.clone_from(before);
        }
        Ok(())
    }

    /// Cancelled components stay, so that the attendee sees what became of them.
    fn cancel(&mut self, message: &Meeting) -> Result<Component, Error> {
        let mut copy = Meeting::new(&self.stored.to_calendar());
        copy.adopt_zones(message);

        let mut notices: Vec<_> = message.items.iter().collect();
        let rest = message
            .items
            .iter()
            .find(|(key, it)| key.is_none() || is_range(it));
        if let Some((from, notice)) = rest {
            let keys = self
                .stored
                .items
                .keys()
                .filter(|key| *key > from && !self.has_overtaken(**key, notice));
            notices.extend(keys.map(|key| (key, notice)));
        }
        for (&key, notice) in notices {
            // It is kept also for what the copy lacks, since the invitation may still arrive.
            let unknown = || notice.time("DTSTART").map(|_| notice.clone());
            let Some(mut item) = self.stored.instance(key)?.or_else(unknown) else {
                continue;
            };
            item.set(Property::new("STATUS", "CANCELLED"));
            set_sequence(&mut item, notice.sequence());
            self.ledger.set(RECEIVED, key, Version::of(notice));
            copy.items.insert(key, item);
        }
        let mut calendar = copy.to_calendar();
        if let (Some((Some(from), notice)), Some(_)) = (rest, copy.master()) {
            postino_calendar::truncate(&mut calendar, &copy.time_of(*from))?;
            self.ledger.set(RECEIVED, None, Version::of(notice));
        }
        Ok(calendar)
    }
}
