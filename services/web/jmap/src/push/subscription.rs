//! PushSubscription (RFC 8620 section 7.2). Each is a document of the account, and only the token or
//! password that created it sees it.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bytes::Bytes;
use postino_clock::now_ms;
use postino_jmap::get::Get;
use postino_jmap::set::{Checks, Set, SetResponse, check_properties};
use postino_jmap::{Arguments, MethodError, Object, SetError, date};
use postino_proto::store::v1::{Document, DocumentKind, DocumentWrite, PushSubscription};
use postino_web_egress::{EgressError, HttpsUrl, Recipient};
use prost::Message as _;
use serde_json::{Value, json};

use crate::call::{Call, Outcome};
use crate::documents::{self, ATTEMPTS, Documents};
use crate::failure::{of_object, refused};

const KIND: DocumentKind = DocumentKind::PushSubscription;
/// The latest `expires`, from the time at which it is set.
const LIFETIME_MS: u64 = 30 * 86_400_000;
/// Bytes of a stored subscription.
const MAX_SIZE: usize = 4 << 10;
const READABLE: [&str; 5] = [
    "id",
    "deviceClientId",
    "verificationCode",
    "expires",
    "types",
];

/// The subscription of a document, if it is the caller's and has not expired.
fn own(call: &Call, document: &Document) -> Option<PushSubscription> {
    let subscription = PushSubscription::decode(document.value.clone()).ok()?;
    let is_own = subscription.login[..] == call.caller.fingerprint();
    (is_own && document.expires_ms > now_ms()).then_some(subscription)
}

fn object(id: &str, subscription: &PushSubscription, expires_ms: u64) -> Value {
    json!({
        "id": id,
        "deviceClientId": subscription.device_client_id,
        "verificationCode": subscription.verified.then_some(&subscription.verification_code),
        "expires": date::format(expires_ms.cast_signed()),
        "types": (!subscription.all_types).then_some(&subscription.types),
    })
}

fn without_states(mut response: Value) -> Value {
    if let Some(members) = response.as_object_mut() {
        members.retain(|name, _| !matches!(name.as_str(), "state" | "oldState" | "newState"));
    }
    response
}

pub(crate) async fn get(call: &Call, mut arguments: Arguments) -> Outcome {
    let get = Get::take(&mut arguments, &call.created)?;
    arguments.finish()?;
    if get
        .properties
        .iter()
        .flatten()
        .any(|name| name == "url" || name == "keys")
    {
        return Err(MethodError::described(
            "forbidden",
            "url and keys are never returned",
        ));
    }
    get.check_properties(&READABLE)?;
    let stored = Documents::read(call, KIND).await?;
    let all = stored
        .live()
        .filter_map(|it| Some(object(&it.id, &own(call, it)?, it.expires_ms)));
    Ok(without_states(get.select("", all.collect())))
}

pub(crate) async fn set(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let set = Set::take(&mut arguments)?;
    arguments.finish()?;
    let mut response = SetResponse::default();
    for (creation_id, object) in set.create {
        let outcome = create(call, &creation_id, &object).await;
        response.create(&mut call.created, creation_id, outcome);
    }
    for (id, patch) in set.update {
        let id = call.created.resolve(&id).to_owned();
        let outcome = change(call, &id, Some(&patch)).await;
        response.update(id, outcome);
    }
    for id in set.destroy {
        let id = call.created.resolve(&id).to_owned();
        let outcome = change(call, &id, None).await;
        response.destroy(id, outcome.map(drop));
    }
    Ok(without_states(response.finish("", "")))
}

async fn create(call: &Call, creation_id: &str, given: &Object) -> Result<Value, SetError> {
    let turned_off = || SetError::described("forbidden", "Push subscriptions are turned off.");
    let outside = call.server.outside.as_ref().ok_or_else(turned_off)?;
    let mut checks = Checks::default();
    checks.take(check_properties(
        given,
        &[&READABLE[1..], &["url", "keys", "timeZone"]].concat(),
    ));
    if given
        .get("verificationCode")
        .is_some_and(|code| !code.is_null())
    {
        checks.refuse(
            "verificationCode",
            "The code is pushed to the new subscription.",
        );
    }
    let types: Option<Vec<String>> = checks.property(given, "types");
    let (public_key, auth_secret) = checks.take(keys(given)).unwrap_or_default();
    let mut subscription = PushSubscription {
        login: Bytes::copy_from_slice(&call.caller.fingerprint()),
        device_client_id: checks.required(given, "deviceClientId").unwrap_or_default(),
        url: checks.required(given, "url").unwrap_or_default(),
        public_key,
        auth_secret,
        verification_code: random()?,
        verified: false,
        all_types: types.is_none(),
        types: types.unwrap_or_default(),
        time_zone: checks.property(given, "timeZone").unwrap_or_default(),
    };
    let mut expires_ms = expiry(given, &mut checks);
    let invalid = |why| SetError::invalid("url", why);
    let url =
        HttpsUrl::parse(&subscription.url).ok_or_else(|| invalid("This must be an https URL."));
    let url = checks.finish_with(url)?;
    outside.admit(call.account().account).map_err(of_object)?;
    outside
        .egress
        .check(&url)
        .await
        .map_err(|error| match error {
            EgressError::Forbidden => invalid("The host has a private address."),
            _ => invalid("The host cannot be found."),
        })?;
    let id = format!("P{}", call.sequencing.name(creation_id).map_err(of_object)?);
    if !documents::write(call, vec![put(&id, 0, &subscription, expires_ms)?]).await? {
        // The request is a repetition. The first one may not have sent the code.
        let stored = documents::find(call, KIND, &id).await?;
        let first = stored.and_then(|it| Some((own(call, &it)?, it.expires_ms)));
        (subscription, expires_ms) = first.ok_or_else(documents::contended)?;
    }
    outside.pusher.begin_use().await.map_err(refused)?;
    let created = json!({"id": id, "expires": date::format(expires_ms.cast_signed())});
    // RFC 8620 section 7.2.2.
    let message = json!({
        "@type": "PushVerification",
        "pushSubscriptionId": id,
        "verificationCode": subscription.verification_code,
    });
    let pusher = Arc::clone(&outside.pusher);
    postino_task::spawn(postino_telemetry::in_current_role(async move {
        pusher.send(&subscription, "verification", &message).await;
    }));
    Ok(created)
}

