//! The calls for OpenID Connect providers.

use postino_proto::admin::v1::sso_client::SsoClient;
use postino_proto::admin::v1::{
    AddProviderRequest, ListProvidersRequest, ListProvidersResponse, RemoveProviderRequest,
    RequireStrongLoginsRequest, SsoChanged, UnlinkAccountRequest,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

macro_rules! sso_calls {
    ($($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty, $repeat:ident;)*) => {
        $(
            $(#[$doc])*
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                let request = &request;
                self.call(Repeat::$repeat, async |channel| {
                    Ok(SsoClient::new(channel).$name(request.to_owned()).await?.into_inner())
                })
                .await
            }
        )*
    };
}

impl AdminClient {
    sso_calls! {
        /// Sets a domain's provider, if its metadata and keys can be fetched.
        add_provider(AddProviderRequest) -> SsoChanged, Always;
        /// Removes a domain's provider.
        remove_provider(RemoveProviderRequest) -> SsoChanged, Unsubmitted;
        /// All providers, without their secrets.
        list_providers(ListProvidersRequest) -> ListProvidersResponse, Always;
        /// Sets whether administrators must use single sign-on or TOTP.
        require_strong_logins(RequireStrongLoginsRequest) -> SsoChanged, Always;
        /// Forgets which user of the provider an account belongs to.
        unlink_account(UnlinkAccountRequest) -> SsoChanged, Always;
    }
}
