//! The properties that are a user's preferences: those of a home, of the inbox, and of a shared calendar.

use postino_dav::Refusal;
use postino_dav::xml::{APPLE, CALDAV, CALENDARSERVER, DAV, Element, Name};
use postino_groupware::{
    Error, Home, Preferences, SubscriptionChange, default_alarm, takes_events,
};
use postino_proto::collections::INBOX;
use postino_proto::store::v1::ListCollectionsResponse;

use super::patch::{Patch, Stage, change, color};
use crate::failure::{Failure, Result};
use crate::folder::Folder;
use crate::resource::{Path, Resource};

/// What Apple's clients store on a home.
const OF_HOME: [Name<'static>; 5] = [
    (CALDAV, "default-alarm-vevent-datetime"),
    (CALDAV, "default-alarm-vevent-date"),
    (CALDAV, "default-alarm-vtodo-datetime"),
    (CALDAV, "default-alarm-vtodo-date"),
    (CALENDARSERVER, "me-card"),
];

fn is_of_home(name: Name<'_>) -> bool {
    OF_HOME.iter().any(|it| it.0 == name.0 && it.1 == name.1)
}

pub(super) fn of_home(listing: &ListCollectionsResponse, property: &Element) -> Option<Element> {
    let name = Some(property.name()).filter(|it| is_of_home(*it))?;
    let stored = Preferences::of(listing).0.dead;
    let found = stored.iter().find(|it| (&*it.namespace, &*it.name) == name);
    match found {
        Some(found) => Element::parse(found.xml.as_bytes()).ok(),
        None if name.1 == "default-alarm-vevent-datetime" => {
            let initial = default_alarm::text(default_alarm::INITIAL);
            Some(property.emptied().with_text(initial))
        }
        None => None,
    }
}

/// Patches the user's own home or inbox. Returns the propstats; `None` if the inbox has changed meanwhile.
pub(crate) async fn patch_preferences(
    resource: &Resource,
    home: &Home,
    patch: &Patch<'_>,
) -> Result<Option<Vec<Element>>> {
    let listing = home.collections().await?;
    let old = Preferences::of(&listing);
    let (mut new, is_inbox) = (old.clone(), matches!(resource, Resource::Folder(_)));
    let outcome = patch.each(&mut |name, value| match name {
        (CALDAV, "schedule-default-calendar-URL") if is_inbox => {
            let chosen = value.map(|it| calendar_at(it, home, &listing));
            new.set_default_calendar(chosen.transpose()?);
            Ok(())
        }
        _ if is_inbox || is_of_home(name) => change(&mut new.0, name, value, Stage::Update),
        _ => Err(Refusal::new(403, "A home does not store this property.")),
    });
    if let Err(propstats) = outcome {
        return Ok(Some(propstats));
    }
    if new.0 == old.0 {
        return Ok(Some(patch.accepted()));
    }
    let inbox = listing.collections.iter().find(|it| it.id == INBOX);
    let version = inbox.map(|it| it.version);
    match home.update_collection(INBOX, new.0, version).await {
        Err(Error::Precondition) => Ok(None),
        result => propstats(patch, result.map(drop)).map(Some),
    }
}

/// The name of the user's calendar at the property's URL (RFC 6638 section 9.2).
fn calendar_at(
    property: &Element,
    home: &Home,
    listing: &ListCollectionsResponse,
) -> std::result::Result<String, Refusal> {
    let url = property.child((DAV, "href")).map_or("", Element::text);
    if let Some(Path::Collection(path, name)) = Path::parse(url.trim())
        && path.has_calendars()
        && path.address.eq_ignore_ascii_case(home.address())
        && listing
            .collections
            .iter()
            .any(|it| it.name == name && takes_events(it))
    {
        return Ok(name);
    }
    Err(Refusal::failed(
        (CALDAV, "valid-schedule-default-calendar-URL"),
        "The URL must name one of your own calendars for events.",
    ))
}

/// Sets the user's own colour and order of a shared calendar. Returns the propstats.
pub(crate) async fn patch_subscription(folder: &Folder, patch: &Patch<'_>) -> Result<Vec<Element>> {
    let mut update = SubscriptionChange::default();
    let outcome = patch.each(&mut |name, value| {
        let text = value.map(|it| it.text().trim());
        let invalid = || Refusal::new(409, "The value is not valid.");
        match (name, text) {
            ((APPLE, "calendar-color"), None) => update.color = Some(String::new()),
            ((APPLE, "calendar-color"), Some(text)) => {
                update.color = Some(color(text).ok_or_else(invalid)?.to_owned());
            }
            ((APPLE, "calendar-order"), None) => update.order = Some(None),
            ((APPLE, "calendar-order"), Some(text)) => {
                update.order = Some(Some(text.parse().map_err(|_| invalid())?));
            }
            _ => {
                return Err(Refusal::new(
                    403,
                    "You can change only the colour and order of a shared calendar.",
                ));
            }
        }
        Ok(())
    });
    if let Err(propstats) = outcome {
        return Ok(propstats);
    }
    let id = folder.collection.id;
    propstats(patch, folder.home.change_subscription(id, &update).await)
}

fn propstats(patch: &Patch<'_>, outcome: std::result::Result<(), Error>) -> Result<Vec<Element>> {
    match outcome {
        Ok(()) => Ok(patch.accepted()),
        Err(error @ Error::Store(_)) => Err(error.into()),
        Err(error) => Ok(patch.refused(&Failure::from(error).0)),
    }
}
