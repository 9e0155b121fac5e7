//! JSON bodies.

use axum::body::{Body, Bytes};
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Problem;
use crate::memory::RequestMemory;

/// The largest body that the extractor [`Json`] reads, in bytes.
pub const JSON_LIMIT: usize = 64 << 10;

/// As an extractor, an `application/json` body of at most [`JSON_LIMIT`] bytes: 415, 413 or 400
/// otherwise. As a response, the value with the status 200.
#[derive(Debug, Clone, Copy)]
pub struct Json<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Json<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        if !is_json(request.headers()) {
            let detail = "The Content-Type must be application/json.";
            return Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, detail));
        }
        let memory = request.extensions().get::<RequestMemory>().cloned();
        let body = read_body(request.into_body(), JSON_LIMIT).await?;
        memory.unwrap_or_default().confirm_login().await?;
        serde_json::from_slice(&body)
            .map(Self)
            .map_err(|error| Problem::bad_request(format!("The body is not valid: {error}.")))
    }
}

impl<T: Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        match serde_json::to_vec(&self.0) {
            Ok(body) => ([(header::CONTENT_TYPE, "application/json")], body).into_response(),
            Err(error) => Problem::unavailable(error).into_response(),
        }
    }
}

/// Whether the Content-Type is `application/json`, with any parameters.
pub fn is_json(headers: &HeaderMap) -> bool {
    let value = headers.get(header::CONTENT_TYPE);
    let value = value.and_then(|value| value.to_str().ok()?.split(';').next());
    value.is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/json"))
}

/// Reads a body of at most `limit` bytes. A larger one is a 413, at once if it has a Content-Length.
pub async fn read_body(body: Body, limit: usize) -> Result<Bytes, Problem> {
    RequestMemory::default().read_body(body, limit).await
}
