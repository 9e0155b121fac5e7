//! The properties of calendars, address books and the inbox.

use postino_dav::COLLATIONS;
use postino_dav::multistatus::href;
use postino_dav::xml::{APPLE, CALDAV, CALENDARSERVER, CARDDAV, DAV, Element};
use postino_groupware::Preferences;
use postino_proto::collections::{DEFAULT_NAME, INBOX};

use super::elements;
use crate::folder::{Folder, View};
use crate::resource::HomePath;
use crate::response::quoted;

pub(super) const COMPONENTS: [&str; 3] = ["VEVENT", "VTODO", "VJOURNAL"];

/// What clients have set, for `allprop`.
pub(super) fn stored_names(folder: &Folder) -> Vec<Element> {
    let mut names = elements(APPLE, &["calendar-color", "calendar-order"]);
    let dead = folder.properties().dead.iter();
    let dead = dead.filter(|it| !Preferences::is_internal(it));
    let dead = dead.filter_map(|it| Element::named((&it.namespace, &it.name)).ok());
    let dead: Vec<_> = dead.filter(|it| !names.contains(it)).collect();
    names.extend(dead);
    names
}

pub(super) fn fill(folder: &Folder, property: Element) -> Option<Element> {
    live(folder, property.emptied()).or_else(|| {
        let mut all = folder.properties().dead.iter();
        let dead = all.find(|it| (&*it.namespace, &*it.name) == property.name())?;
        Element::parse(dead.xml.as_bytes()).ok()
    })
}

fn live(folder: &Folder, property: Element) -> Option<Element> {
    let (stored, namespace) = (folder.properties(), folder.namespace());
    let set = |text: &String| (!text.is_empty()).then(|| text.clone());
    let text = match property.name() {
        (DAV, "displayname") => folder.display_name(),
        (DAV, "getetag") => quoted(folder.token()),
        (DAV, "sync-token") if folder.view != View::Directory => folder.token().to_string(),
        (CALENDARSERVER, "getctag") => folder.token().to_string(),
        (APPLE, "calendar-color") => set(&stored.color)?,
        (APPLE, "calendar-order") => stored.order?.to_string(),
        (other, _) if other != namespace => return None,
        (CALDAV, "calendar-description") | (CARDDAV, "addressbook-description") => {
            set(&stored.description)?
        }
        (_, "max-resource-size") => folder.max_object_size.to_string(),
        (CALDAV, "calendar-timezone") => set(&stored.time_zone)?,
        (CALDAV, "max-attendees-per-instance") => postino_groupware::MAX_ATTENDEES.to_string(),
        _ => {
            let children = children(folder, &property)?;
            return Some(property.with_all(children));
        }
    };
    Some(property.with_text(text))
}

fn children(folder: &Folder, property: &Element) -> Option<Vec<Element>> {
    let stored = folder.properties();
    let element = |local| Element::new((folder.namespace(), local));
    let data = |local, kind, version| {
        element(local)
            .with_attribute("content-type", kind)
            .with_attribute("version", version)
    };
    Some(match property.name() {
        (_, "supported-collation-set") => COLLATIONS
            .map(|it| element("supported-collation").with_text(it))
            .into(),
        (CARDDAV, "supported-address-data") => ["3.0", "4.0"]
            .map(|it| data("address-data-type", "text/vcard", it))
            .into(),
        (CALDAV, "supported-calendar-data") => vec![data("calendar-data", "text/calendar", "2.0")],
        (CALDAV, "supported-calendar-component-set") => {
            let takes = |name: &&str| {
                stored.components.is_empty() || stored.components.iter().any(|it| it == name)
            };
            let taken = COMPONENTS.into_iter().filter(takes);
            taken
                .map(|it| element("comp").with_attribute("name", it))
                .collect()
        }
        (CALDAV, "schedule-calendar-transp") => {
            // Another's calendar does not make this user busy.
            let is_transparent = stored.transparent || folder.view == View::Mounted;
            vec![element(if is_transparent {
                "transparent"
            } else {
                "opaque"
            })]
        }
        (CALDAV, "schedule-default-calendar-URL") if folder.collection.id == INBOX => {
            let name = folder.default_calendar.as_deref().unwrap_or(DEFAULT_NAME);
            vec![href(
                HomePath::calendars(folder.home.address()).href_of(name),
            )]
        }
        _ => return None,
    })
}
