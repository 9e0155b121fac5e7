//! `/suppressions`: the addresses to which an account's applications no longer send.

use std::sync::Arc;

use axum::extract::State;
use axum::http::Uri;
use postino_proto::store::v1::{ChangeSuppressedRequest, ListSuppressedRequest, SuppressedAddress};
use postino_types::EmailAddress;
use postino_web_login::Json;
use serde_json::{Value, json};

use crate::error::ApiError;
use crate::routes::{Answer, Api, Authorized, Segment};
use crate::time::rfc3339;

/// Entries of one page.
const MAX_PAGE: usize = 100;

pub(crate) async fn list(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    uri: Uri,
) -> Answer {
    let (after, limit) = parse_query(uri.query().unwrap_or_default())?;
    let account = Some(caller.account);
    let request = ListSuppressedRequest { account, after };
    let page = api.store().list_suppressed(request).await?;
    let has_more = page.entries.len() > limit || !page.next.is_empty();
    let data: Vec<_> = page.entries.iter().take(limit).map(entry).collect();
    Ok(Json(
        json!({"object": "list", "has_more": has_more, "data": data}),
    ))
}

/// `after` and `limit`.
fn parse_query(query: &str) -> Result<(String, usize), ApiError> {
    let (mut after, mut limit) = (String::new(), MAX_PAGE);
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        match &*name {
            "after" => after = value.into_owned(),
            "limit" => limit = value.parse().unwrap_or(0),
            other => return Err(ApiError::unsupported(other)),
        }
    }
    if !(1..=MAX_PAGE).contains(&limit) {
        return Err(ApiError::invalid(format!(
            "`limit` must be from 1 to {MAX_PAGE}."
        )));
    }
    Ok((after, limit))
}

fn entry(suppressed: &SuppressedAddress) -> Value {
    json!({
        "id": suppressed.address,
        "email": suppressed.address,
        "origin": suppressed.reason(),
        "source_id": suppressed.queue_id,
        "created_at": rfc3339(suppressed.created_ms),
    })
}

pub(crate) async fn lift(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    Segment(email): Segment,
) -> Answer {
    let Ok(address) = email.parse::<EmailAddress>() else {
        return Err(ApiError::not_found(
            "The id of a suppression is its address.",
        ));
    };
    let id = address.to_string().to_lowercase();
    let request = ChangeSuppressedRequest {
        account: Some(caller.account),
        add: Vec::new(),
        lift: vec![id.clone()],
    };
    api.store().change_suppressed(request).await?;
    Ok(Json(
        json!({"object": "suppression", "id": id, "deleted": true}),
    ))
}