/// Patches a subscription, or without a patch destroys it. Returns what the server has set otherwise.
async fn change(call: &Call, id: &str, patch: Option<&Object>) -> Result<Value, SetError> {
    for _ in 0..ATTEMPTS {
        let document = documents::find(call, KIND, id).await?;
        let document = document.ok_or_else(SetError::not_found)?;
        let mut subscription = own(call, &document).ok_or_else(SetError::not_found)?;
        let (write, changed) = match patch {
            Some(patch) => {
                let expires_ms = apply(&document, &mut subscription, patch)?;
                let expires = json!(date::format(expires_ms.cast_signed()));
                let is_changed = patch.get("expires").is_some_and(|given| *given != expires);
                let changed = json!(is_changed.then(|| json!({"expires": expires})));
                (
                    put(id, document.version, &subscription, expires_ms)?,
                    changed,
                )
            }
            None => (documents::delete(KIND, id, document.version), Value::Null),
        };
        if documents::write(call, vec![write]).await? {
            return Ok(changed);
        }
    }
    Err(documents::contended())
}

/// Returns the expiry after the patch.
fn apply(
    document: &Document,
    subscription: &mut PushSubscription,
    patch: &Object,
) -> Result<u64, SetError> {
    let old = object(&document.id, subscription, document.expires_ms);
    let (mut checks, mut expires_ms) = (Checks::default(), document.expires_ms);
    for (name, value) in patch
        .iter()
        .filter(|(name, value)| old.get(name) != Some(*value))
    {
        match name.as_str() {
            "expires" => expires_ms = expiry(patch, &mut checks),
            "types" => {
                subscription.all_types = value.is_null();
                subscription.types = checks.property(patch, name).unwrap_or_default();
            }
            "timeZone" => subscription.time_zone = checks.property(patch, name).unwrap_or_default(),
            "verificationCode" => {
                // Hashes compare in constant time.
                let given = blake3::hash(value.as_str().unwrap_or_default().as_bytes());
                subscription.verified =
                    given == blake3::hash(subscription.verification_code.as_bytes());
                if !subscription.verified {
                    checks.refuse(name, "The code is wrong.");
                }
            }
            _ => checks.refuse(name, "This property cannot change."),
        }
    }
    checks.finish_with(Ok(expires_ms))
}

/// `expires` in Unix milliseconds, within the limit.
fn expiry(given: &Object, checks: &mut Checks) -> u64 {
    let (now_ms, text) = (now_ms(), checks.property::<String>(given, "expires"));
    let wanted = text.and_then(|text| {
        let ms = date::parse(&text).and_then(|ms| u64::try_from(ms).ok());
        let invalid = || SetError::invalid("expires", "This must be a date in the future.");
        checks.take(ms.filter(|ms| *ms > now_ms).ok_or_else(invalid))
    });
    wanted.unwrap_or(u64::MAX).min(now_ms + LIFETIME_MS)
}

/// The public key and the authentication secret; empty without `keys`.
fn keys(given: &Object) -> Result<(Bytes, Bytes), SetError> {
    let Some(keys) = given.get("keys").filter(|keys| !keys.is_null()) else {
        return Ok(Default::default());
    };
    let [key, secret] = ["p256dh", "auth"].map(|name| {
        let text = keys[name]
            .as_str()
            .unwrap_or_default()
            .trim_end_matches('=');
        BASE64_URL_SAFE_NO_PAD.decode(text).unwrap_or_default()
    });
    let why = "p256dh must be a P-256 key and auth 16 bytes, both in base64url.";
    Recipient::new(&key, &secret).map_err(|_| SetError::invalid("keys", why))?;
    Ok((key.into(), secret.into()))
}

fn put(
    id: &str,
    version: u64,
    subscription: &PushSubscription,
    expires_ms: u64,
) -> Result<DocumentWrite, SetError> {
    if subscription.encoded_len() > MAX_SIZE {
        return Err(SetError::described(
            "tooLarge",
            "The subscription is over 4 KiB.",
        ));
    }
    Ok(DocumentWrite {
        value: subscription.encode_to_vec().into(),
        expires_ms,
        ..documents::delete(KIND, id, version)
    })
}

/// 128 random bits.
fn random() -> Result<String, SetError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|_| SetError::new("serverFail"))?;
    Ok(format!("{:032x}", u128::from_le_bytes(bytes)))
}
