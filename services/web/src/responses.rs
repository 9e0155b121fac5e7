//! What the listener adds to responses: default headers, CORS and compression.

use std::io::Write as _;

use axum::body::{Body, HttpBody as _};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use flate2::Compression;
use flate2::write::GzEncoder;
use postino_web_login::{Origin, Problem, is_json};

/// Sent unless the route has set its own value.
const DEFAULTS: [(&str, &str); 4] = [
    ("cache-control", "no-store"),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    (
        "content-security-policy",
        "default-src 'none'; frame-ancestors 'none'",
    ),
];
/// One year (RFC 6797).
const HSTS: (&str, &str) = ("strict-transport-security", "max-age=31536000");
/// With `*`, a browser sends no cookie and no cached password.
const ANY_ORIGIN: (&str, &str) = ("access-control-allow-origin", "*");
const PREFLIGHT: [(&str, &str); 3] = [
    ("access-control-allow-methods", "GET, POST"),
    (
        "access-control-allow-headers",
        "authorization, content-type, last-event-id, postino-sequence, range",
    ),
    ("access-control-max-age", "7200"),
];
/// Smaller bodies are not compressed.
const SMALL: u64 = 1 << 10;
/// Larger bodies are compressed on a blocking thread.
const LARGE: usize = 64 << 10;

fn add(response: &mut Response, (name, value): (&'static str, &'static str)) {
    let entry = response.headers_mut().entry(name);
    entry.or_insert(HeaderValue::from_static(value));
}

pub(crate) fn add_defaults(response: &mut Response, origin: Option<&Origin>) {
    for default in DEFAULTS {
        add(response, default);
    }
    // HSTS would hold for every port of localhost.
    if origin.is_some_and(|origin| origin.is_https() && !origin.is_loopback()) {
        add(response, HSTS);
    }
}

/// Lets JMAP clients on other origins read the response.
pub(crate) fn allow_any_origin(response: &mut Response) {
    add(response, ANY_ORIGIN);
}

pub(crate) fn preflight() -> Response {
    (StatusCode::NO_CONTENT, PREFLIGHT).into_response()
}

pub(crate) fn is_event_stream(response: &Response) -> bool {
    let kind = response.headers().get(header::CONTENT_TYPE);
    kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/event-stream"))
}

/// RFC 9110 section 12.5.3.
pub(crate) fn accepts_gzip(headers: &HeaderMap) -> bool {
    postino_web_ui::accepts(headers, "gzip")
}

/// Compresses JSON that is in memory. Downloads and streams stay as they are.
pub(crate) async fn compressed(response: Response) -> Response {
    let headers = response.headers();
    let size = response.body().size_hint().exact();
    if !is_json(headers)
        || size.is_none_or(|size| size < SMALL)
        || headers.contains_key(header::CONTENT_ENCODING)
        || headers.contains_key(header::CONTENT_DISPOSITION)
    {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let packed = match gzip(body).await {
        Ok(packed) => packed,
        Err(error) => return Problem::unavailable(error).into_response(),
    };
    let headers = &mut parts.headers;
    headers.remove(header::CONTENT_LENGTH);
    headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    headers.append(header::VARY, HeaderValue::from_static("accept-encoding"));
    Response::from_parts(parts, Body::from(packed))
}

async fn gzip(body: Body) -> std::io::Result<Vec<u8>> {
    let plain = axum::body::to_bytes(body, usize::MAX).await;
    let plain = plain.map_err(std::io::Error::other)?;
    let is_large = plain.len() > LARGE;
    let pack = move || {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&plain)?;
        encoder.finish()
    };
    match is_large {
        true => postino_task::blocking(pack).await?,
        false => pack(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_needs_a_weight_above_zero() {
        for (value, expected) in [
            ("br, GZIP", true),
            ("gzip;q=0.5", true),
            ("gzip; q=0.0, br", false),
            ("identity", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static(value));
            assert_eq!(accepts_gzip(&headers), expected, "{value}");
        }
    }
}
