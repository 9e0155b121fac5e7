//! One stored event.

use postino_calendar::{Component, Time, edit};
use postino_groupware::Home;
use postino_jmap::{Arguments, MethodError};
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{
    Collection, CollectionKind, CollectionObject, ObjectIds, ReadObjectsRequest,
};
use serde_json::json;

use super::details::{self, Deliveries};
use super::source::{Owner, is_event, locate};
use super::values::{self, bad_data, merged, missing};
use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed};
use crate::submission::status::outcome;

/// The object with this id, as the user may see it.
pub(super) async fn object(call: &Call, id: &str) -> Result<(Home, CollectionObject), MethodError> {
    let (home, number) = locate(call, id, "event").await?;
    let request = ReadObjectsRequest {
        kind: CollectionKind::Calendar.into(),
        select: Some(Select::Ids(ObjectIds { ids: vec![number] })),
        with_data: true,
        ..ReadObjectsRequest::default()
    };
    let found = home.read_all(request).await.map_err(failed)?.pop();
    Ok((
        home,
        found.filter(is_event).ok_or_else(|| missing("event"))?,
    ))
}

/// An event, opened at one of its occurrences.
pub(super) struct Event {
    pub(super) owner: Owner,
    pub(super) collection: Collection,
    pub(super) object: CollectionObject,
    pub(super) calendar: Component,
    pub(super) recurrence_id: Option<Time>,
    /// The occurrence.
    pub(super) item: Component,
}

impl Event {
    /// Takes the arguments `id` and `recurrenceId`. The event must still have `version`, if one is given.
    pub(super) async fn open(
        call: &Call,
        arguments: &mut Arguments,
        version: Option<String>,
    ) -> Result<Self, MethodError> {
        let recurrence_id = values::take_recurrence_id(arguments)?;
        let (home, object) = object(call, &arguments.required::<String>("id")?).await?;
        if version.is_some_and(|it| it != object.schedule_tag.to_string()) {
            return Err(MethodError::described(
                "stateMismatch",
                "The event has been changed elsewhere.",
            ));
        }
        let collection = home.collection(object.collection).await.map_err(failed)?;
        let owner = Owner::of(home).await?;
        blocking(move || {
            let calendar = Component::parse(&object.data).map_err(bad_data)?;
            let item = edit::opened(&calendar, recurrence_id.as_ref()).map_err(bad_data)?;
            let item = item.ok_or_else(|| missing("occurrence"))?;
            Ok(Self {
                owner,
                collection,
                object,
                calendar,
                recurrence_id,
                item,
            })
        })
        .await?
    }
}

/// `AgendaEvent/read`.
pub(crate) async fn read(call: &Call, mut arguments: Arguments) -> Outcome {
    let zone = values::take_zone(&mut arguments)?;
    let event = Event::open(call, &mut arguments, None).await?;
    arguments.finish()?;
    let sent = event
        .owner
        .home
        .deliveries(&event.object)
        .await
        .map_err(failed)?;
    let deliveries: Deliveries = sent
        .into_iter()
        .filter_map(|it| Some((it.recipient, outcome(&it.progress)?)))
        .collect();
    blocking(move || {
        let mut details = details::describe(&event.calendar, &event.item, &zone, &deliveries)?;
        details["recurrenceId"] = event.recurrence_id.as_ref().map(values::recurrence_id).into();
        Ok(json!({"event": merged(details, event.owner.standing(&event.collection, &event.object, &event.item))}))
    })
    .await?
}
