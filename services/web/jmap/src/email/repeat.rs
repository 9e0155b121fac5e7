//! Requests that create an email and submit it. Repeating one creates and sends nothing again.
//!
//! Such an email is known by a hash of its creation id and object. A receipt under that hash names the
//! email, and the receipt of its submission is derived from the same hash.

use std::collections::HashMap;

use postino_clock::now_ms;
use postino_jmap::id::EMAIL;
use postino_jmap::{Invocation, Object, SetError};
use postino_proto::store::v1::{DocumentKind, DocumentWrite};
use serde_json::{Value, json};

use super::create;
use crate::call::Call;
use crate::documents;
use crate::failure::of_object;

const RECEIPT: DocumentKind = DocumentKind::Receipt;
/// How long a receipt is kept, and a repeated request is recognised.
pub(crate) const RECEIPT_MS: u64 = 86_400_000;
/// Without a Message-ID, an equal request may be meant as a new message, such as a periodic alert.
const ANONYMOUS_MS: u64 = 600_000;

/// Identifies a new email across repetitions of its request.
#[derive(Clone)]
pub(crate) struct Key {
    pub(crate) hash: String,
    /// How long an equal creation counts as a repetition.
    pub(crate) window_ms: u64,
}

/// The creation ids that a request submits, each with its key once the email is created.
#[derive(Default)]
pub(crate) struct Repeats(HashMap<String, Option<Key>>);

impl Repeats {
    pub(crate) fn of(calls: &[Invocation]) -> Self {
        let sets = calls.iter().filter(|call| call.0 == "EmailSubmission/set");
        let creations = sets.filter_map(|call| call.1.get("create")?.as_object());
        let emails = creations.flat_map(Object::values);
        let ids = emails.filter_map(|it| it["emailId"].as_str()?.strip_prefix('#'));
        Self(ids.map(|id| (id.to_owned(), None)).collect())
    }

    /// The key of a new email, if the request submits it.
    pub(super) fn note(&mut self, creation_id: &str, email: &Object) -> Option<Key> {
        let slot = self.0.get_mut(creation_id)?;
        let has_message_id = email.iter().any(|(name, value)| {
            let is_field = name.to_ascii_lowercase().starts_with("header:message-id");
            (name == "messageId" || is_field) && !value.is_null()
        });
        let hash = blake3::hash(json!([creation_id, email]).to_string().as_bytes());
        *slot = Some(Key {
            hash: format!("e{}", &hash.to_hex()[..32]),
            window_ms: if has_message_id {
                RECEIPT_MS
            } else {
                ANONYMOUS_MS
            },
        });
        slot.clone()
    }

    /// The key for an `emailId` that refers to an email of this request.
    pub(crate) fn key(&self, email_id: &str) -> Option<&Key> {
        self.0.get(email_id.strip_prefix('#')?)?.as_ref()
    }
}

/// Runs `creation`, unless an earlier request has created the email of this key and it still exists.
pub(super) async fn create_once(
    call: &Call,
    key: Option<Key>,
    creation: impl Future<Output = Result<Value, SetError>>,
) -> Result<Value, SetError> {
    // Only emails of the user's own account can be submitted.
    let Some(key) = key.filter(|_| call.shared.is_none()) else {
        return creation.await;
    };
    let (version, found) = earlier(call, &key).await?;
    if let Some(created) = found {
        return Ok(created);
    }
    let created = creation.await?;
    let id = created["id"]
        .as_str()
        .and_then(|id| EMAIL.parse(id))
        .unwrap_or_default();
    let receipt = DocumentWrite {
        expires_ms: now_ms() + RECEIPT_MS,
        ..documents::put(RECEIPT, &key.hash, version, &(id, now_ms()))
    };
    // After a failure the account may have the email twice. It is still sent once.
    if documents::write(call, vec![receipt]).await == Ok(false)
        && let Ok((_, Some(first))) = earlier(call, &key).await
        && first["id"] != created["id"]
        && create::destroy(call, id).await.is_ok()
    {
        return Ok(first);
    }
    Ok(created)
}

/// The version of the receipt, and the entry in `created` of the email that it names.
async fn earlier(call: &Call, key: &Key) -> Result<(u64, Option<Value>), SetError> {
    let Some(receipt) = documents::find(call, RECEIPT, &key.hash).await? else {
        return Ok((0, None));
    };
    let named = documents::value::<(u64, u64)>(&receipt);
    let recent = named.filter(|(_, at_ms)| now_ms() < at_ms + key.window_ms);
    let index = call.index().await.map_err(of_object)?;
    let email = recent.and_then(|(id, _)| index.email(id));
    Ok((receipt.version, email.map(create::created)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_submitted_emails_have_keys() {
        let object = |value: Value| value.as_object().cloned().unwrap();
        let set = object(json!({"create": {"s": {"emailId": "#a"}, "t": 7}}));
        let mut repeats = Repeats::of(&[Invocation("EmailSubmission/set".into(), set, "0".into())]);
        assert!(repeats.note("b", &Object::new()).is_none());
        let plain = repeats.note("a", &object(json!({"subject": "x"}))).unwrap();
        let named = repeats
            .note("a", &object(json!({"messageId": ["m@a.test"]})))
            .unwrap();
        assert_eq!(
            (plain.window_ms, named.window_ms),
            (ANONYMOUS_MS, RECEIPT_MS)
        );
        assert_ne!(plain.hash, named.hash);
        assert_eq!(repeats.key("#a").unwrap().hash, named.hash);
    }
}
