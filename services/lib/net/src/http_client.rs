//! The HTTP/1.1 client of webhooks, MTA-STS and rspamd: one request on one connection.
//!
//! The caller opens the [`Connection`], and so decides on addresses, TLS and timeouts. The client follows
//! no redirects and uses no proxy. Dropping a future or a [`Response`] closes the connection.

use std::io;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, TryStreamExt as _};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::client::conn::http1;
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::task::JoinSet;

use crate::Connection;

/// Why a request got no complete response: the connection failed, or the response is invalid or too large.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct Error(Box<dyn std::error::Error + Send + Sync>);

impl Error {
    fn of(error: hyper::Error) -> Self {
        Self(error.into())
    }
}

/// The body of a request. The default is empty.
#[derive(Debug, Default)]
pub struct Body(UnsyncBoxBody<Bytes, io::Error>);

impl Body {
    /// A body that is sent with `Content-Length`.
    pub fn full(bytes: Bytes) -> Self {
        let body = Full::new(bytes).map_err(|never| match never {});
        Self(body.boxed_unsync())
    }

    /// A body that is sent in chunks. An error aborts the request, so that the server never takes a part
    /// for the whole.
    pub fn stream(chunks: BoxStream<'static, io::Result<Bytes>>) -> Self {
        Self(StreamBody::new(chunks.map_ok(Frame::data)).boxed_unsync())
    }
}

/// A response whose body has not been read.
#[derive(Debug)]
pub struct Response {
    response: hyper::Response<Incoming>,
    /// The task that drives the connection, aborted on drop.
    driver: JoinSet<hyper::Result<()>>,
}

impl Response {
    /// The status.
    pub fn status(&self) -> StatusCode {
        self.response.status()
    }

    /// The header fields.
    pub fn headers(&self) -> &HeaderMap {
        self.response.headers()
    }

    /// Reads the body. More than `limit` bytes are an error.
    pub fn body(self, limit: usize) -> BoxFuture<'static, Result<Bytes, Error>> {
        let Self { response, driver } = self;
        let body = Limited::new(response.into_body(), limit).collect();
        Box::pin(async move {
            let body = body.await.map_err(Error)?;
            drop(driver);
            Ok(body.to_bytes())
        })
    }
}

/// Sends a request, which has a path as its URI and a `Host` field, and reads the response's header.
///
/// `max_header` limits that header, in bytes, and must be at least 8 KiB. The default is about 400 KiB.
pub fn send(
    connection: Connection,
    request: Request<Body>,
    max_header: Option<usize>,
) -> BoxFuture<'static, Result<Response, Error>> {
    let mut builder = http1::Builder::new();
    if let Some(size) = max_header {
        builder.max_buf_size(size);
    }
    Box::pin(async move {
        let handshake = builder.handshake(TokioIo::new(connection));
        let (mut sender, connection) = handshake.await.map_err(Error::of)?;
        let mut driver = JoinSet::new();
        driver.spawn(connection);
        let response = sender.send_request(request.map(|body| body.0));
        let response = response.await.map_err(Error::of)?;
        Ok(Response { response, driver })
    })
}

#[cfg(test)]
mod tests;
