//! The calls for deleted mail, removed accounts, retention rules, legal holds and discovery.

use postino_proto::admin::v1::deleted_mail_client::DeletedMailClient;
use postino_proto::admin::v1::discovery_client::DiscoveryClient;
use postino_proto::admin::v1::legal_holds_client::LegalHoldsClient;
use postino_proto::admin::v1::removed_accounts_client::RemovedAccountsClient;
use postino_proto::admin::v1::retention_client::RetentionClient;
use postino_proto::admin::v1::*;
use postino_proto::store::v1::{
    BodyChunk, ListKeptResponse, PurgeKeptResponse, RestoreKeptResponse,
};

use super::AdminClient;
use crate::retry::Repeat;
use crate::{CallError, Items};

macro_rules! calls_of {
    ($stub:ident: $($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty, $repeat:ident;)*) => {
        $(
            $(#[$doc])*
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                let max = self.channels.max_message();
                // Without `move`, rustc cannot prove that the future is `Send`.
                self.call(Repeat::$repeat, async move |channel| {
                    let mut stub = $stub::new(channel).max_decoding_message_size(max);
                    Ok(stub.$name(request.clone()).await?.into_inner())
                })
                .await
            }
        )*
    };
}
pub(super) use calls_of;

impl AdminClient {
    calls_of! { DeletedMailClient:
        /// A page of an account's kept messages, latest deletion first.
        list_deleted_mail(ListDeletedMailRequest) -> ListKeptResponse, Always;
        /// Restores a page of deleted messages.
        recover_mail(RecoverMailRequest) -> RestoreKeptResponse, Always;
        /// Erases a page of kept messages.
        purge_deleted_mail(PurgeDeletedMailRequest) -> PurgeKeptResponse, Always;
    }

    calls_of! { RemovedAccountsClient:
        /// A page of the accounts that can be restored, and the recovery period.
        list_removed_accounts(ListRemovedAccountsRequest) -> ListRemovedAccountsResponse, Always;
        /// Brings back a removed account.
        restore_removed_account(RemovedAccountRequest) -> RemovedAccount, Unsubmitted;
        /// Erases the removed accounts of an address.
        purge_removed_account(RemovedAccountRequest) -> PurgeRemovedAccountResponse, Unsubmitted;
        /// Removes an account that is in use, and erases it at once.
        erase_account(EraseAccountRequest) -> EraseAccountResponse, Unsubmitted;
    }

    calls_of! { RetentionClient:
        /// Adds or replaces a retention rule.
        set_retention(SetRetentionRequest) -> SetRetentionResponse, Always;
        /// Removes a retention rule.
        remove_retention(RemoveRetentionRequest) -> RemoveRetentionResponse, Unsubmitted;
        /// A page of retention rules.
        list_retention(ListRetentionRequest) -> ListRetentionResponse, Always;
        /// A page of the mailboxes from which rules would delete mail now.
        preview_retention(PreviewRetentionRequest) -> PreviewRetentionResponse, Always;
    }

    calls_of! { LegalHoldsClient:
        /// Puts an account on legal hold.
        add_hold(AddHoldRequest) -> AddHoldResponse, Always;
        /// Lifts a legal hold.
        lift_hold(LiftHoldRequest) -> LiftHoldResponse, Unsubmitted;
        /// A page of held accounts.
        list_holds(ListHoldsRequest) -> ListHoldsResponse, Always;
    }

    calls_of! { DiscoveryClient:
        /// Records a search across accounts in the audit log.
        begin_search(DiscoveryRequest) -> DiscoveryResponse, Always;
        /// Records an export across accounts in the audit log.
        begin_export(DiscoveryRequest) -> DiscoveryResponse, Always;
    }

    /// The bytes of one kept message.
    pub async fn read_deleted_mail(
        &self,
        request: ReadDeletedMailRequest,
    ) -> Result<Items<BodyChunk>, CallError> {
        let (max, limit) = (self.channels.max_message(), self.limit);
        self.call(Repeat::Always, async |channel| {
            let mut stub = DeletedMailClient::new(channel).max_decoding_message_size(max);
            let stream = stub.read_deleted_mail(request.clone()).await?.into_inner();
            Ok(Items::new(stream, limit))
        })
        .await
    }
}
