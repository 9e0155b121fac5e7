//! SCIM's requests, responses and errors.

use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use postino_client::{CallError, ConsoleClient};
use postino_web_login::{Arrival, Problem};
use serde_json::{Map, Value, json};
use tonic::Code;

use super::ROOT;
use crate::Console;
use crate::extract::{Admin, Query, read_body};

/// The largest body, in bytes.
const BODY_LIMIT: usize = 4 << 20;

pub(super) type Object = Map<String, Value>;
pub(super) type Reply = Result<Response, Error>;

/// A member of an object. Names ignore case (RFC 7643 section 2.1).
pub(super) fn member<'a>(object: &'a Object, name: &str) -> &'a Value {
    let found = object
        .iter()
        .find(|(own, _)| own.eq_ignore_ascii_case(name));
    found.map_or(&Value::Null, |(_, value)| value)
}

pub(super) fn respond(body: &Value) -> Response {
    (
        [(header::CONTENT_TYPE, "application/scim+json")],
        body.to_string(),
    )
        .into_response()
}

/// RFC 7644 section 3.4.2.
pub(super) fn list_response(resources: &[Value], start: u64, total: u64) -> Response {
    respond(&json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:ListResponse"],
        "totalResults": total,
        "startIndex": start,
        "itemsPerPage": resources.len(),
        "Resources": resources,
    }))
}

/// An authenticated request.
pub(super) struct Call {
    pub(super) store: ConsoleClient,
    /// The URL of `/scim/v2`.
    pub(super) base: String,
    pub(super) query: Object,
}

impl FromRequestParts<Console> for Call {
    type Rejection = Error;

    async fn from_request_parts(parts: &mut Parts, console: &Console) -> Result<Self, Error> {
        // A browser's session does not count here.
        parts.headers.remove(header::COOKIE);
        let Admin(store) = Admin::from_request_parts(parts, console).await?;
        let Query(query) = Query::from_request_parts(parts, console).await?;
        let origin = parts
            .extensions
            .get::<Arrival>()
            .map_or("", |it| it.origin.as_str());
        let base = format!("{origin}{ROOT}");
        Ok(Self { store, base, query })
    }
}

/// A body that is a JSON object.
pub(super) struct Body(pub(super) Object);

impl<S: Send + Sync> FromRequest<S> for Body {
    type Rejection = Error;

    async fn from_request(request: Request, _: &S) -> Result<Self, Error> {
        let body = read_body(request, BODY_LIMIT).await?;
        let invalid =
            |error| Error::invalid("invalidSyntax", format!("The body is not valid: {error}."));
        serde_json::from_slice(&body).map(Self).map_err(invalid)
    }
}

/// RFC 7644 section 3.12.
#[derive(Debug)]
pub(super) struct Error {
    status: StatusCode,
    scim_type: Option<&'static str>,
    detail: String,
}

impl Error {
    pub(super) fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        Self {
            status,
            scim_type: None,
            detail: detail.into(),
        }
    }

    pub(super) fn invalid(scim_type: &'static str, detail: impl Into<String>) -> Self {
        Self {
            scim_type: Some(scim_type),
            ..Self::new(StatusCode::BAD_REQUEST, detail)
        }
    }

    pub(super) fn of_type(self, scim_type: &'static str) -> Self {
        Self {
            scim_type: Some(scim_type),
            ..self
        }
    }

    pub(super) fn not_found() -> Self {
        Self::new(StatusCode::NOT_FOUND, "There is no such resource.")
    }
}

impl From<Problem> for Error {
    fn from(problem: Problem) -> Self {
        Self::new(problem.status(), problem.detail())
    }
}

impl From<CallError> for Error {
    fn from(error: CallError) -> Self {
        let scim_type = match error.code() {
            Some(Code::AlreadyExists) => Some("uniqueness"),
            Some(Code::InvalidArgument) => Some("invalidValue"),
            _ => None,
        };
        Self {
            scim_type,
            ..Problem::from(error).into()
        }
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let mut body = json!({
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:Error"],
            "status": self.status.as_str(),
            "detail": self.detail,
        });
        if let Some(scim_type) = self.scim_type {
            body["scimType"] = scim_type.into();
        }
        let mut response = (self.status, respond(&body)).into_response();
        if self.status == StatusCode::UNAUTHORIZED {
            let challenge = HeaderValue::from_static("Bearer realm=\"Postino\"");
            response
                .headers_mut()
                .insert(header::WWW_AUTHENTICATE, challenge);
        }
        response
    }
}
