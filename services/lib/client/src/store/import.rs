//! Imports of mail: every call goes to the shard of its account.

use postino_proto::store::v1::mail_import_client::MailImportClient;
use postino_proto::store::v1::{
    AppendBatchRequest, AppendBatchResponse, ImportMailboxRequest, ImportMailboxResponse,
    ListImportedRequest, ListImportedResponse, RememberImportedRequest, RememberImportedResponse,
};

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { MailImportClient, quick:
    /// Begins, resumes or finishes an import that keeps the source's UIDs.
    import_mailbox(ImportMailboxRequest) -> ImportMailboxResponse,
        Place::Account(|r| &mut r.account);
}

unary! { MailImportClient, slow:
    /// Appends messages in order, each once per upload id.
    append_batch(AppendBatchRequest) -> AppendBatchResponse, Place::Account(|r| &mut r.account);
    /// One page of what the account has imported from a source folder.
    list_imported(ListImportedRequest) -> ListImportedResponse, Place::Account(|r| &mut r.account);
    /// Changes what the account has imported from a source folder.
    remember_imported(RememberImportedRequest) -> RememberImportedResponse,
        Place::Account(|r| &mut r.account);
}
