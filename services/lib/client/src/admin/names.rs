//! The calls for display names, shared accounts and renames.

use postino_proto::admin::v1::names_client::NamesClient;
use postino_proto::admin::v1::{
    AddAccountResponse, AddNamedAccountRequest, DomainRenameProgress, RenameAccountRequest,
    RenameAccountResponse, RenameDomainRequest, SetAccountNameRequest, SetAccountNameResponse,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

macro_rules! name_calls {
    ($($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty, $repeat:ident;)*) => {
        $(
            $(#[$doc])*
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                self.call(Repeat::$repeat, async |channel| {
                    let mut stub = NamesClient::new(channel);
                    Ok(stub.$name(request.clone()).await?.into_inner())
                })
                .await
            }
        )*
    };
}

impl AdminClient {
    name_calls! {
        /// Adds an account that has a display name, or is shared.
        add_named_account(AddNamedAccountRequest) -> AddAccountResponse, Unsubmitted;
        /// Sets or removes an account's display name.
        set_account_name(SetAccountNameRequest) -> SetAccountNameResponse, Always;
        /// Gives an account another address.
        rename_account(RenameAccountRequest) -> RenameAccountResponse, Always;
        /// Begins to rename a domain.
        rename_domain(RenameDomainRequest) -> DomainRenameProgress, Always;
        /// Waits a few seconds at most for a domain's rename.
        await_domain_rename(RenameDomainRequest) -> DomainRenameProgress, Always;
    }
}
