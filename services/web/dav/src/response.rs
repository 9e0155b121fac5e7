//! Responses, whole or streamed.

use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use postino_dav::xml::{DAV, Element};

use crate::failure::{Failure, Result};

const XML: &str = "application/xml; charset=utf-8";
/// The size at which a part of a body is sent.
pub(crate) const CHUNK: usize = 256 << 10;

/// The parts of a body.
pub(crate) type Chunks = BoxStream<'static, Result<String>>;

pub(crate) fn xml(status: StatusCode, body: impl Into<Body>) -> Response {
    (status, [(header::CONTENT_TYPE, XML)], body.into()).into_response()
}

/// A multistatus that is in memory.
pub(crate) fn multistatus(responses: Vec<Element>) -> Response {
    let root = Element::new((DAV, "multistatus")).with_all(responses);
    xml(StatusCode::MULTI_STATUS, root.to_document())
}

/// A multistatus of any size.
pub(crate) async fn long_multistatus(first: Option<Element>, rest: Chunks) -> Result<Response> {
    let root = Element::new((DAV, "multistatus"));
    let (mut start, mut end) = (root.start_document(), String::new());
    if let Some(first) = first {
        first.write(&mut start);
    }
    root.write_end(&mut end);
    Ok(xml(StatusCode::MULTI_STATUS, body(start, rest, end).await?))
}

/// A failure within the first chunk is returned. A later one aborts the response, so that no client takes
/// a part for the whole.
pub(crate) async fn body(mut start: String, mut middle: Chunks, end: String) -> Result<Body> {
    while start.len() < CHUNK {
        match middle.try_next().await? {
            Some(chunk) => start += &chunk,
            None => return Ok(Body::from(start + &end)),
        }
    }
    let all = stream::iter([Ok(start)])
        .chain(middle)
        .chain(stream::iter([Ok(end)]));
    Ok(Body::from_stream(all.map_err(|Failure(refusal)| refusal)))
}

pub(crate) fn quoted(tag: impl std::fmt::Display) -> String {
    format!("\"{tag}\"")
}
