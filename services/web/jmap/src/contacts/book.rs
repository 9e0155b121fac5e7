//! `AddressBook/get` and `AddressBook/set` (RFC 9610 section 2).

use postino_jmap::get::Get;
use postino_jmap::set::{Checks, Set, SetResponse, check_properties};
use postino_jmap::{Arguments, Object, SetError, patch};
use postino_proto::collections::DEFAULT_ADDRESS_BOOK;
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{Collection, CollectionKind, CollectionProperties};
use serde_json::{Value, json};

use super::{BOOK, Books, new_uuid};
use crate::call::{Call, Outcome};
use crate::collections::{refused, repeat, share};
use crate::failure::of_object;
use crate::sharing::{acl, forbidden, no_right};

const PROPERTIES: [&str; 8] = [
    "id",
    "name",
    "description",
    "sortOrder",
    "isDefault",
    "isSubscribed",
    "shareWith",
    "myRights",
];

/// RFC 9610 section 2.
const MAX_SORT_ORDER: u32 = (1 << 31) - 1;

fn to_json(book: &Collection) -> Value {
    let properties = book.properties.clone().unwrap_or_default();
    let is_default = book.id == DEFAULT_ADDRESS_BOOK;
    let mut rights = share::rights(book.rights);
    if is_default {
        rights["mayDelete"] = false.into();
    }
    json!({
        "id": BOOK.format(book.id),
        "name": match properties.display_name.as_str() {
            "" if is_default => "Contacts",
            "" => &book.name,
            name => name,
        },
        "description": Some(&properties.description).filter(|it| !it.is_empty()),
        "sortOrder": properties.order.unwrap_or_default().min(MAX_SORT_ORDER),
        "isDefault": is_default,
        "isSubscribed": true,
        "myRights": rights,
    })
}

pub(crate) async fn get(call: &Call, mut arguments: Arguments) -> Outcome {
    let request = Get::take(&mut arguments, &call.created)?;
    arguments.finish()?;
    request.check_properties(&PROPERTIES)?;
    let (books, mut list) = (Books::of(call).await?, Vec::new());
    for book in &books.list {
        let mut object = to_json(book);
        let is_asked = request
            .ids
            .as_ref()
            .is_none_or(|it| it.contains(&BOOK.format(book.id)));
        if is_asked && request.wants(acl::PROPERTY) {
            object[acl::PROPERTY] = share::read(&books.home, book).await?;
        }
        list.push(object);
    }
    Ok(request.select(&books.state(), list))
}

pub(crate) async fn set(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let request = Set::take(&mut arguments)?;
    let removes_cards: bool = arguments.or_default("onDestroyRemoveContents")?;
    // RFC 9610 section 2.3: a change of the default that is not permitted is ignored.
    arguments.optional::<String>("onSuccessSetIsDefault")?;
    arguments.finish()?;
    let mut books = Books::of(call).await?;
    request.check_state(&books.state())?;
    let mut response = SetResponse::default();
    for (creation_id, object) in request.create {
        let outcome = create(call, &mut books, &creation_id, object).await;
        response.create(&mut call.created, creation_id, outcome);
    }
    for (id, patch) in request.update {
        let outcome = update(call, &mut books, &id, patch).await;
        response.update(id, outcome.map(|()| Value::Null));
    }
    for id in request.destroy {
        let outcome = match current(call, &books, &id).await {
            Ok(book) if book.id == DEFAULT_ADDRESS_BOOK => {
                Err(forbidden("The default address book cannot be deleted."))
            }
            Ok(book) if book.objects > 0 && !removes_cards => {
                Err(SetError::new("addressBookHasContents"))
            }
            Ok(book) => books.home.remove_collection(book.id).await.map_err(refused),
            Err(error) => Err(error),
        };
        response.destroy(id, outcome.map(|written| books.record(&written)));
    }
    Ok(books.finish(call, response).await)
}

/// Also finds a book that this call has created.
async fn current(call: &Call, books: &Books, id: &str) -> Result<Collection, SetError> {
    let id = BOOK
        .parse(call.created.resolve(id))
        .ok_or_else(SetError::not_found)?;
    let found = books.home.collection(id).await.map_err(refused)?;
    Some(found)
        .filter(super::is_book)
        .ok_or_else(SetError::not_found)
}

async fn create(
    call: &Call,
    books: &mut Books,
    creation_id: &str,
    mut object: Object,
) -> Result<Value, SetError> {
    let shares = share::changes(call, &books.home, 0, &acl::take(&mut object)).await?;
    let mut book = Collection {
        rights: Rights::ALL.bits(),
        ..Collection::default()
    };
    let properties = patched(&book, &object)?;
    if !books.home.is_own() {
        book.rights = books
            .home
            .collections()
            .await
            .map_err(refused)?
            .account_rights;
    }
    if !shares.is_empty() && !Rights::from_bits(book.rights).contains(Rights::ADMINISTER) {
        return Err(no_right());
    }
    let name = new_uuid(call, creation_id)?;
    let written = books
        .home
        .create_collection(CollectionKind::AddressBook, &name, properties.clone())
        .await;
    book.id = match written.inspect(|written| books.record(written)) {
        Ok(written) => written.id,
        Err(error) => {
            let earlier = repeat::collection(call, &books.home, &name).await;
            earlier.map_err(of_object)?.ok_or_else(|| refused(error))?
        }
    };
    book.properties = Some(properties);
    let mut created = to_json(&book);
    // The book exists in any case, so the client is told what it has got.
    if shares.is_empty() || share::write(&books.home, book.id, &shares).await.is_err() {
        created[acl::PROPERTY] = Value::Null;
    }
    Ok(created)
}

async fn update(
    call: &Call,
    books: &mut Books,
    id: &str,
    mut patch: Object,
) -> Result<(), SetError> {
    let book = current(call, books, id).await?;
    let shares = share::changes(call, &books.home, book.id, &acl::take(&mut patch)).await?;
    let properties = patched(&book, &patch)?;
    if properties != book.properties.unwrap_or_default() {
        let written = books
            .home
            .update_collection(book.id, properties, None)
            .await;
        books.record(&written.map_err(refused)?);
    }
    share::write(&books.home, book.id, &shares).await
}

fn patched(book: &Collection, changes: &Object) -> Result<CollectionProperties, SetError> {
    let old = to_json(book);
    let mut new = old.as_object().cloned().unwrap_or_default();
    patch::apply(&mut new, changes)?;
    if new.get("isSubscribed").is_some_and(|it| *it != true) {
        return Err(forbidden("Address books are always subscribed."));
    }
    let mut checks = Checks::default();
    checks.take(check_properties(&new, &PROPERTIES));
    for name in ["id", "isDefault", "myRights"] {
        if new.get(name) != old.get(name) {
            checks.refuse(name, "The server sets this property.");
        }
    }
    let mut properties = book.properties.clone().unwrap_or_default();
    let name: String = checks.required(&new, "name").unwrap_or_default();
    if name.is_empty() || old["name"] != name {
        if name.trim().is_empty() || name.len() > 255 || name.contains(char::is_control) {
            checks.refuse("name", "The name must be one line of 1 to 255 bytes.");
        }
        properties.display_name = name;
    }
    properties.description = checks.property(&new, "description").unwrap_or_default();
    if changes.contains_key("sortOrder") {
        properties.order = checks.property(&new, "sortOrder");
        if properties.order.is_some_and(|it| it > MAX_SORT_ORDER) {
            checks.refuse("sortOrder", "The sort order must be less than 2^31.");
        }
    }
    checks.finish_with(Ok(properties))
}
