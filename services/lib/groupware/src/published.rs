//! Events in an email that ask for no answer, such as tickets, with their updates and cancellations.

use std::collections::HashMap;

use bytes::Bytes;
use postino_calendar::{Component, Property};
use postino_itip::default_alarm::Defaults;
use postino_itip::{Addresses, Fit, Plain};
use postino_proto::collections::{MAX_CHANGES, MAX_KEYS};
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{Collection, CollectionKind, CollectionObject, PutObject};

use crate::content::{Content, check_component, uid_of};
use crate::destination::{Pages, changes, commit};
use crate::outgoing::Outgoing;
use crate::{Error, Home, Standing, compute, conflicts, now, object_name};

/// A commit takes further events until it has this many bytes.
const BATCH_SIZE: usize = 512 << 10;

/// What a click does with one event.
pub(crate) struct Offer {
    pub(crate) standing: Standing,
    /// The user's version of the event.
    pub(crate) stored: Option<CollectionObject>,
    /// The object to store, with its ledger.
    pub(crate) change: Option<(Content, Outgoing)>,
    /// As the message has it.
    pub(crate) event: Option<Component>,
}

impl Offer {
    fn of(standing: Standing) -> Self {
        Self {
            standing,
            stored: None,
            change: None,
            event: None,
        }
    }

    /// Gives a new event the default reminders. One at the size limit stays as it is.
    fn remind(&mut self, defaults: &Defaults) {
        if let (None, Some((content, _))) = (&self.stored, &mut self.change)
            && let Some(changed) = content
                .calendar
                .as_ref()
                .and_then(|it| defaults.for_plain(it, now()))
            && let Ok(changed) = Content::of(changed)
        {
            *content = changed;
        }
    }

    /// The state of a whole message: the first of its events that has something to tell.
    pub(crate) fn summary(offers: &[Self]) -> Standing {
        let rank = |it: &&Standing| match it {
            Standing::New => 0,
            Standing::Refused(_) => 1,
            Standing::Outdated => 2,
            Standing::Applied | Standing::Cancelled => 3,
        };
        let first = offers.iter().map(|it| &it.standing).min_by_key(rank);
        first
            .cloned()
            .unwrap_or_else(|| Standing::Refused("the file has no event".into()))
    }
}

/// An event of the message.
struct Event {
    calendar: Component,
    digest: i64,
    /// Its own UID, and those that it gets if unrelated events have that.
    uids: [String; 3],
}

impl Home {
    /// Compares each event of a calendar part with the user's calendars. Changes nothing.
    pub(crate) async fn offers(&self, data: &Bytes, author: &str) -> Result<Vec<Offer>, Error> {
        let (data, author) = (data.clone(), author.to_lowercase());
        let from = author.clone();
        let (cancels, events) = compute(move || read(&data, &from)).await?;
        let uids: Vec<_> = events
            .iter()
            .flatten()
            .flat_map(|it| it.uids.clone())
            .collect();
        let mut known = HashMap::new();
        for uids in uids.chunks(MAX_KEYS) {
            let found = Pages::with_uids(&self.access, 0, uids.to_vec())
                .all()
                .await?;
            for object in found {
                self.check_privacy(Some(&object))?;
                known.entry(uid_of(&object).to_owned()).or_insert(object);
            }
        }
        let own = self.owner().await?.own();
        compute(move || {
            let offers = events.into_iter().map(|event| {
                event
                    .and_then(|it| offer(it, cancels, (&own, &author), &known))
                    .unwrap_or_else(|error| Offer::of(Standing::Refused(error.to_string())))
            });
            Ok(offers.collect())
        })
        .await
    }

    /// Stores the new events `into` a calendar, and the changed ones where they are. Sends nothing.
    pub(crate) async fn take_offers(
        &self,
        data: &Bytes,
        author: &str,
        into: &Collection,
    ) -> Result<(), Error> {
        let (mut offers, owner) = (self.offers(data, author).await?, self.owner().await?);
        match Offer::summary(&offers) {
            Standing::Refused(reason) => return Err(Error::Invalid(reason)),
            Standing::Outdated => return Err(Error::Invalid("the message is out of date".into())),
            _ => {}
        }
        if !owner.room {
            let defaults = self.default_alarms(into.id).await?;
            offers = compute(move || {
                offers.iter_mut().for_each(|it| it.remind(&defaults));
                Ok(offers)
            })
            .await?;
        }
        let (mut batch, mut size) = (Vec::new(), 0);
        for Offer { stored, change, .. } in offers {
            let Some((content, outgoing)) = change else {
                continue;
            };
            if stored.is_none() {
                check_component(into, &content.summary.component)?;
            }
            let mut if_version = None;
            if let Some(booking) = content.calendar.as_ref().filter(|_| owner.room) {
                let (whole, room) = (self.whole(), owner.own());
                if_version =
                    Some(conflicts::check_room(&whole, &room, booking, stored.as_ref()).await?);
            }
            let name = object_name(&content.summary.uid, CollectionKind::Calendar);
            let mut put = content.put(stored.as_ref(), (into.id, &name));
            put.scheduling = Some(outgoing.into_state());
            size += put.data.len();
            batch.push(put);
            if owner.room || size >= BATCH_SIZE || batch.len() == MAX_CHANGES {
                self.store_offers(std::mem::take(&mut batch), if_version)
                    .await?;
                size = 0;
            }
        }
        self.store_offers(batch, None).await
    }

