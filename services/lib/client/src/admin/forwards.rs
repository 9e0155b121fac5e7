//! The calls for forwarding and domain aliases.

use postino_proto::admin::v1::forwards_client::ForwardsClient;
use postino_proto::admin::v1::{
    AddDomainAliasRequest, AddDomainAliasResponse, GetForwardRequest, GetForwardResponse,
    ListDomainAliasesRequest, ListDomainAliasesResponse, RemoveDomainAliasRequest,
    RemoveDomainAliasResponse, SetForwardRequest, SetForwardResponse,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

macro_rules! forward_calls {
    ($($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty, $repeat:ident;)*) => {
        $(
            $(#[$doc])*
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                self.call(Repeat::$repeat, async |channel| {
                    let mut stub = ForwardsClient::new(channel);
                    Ok(stub.$name(request.clone()).await?.into_inner())
                })
                .await
            }
        )*
    };
}

impl AdminClient {
    forward_calls! {
        /// Replaces or ends an account's forwarding.
        set_forward(SetForwardRequest) -> SetForwardResponse, Always;
        /// An account's forwarding.
        get_forward(GetForwardRequest) -> GetForwardResponse, Always;
        /// Makes a hosted domain an alias of another one.
        add_domain_alias(AddDomainAliasRequest) -> AddDomainAliasResponse, Always;
        /// Ends a domain alias; the domain stays hosted.
        remove_domain_alias(RemoveDomainAliasRequest) -> RemoveDomainAliasResponse, Unsubmitted;
        /// A page of domain aliases.
        list_domain_aliases(ListDomainAliasesRequest) -> ListDomainAliasesResponse, Always;
    }
}
