//! Finds an account's own calendars or address books (RFC 6764 section 6).

use http::StatusCode;
use postino_dav::xml::{APPLE, CALDAV, CALENDARSERVER, CARDDAV, DAV, Name};
use postino_proto::store::v1::CollectionProperties;

use super::resource::Resource;
use super::session::{DavError, Depth, Session};
use super::url::Url;
use crate::collections::kind::{Kind, color};

pub(super) const TYPE: Name<'static> = (DAV, "resourcetype");
const PRINCIPAL: Name<'static> = (DAV, "current-user-principal");
const OWNER: Name<'static> = (DAV, "owner");
const NAME: Name<'static> = (DAV, "displayname");
const COLOR: Name<'static> = (APPLE, "calendar-color");
const ORDER: Name<'static> = (APPLE, "calendar-order");
const ZONE: Name<'static> = (CALDAV, "calendar-timezone");
const COMPONENTS: Name<'static> = (CALDAV, "supported-calendar-component-set");
const TRANSPARENCY: Name<'static> = (CALDAV, "schedule-calendar-transp");
/// List the users that a collection is shared with: Apple's extension, and that of ownCloud and Nextcloud.
const INVITE: Name<'static> = (CALENDARSERVER, "invite");
const OWNCLOUD_INVITE: Name<'static> = ("http://owncloud.org/ns", "invite");
/// The names of the collections that Nextcloud makes of other data start with these.
const GENERATED: [&str; 3] = [
    "contact_birthdays",
    "z-server-generated--",
    "z-app-generated--",
];

/// The names that differ between CalDAV and CardDAV.
pub(super) struct Protocol {
    well_known: &'static str,
    home: Name<'static>,
    collection: Name<'static>,
    description: Name<'static>,
    pub(super) multiget: Name<'static>,
    pub(super) data: Name<'static>,
}

impl Protocol {
    pub(super) fn of(kind: Kind) -> Self {
        match kind {
            Kind::Calendar => Self {
                well_known: "/.well-known/caldav",
                home: (CALDAV, "calendar-home-set"),
                collection: (CALDAV, "calendar"),
                description: (CALDAV, "calendar-description"),
                multiget: (CALDAV, "calendar-multiget"),
                data: (CALDAV, "calendar-data"),
            },
            Kind::AddressBook => Self {
                well_known: "/.well-known/carddav",
                home: (CARDDAV, "addressbook-home-set"),
                collection: (CARDDAV, "addressbook"),
                description: (CARDDAV, "addressbook-description"),
                multiget: (CARDDAV, "addressbook-multiget"),
                data: (CARDDAV, "address-data"),
            },
        }
    }
}

/// A collection on the source.
pub(super) struct Source {
    pub(super) kind: Kind,
    pub(super) url: Url,
    pub(super) properties: CollectionProperties,
    /// Whether the source says that others have access.
    pub(super) is_shared: bool,
}

/// `None` if the source has no service for this kind. Skipped collections are named in `warnings`.
pub(super) async fn collections(
    session: &Session<'_>,
    kind: Kind,
    warnings: &mut Vec<String>,
) -> Result<Option<Vec<Source>>, DavError> {
    let protocol = Protocol::of(kind);
    let Some((principal, homes)) = homes(session, &protocol).await? else {
        return Ok(None);
    };
    let names = [
        TYPE,
        OWNER,
        NAME,
        COLOR,
        ORDER,
        ZONE,
        COMPONENTS,
        TRANSPARENCY,
        INVITE,
        OWNCLOUD_INVITE,
        protocol.description,
    ];
    let mut sources = Vec::new();
    for home in homes {
        let members = session.propfind(&home, Depth::Members, &names).await?;
        for found in members.into_iter().filter(|it| it.is(protocol.collection)) {
            let is_foreign = found
                .urls(OWNER)
                .iter()
                .any(|it| !it.name().eq_ignore_ascii_case(&principal.name()));
            if found.is((CARDDAV, "directory"))
                || GENERATED.iter().any(|it| found.url.name().starts_with(it))
            {
                warnings.push(format!(
                    "{} is skipped: the source generates it",
                    found.url.path
                ));
            } else if is_foreign {
                warnings.push(format!(
                    "{} is skipped: another user owns it",
                    found.url.path
                ));
            } else {
                sources.push(Source {
                    kind,
                    properties: properties(&found, &protocol),
                    is_shared: is_shared(&found),
                    url: found.url,
                });
            }
        }
    }
    sources.sort_by(|a, b| a.url.path.cmp(&b.url.path));
    Ok(Some(sources))
}

/// The user's principal and its homes.
async fn homes(
    session: &Session<'_>,
    protocol: &Protocol,
) -> Result<Option<(Url, Vec<Url>)>, DavError> {
    let start = &session.migration.start;
    let mut entries = [
        start.clone(),
        Url {
            path: protocol.well_known.to_owned(),
            ..start.clone()
        },
    ];
    if start.path == "/" {
        entries.reverse();
    }
    for entry in entries {
        let found = match session.propfind(&entry, Depth::Itself, &[PRINCIPAL]).await {
            Err(DavError::Status(status)) if status != StatusCode::INTERNAL_SERVER_ERROR => {
                continue;
            }
            found => found?,
        };
        if let Some(principal) = found.iter().flat_map(|it| it.urls(PRINCIPAL)).next() {
            let found = session
                .propfind(&principal, Depth::Itself, &[protocol.home])
                .await?;
            let homes = Vec::from_iter(found.iter().flat_map(|it| it.urls(protocol.home)));
            if !homes.is_empty() {
                return Ok(Some((principal, homes)));
            }
        }
    }
    Ok(None)
}

fn is_shared(found: &Resource) -> bool {
    let has_user = |list| found.children(list).iter().any(|it| it.name().1 == "user");
    has_user(INVITE) || has_user(OWNCLOUD_INVITE)
}

fn properties(found: &Resource, protocol: &Protocol) -> CollectionProperties {
    let components = found
        .children(COMPONENTS)
        .iter()
        .filter_map(|it| it.attribute("name"));
    CollectionProperties {
        display_name: found.text(NAME).to_owned(),
        description: found.text(protocol.description).to_owned(),
        color: color(found.text(COLOR)).unwrap_or_default(),
        order: found.text(ORDER).parse().ok(),
        time_zone: found.text(ZONE).to_owned(),
        components: components
            .filter(|it| {
                found.is((CALDAV, "calendar")) && ["VEVENT", "VTODO", "VJOURNAL"].contains(it)
            })
            .map(str::to_owned)
            .collect(),
        transparent: found
            .children(TRANSPARENCY)
            .iter()
            .any(|it| it.name().1 == "transparent"),
        ..CollectionProperties::default()
    }
}
