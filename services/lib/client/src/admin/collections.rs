//! The calls for an account's calendars and address books.

use postino_proto::admin::v1::account_collections_client::AccountCollectionsClient;
use postino_proto::admin::v1::{
    ChangeAccountCollectionsRequest, ListAccountCollectionsRequest, ListRecoverableObjectsRequest,
    ReadAccountObjectsRequest,
};
use postino_proto::store::v1::{
    ChangeCollectionsResponse, ListCollectionsResponse, ListDeletedObjectsResponse,
    ReadObjectsResponse,
};

use super::AdminClient;
use super::recovery::calls_of;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    calls_of! { AccountCollectionsClient:
        /// An account's calendars and address books.
        list_account_collections(ListAccountCollectionsRequest) -> ListCollectionsResponse, Always;
        /// A page of events or contacts.
        read_account_objects(ReadAccountObjectsRequest) -> ReadObjectsResponse, Always;
        /// A page of the deleted objects that can be recovered, newest first.
        list_recoverable_objects(ListRecoverableObjectsRequest) -> ListDeletedObjectsResponse, Always;
        /// Makes all changes or none. The request needs a random id.
        change_account_collections(ChangeAccountCollectionsRequest) -> ChangeCollectionsResponse, Always;
    }
}
