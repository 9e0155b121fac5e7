//! JMAP for Contacts (RFC 9610): a second view of the vCards that CardDAV serves.

pub(crate) mod blobs;
pub(crate) mod book;
pub(crate) mod changes;
pub(crate) mod completion;
pub(crate) mod copy;
mod entry;
pub(crate) mod get;
pub(crate) mod index;
pub(crate) mod lookalike;
pub(crate) mod query;
pub(crate) mod recovery;
pub(crate) mod set;
pub(crate) mod state;
pub(crate) mod transfer;

use postino_groupware::{Home, Written};
use postino_jmap::set::SetResponse;
use postino_jmap::{MethodError, SetError, id};
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{
    Collection, CollectionKind, CollectionObject, ObjectIds, ReadObjectsRequest,
};
use serde_json::Value;

use crate::call::Call;
use crate::collections::failed;
use crate::failure::of_object;
use state::State;

const BOOK: id::Kind = id::Kind('R');
const CARD: id::Kind = id::Kind('K');

pub(crate) fn is_book(collection: &Collection) -> bool {
    collection.kind() == CollectionKind::AddressBook
}

/// The address books of one account that the caller may read.
struct Books {
    home: Home,
    /// By id.
    list: Vec<Collection>,
    /// The account's version. It follows this method's writes, until another writer intervenes.
    version: u64,
}

impl Books {
    async fn of(call: &Call) -> Result<Self, MethodError> {
        let (home, listing) = call.collections().await?;
        let list = listing.collections.into_iter().filter(is_book).collect();
        Ok(Self {
            home,
            list,
            version: listing.version,
        })
    }

    fn state(&self) -> String {
        State::of(&self.list).to_string()
    }

    fn get(&self, id: u64) -> Result<&Collection, SetError> {
        self.list
            .iter()
            .find(|it| it.id == id)
            .ok_or_else(SetError::not_found)
    }

    /// By JMAP id or creation id.
    fn find(&self, call: &Call, id: &str) -> Result<&Collection, SetError> {
        self.get(BOOK.parse(call.created.resolve(id)).unwrap_or_default())
    }

    /// A card with its data, by JMAP id or creation id.
    async fn card(&self, call: &Call, id: &str) -> Result<CollectionObject, SetError> {
        let id = CARD
            .parse(call.created.resolve(id))
            .ok_or_else(SetError::not_found)?;
        card(&self.home, id)
            .await
            .map_err(of_object)?
            .ok_or_else(SetError::not_found)
    }

    fn record(&mut self, written: &Written) {
        if written.previous_version == self.version {
            self.version = written.version;
        }
    }

    /// The response of a `/set`. `oldState` is null if the new state may include another's changes.
    async fn finish(self, call: &Call, response: SetResponse) -> Value {
        let after = Self::of(call).await.ok();
        let mut response = response.finish(&self.state(), &after.as_ref().unwrap_or(&self).state());
        if after.is_some_and(|it| it.version != self.version) {
            response["oldState"] = Value::Null;
        }
        response
    }
}

/// A read of cards with their data. The book 0 stands for all.
fn reading(book: u64, select: Option<Select>) -> ReadObjectsRequest {
    ReadObjectsRequest {
        collection: book,
        kind: CollectionKind::AddressBook.into(),
        select,
        with_data: true,
        ..ReadObjectsRequest::default()
    }
}

/// The next page of a read. After the last, `request` is `None`.
async fn next_page(
    home: &Home,
    request: &mut Option<ReadObjectsRequest>,
) -> Result<Option<Vec<CollectionObject>>, postino_groupware::Error> {
    let Some(current) = request.take() else {
        return Ok(None);
    };
    let page = home.read(current.clone()).await?;
    if !page.next.is_empty() {
        *request = Some(ReadObjectsRequest {
            after: page.next,
            ..current
        });
    }
    Ok(Some(page.objects))
}

async fn card(home: &Home, id: u64) -> Result<Option<CollectionObject>, MethodError> {
    let request = reading(0, Some(Select::Ids(ObjectIds { ids: vec![id] })));
    Ok(home.read_all(request).await.map_err(failed)?.pop())
}

/// The UUID of a new object (RFC 9562 section 5.4).
fn new_uuid(call: &Call, creation_id: &str) -> Result<String, SetError> {
    let hex = call.sequencing.name(creation_id).map_err(of_object)?;
    Ok(format!(
        "{}-{}-4{}-a{}-{}",
        &hex[..8],
        &hex[8..12],
        &hex[13..16],
        &hex[17..20],
        &hex[20..]
    ))
}
