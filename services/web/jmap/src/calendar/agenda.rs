//! The calendars themselves, and who shares them.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use postino_groupware::{Home, Preferences, SubscriptionChange, default_alarm, takes_events};
use postino_jmap::{Arguments, MethodError, Object};
use postino_proto::collections::DEFAULT_CALENDAR;
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{Collection, CollectionKind, CollectionProperties};
use serde_json::{Value, json};

use super::source::calendar;
use super::values::{self, of_method};
use crate::call::{Call, Outcome};
use crate::collections::{failed, repeat, share as acl};
use crate::sharing::principal;

const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'.')
    .remove(b'-')
    .remove(b'_')
    .remove(b'@');
/// Characters of a calendar's name.
const MAX_NAME: usize = 255;
/// Four weeks, in minutes.
const MAX_DEFAULT_REMINDER: i32 = 40_320;

/// `Agenda/list`.
pub(crate) async fn list(call: &Call, arguments: Arguments) -> Outcome {
    arguments.finish()?;
    let user = call.user();
    let home = user.home();
    let (own, shared) = tokio::join!(home.collections(), user.shared());
    let own = own.map_err(failed)?;
    let preferences = Preferences::of(&own);
    let mut list = Vec::new();
    for (home, listing) in [(&home, &own)]
        .into_iter()
        .chain(shared.iter().map(|it| (&it.home, &it.listing)))
    {
        list.extend(
            listing
                .collections
                .iter()
                .filter(|it| takes_events(it))
                .map(|it| describe(home, it.clone(), &preferences)),
        );
    }
    let default = preferences.default_calendar(&own);
    let reminders = default_alarm::minutes(&own, default.map_or(DEFAULT_CALENDAR, |it| it.id));
    Ok(json!({"list": list, "defaultReminders": reminders}))
}

/// `Agenda/setDefaultReminder`.
pub(crate) async fn set_default_reminder(call: &Call, mut arguments: Arguments) -> Outcome {
    let minutes: Option<i32> = arguments.optional("minutes")?;
    arguments.finish()?;
    if minutes.is_some_and(|it| !(0..=MAX_DEFAULT_REMINDER).contains(&it)) {
        let why = format!("minutes must be null, or from 0 to {MAX_DEFAULT_REMINDER}");
        return Err(MethodError::invalid(why));
    }
    let home = call.user().home();
    home.set_default_reminder(minutes).await.map_err(failed)?;
    Ok(json!({}))
}

fn describe(home: &Home, mut collection: Collection, preferences: &Preferences) -> Value {
    let subscription = preferences.subscription(home, collection.id);
    subscription.apply(&mut collection);
    let properties = collection.properties.clone().unwrap_or_default();
    let is_default = collection.id == DEFAULT_CALENDAR;
    let is_named = is_default || !properties.display_name.is_empty();
    let access = match Rights::from_bits(collection.rights) {
        Rights::ALL => "full",
        rights if rights.contains(Rights::INSERT | Rights::WRITE) => "write",
        _ => "read",
    };
    let encode = |segment| utf8_percent_encode(segment, SEGMENT);
    json!({
        "id": values::id(home, collection.id),
        "name": if is_named { &properties.display_name } else { &collection.name },
        "color": properties.color.get(..7).filter(|it| is_color(it)),
        "isTransparent": properties.transparent,
        "owner": (!home.is_own()).then(|| home.address()),
        "isDefault": is_default,
        "isSubscribed": !subscription.has_left,
        "access": access,
        "path": format!("/dav/calendars/{}/{}/", encode(home.address()), encode(&collection.name)),
    })
}

fn is_color(text: &str) -> bool {
    text.strip_prefix('#')
        .is_some_and(|it| it.len() == 6 && it.bytes().all(|it| it.is_ascii_hexdigit()))
}

fn changed(
    mut properties: CollectionProperties,
    mut arguments: Arguments,
) -> Result<CollectionProperties, MethodError> {
    if let Some(name) = arguments.optional::<String>("name")? {
        if name.chars().count() > MAX_NAME || name.contains(char::is_control) {
            return Err(MethodError::invalid(format!(
                "The name must be one line of at most {MAX_NAME} characters."
            )));
        }
        properties.display_name = name.trim().to_owned();
    }
    if arguments.0.contains_key("color") {
        properties.color = arguments.or_default("color")?;
        if !properties.color.is_empty() && !is_color(&properties.color) {
            return Err(MethodError::invalid("color must have the form #RRGGBB"));
        }
    }
    properties.transparent = arguments
        .optional("isTransparent")?
        .unwrap_or(properties.transparent);
    arguments.finish().map(|()| properties)
}

