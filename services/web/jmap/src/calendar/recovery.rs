//! Deleted events.

use postino_calendar::{Component, Zone, Zones};
use postino_jmap::{Arguments, date, id};
use postino_proto::store::v1::{CollectionKind, DeletedObject};
use serde_json::{Value, json};

use super::details::caption;
use super::values::{self, missing};
use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed};

const ID: id::Kind = id::Kind('D');

/// `AgendaEvent/deleted`. It lists tasks and journal entries too, since CalDAV clients cannot recover them.
pub(crate) async fn deleted(call: &Call, mut arguments: Arguments) -> Outcome {
    let zone = values::take_zone(&mut arguments)?;
    let after = values::parse_cursor(&arguments.or_default::<String>("after")?)?;
    arguments.finish()?;
    let page = call
        .user()
        .home()
        .deleted(CollectionKind::Calendar, after)
        .await
        .map_err(failed)?;
    blocking(move || {
        let list: Value = page
            .objects
            .iter()
            .filter_map(|it| describe(it, &zone))
            .collect();
        json!({"list": list, "next": values::cursor(&page.next)})
    })
    .await
}

fn describe(deleted: &DeletedObject, zone: &Zone) -> Option<Value> {
    let calendar = Component::parse(&deleted.object.as_ref()?.data).ok()?;
    let item = calendar.master().or(calendar.items().next())?;
    let start = item
        .time("DTSTART")
        .map(|it| Zones::new(&calendar, zone).instant(&it));
    Some(json!({
        "id": ID.format(deleted.key),
        "title": caption(item, "SUMMARY"),
        "start": start.map(|it| values::local(zone, it)),
        "deletedAt": date::format(deleted.deleted_ms.cast_signed()),
    }))
}

/// `AgendaEvent/recover`.
pub(crate) async fn recover(call: &Call, mut arguments: Arguments) -> Outcome {
    let key = ID
        .parse(&arguments.required::<String>("id")?)
        .ok_or_else(|| missing("event"))?;
    arguments.finish()?;
    call.user().home().recover(key).await.map_err(failed)?;
    Ok(json!({}))
}
