//! An account's documents: every call goes to the shard of its account.

use postino_proto::store::v1::documents_client::DocumentsClient;
use postino_proto::store::v1::{
    GetDocumentsRequest, GetDocumentsResponse, WriteDocumentsRequest, WriteDocumentsResponse,
};

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { DocumentsClient, quick:
    /// Documents of one kind, and the states of all kinds.
    get_documents(GetDocumentsRequest) -> GetDocumentsResponse, Place::Account(|r| &mut r.account);
    /// Writes and deletes documents, all or none.
    write_documents(WriteDocumentsRequest) -> WriteDocumentsResponse,
        Place::Account(|r| &mut r.account);
}
