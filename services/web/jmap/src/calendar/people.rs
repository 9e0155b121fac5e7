//! Rooms, and when people are busy.

use postino_calendar::Period;
use postino_groupware::colleagues::Directory;
use postino_jmap::Arguments;
use serde_json::{Value, json};

use super::{event, free_busy as times, values};
use crate::call::{Call, Outcome};
use crate::collections::failed;

/// `Agenda/rooms`.
pub(crate) async fn rooms(call: &Call, arguments: Arguments) -> Outcome {
    arguments.finish()?;
    let directory = Directory::of(&call.user()).await.map_err(failed)?;
    let rooms = directory.iter().filter(|it| it.is_room());
    let list: Value = rooms
        .map(|it| json!({"email": it.address(), "name": it.name()}))
        .collect();
    Ok(json!({"list": list}))
}

/// `Agenda/freeBusy`.
pub(crate) async fn free_busy(call: &Call, mut arguments: Arguments) -> Outcome {
    let zone = values::take_zone(&mut arguments)?;
    let period = values::take_period(&mut arguments, &zone)?;
    let emails = times::take_emails(&mut arguments)?;
    let ignored: Option<String> = arguments.optional("ignoreId")?;
    arguments.finish()?;
    let uid = match ignored {
        Some(id) => event::object(call, &id).await?.1.summary.map(|it| it.uid),
        None => None,
    };
    let user = call.user();
    let found = times::read(&user, &emails, period, uid.as_deref(), &zone).await?;
    let directory = Directory::of(&user).await.map_err(failed)?;
    let describe = |email: &str, busy: Option<&[Period]>| {
        let colleague = directory.get(&format!("{}.vcf", email.to_lowercase()));
        let busy =
            busy.map(|all| Value::from_iter(all.iter().map(|it| values::period(&zone, *it))));
        let (name, is_room) = colleague.map_or(("", false), |it| (it.name(), it.is_room()));
        json!({"email": email, "name": name, "isRoom": is_room, "busy": busy})
    };
    let list = emails.iter().zip(&found);
    let list = list.map(|(email, busy)| describe(email, busy.as_deref()));
    Ok(json!({"list": Value::from_iter(list)}))
}
