//! `/suppressions`: the addresses to which an account's applications no longer send.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::Uri;
use postino_clock::now_ms;
use postino_proto::store::v1::{ChangeSuppressedRequest, ListSuppressedRequest, SuppressedAddress};
use postino_types::EmailAddress;
use postino_web_login::{JSON_LIMIT, Json, SendCaller};
use serde::Deserialize;
use serde_json::{Value, json};
use tonic::Code;

use crate::address::Mailbox;
use crate::error::ApiError;
use crate::request::{self, List, items};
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
        "source_id": Some(&suppressed.queue_id).filter(|it| !it.is_empty()),
        "created_at": rfc3339(suppressed.created_ms),
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Addition {
    #[serde(default, deserialize_with = "request::named::email")]
    email: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Additions {
    #[serde(default, deserialize_with = "request::named::emails")]
    emails: Option<List<String, 100>>,
}

pub(crate) async fn add(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    body: Body,
) -> Answer {
    let body = caller.memory.read_body(body, JSON_LIMIT).await?;
    let email = request::parse::<Addition>(&body)?.email;
    let ids = ids("email", &Vec::from_iter(email))?;
    store(&api, &caller, &ids).await?;
    Ok(Json(json!({"object": "suppression", "id": ids.first()})))
}

pub(crate) async fn add_batch(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    body: Body,
) -> Answer {
    let body = caller.memory.read_body(body, JSON_LIMIT).await?;
    let ids = ids("emails", &items(request::parse::<Additions>(&body)?.emails))?;
    store(&api, &caller, &ids).await?;
    let entry = |id| json!({"object": "suppression", "id": id});
    Ok(Json(json!({"data": Vec::from_iter(ids.iter().map(entry))})))
}

/// The addresses in the request's `field`, in lower case and each once.
fn ids(field: &str, emails: &[String]) -> Result<Vec<String>, ApiError> {
    let mut ids = Vec::new();
    for email in emails {
        let id = Mailbox::parse(field, email)?
            .address
            .to_string()
            .to_lowercase();
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    match ids.is_empty() {
        true => Err(ApiError::missing(field)),
        false => Ok(ids),
    }
}

async fn store(api: &Api, caller: &SendCaller, ids: &[String]) -> Result<(), ApiError> {
    let entry = |id: &String| SuppressedAddress {
        address: id.clone(),
        created_ms: now_ms(),
        manual: true,
        ..SuppressedAddress::default()
    };
    let request = ChangeSuppressedRequest {
        account: Some(caller.account),
        add: ids.iter().map(entry).collect(),
        lift: Vec::new(),
    };
    match api.store().add_suppressed(request).await {
        Ok(_) => Ok(()),
        Err(error) if error.code() == Some(Code::FailedPrecondition) => {
            Err(ApiError::invalid(format!("Nothing was added: {error}.")))
        }
        Err(error) => Err(error.into()),
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn additions_are_normalized_or_refused_together() {
        let ids = |emails: &[&str]| {
            let emails = Vec::from_iter(emails.iter().map(|it| (*it).to_owned()));
            ids("emails", &emails).map_err(|it| it.message)
        };
        let found = ids(&["B@d.test", " a@D.test", "b@d.test"]).expect("ids");
        assert_eq!(found, ["b@d.test", "a@d.test"]);
        let refusal = ids(&["a@d.test", "nobody"]).expect_err("a refusal");
        assert!(refusal.starts_with(r#""nobody" in `emails`"#), "{refusal}");
        assert_eq!(ids(&[]), Err("Missing `emails` field.".to_owned()));
    }
}
