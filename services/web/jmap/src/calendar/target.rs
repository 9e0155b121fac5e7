//! The occurrences that a method changes, and what it stores for them.

use std::sync::Arc;

use bytes::Bytes;
use postino_calendar::edit::{self, Edit, Reach};
use postino_calendar::{Component, Error, Period, Series, Zone, exclude, summarize, truncate};
use postino_groupware::{Conditions, Written, is_private, now, object_name};
use postino_jmap::{Arguments, MethodError};
use postino_proto::store::v1::{Collection, CollectionKind};
use serde::Deserialize;

use super::event::Event;
use super::source::{self, Owner};
use super::values::bad_data;
use crate::call::Call;
use crate::collections::{blocking, failed};

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Scope {
    This,
    Following,
    All,
}

/// The result of a change.
pub(super) enum Write {
    Replace(Bytes),
    /// The earlier occurrences, a new series with the rest, and that series without the change.
    Split(Bytes, Bytes, Bytes),
    Delete,
}

/// The occurrences that a method changes.
pub(super) struct Target {
    pub(super) event: Event,
    pub(super) scope: Scope,
}

/// Works out a change, given a UID for a new series.
pub(super) type Work = Box<dyn FnOnce(&Target, &str) -> Result<Write, Error> + Send>;

impl Target {
    pub(super) async fn open(
        call: &Call,
        mut arguments: Arguments,
    ) -> Result<Arc<Self>, MethodError> {
        let (scope, version) = (arguments.required("scope")?, arguments.required("version")?);
        let target = Self {
            event: Event::open(call, &mut arguments, Some(version)).await?,
            scope,
        };
        arguments.finish()?;
        // A delegate has read only its times. That is enough to delete a booking of a room.
        let Event { owner, object, .. } = &target.event;
        if !owner.home.is_own() && !owner.is_room && is_private(object) {
            return Err(MethodError::described("forbidden", "The event is private."));
        }
        if scope == Scope::Following {
            target.require_organizer()?;
        }
        Ok(Arc::new(target))
    }

    pub(super) fn require_organizer(&self) -> Result<(), MethodError> {
        let refusal =
            || MethodError::described("forbidden", "Only the organiser can make this change.");
        self.event
            .owner
            .controls(&self.event.item)
            .then_some(())
            .ok_or_else(refusal)
    }

    /// The calendar with this id, unless the event is in it already.
    pub(super) async fn destination(
        &self,
        call: &Call,
        id: Option<String>,
    ) -> Result<Option<Collection>, MethodError> {
        let Some(id) = id else { return Ok(None) };
        let (home, collection) = source::calendar(call, &id).await?;
        if home.account().account != self.event.owner.home.account().account {
            return Err(MethodError::invalid(
                "An event cannot move to another account's calendar.",
            ));
        }
        Ok(Some(collection).filter(|it| it.id != self.event.collection.id))
    }

    pub(super) async fn edit(self: &Arc<Self>, edit: Edit) -> Result<String, MethodError> {
        self.write(Box::new(|target, uid| target.edited(edit, uid)))
            .await
            .map(|it| it.0)
    }

    pub(super) fn edited(&self, mut edit: Edit, uid: &str) -> Result<Write, Error> {
        let (mut calendar, id) = (
            self.event.calendar.clone(),
            self.event.recurrence_id.as_ref(),
        );
        if let (Scope::Following, Some(from)) = (self.scope, id)
            && edit::has_earlier(&calendar, from)?
        {
            // The new series has a lower COUNT, which an unchanged rule must not reset.
            edit.rule.take_if(|it| *it == edit::rule(&calendar));
            let mut tail = edit::split_off(&mut calendar, from, uid)?;
            let earlier = tail.to_string().into();
            edit.apply(&mut tail, id, Reach::All, now())?;
            return Ok(Write::Split(bytes(&calendar)?, bytes(&tail)?, earlier));
        }
        let reach = if self.scope == Scope::This {
            Reach::This
        } else {
            Reach::All
        };
        let is_answer = edit.fields.answer.is_some();
        edit.apply(&mut calendar, id, reach, now())?;
        if is_answer {
            force_unsent_reply(&mut calendar);
        }
        Ok(Write::Replace(bytes(&calendar)?))
    }

    /// The object that would have the occurrence after the edit.
    pub(super) fn drafted(&self, edit: Edit) -> Result<Component, Error> {
        match self.edited(edit, "draft")? {
            Write::Replace(data) | Write::Split(_, data, _) => Component::parse(&data),
            Write::Delete => Ok(Component::calendar()),
        }
    }

    pub(super) fn removed(&self) -> Result<Write, Error> {
        let mut calendar = self.event.calendar.clone();
        match (self.scope, &self.event.recurrence_id) {
            (Scope::This, Some(id)) => exclude(&mut calendar, id),
            (Scope::Following, Some(id)) => truncate(&mut calendar, id)?,
            _ => return Ok(Write::Delete),
        }
        let series = Series::new(&calendar, &Zone::UTC)?;
        let is_empty = calendar
            .items()
            .all(|it| series.overlaps(it, Period::ALL) == Ok(false));
        Ok(if is_empty {
            Write::Delete
        } else {
            Write::Replace(bytes(&calendar)?)
        })
    }

    /// Returns the name of the object that now has the occurrence, the result, and its data before the change.
    pub(super) async fn write(
        self: &Arc<Self>,
        work: Work,
    ) -> Result<(String, Written, Bytes), MethodError> {
        let (target, uid) = (Arc::clone(self), crate::sequence::random_name()?);
        let new_name = object_name(&uid, CollectionKind::Calendar);
        let write = blocking(move || work(&target, &uid))
            .await?
            .map_err(bad_data)?;
        let Event {
            owner: Owner { home, .. },
            collection,
            object,
            ..
        } = &self.event;
        // Other people's answers change the ETag at any time, and are merged.
        let unchanged = Conditions {
            schedule_tag: Some(object.schedule_tag),
            ..Conditions::default()
        };
        let name = &object.name;
        let earlier = match &write {
            Write::Split(.., earlier) => earlier.clone(),
            Write::Replace(_) | Write::Delete => object.data.clone(),
        };
        let (written, name) = match write {
            Write::Replace(data) => (home.put(collection, name, data, &unchanged).await, name),
            Write::Delete => (home.delete(collection, name, &unchanged).await, name),
            Write::Split(head, tail, _) => (
                home.split(collection, name, head, &unchanged, &new_name, tail)
                    .await,
                &new_name,
            ),
        };
        Ok((name.clone(), written.map_err(failed)?, earlier))
    }
}

/// If the server has not been the agent, the organiser may lack even an unchanged answer (RFC 6638 section 7.2).
fn force_unsent_reply(calendar: &mut Component) {
    for organizer in calendar.items_mut().flat_map(|it| it.all_mut("ORGANIZER")) {
        let agent = organizer.parameter("SCHEDULE-AGENT");
        if agent.is_some_and(|it| !it.eq_ignore_ascii_case("SERVER")) {
            organizer.remove_parameter("SCHEDULE-AGENT");
            organizer.set_parameter("SCHEDULE-FORCE-SEND", "REPLY");
        }
    }
}

/// Validates here, so that too dense a rule is `tooLarge` and not `overQuota`.
pub(super) fn bytes(calendar: &Component) -> Result<Bytes, Error> {
    summarize(calendar).map(|_| calendar.to_string().into())
}
