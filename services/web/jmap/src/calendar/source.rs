//! Finds calendars, and says what an event in one means to the user.

use postino_calendar::{Component, Property};
use postino_groupware::{Home, is_private, takes_events};
use postino_jmap::MethodError;
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{Collection, CollectionObject};
use serde_json::{Value, json};

use super::details::participation;
use super::values::{self, missing};
use crate::call::Call;
use crate::collections::failed;

/// The account that an id names, and the number within it.
pub(super) async fn locate(call: &Call, id: &str, what: &str) -> Result<(Home, u64), MethodError> {
    let (account, number) = values::parse_id(id).ok_or_else(|| missing(what))?;
    Ok((call.user().home_of(account).await.map_err(failed)?, number))
}

pub(super) async fn calendar(call: &Call, id: &str) -> Result<(Home, Collection), MethodError> {
    let (home, number) = locate(call, id, "calendar").await?;
    let collection = home.collection(number).await.map_err(failed)?;
    takes_events(&collection)
        .then_some((home, collection))
        .ok_or_else(|| missing("calendar"))
}

pub(super) fn is_event(object: &CollectionObject) -> bool {
    object
        .summary
        .as_ref()
        .is_some_and(|it| it.component == "VEVENT")
}

/// The account to which calendars belong.
#[derive(Clone)]
pub(super) struct Owner {
    pub(super) home: Home,
    pub(super) name: String,
    pub(super) is_room: bool,
    /// In lower case.
    pub(super) addresses: Vec<String>,
}

impl Owner {
    pub(super) async fn of(home: Home) -> Result<Self, MethodError> {
        let owner = home.owner().await.map_err(failed)?;
        let addresses = owner.addresses.iter().map(|it| it.to_lowercase()).collect();
        Ok(Self {
            name: owner.name.clone(),
            is_room: owner.room,
            addresses,
            home,
        })
    }

    pub(super) fn has(&self, address: &str) -> bool {
        self.addresses.iter().any(|it| it == address)
    }

    pub(super) fn is(&self, party: &Property) -> bool {
        party.address().is_some_and(|it| self.has(&it))
    }

    /// Whether the event has no other organiser.
    pub(super) fn controls(&self, item: &Component) -> bool {
        item.property("ORGANIZER").is_none_or(|it| self.is(it))
    }

    /// `None` unless someone else has invited the owner.
    pub(super) fn participation(&self, item: &Component) -> Option<&'static str> {
        let answers = item
            .all("ATTENDEE")
            .filter(|it| self.is(it))
            .map(participation);
        answers
            .min_by_key(|it| *it == "needs-action")
            .filter(|_| !self.controls(item))
    }

    /// The members that a listed occurrence and an opened event have in common.
    pub(super) fn standing(
        &self,
        collection: &Collection,
        object: &CollectionObject,
        item: &Component,
    ) -> Value {
        let may_write = Rights::from_bits(collection.rights).contains(Rights::WRITE)
            && (self.home.is_own() || !is_private(object));
        json!({
            "id": values::id(&self.home, object.id),
            "calendarId": values::id(&self.home, collection.id),
            // Unlike the ETag, it stays when an attendee's reply arrives.
            "version": object.schedule_tag.to_string(),
            "isPrivate": is_private(object),
            "isBooking": self.is_room,
            "participation": self.participation(item),
            "mayEdit": may_write && self.controls(item),
        })
    }
}
