//! An account's emails and mailboxes, for JMAP: every call goes to the shard of its account.

use postino_proto::store::v1::catalog_client::CatalogClient;
use postino_proto::store::v1::{
    CatalogPage, EditMailboxRequest, EditMailboxResponse, ReadCatalogRequest, UpdateEmailsRequest,
    UpdateEmailsResponse,
};

use super::{Place, StoreClient, streaming, timed, unary};
use crate::{CallError, Items};

streaming! { CatalogClient:
    /// The account, or its changes after a mod-sequence.
    read_catalog(ReadCatalogRequest) -> CatalogPage, read_timeout,
        Place::Account(|r| &mut r.account);
}

unary! { CatalogClient, patient:
    /// Changes emails. Not repeated once it may be done: the answer would miss destroyed emails.
    update_emails(UpdateEmailsRequest) -> UpdateEmailsResponse, Place::Account(|r| &mut r.account);
    /// Creates, changes or destroys a mailbox. Not repeated once it may be done.
    edit_mailbox(EditMailboxRequest) -> EditMailboxResponse, Place::Account(|r| &mut r.account);
}
