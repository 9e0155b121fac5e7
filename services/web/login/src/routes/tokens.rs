//! API tokens and sessions.

use std::num::NonZeroU16;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use postino_proto::account::v1::{CreateTokenRequest, RevokeTokensRequest};
use postino_proto::store::v1::{LoginToken, LoginTokenKind};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Owner, refused};
use crate::{Json, Logins, Problem};

const DAY_MS: u64 = 86_400_000;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NewToken {
    password: String,
    name: String,
    scope: Scope,
    expires_in_days: Option<NonZeroU16>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Scope {
    Mail,
    Admin,
}

fn id_text(id: u64) -> String {
    format!("{id:016x}")
}

/// The members that tokens and sessions have in common.
fn describe(token: &LoginToken) -> Value {
    json!({
        "id": id_text(token.id),
        "createdAt": token.created_ms,
        "lastUsedAt": token.used_ms,
        "expiresAt": (token.expires_ms > 0).then_some(token.expires_ms),
    })
}

async fn all(logins: &Logins, owner: &Owner) -> Result<Vec<LoginToken>, Problem> {
    let listed = logins.store().list_logins(owner.proof());
    Ok(listed.await.map_err(refused)?.tokens)
}

pub(super) async fn list(
    State(logins): State<Logins>,
    owner: Owner,
) -> Result<Json<Value>, Problem> {
    let mut tokens = Vec::new();
    for token in all(&logins, &owner).await? {
        let scope = match token.kind() {
            LoginTokenKind::Mail => "mail",
            LoginTokenKind::Admin => "admin",
            LoginTokenKind::Session | LoginTokenKind::Send | LoginTokenKind::Unspecified => {
                continue;
            }
        };
        let mut entry = describe(&token);
        entry["scope"] = scope.into();
        entry["name"] = token.name.into();
        tokens.push(entry);
    }
    Ok(Json(json!({ "tokens": tokens })))
}

pub(super) async fn list_sessions(
    State(logins): State<Logins>,
    owner: Owner,
) -> Result<Json<Value>, Problem> {
    let current = match owner.0.token() {
        Some(token) => logins.holder(token).await?.map(|holder| holder.token_id),
        None => None,
    };
    let mut sessions = Vec::new();
    for token in all(&logins, &owner).await? {
        if token.kind() == LoginTokenKind::Session {
            let mut entry = describe(&token);
            entry["current"] = (current == Some(token.id)).into();
            entry["clientAddress"] = token.client_address.into();
            entry["userAgent"] = token.name.into();
            sessions.push(entry);
        }
    }
    Ok(Json(json!({ "sessions": sessions })))
}

pub(super) async fn create(
    State(logins): State<Logins>,
    owner: Owner,
    Json(new): Json<NewToken>,
) -> Result<(StatusCode, Json<Value>), Problem> {
    let kind = match new.scope {
        Scope::Mail => LoginTokenKind::Mail,
        Scope::Admin => LoginTokenKind::Admin,
    };
    let days = new.expires_in_days.map_or(0, NonZeroU16::get);
    let request = CreateTokenRequest {
        session: Some(owner.proof_with(new.password)),
        name: new.name,
        kind: kind.into(),
        lifetime_ms: u64::from(days) * DAY_MS,
    };
    let issued = logins.store().create_token(request);
    let issued = issued.await.map_err(refused)?;
    let body = json!({ "id": id_text(issued.id), "token": issued.token });
    Ok((StatusCode::CREATED, Json(body)))
}

pub(super) async fn revoke(
    State(logins): State<Logins>,
    owner: Owner,
    Path(id): Path<String>,
) -> Result<StatusCode, Problem> {
    let id = u64::from_str_radix(&id, 16)
        .map_err(|_| Problem::not_found("There is no such session or token."))?;
    end(&logins, &owner, Some(id)).await
}

pub(super) async fn end_other_sessions(
    State(logins): State<Logins>,
    owner: Owner,
) -> Result<StatusCode, Problem> {
    end(&logins, &owner, None).await
}

async fn end(logins: &Logins, owner: &Owner, id: Option<u64>) -> Result<StatusCode, Problem> {
    let session = Some(owner.proof());
    let request = RevokeTokensRequest { session, id };
    let revoked = logins.store().revoke_tokens(request);
    revoked.await.map_err(refused)?;
    Ok(StatusCode::NO_CONTENT)
}
