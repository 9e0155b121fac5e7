//! The Session object (RFC 8620 section 2).

use axum::extract::State;
use postino_jmap::capability::{self, CORE, MAIL, QUOTA, SIEVE, SUBMISSION, VACATION, WEBMAIL};
use postino_jmap::{Object, id, limits, query};
use postino_proto::sieve::{MAX_SCRIPT_BYTES, MAX_SCRIPT_NAME, MAX_SCRIPTS};
use postino_web_login::{Caller, Json, Origin};
use serde_json::{Value, json};

use crate::server::Server;

pub(crate) async fn serve(
    State(server): State<Server>,
    origin: Origin,
    caller: Caller,
) -> Json<Value> {
    Json(describe(&server, &origin, &caller).await)
}

pub(crate) async fn describe(server: &Server, origin: &Origin, caller: &Caller) -> Value {
    let account = id::ACCOUNT.format(caller.account().account);
    let address = caller.address().to_string();
    let primary = capability::ALL.map(|name| (name.to_owned(), json!(account)));
    let primary: Object = primary.into_iter().collect();
    let mut capabilities = capabilities(server);
    if let Some(outside) = &server.outside
        && let Some(vapid) = outside.pusher.vapid().await
    {
        capabilities[capability::VAPID] = json!({"applicationServerKey": vapid.public_key()});
    }
    json!({
        "capabilities": capabilities,
        "accounts": {
            account: {
                "name": address,
                "isPersonal": true,
                "isReadOnly": false,
                "accountCapabilities": account_capabilities(server),
            },
        },
        "primaryAccounts": primary,
        "username": address,
        "apiUrl": format!("{origin}/jmap/api"),
        "downloadUrl": format!("{origin}/jmap/download/{{accountId}}/{{blobId}}/{{name}}?type={{type}}"),
        "uploadUrl": format!("{origin}/jmap/upload/{{accountId}}"),
        "eventSourceUrl": format!("{origin}/jmap/events?types={{types}}&closeafter={{closeafter}}&ping={{ping}}"),
        "state": state(server, caller),
    })
}

/// Changes with everything that the Session object depends on, except the origin and the VAPID key,
/// which never changes.
pub(crate) fn state(server: &Server, caller: &Caller) -> String {
    let version = env!("CARGO_PKG_VERSION");
    let inputs = format!("{version} {} {}", server.message_size, caller.address());
    blake3::hash(inputs.as_bytes()).to_hex()[..16].to_owned()
}

fn capabilities(server: &Server) -> Value {
    json!({
        CORE: {
            "maxSizeUpload": server.message_size,
            "maxConcurrentUpload": limits::CONCURRENT_UPLOADS,
            "maxSizeRequest": limits::REQUEST_SIZE,
            "maxConcurrentRequests": limits::CONCURRENT_REQUESTS,
            "maxCallsInRequest": limits::CALLS,
            "maxObjectsInGet": limits::OBJECTS_IN_GET,
            "maxObjectsInSet": limits::OBJECTS_IN_SET,
            "collationAlgorithms": query::COLLATIONS,
        },
        MAIL: {},
        SUBMISSION: {},
        VACATION: {},
        QUOTA: {},
        SIEVE: {"implementation": "Postino"},
        WEBMAIL: {},
    })
}

fn account_capabilities(server: &Server) -> Value {
    json!({
        CORE: {},
        MAIL: {
            "maxMailboxesPerEmail": null,
            "maxMailboxDepth": crate::mailbox::set::MAX_DEPTH,
            "maxSizeMailboxName": crate::mailbox::set::MAX_NAME,
            // Base64 with line breaks takes 78 bytes for 57.
            "maxSizeAttachmentsPerEmail": server.message_size / 78 * 57,
            "emailQuerySortOptions": crate::email::query::SORTS,
            "mayCreateTopLevelMailbox": true,
        },
        SUBMISSION: crate::submission::capability(),
        VACATION: {},
        QUOTA: {},
        SIEVE: {
            // In bytes of UTF-8.
            "maxSizeScriptName": MAX_SCRIPT_NAME * 4,
            "maxSizeScript": MAX_SCRIPT_BYTES,
            "maxNumberScripts": MAX_SCRIPTS,
            "maxNumberRedirects": postino_sieve::Limits::default().redirects,
            "sieveExtensions": postino_sieve::EXTENSIONS,
            "notificationMethods": ["mailto"],
            "externalLists": null,
        },
        WEBMAIL: {},
    })
}
