//! `AddressBook/changes` and `ContactCard/changes`.

use std::collections::BTreeMap;

use postino_jmap::changes::{Changes, ChangesResponse, cannot_calculate};
use postino_jmap::{Arguments, MethodError};
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{CollectionObject, ReadObjectsRequest};
use serde_json::json;

use super::state::State;
use super::{BOOK, Books, CARD, next_page, reading};
use crate::call::{Call, Outcome};
use crate::collections::failed;

pub(crate) async fn of_books(call: &Call, mut arguments: Arguments) -> Outcome {
    let request = Changes::take(&mut arguments)?;
    arguments.finish()?;
    let books = Books::of(call).await?;
    let since = State::since(&request.since_state, &books)?;
    let mut response = ChangesResponse {
        old_state: request.since_state,
        new_state: books.state(),
        ..ChangesResponse::default()
    };
    for book in books.list.iter().filter(|it| it.version > since.version) {
        match book.id > since.last_book {
            true => response.created.push(BOOK.format(book.id)),
            false => response.updated.push(BOOK.format(book.id)),
        }
    }
    match response.created.len() + response.updated.len() > request.max_changes {
        true => Err(cannot_calculate()),
        false => Ok(json!(response)),
    }
}

pub(crate) async fn of_cards(call: &Call, mut arguments: Arguments) -> Outcome {
    let request = Changes::take(&mut arguments)?;
    arguments.finish()?;
    let books = Books::of(call).await?;
    Ok(json!(
        calculate(&books, &request.since_state, request.max_changes).await?
    ))
}

pub(super) async fn calculate(
    books: &Books,
    since_state: &str,
    most: usize,
) -> Result<ChangesResponse, MethodError> {
    let (since, mut state) = (State::since(since_state, books)?, State::of(&books.list));
    let mut records = records(books, since.version, most + 1).await?;
    let mut response = ChangesResponse {
        has_more_changes: records.len() > most,
        ..ChangesResponse::default()
    };
    if response.has_more_changes {
        (state.version, state.base) = (records[most - 1].version, since.base);
        records.retain(|it| it.version <= state.version);
    }
    // A move is a tombstone and an object with one id. By id: the first creation, and whether it exists.
    let mut cards = BTreeMap::new();
    for record in records {
        let (created, exists) = cards.entry(record.id).or_insert((u64::MAX, false));
        *created = record.created.min(*created);
        *exists |= !record.deleted;
    }
    for (id, (created, exists)) in cards {
        match exists {
            true if created > since.base => response.created.push(CARD.format(id)),
            true => response.updated.push(CARD.format(id)),
            false if created > since.version => {}
            false => response.destroyed.push(CARD.format(id)),
        }
    }
    (response.old_state, response.new_state) = (since_state.to_owned(), state.to_string());
    Ok(response)
}

/// The first changed objects and tombstones of all books, by version.
async fn records(
    books: &Books,
    since: u64,
    most: usize,
) -> Result<Vec<CollectionObject>, MethodError> {
    let mut all = Vec::new();
    for book in books.list.iter().filter(|it| it.version > since) {
        let mut request = Some(ReadObjectsRequest {
            with_data: false,
            limit: u32::try_from(most).unwrap_or_default(),
            ..reading(book.id, Some(Select::ChangedSince(since)))
        });
        let enough = all.len() + most;
        while all.len() < enough
            && let Some(page) = next_page(&books.home, &mut request).await.map_err(failed)?
        {
            all.extend(page.into_iter().filter(|it| it.version <= book.version));
        }
        all.sort_by_key(|it: &CollectionObject| it.version);
        all.truncate(most);
    }
    Ok(all)
}