/// `Agenda/create`.
pub(crate) async fn create(call: &Call, arguments: Arguments) -> Outcome {
    let properties = changed(CollectionProperties::default(), arguments)?;
    if properties.display_name.is_empty() {
        return Err(MethodError::invalid("The calendar needs a name."));
    }
    let (home, name) = (call.user().home(), call.sequencing.name("calendar")?);
    let written = home
        .create_collection(CollectionKind::Calendar, &name, properties)
        .await;
    let id = match written {
        Ok(written) => written.id,
        Err(error) => repeat::collection(call, &home, &name)
            .await?
            .ok_or_else(|| failed(error))?,
    };
    Ok(json!({"id": values::id(&home, id)}))
}

/// Takes the argument `id`.
pub(super) async fn named(
    call: &Call,
    arguments: &mut Arguments,
) -> Result<(Home, Collection), MethodError> {
    calendar(call, &arguments.required::<String>("id")?).await
}

/// `Agenda/update`.
pub(crate) async fn update(call: &Call, mut arguments: Arguments) -> Outcome {
    let (home, collection) = named(call, &mut arguments).await?;
    let is_subscribed: Option<bool> = arguments.optional("isSubscribed")?;
    if home.is_own() && is_subscribed == Some(false) {
        return Err(MethodError::invalid("Only a shared calendar can be left."));
    }
    let has_color = arguments.0.contains_key("color");
    // The colour is the user's own, unless they manage the calendar.
    let is_personal = !home.is_own()
        && !Rights::from_bits(collection.rights).contains(Rights::ADMINISTER)
        && arguments.0.keys().all(|it| it == "color");
    let is_shared_change = !is_personal && !arguments.0.is_empty();
    let properties = changed(collection.properties.unwrap_or_default(), arguments)?;
    let color = match is_personal {
        true => properties.color.clone(),
        false => String::new(),
    };
    if is_shared_change {
        home.update_collection(collection.id, properties, Some(collection.version))
            .await
            .map_err(failed)?;
    }
    if !home.is_own() {
        let change = SubscriptionChange {
            color: has_color.then_some(color),
            order: None,
            has_left: is_subscribed.map(|it| !it),
        };
        home.change_subscription(collection.id, &change)
            .await
            .map_err(failed)?;
    }
    Ok(json!({}))
}

/// `Agenda/destroy`.
pub(crate) async fn destroy(call: &Call, mut arguments: Arguments) -> Outcome {
    let (home, collection) = named(call, &mut arguments).await?;
    arguments.finish()?;
    home.remove_collection(collection.id)
        .await
        .map_err(failed)?;
    Ok(json!({}))
}

/// `Agenda/grants`.
pub(crate) async fn grants(call: &Call, mut arguments: Arguments) -> Outcome {
    let (home, collection) = named(call, &mut arguments).await?;
    arguments.finish()?;
    let entries = home.acl(collection.id).await.map_err(failed)?;
    let list = entries.iter().map(|it| {
        let access = Rights::from_bits(it.rights).preset().unwrap_or("custom");
        json!({"id": principal::format(it.principal), "access": access})
    });
    Ok(json!({"list": Value::from_iter(list)}))
}

/// `Agenda/share`.
pub(crate) async fn share(call: &Call, mut arguments: Arguments) -> Outcome {
    let (home, collection) = named(call, &mut arguments).await?;
    let principal: String = arguments.required("principalId")?;
    let rights = match arguments.optional::<String>("access")?.as_deref() {
        None => None,
        Some("read") => Some(Rights::READER),
        Some("write") => Some(Rights::WRITER),
        Some("full") => Some(Rights::ALL),
        Some(_) => {
            return Err(MethodError::invalid(
                "access must be read, write, full or null",
            ));
        }
    };
    arguments.finish()?;
    let rights = rights.map_or(Value::Null, |it| acl::rights(it.bits()));
    let patch = Object::from_iter([(format!("shareWith/{principal}"), rights)]);
    let changes = acl::changes(call, &home, collection.id, &patch)
        .await
        .map_err(of_method)?;
    acl::write(&home, collection.id, &changes)
        .await
        .map_err(of_method)?;
    Ok(json!({}))
}
