//! Takes back a move. The client keeps the earlier object, so any access process can store it again.

use postino_calendar::{Component, Property, format_utc};
use postino_groupware::{Conditions, Home, Written, now};
use postino_jmap::{Arguments, MethodError};
use serde_json::{Value, json};

use super::event;
use super::values::{self, bad_data};
use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed};

/// The arguments that put `earlier` in place of what was written.
pub(super) fn arguments(home: &Home, written: &Written, earlier: &str) -> Value {
    json!({
        "id": values::id(home, written.id),
        "etag": written.etag,
        "version": written.schedule_tag.map(|it| it.to_string()),
        "data": earlier,
    })
}

/// `AgendaEvent/undo`. It has the checks of a CalDAV PUT.
pub(crate) async fn undo(call: &Call, mut arguments: Arguments) -> Outcome {
    let (id, data): (String, String) = (arguments.required("id")?, arguments.required("data")?);
    let etag: String = arguments.required("etag")?;
    let version: Option<String> = arguments.optional("version")?;
    arguments.finish()?;
    // Only a meeting has a version here. Answers change its ETag, and must not prevent the undo.
    let unchanged = match version {
        Some(version) => Conditions {
            schedule_tag: Some(version.parse().unwrap_or(u64::MAX)),
            ..Conditions::default()
        },
        None => Conditions::etag(&etag),
    };
    let (home, object) = event::object(call, &id).await?;
    let collection = home.collection(object.collection).await.map_err(failed)?;
    let stamped = blocking(move || {
        let mut calendar = Component::parse(data.as_bytes()).map_err(bad_data)?;
        for item in calendar.items_mut() {
            for name in ["DTSTAMP", "LAST-MODIFIED"] {
                item.set(Property::new(name, format_utc(now())));
            }
        }
        Ok::<_, MethodError>(calendar.to_string())
    })
    .await??;
    home.put(&collection, &object.name, stamped.into(), &unchanged)
        .await
        .map_err(failed)?;
    Ok(json!({}))
}
