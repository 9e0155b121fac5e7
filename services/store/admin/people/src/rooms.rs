//! A room's time zone. It is the zone of the default calendar, which CalDAV clients can set too.

use postino_calendar::{Component, Zone};
use postino_proto::admin::v1::{RoomZone, SetRoomZoneRequest};
use postino_proto::collections::DEFAULT_CALENDAR;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{
    Account, ChangeCollectionsRequest, Collection, CollectionChange, ListCollectionsRequest,
    UpdateCollection,
};
use postino_store_admin_base::directory::place;
use tonic::Status;

use crate::PeopleAdmin;

impl PeopleAdmin {
    pub(super) async fn room_zone(&self, address: &str) -> Result<RoomZone, Status> {
        let (_, calendar) = self.room_calendar(address).await?;
        Ok(shown(&calendar.properties.unwrap_or_default().time_zone))
    }

    pub(super) async fn change_room_zone(
        &self,
        request: &SetRoomZoneRequest,
    ) -> Result<RoomZone, Status> {
        let time_zone = definition(request.time_zone.trim())?;
        let (account, calendar) = self.room_calendar(&request.address).await?;
        let zone = shown(&time_zone);
        let mut properties = calendar.properties.unwrap_or_default();
        properties.time_zone = time_zone;
        // Without a version, since every booking changes it.
        let update = UpdateCollection {
            collection: calendar.id,
            properties: Some(properties),
            if_version: None,
        };
        let change = ChangeCollectionsRequest {
            account: Some(account),
            changes: vec![CollectionChange {
                change: Some(Change::Update(update)),
            }],
            ..ChangeCollectionsRequest::default()
        };
        match self.everywhere.change_collections(change).await?.refusal {
            None => Ok(zone),
            Some(refusal) => Err(Status::failed_precondition(refusal.detail)),
        }
    }

    async fn room_calendar(&self, address: &str) -> Result<(Account, Collection), Status> {
        let entry = self.active_account(address).await?;
        if !entry.room {
            return Err(Status::failed_precondition(format!(
                "{address} is not a room"
            )));
        }
        let list = ListCollectionsRequest {
            account: Some(place(&entry)),
            ..ListCollectionsRequest::default()
        };
        let all = self.everywhere.list_collections(list).await?.collections;
        let calendar = all.into_iter().find(|it| it.id == DEFAULT_CALENDAR);
        let calendar = calendar.ok_or_else(|| Status::not_found("the room has no calendar"))?;
        Ok((place(&entry), calendar))
    }
}

/// The calendar property for a zone's name; empty for none.
fn definition(name: &str) -> Result<String, Status> {
    if name.is_empty() {
        return Ok(String::new());
    }
    let now = (postino_clock::now_ms() / 1000).cast_signed();
    let text = Zone::named(name).and_then(|it| it.to_calendar(now));
    text.ok_or_else(|| {
        Status::invalid_argument(format!(
            "the time zone {name:.80} is not known; use a name such as Europe/Rome"
        ))
    })
}

fn shown(definition: &str) -> RoomZone {
    let calendar = Component::parse(definition.as_bytes()).ok();
    let name = calendar.and_then(|it| it.children("VTIMEZONE").find_map(|zone| zone.text("TZID")));
    RoomZone {
        time_zone: name.unwrap_or_default(),
    }
}