    async fn store_offers(
        &self,
        puts: Vec<PutObject>,
        if_version: Option<u64>,
    ) -> Result<(), Error> {
        if puts.is_empty() {
            return Ok(());
        }
        let mut request = changes(puts.into_iter().map(Change::Put));
        request.if_version = if_version;
        match commit(&self.access, request).await {
            Err(Error::UidConflict(_)) => Err(Error::Contended),
            result => result.map(drop),
        }
    }
}

/// The readable events of a calendar part that asks for no answer, as a click would add them.
pub fn plain_events(data: &[u8]) -> Result<Vec<Component>, Error> {
    let events = read(data, "")?.1.into_iter().flatten();
    Ok(events.map(|it| it.calendar).collect())
}

/// Whether the part cancels, and its events.
fn read(data: &[u8], author: &str) -> Result<(bool, Vec<Result<Event, Error>>), Error> {
    let mut calendar = Component::parse(data)?;
    let cancels = calendar.has_value("METHOD", "CANCEL");
    // An outward and a return flight can share a UID. Their places tell them apart, also after a rebooking.
    let mut seen = HashMap::<_, Vec<_>>::new();
    for item in calendar
        .items_mut()
        .filter(|it| it.property("RECURRENCE-ID").is_none())
    {
        let Some(uid) = item.text("UID").filter(|it| !it.trim().is_empty()) else {
            continue;
        };
        let others = seen.entry((uid.clone(), item.sequence())).or_default();
        let mark = (item.text("DTSTART"), item.text("SUMMARY"));
        if others.first() != Some(&mark) {
            others.push(mark);
            if others.len() > 1 {
                item.set(Property::from_text(
                    "UID",
                    &format!("{uid}-{}", others.len()),
                ));
            }
        }
    }
    let objects = postino_calendar::split(calendar.to_string().as_bytes())?.objects;
    let events = objects
        .into_iter()
        .map(|(_, event)| -> Result<Event, Error> {
            let calendar = event?;
            let calendar = postino_calendar::with_whole_days(&calendar).unwrap_or(calendar);
            let first = |name: &str| {
                calendar
                    .items()
                    .find_map(|it| it.text(name))
                    .unwrap_or_default()
            };
            let hash = |text: String| blake3::hash(text.as_bytes());
            let derived = |text: String| format!("{:.32}", hash(text).to_hex().as_str());
            let (uid, start, title) = (first("UID"), first("DTSTART"), first("SUMMARY"));
            let uids = [
                uid.clone(),
                derived(format!("{uid}\n{author}")),
                derived(format!("{uid}\n{author}\n{start}\n{title}")),
            ];
            let items: Vec<_> = calendar.items().map(ToString::to_string).collect();
            let digest = hash(format!("{cancels}{}", items.concat()));
            let digest = digest
                .as_bytes()
                .first_chunk()
                .map_or(0, |it| i64::from_be_bytes(*it));
            Ok(Event {
                calendar,
                digest,
                uids,
            })
        });
    Ok((cancels, events.collect()))
}

fn offer(
    event: Event,
    cancels: bool,
    (own, author): (&Addresses, &str),
    known: &HashMap<String, CollectionObject>,
) -> Result<Offer, Error> {
    let plain = Plain {
        calendar: &event.calendar,
        cancels,
        digest: event.digest,
        own,
        author,
        now: now(),
    };
    let mut related = Vec::new();
    // A derived UID is this author's, so it comes first among equal fits.
    for object in event.uids.iter().rev().filter_map(|it| known.get(it)) {
        let (copy, state) = (
            Component::parse(&object.data)?,
            Outgoing::after(Some(object)),
        );
        match plain.fit(&copy, &state.ledger)? {
            Fit::Unrelated => {}
            fit => related.push((fit, object, copy, state)),
        }
    }
    let closest = related.into_iter().min_by_key(|it| it.0);
    let refused = |why: &str| Standing::Refused(why.to_owned());
    let free = event.uids.iter().find(|it| !known.contains_key(*it));
    let mut result = Offer::of(match closest.as_ref().map(|it| it.0) {
        Some(Fit::Same) => Standing::Applied,
        Some(Fit::Outdated) => Standing::Outdated,
        Some(Fit::Meeting) => {
            refused("the calendar has this event as a meeting, which only its organiser can change")
        }
        None if cancels => refused("the calendar has no such event"),
        None if free.is_none() => refused("other events in the calendar have this UID"),
        _ => Standing::New,
    });
    let (stored, copy, mut state) = match closest {
        Some((_, object, copy, state)) => (Some(object), Some(copy), state),
        None => (None, None, Outgoing::default()),
    };
    if result.standing == Standing::New {
        let mut calendar = plain.apply(copy.as_ref(), &mut state.ledger)?;
        let uid = stored
            .map(uid_of)
            .or(free.map(String::as_str))
            .unwrap_or_default();
        for item in calendar
            .items_mut()
            .filter(|it| it.text("UID").as_deref() != Some(uid))
        {
            item.set(Property::from_text("UID", uid));
        }
        result.change = Some((Content::of(calendar)?, state));
    }
    result.stored = stored.cloned();
    result.event = (!cancels).then_some(event.calendar);
    Ok(result)
}
