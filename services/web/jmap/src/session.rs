//! The Session object (RFC 8620 section 2).

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use futures::future::join_all;
use postino_jmap::capability::{
    self, CALENDAR, CONTACTS, CORE, MAIL, MAIL_SHARE, OWNER, PRINCIPALS, QUOTA, SIEVE, SUBMISSION,
    VACATION, WEBMAIL,
};
use postino_jmap::{Object, id, limits, query};
use postino_proto::sharing::Rights;
use postino_proto::sieve::{MAX_SCRIPT_BYTES, MAX_SCRIPT_NAME, MAX_SCRIPTS};
use postino_proto::store::v1::{ShareOwner, SharedWith};
use postino_web_login::{Caller, Json, Origin};
use prost::Message as _;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::call::Call;
use crate::contacts::is_book;
use crate::server::Server;
use crate::sharing::{account_of, is_unreachable, principal};

/// How long the session waits for the rights in shared accounts.
const RIGHTS_TIMEOUT: Duration = Duration::from_secs(5);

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
    let primary = capability::ALL
        .iter()
        .chain(capability::SHARING)
        .chain(capability::COLLECTIONS);
    let primary: Object = primary
        .map(|name| ((*name).to_owned(), json!(account)))
        .collect();
    let owners = owners(server, caller).await;
    let shared = owners
        .owners
        .iter()
        .map(|owner| shared_account(server, caller, owner));
    let mut accounts: Object = join_all(shared).await.into_iter().flatten().collect();
    accounts.insert(account, own_account(server, caller));
    let mut capabilities = capabilities(server);
    if let Some(outside) = &server.outside
        && let Some(vapid) = outside.pusher.vapid().await
    {
        capabilities[capability::VAPID] = json!({"applicationServerKey": vapid.public_key()});
    }
    json!({
        "capabilities": capabilities,
        "accounts": accounts,
        "primaryAccounts": primary,
        "username": address,
        "apiUrl": format!("{origin}/jmap/api"),
        "downloadUrl": format!("{origin}/jmap/download/{{accountId}}/{{blobId}}/{{name}}?type={{type}}"),
        "uploadUrl": format!("{origin}/jmap/upload/{{accountId}}"),
        "eventSourceUrl": format!("{origin}/jmap/events?types={{types}}&closeafter={{closeafter}}&ping={{ping}}"),
        "state": state(server, caller, &owners),
    })
}

/// Empty while the directory is unavailable, so that the user's own account stays usable.
pub(crate) async fn owners(server: &Server, caller: &Caller) -> Arc<SharedWith> {
    server
        .store()
        .shared_with(caller.account().account)
        .await
        .unwrap_or_default()
}

pub(crate) fn own_account(server: &Server, caller: &Caller) -> Value {
    json!({
        "name": caller.address().to_string(),
        "isPersonal": true,
        "isReadOnly": false,
        "accountCapabilities": account_capabilities(server, caller),
    })
}

/// An entry of `accounts`. While its shard is unavailable, an account is listed without its rights.
pub(crate) async fn shared_account(
    server: &Server,
    caller: &Caller,
    owner: &ShareOwner,
) -> Option<(String, Value)> {
    let call = Call::on(server, caller, account_of(owner)?);
    let (grants, collections) = tokio::join!(
        timeout(RIGHTS_TIMEOUT, call.grants()),
        timeout(RIGHTS_TIMEOUT, call.collections())
    );
    let has_mail =
        owner.account.is_some() && !matches!(&grants, Ok(Err(error)) if is_unreachable(error));
    if !has_mail && matches!(&collections, Ok(Err(error)) if is_unreachable(error)) {
        return None;
    }
    let grants = grants.ok().and_then(Result::ok);
    let listing = collections.ok().and_then(Result::ok).map(|it| it.1);
    let mut own = account_capabilities(server, caller);
    own[OWNER]["principalId"] = principal::format(owner.id).into();
    let mut capabilities = json!({
        CORE: {},
        OWNER: own[OWNER],
        WEBMAIL: {"displayName": owner.name, "isSharedMailbox": owner.shared},
    });
    let may_create = grants
        .as_ref()
        .is_some_and(|it| it.account.contains(Rights::CREATE));
    if has_mail {
        own[MAIL]["mayCreateTopLevelMailbox"] = may_create.into();
        (capabilities[MAIL], capabilities[MAIL_SHARE]) = (own[MAIL].take(), json!({}));
    }
    if listing
        .as_ref()
        .map_or(grants.is_none(), |it| it.collections.iter().any(is_book))
    {
        own[CONTACTS]["mayCreateAddressBook"] = may_create.into();
        capabilities[CONTACTS] = own[CONTACTS].take();
    }
    let mut rights = listing
        .iter()
        .flat_map(|it| &it.collections)
        .map(|it| Rights::from_bits(it.rights));
    let account = json!({
        "name": owner.address,
        "isPersonal": false,
        "isReadOnly": grants.map_or(!has_mail, |it| it.is_read_only()) && rights.all(|it| Rights::READER.contains(it)),
        "accountCapabilities": capabilities,
    });
    Some((id::ACCOUNT.format(owner.id), account))
}

/// Changes with everything that the Session object depends on, except the origin and the VAPID key,
/// which never changes.
pub(crate) fn state(server: &Server, caller: &Caller, owners: &SharedWith) -> String {
    let version = env!("CARGO_PKG_VERSION");
    let inputs = format!(
        "{version} {} {} {}",
        server.message_size,
        server.sieve_redirects,
        caller.address()
    );
    let mut inputs = inputs.into_bytes();
    inputs.extend(owners.owners.iter().flat_map(|it| it.encode_to_vec()));
    blake3::hash(&inputs).to_hex()[..16].to_owned()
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
        MAIL_SHARE: {},
        CONTACTS: {},
        CALENDAR: {},
        PRINCIPALS: {},
        SUBMISSION: {},
        VACATION: {},
        QUOTA: {},
        SIEVE: {"implementation": "Postino"},
        WEBMAIL: {},
    })
}

fn account_capabilities(server: &Server, caller: &Caller) -> Value {
    let user = caller.account().account;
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
        MAIL_SHARE: {},
        CONTACTS: {"maxAddressBooksPerCard": 1, "mayCreateAddressBook": true},
        CALENDAR: {},
        PRINCIPALS: {"currentUserPrincipalId": principal::format(user)},
        OWNER: {
            "accountIdForPrincipal": id::ACCOUNT.format(user),
            "principalId": principal::format(user),
        },
        SUBMISSION: crate::submission::capability(),
        VACATION: {},
        QUOTA: {},
        SIEVE: {
            // In bytes of UTF-8.
            "maxSizeScriptName": MAX_SCRIPT_NAME * 4,
            "maxSizeScript": MAX_SCRIPT_BYTES,
            "maxNumberScripts": MAX_SCRIPTS,
            "maxNumberRedirects": server.sieve_redirects,
            "sieveExtensions": postino_sieve::EXTENSIONS,
            "notificationMethods": ["mailto"],
            "externalLists": null,
        },
        WEBMAIL: {},
    })
}
