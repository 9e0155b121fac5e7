//! The calls for Sieve scripts of accounts and domains.

use postino_proto::admin::v1::sieve_client::SieveClient;
use postino_proto::admin::v1::{
    ChangeAccountScriptsRequest, DomainScripts, GetAccountScriptRequest, GetDomainScriptsRequest,
    GetGlobalScriptsRequest, GlobalScripts, ListAccountScriptsRequest, SetDomainScriptRequest,
    SetDomainScriptResponse, SetGlobalScriptRequest, SetGlobalScriptResponse,
};
use postino_proto::store::v1::{ChangeScriptsResponse, GetScriptResponse, ScriptSet};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

macro_rules! sieve_calls {
    ($($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty, $repeat:ident;)*) => {
        $(
            $(#[$doc])*
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                self.call(Repeat::$repeat, async |channel| {
                    let mut stub = SieveClient::new(channel);
                    Ok(stub.$name(request.clone()).await?.into_inner())
                })
                .await
            }
        )*
    };
}

impl AdminClient {
    sieve_calls! {
        /// An account's scripts without their sources, and its vacation response.
        list_account_scripts(ListAccountScriptsRequest) -> ScriptSet, Always;
        /// One script of an account, with its source.
        get_account_script(GetAccountScriptRequest) -> GetScriptResponse, Always;
        /// Changes an account's scripts, all or none. The caller must look at the response's `refusal`.
        change_account_scripts(ChangeAccountScriptsRequest) -> ChangeScriptsResponse, Unsubmitted;
        /// The scripts that run before and after those of a domain's accounts.
        get_domain_scripts(GetDomainScriptsRequest) -> DomainScripts, Always;
        /// Sets or removes one of them. The caller must look at the response's `refusal`.
        set_domain_script(SetDomainScriptRequest) -> SetDomainScriptResponse, Always;
        /// The scripts that `include :global` names.
        get_global_scripts(GetGlobalScriptsRequest) -> GlobalScripts, Always;
        /// Sets or removes one of them. The caller must look at the response's `refusal`.
        set_global_script(SetGlobalScriptRequest) -> SetGlobalScriptResponse, Always;
    }
}
