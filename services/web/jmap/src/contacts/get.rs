//! `ContactCard/get` (RFC 9610 section 3.1).

use std::collections::HashMap;
use std::sync::Arc;

use postino_contacts::Card;
use postino_jmap::get::{self, Get};
use postino_jmap::{Arguments, MethodError, Object, limits};
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{CollectionObject, ObjectIds};
use serde_json::{Value, json};

use super::{BOOK, Books, CARD, blobs, next_page, reading};
use crate::budget::Budget;
use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed};

/// RFC 9610 section 3, RFC 9553 section 2, and RFC 9555 section 2.15.
const PROPERTIES: &[&str] = &[
    "id",
    "addressBookIds",
    "@type",
    "version",
    "created",
    "kind",
    "language",
    "members",
    "prodId",
    "relatedTo",
    "uid",
    "updated",
    "name",
    "nicknames",
    "organizations",
    "speakToAs",
    "titles",
    "emails",
    "onlineServices",
    "phones",
    "preferredLanguages",
    "calendars",
    "schedulingAddresses",
    "addresses",
    "cryptoKeys",
    "directories",
    "links",
    "media",
    "localizations",
    "anniversaries",
    "keywords",
    "notes",
    "personalInfo",
    "vCardProps",
    "vCardParams",
    "vCardName",
];

/// The ContactCard object.
pub(super) fn describe(card: &Card, id: u64, book: u64) -> Object {
    let mut object = card.to_jscontact();
    blobs::detach(&mut object, id);
    object.insert("id".to_owned(), CARD.format(id).into());
    object.insert(
        "addressBookIds".to_owned(),
        json!({BOOK.format(book): true}),
    );
    object
}

/// RFC 8620 section 5.1. A vendor's property has a colon in its name (RFC 9553 section 1.8.1).
fn check_properties(request: &Get) -> Result<(), MethodError> {
    let mut asked = request.properties.iter().flatten();
    match asked.find(|it| !it.contains(':') && !PROPERTIES.contains(&it.as_str())) {
        Some(name) => Err(MethodError::invalid(format!("{name} is not a property"))),
        None => Ok(()),
    }
}

pub(crate) async fn get(call: &Call, mut arguments: Arguments) -> Outcome {
    let request = Arc::new(Get::take(&mut arguments, &call.created)?);
    arguments.finish()?;
    check_properties(&request)?;
    let books = Books::of(call).await?;
    let reads: Vec<_> = match &request.ids {
        Some(ids) => {
            let ids = ids.iter().filter_map(|id| CARD.parse(id)).collect();
            vec![reading(0, Some(Select::Ids(ObjectIds { ids })))]
        }
        None if books.list.iter().map(|it| it.objects).sum::<u64>()
            > limits::OBJECTS_IN_GET as u64 =>
        {
            return Err(MethodError::too_large("more cards than maxObjectsInGet"));
        }
        None => books.list.iter().map(|it| reading(it.id, None)).collect(),
    };
    let (mut budget, mut order, mut found) = (Budget::new(call), Vec::new(), HashMap::new());
    let mut held = Vec::new();
    for mut read in reads.into_iter().map(Some) {
        while let Some(page) = next_page(&books.home, &mut read).await.map_err(failed)? {
            let request = Arc::clone(&request);
            let mut bytes = 0;
            for (id, object) in blocking(move || select(&request, &page)).await? {
                bytes += budget.spend(&object)?;
                order.push(id.clone());
                found.insert(id, Value::Object(object));
            }
            held.push(call.reserve(bytes).await?);
        }
    }
    let order = request.ids.as_ref().unwrap_or(&order);
    let not_found = order
        .iter()
        .filter(|id| !found.contains_key(*id))
        .cloned()
        .collect();
    let list = order.iter().filter_map(|id| found.remove(id)).collect();
    Ok(get::response(&books.state(), list, not_found))
}

fn select(request: &Get, page: &[CollectionObject]) -> Vec<(String, Object)> {
    let select = |stored: &CollectionObject| {
        let mut object = describe(
            &Card::parse(&stored.data).ok()?,
            stored.id,
            stored.collection,
        );
        object.retain(|name, _| request.wants(name));
        Some((CARD.format(stored.id), object))
    };
    page.iter().filter_map(select).collect()
}
