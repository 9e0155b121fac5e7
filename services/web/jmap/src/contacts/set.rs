//! `ContactCard/set` (RFC 9610 section 3.5).

use postino_contacts::Card;
use postino_groupware::{Conditions, object_name};
use postino_jmap::set::{Set, SetResponse};
use postino_jmap::{Arguments, Object, SetError, date, patch};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{Collection, CollectionKind, CollectionObject, ObjectKeys};
use serde_json::Value;

use super::get::describe;
use super::{Books, CARD, blobs, new_uuid, reading};
use crate::call::{Call, Outcome};
use crate::collections::{blocking, refused, repeat};
use crate::failure::of_object;
use crate::sharing::no_right;

const BOOKS: &str = "addressBookIds";
/// How often a patch is applied again after another client has changed the card.
const RETRIES: usize = 8;

pub(crate) async fn set(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let request = Set::take(&mut arguments)?;
    arguments.finish()?;
    run(call, request).await
}

pub(super) async fn run(call: &mut Call, request: Set) -> Outcome {
    let mut books = Books::of(call).await?;
    request.check_state(&books.state())?;
    let mut response = SetResponse::default();
    for (creation_id, object) in request.create {
        let outcome = create(call, &mut books, &creation_id, object).await;
        response.create(&mut call.created, creation_id, outcome);
    }
    for (id, patch) in request.update {
        let mut retries = 0..RETRIES;
        let outcome = loop {
            match update(call, &mut books, &id, &patch).await {
                Err(error)
                    if error.kind == "stateMismatch"
                        && request.if_in_state.is_none()
                        && retries.next().is_some() => {}
                outcome => break outcome,
            }
        };
        response.update(id, outcome);
    }
    for id in request.destroy {
        let outcome = destroy(call, &mut books, &id).await;
        response.destroy(id, outcome);
    }
    Ok(books.finish(call, response).await)
}

/// Runs a conversion off the async threads.
pub(super) async fn convert<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, postino_contacts::Error> + Send + 'static,
) -> Result<T, SetError> {
    blocking(work)
        .await
        .map_err(of_object)?
        .map_err(|error| match &error {
            postino_contacts::Error::Property(name) => SetError::invalid(name, error.to_string()),
            postino_contacts::Error::TooLarge => SetError::described("tooLarge", error.to_string()),
            _ => SetError::described("invalidProperties", error.to_string()),
        })
}

/// Takes `addressBookIds` out of an object.
pub(super) fn take_book(
    call: &Call,
    books: &Books,
    object: &mut Object,
) -> Result<Collection, SetError> {
    let ids = object.remove(BOOKS).unwrap_or_default();
    let only = ids
        .as_object()
        .filter(|it| it.len() == 1)
        .and_then(|it| it.iter().find(|it| *it.1 == true));
    let book = only.and_then(|(id, _)| books.find(call, id).ok());
    book.cloned()
        .ok_or_else(|| SetError::invalid(BOOKS, "A card must be in exactly one address book."))
}

fn now() -> Value {
    date::format(postino_clock::wall_ms().cast_signed()).into()
}

/// The properties of the stored card that differ from what the client expects.
async fn differences(card: Card, id: u64, book: u64, expected: &Object) -> Result<Value, SetError> {
    let mut stored = convert(move || Ok(describe(&card, id, book))).await?;
    for name in expected.keys() {
        stored.entry(name).or_insert(Value::Null);
    }
    stored.retain(|name, value| expected.get(name) != Some(&*value));
    Ok(if stored.is_empty() {
        Value::Null
    } else {
        stored.into()
    })
}

async fn create(
    call: &Call,
    books: &mut Books,
    creation_id: &str,
    given: Object,
) -> Result<Value, SetError> {
    let mut object = given.clone();
    object.retain(|_, value| !value.is_null());
    if object.contains_key("id") {
        return Err(SetError::invalid("id", "The server sets this property."));
    }
    let book = take_book(call, books, &mut object)?;
    let uid = new_uuid(call, creation_id)?;
    let own_name = object_name(&uid, CollectionKind::AddressBook);
    for (name, default) in [("uid", uid.into()), ("created", now()), ("updated", now())] {
        object.entry(name).or_insert(default);
    }
    blobs::attach(call, &mut object).await?;
    let card = convert(move || Card::from_jscontact(&object)).await?;
    let id = match insert(books, &book, &card).await {
        Ok(id) => id,
        Err(error) => {
            let earlier = repeat::object(call, &books.home, book.id, &own_name).await;
            earlier.map_err(of_object)?.ok_or(error)?
        }
    };
    differences(card, id, book.id, &given).await
}

