//! Sieve scripts and the vacation response: every call goes to the shard of its account.

use postino_proto::store::v1::scripts_client::ScriptsClient;
use postino_proto::store::v1::{
    ChangeScriptsRequest, ChangeScriptsResponse, GetScriptRequest, GetScriptResponse,
    ListScriptsRequest, ScriptSet,
};

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { ScriptsClient, quick:
    /// An account's scripts without their sources, and its vacation response.
    list_scripts(ListScriptsRequest) -> ScriptSet, Place::Account(|r| &mut r.account);
    /// One script with its source.
    get_script(GetScriptRequest) -> GetScriptResponse, Place::Account(|r| &mut r.account);
    /// Changes scripts, all or none. The caller must look at the response's `refusal`.
    change_scripts(ChangeScriptsRequest) -> ChangeScriptsResponse,
        Place::Account(|r| &mut r.account);
}
