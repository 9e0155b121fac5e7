//! Users who leave: their access ends whatever else fails, and no successor gets their account.

use axum::http::StatusCode;
use postino_proto::console::v1::PutResourceRequest;
use postino_proto::store::v1::ExternalEntry;
use serde_json::Value;

use super::document::{self, Members};
use super::http::{Error, member};
use super::schema::{Shape, USER, normal};

/// In the stored JSON: when the client last activated the user, in Unix milliseconds.
const REACTIVATED: &str = "reactivatedMs";
/// How long after that the user still counts as deactivated. A client may activate the user that it has matched
/// in one request, and send the new person's attributes in the next.
const REACTIVATION_MS: u64 = 600_000;

fn reactivated_ms(entry: &ExternalEntry, now_ms: u64) -> Option<u64> {
    let stored: Value = serde_json::from_slice(&entry.attributes).unwrap_or_default();
    stored[REACTIVATED]
        .as_u64()
        .filter(|at| now_ms.saturating_sub(*at) < REACTIVATION_MS)
}

/// Removes this module's record from a document.
pub(super) fn hide(document: &mut Value) {
    if let Some(object) = document.as_object_mut() {
        object.remove(REACTIVATED);
    }
}

/// Whether an edited document has `active` false.
pub(super) fn is_asked_for(document: &Value) -> bool {
    let active = document
        .as_object()
        .map_or(&Value::Null, |it| member(it, "active"));
    normal(("active", Shape::Flag), active).is_ok_and(|it| it == false)
}

/// The call that deactivates a user, and changes nothing else.
pub(super) fn request(previous: ExternalEntry) -> Result<PutResourceRequest, Error> {
    let mut document = document::of(USER, &previous);
    document["active"] = false.into();
    document::request(USER, Some(previous), &document, Members::default())
}

/// The refusal of a request for which [`admits`] is false.
pub(super) fn successor(previous: &ExternalEntry) -> Error {
    let detail = format!(
        "{} was deactivated with another externalId, so this is another person. Rename or remove that account first. \
         If it is the same person, an operator can enable the account.",
        previous.address
    );
    Error::new(StatusCode::CONFLICT, detail).of_type("uniqueness")
}

/// False if a request gives a deactivated user another external id. Otherwise the request is made to keep that
/// id, and to record an activation.
pub(super) fn admits(request: &mut PutResourceRequest, now_ms: u64) -> bool {
    let (Some(old), Some(new)) = (&request.previous, &mut request.entry) else {
        return true;
    };
    let since_ms = if old.disabled {
        Some(now_ms)
    } else {
        reactivated_ms(old, now_ms)
    };
    let Some(since_ms) = since_ms.filter(|_| !old.external_id.is_empty()) else {
        return true;
    };
    if new.external_id.is_empty() {
        new.external_id.clone_from(&old.external_id);
    }
    if !new.disabled
        && let Ok(Value::Object(mut stored)) = serde_json::from_slice(&new.attributes)
    {
        stored.insert(REACTIVATED.to_owned(), since_ms.into());
        new.attributes = Value::Object(stored).to_string().into();
    }
    new.external_id == old.external_id
}