/// Stores a new card, and returns its id.
pub(super) async fn insert(
    books: &mut Books,
    book: &Collection,
    card: &Card,
) -> Result<u64, SetError> {
    // RFC 9610 section 3: a UID is unique in the account.
    check_uid(books, 0, card.uid()).await?;
    let name = object_name(card.uid(), CollectionKind::AddressBook);
    let written = books
        .home
        .put(book, &name, card.to_string().into(), &Conditions::absent())
        .await
        .map_err(refused)?;
    books.record(&written);
    Ok(written.id)
}

/// Refuses a UID that is in use.
async fn check_uid(books: &Books, book: u64, uid: &str) -> Result<(), SetError> {
    let request = reading(
        book,
        Some(Select::Uids(ObjectKeys {
            keys: vec![uid.to_owned()],
        })),
    );
    let found = books.home.read_all(request).await.map_err(refused)?;
    let error = SetError::described("alreadyExists", "This contact exists already.");
    found.first().map_or(Ok(()), |it| {
        Err(error.with("existingId", CARD.format(it.id)))
    })
}

async fn update(
    call: &Call,
    books: &mut Books,
    id: &str,
    changes: &Object,
) -> Result<Value, SetError> {
    let mut stored = books.card(call, id).await?;
    let (data, id, from) = (
        stored.data.clone(),
        stored.id,
        books.get(stored.collection)?.clone(),
    );
    let book = from.id;
    let (mut old, mut card) =
        convert(move || Card::parse(&data).map(|it| (describe(&it, id, book), it))).await?;
    let mut expected = old.clone();
    patch::apply(&mut expected, changes)?;
    let mut new = expected.clone();
    if new.remove("id") != old.remove("id") {
        return Err(SetError::invalid("id", "This property cannot change."));
    }
    old.remove(BOOKS);
    let to = take_book(call, books, &mut new)?;
    if to.id != from.id {
        check_move(books, &card, &from, &to).await?;
    }
    if new != old {
        if new.get("updated") == old.get("updated") {
            new.insert("updated".to_owned(), now());
        }
        blobs::attach(call, &mut new).await?;
        card = convert(move || card.edited(&new)).await?;
        let unchanged = Conditions::etag(&stored.etag);
        let written = books
            .home
            .put(&from, &stored.name, card.to_string().into(), &unchanged)
            .await
            .map_err(refused)?;
        books.record(&written);
        stored.etag = written.etag;
    }
    if to.id != from.id {
        relocate(books, &stored, &to, card.uid()).await?;
    }
    differences(card, id, to.id, &expected).await
}

/// A move is a commit of its own after the edit, so the reasons to refuse it are checked first.
async fn check_move(
    books: &Books,
    card: &Card,
    from: &Collection,
    to: &Collection,
) -> Result<(), SetError> {
    let has = |book: &Collection, right| Rights::from_bits(book.rights).contains(right);
    if !has(from, Rights::DELETE_MESSAGES) || !has(to, Rights::INSERT) {
        return Err(no_right());
    }
    check_uid(books, to.id, card.uid()).await
}

async fn relocate(
    books: &mut Books,
    stored: &CollectionObject,
    to: &Collection,
    uid: &str,
) -> Result<(), SetError> {
    let (from, name) = (
        books.get(stored.collection)?,
        object_name(uid, CollectionKind::AddressBook),
    );
    let written = books
        .home
        .relocate(
            from,
            &stored.name,
            to,
            &name,
            &Conditions::etag(&stored.etag),
        )
        .await;
    books.record(&written.map_err(refused)?);
    Ok(())
}

async fn destroy(call: &Call, books: &mut Books, id: &str) -> Result<(), SetError> {
    let stored = books.card(call, id).await?;
    let written = books
        .home
        .delete(
            books.get(stored.collection)?,
            &stored.name,
            &Conditions::default(),
        )
        .await;
    books.record(&written.map_err(refused)?);
    Ok(())
}
