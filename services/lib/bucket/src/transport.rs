//! The HTTP client below object_store: pooled HTTP/1.1 connections, with a timeout for silence.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use http_body::{Body, Frame};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::{Client, connect};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use postino_tls::files;
use rustls::{ClientConfig, RootCertStore};
use tokio::time::Sleep;

use crate::{Access, BucketError};

/// An upload times out below this many bytes per second.
const SLOWEST_UPLOAD: u64 = 256 << 10;
/// Amazon S3 closes a connection that is idle for 20 s.
const IDLE: Duration = Duration::from_secs(15);

#[derive(Debug, Clone)]
pub(crate) struct Transport {
    client: Client<HttpsConnector<connect::HttpConnector>, HttpRequestBody>,
    timeout: Duration,
}

impl Transport {
    pub(crate) fn new(access: &Access) -> Result<Self, BucketError> {
        let tls = tls(access).map_err(|error| BucketError::Settings(error.to_string()))?;
        let mut tcp = connect::HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(access.timeout));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE)
            .build(connector);
        Ok(Self {
            client,
            timeout: access.timeout,
        })
    }
}

fn tls(access: &Access) -> Result<ClientConfig, Box<dyn Error>> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if let Some(path) = &access.ca_file {
        for certificate in files::certificates(path, &files::read(path)?)? {
            let added = roots.add(certificate);
            added.map_err(|error| files::content(path, error))?;
        }
    }
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    Ok(ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth())
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let is_listing = request
            .uri()
            .query()
            .is_some_and(|it| it.contains("list-type=2"));
        let upload = Duration::from_secs(request.body().content_length() as u64 / SLOWEST_UPLOAD);
        let response = tokio::time::timeout(self.timeout + upload, self.client.request(request));
        let response = response.await.map_err(|_| silent())?;
        let response = response.map_err(|error| match error.is_connect() {
            true => failure(HttpErrorKind::Connect, &error),
            false => failure(HttpErrorKind::Request, &error),
        })?;
        let (head, body) = response.into_parts();
        let mut body = HttpResponseBody::new(Watched {
            body,
            timeout: self.timeout,
            waiting: None,
        });
        // object_store retries a listing only if this call fails.
        if is_listing || head.status == StatusCode::FORBIDDEN {
            let content = body.bytes().await?;
            match head.status {
                StatusCode::FORBIDDEN if has_code(&content, "InvalidObjectState") => {
                    return Err(Refusal::Archived.into());
                }
                StatusCode::FORBIDDEN => return Err(Refusal::Denied.into()),
                StatusCode::NOT_FOUND if has_code(&content, "NoSuchBucket") => {
                    return Err(Refusal::NoSuchBucket.into());
                }
                _ => body = content.into(),
            }
        }
        if head.status == StatusCode::RANGE_NOT_SATISFIABLE {
            return Err(Refusal::OutOfRange.into());
        }
        Ok(HttpResponse::from_parts(head, body))
    }
}

/// A response that object_store would report as a generic error, with its status only as text.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("the request is denied")]
    Denied,
    #[error("the object is archived")]
    Archived,
    #[error("the bucket does not exist")]
    NoSuchBucket,
    #[error("the range starts beyond the end of the object")]
    OutOfRange,
}

impl Refusal {
    /// The refusal that caused `error`, if one did.
    pub(crate) fn of(error: &(dyn Error + 'static)) -> Option<Self> {
        let mut causes = std::iter::successors(Some(error), |error| (*error).source());
        causes.find_map(|cause| cause.downcast_ref().copied())
    }
}

impl From<Refusal> for HttpError {
    fn from(refusal: Refusal) -> Self {
        // object_store does not retry this kind.
        Self::new(HttpErrorKind::Unknown, refusal)
    }
}

/// Whether an S3 error document has this error code.
fn has_code(document: &[u8], code: &str) -> bool {
    String::from_utf8_lossy(document).contains(&format!("<Code>{code}</Code>"))
}

fn silent() -> HttpError {
    let error = io::Error::new(io::ErrorKind::TimedOut, "the server does not answer");
    HttpError::new(HttpErrorKind::Timeout, error)
}

/// hyper's errors name the cause only in their last source.
fn failure(kind: HttpErrorKind, error: &(dyn Error + 'static)) -> HttpError {
    let cause = std::iter::successors(Some(error), |error| (*error).source()).last();
    HttpError::new(kind, io::Error::other(cause.unwrap_or(error).to_string()))
}

/// A response body that fails if the server is silent while the reader waits.
struct Watched<B> {
    body: B,
    timeout: Duration,
    waiting: Option<Pin<Box<Sleep>>>,
}

impl<B> Body for Watched<B>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Error + 'static,
{
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            self.waiting = None;
            let interrupted = |error| failure(HttpErrorKind::Interrupted, &error);
            return Poll::Ready(frame.map(|frame| frame.map_err(interrupted)));
        }
        let timeout = self.timeout;
        let start = || Box::pin(tokio::time::sleep(timeout));
        ready!(
            self.waiting
                .get_or_insert_with(start)
                .as_mut()
                .poll(context)
        );
        Poll::Ready(Some(Err(silent())))
    }
}
