//! Users, rooms and groups (RFC 3744 section 2). A user sees those of their domain, and owners who share
//! with them.

use postino_dav::href::encode;
use postino_dav::multistatus::href;
use postino_dav::xml::{CALDAV, CALENDARSERVER, CARDDAV, DAV, Element};
use postino_groupware::colleagues::{Colleague, Directory};
use postino_groupware::{Error, User};
use postino_proto::collections::INBOX_NAME;

use crate::directory;
use crate::failure::{Failure, Result};
use crate::resource::{HomePath, OUTBOX};

pub(crate) const PRINCIPALS: &str = "/dav/principals/";
const INDIVIDUAL: &str = "INDIVIDUAL";
const ROOM: &str = "ROOM";

pub(crate) struct Principal {
    address: String,
    name: String,
    /// With the aliases, if the user may know them.
    addresses: Vec<String>,
    user_type: &'static str,
}

pub(crate) fn href_of(address: &str) -> String {
    format!("{PRINCIPALS}{}/", encode(address))
}

/// As the parameter CUTYPE.
pub(crate) fn user_type(colleague: Colleague<'_>) -> &'static str {
    match (colleague.is_group(), colleague.is_room()) {
        (true, _) => "GROUP",
        (_, true) => ROOM,
        _ => INDIVIDUAL,
    }
}

impl Principal {
    pub(crate) fn of(colleague: Colleague<'_>) -> Self {
        Self {
            address: colleague.address().to_owned(),
            name: colleague.name().to_owned(),
            addresses: vec![colleague.address().to_owned()],
            user_type: user_type(colleague),
        }
    }

    pub(crate) async fn find(user: &User, address: &str) -> Result<Self> {
        let owner = match user.home_at(address).await {
            Err(Error::NotFound) => {
                let directory = Directory::of(user).await?;
                let found = directory.get(&format!("{}.vcf", address.to_lowercase()));
                return found.map(Self::of).ok_or_else(Failure::not_found);
            }
            home => home?.owner().await?,
        };
        Ok(Self {
            address: address.to_owned(),
            name: owner.name,
            addresses: owner.addresses,
            user_type: if owner.room { ROOM } else { INDIVIDUAL },
        })
    }

    pub(crate) fn href(&self) -> String {
        href_of(&self.address)
    }

    pub(crate) fn fill(&self, property: Element) -> Option<Element> {
        let calendars = HomePath::calendars(&self.address);
        let books = HomePath::address_books(&self.address);
        Some(match property.name() {
            (DAV, "displayname") if self.name.is_empty() => property.with_text(&self.address),
            (DAV, "displayname") => property.with_text(&self.name),
            (DAV, "principal-URL") => property.with(href(self.href())),
            // Collections shared through a group are in the user's own home, so clients need no groups.
            (DAV, "group-membership") => property,
            (DAV, "alternate-URI-set") => property.with_all(self.uris()),
            (CALDAV, "calendar-user-address-set") => {
                property.with_all(self.uris()).with(href(self.href()))
            }
            (CALDAV, "calendar-user-type") => property.with_text(self.user_type),
            (CALDAV, "calendar-home-set") => property.with(href(calendars.href())),
            (CALDAV, "schedule-inbox-URL") => property.with(href(calendars.href_of(INBOX_NAME))),
            (CALDAV, "schedule-outbox-URL") => property.with(href(calendars.href_of(OUTBOX))),
            (CARDDAV, "addressbook-home-set") => property.with(href(books.href())),
            (CARDDAV, "directory-gateway") => property.with(href(books.href_of(directory::NAME))),
            (CALENDARSERVER, "email-address-set") => {
                let address = |it| Element::new((CALENDARSERVER, "email-address")).with_text(it);
                property.with_all(self.addresses.iter().map(address))
            }
            _ => return None,
        })
    }

    /// Without `preferred`, Apple's clients send invitations from the address that sorts first.
    fn uris(&self) -> impl Iterator<Item = Element> {
        let mut uris = self.addresses.iter().map(|it| href(format!("mailto:{it}")));
        let main = uris.next().map(|it| it.with_attribute("preferred", "1"));
        main.into_iter().chain(uris)
    }
}
