//! The HTTP client below object_store: pooled HTTP/1.1 connections, with a timeout for silence.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use http::header::IF_NONE_MATCH;
use http_body::{Body, Frame};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use rustls::CertificateError;
use tokio::time::Sleep;

use crate::refusal::Refusal;
use crate::route::Route;
use crate::{Access, BucketError, listing, trust};

/// An upload times out below this many bytes per second.
const SLOWEST_UPLOAD: u64 = 256 << 10;
/// Amazon S3 closes a connection that is idle for 20 s.
const IDLE: Duration = Duration::from_secs(15);

#[derive(Debug, Clone)]
pub(crate) struct Transport {
    client: Client<HttpsConnector<Route>, HttpRequestBody>,
    timeout: Duration,
    listing_timeout: Duration,
}

impl Transport {
    pub(crate) fn new(access: &Access) -> Result<Self, BucketError> {
        let tls = trust::client_config(access.ca_file.as_deref());
        let tls = tls.map_err(|error| BucketError::Settings(error.to_string()))?;
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(Route::new(access)?);
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE)
            .build(connector);
        Ok(Self {
            client,
            timeout: access.timeout,
            listing_timeout: access.listing_timeout.unwrap_or(access.timeout),
        })
    }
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
        let timeout = match is_listing {
            true => self.listing_timeout,
            false => self.timeout,
        };
        let host = request.uri().host().unwrap_or_default().to_owned();
        let is_conditional = request.headers().contains_key(IF_NONE_MATCH);
        let upload = Duration::from_secs(request.body().content_length() as u64 / SLOWEST_UPLOAD);
        let response = tokio::time::timeout(timeout + upload, self.client.request(request));
        let response = response.await.map_err(|_| silent())?;
        let response = response.map_err(|error| match error.is_connect() {
            true => unconnected(&error),
            false => failure(HttpErrorKind::Request, &error),
        })?;
        let (head, body) = response.into_parts();
        let mut body = HttpResponseBody::new(Watched {
            body,
            timeout,
            waiting: None,
        });
        if head.status >= StatusCode::BAD_REQUEST {
            let document = body.bytes().await?;
            let refusal = Refusal::new(&host, head.status, &document);
            let is_taken = is_conditional && matches!(head.status.as_u16(), 409 | 412);
            if !is_taken && !refusal.is_missing_object() {
                return Err(refusal.into());
            }
            body = document.into();
        } else if is_listing {
            // object_store retries a listing only if this call fails.
            body = listing::without_odd_keys(body.bytes().await?).into();
        }
        Ok(HttpResponse::from_parts(head, body))
    }
}

fn silent() -> HttpError {
    let error = io::Error::new(io::ErrorKind::TimedOut, "the server does not answer");
    HttpError::new(HttpErrorKind::Timeout, error)
}

fn failure(kind: HttpErrorKind, error: &(dyn Error + 'static)) -> HttpError {
    HttpError::new(kind, io::Error::other(cause(error).to_string()))
}

/// A refused certificate is not retried.
fn unconnected(error: &(dyn Error + 'static)) -> HttpError {
    use CertificateError::{BadSignature, Other, UnknownIssuer};
    let cause = cause(error);
    match cause.downcast_ref() {
        Some(rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature | Other(_))) => {
            let advice = "put the server's CA, or its self-signed certificate, in the file that \
                          AWS_CA_BUNDLE or object_storage.ca_file names";
            let error = io::Error::other(format!("{cause}; {advice}"));
            HttpError::new(HttpErrorKind::Unknown, error)
        }
        Some(rustls::Error::InvalidCertificate(_)) => failure(HttpErrorKind::Unknown, cause),
        _ => failure(HttpErrorKind::Connect, cause),
    }
}

/// hyper's errors name the cause only in their last source.
pub(crate) fn cause<'a>(mut error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    loop {
        // The source of an `io::Error` skips the error that it wraps.
        error = match error.downcast_ref().and_then(io::Error::get_ref) {
            Some(wrapped) => wrapped,
            None => match error.source() {
                Some(source) => source,
                None => return error,
            },
        };
    }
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
