//! The HTTP requests of one account. Each URL is checked before it gets the credentials.

use std::fmt::Display;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use http::{Request, StatusCode, header};
use postino_dav::xml::{DAV, Element, Name};
use postino_net::http_client::{self, Body, Response};
use postino_net::{Connection, Verification};
use tokio::net::TcpStream;

use super::Migration;
use super::resource::Resource;
use super::url::Url;
use crate::AdminError;
use crate::migrate::logins::{Credentials, Login};

const MAX_REDIRECTS: usize = 5;
/// Bytes of a response.
const MAX_BODY: usize = 256 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum DavError {
    /// The URL does not take the request. Another URL or request may work.
    #[error("the source answered {0}")]
    Status(StatusCode),
    #[error("{0}")]
    Invalid(String),
    /// Further requests would fail too.
    #[error("{0}")]
    Fatal(String),
}

impl From<DavError> for AdminError {
    fn from(error: DavError) -> Self {
        Self::Input(error.to_string())
    }
}

fn fatal(error: impl Display) -> DavError {
    DavError::Fatal(error.to_string())
}

impl Migration {
    /// Reports a wrong host or certificate once, and not for every account.
    pub(super) async fn probe(&self) -> Result<(), AdminError> {
        self.timed(self.connect(&self.start))
            .await
            .map(drop)
            .map_err(|error| AdminError::Known {
                error: Box::new(AdminError::Unreachable(format!(
                    "{}: {error}",
                    self.start.authority()
                ))),
                next: "check the URL; --ca-file names a private CA",
            })
    }

    async fn timed<T>(
        &self,
        work: impl Future<Output = Result<T, DavError>>,
    ) -> Result<T, DavError> {
        let seconds = self.arguments.timeout;
        let done = tokio::time::timeout(Duration::from_secs(seconds), work).await;
        done.map_err(|_| {
            fatal(format!(
                "timeout: the source did not answer within {seconds} s"
            ))
        })?
    }

    async fn connect(&self, url: &Url) -> Result<Connection, DavError> {
        url.check(&self.start, &self.arguments.allow_host)
            .map_err(fatal)?;
        let host = url.host.trim_matches(['[', ']']);
        let stream = TcpStream::connect((host, url.port)).await.map_err(fatal)?;
        stream.set_nodelay(true).map_err(fatal)?;
        let connection = Connection::plain(stream).map_err(fatal)?;
        match url.is_secure {
            true => self
                .tls
                .connect(connection, &Verification::Name(host.to_owned()))
                .await
                .map_err(fatal),
            false => Ok(connection),
        }
    }
}

#[derive(Clone, Copy)]
pub(super) enum Depth {
    Itself = 0,
    Members = 1,
}

struct Call {
    method: &'static str,
    depth: Depth,
    body: Bytes,
    success: StatusCode,
}

pub(super) struct Session<'a> {
    pub(super) migration: &'a Migration,
    pub(super) login: &'a Login,
}

impl Session<'_> {
    pub(super) async fn propfind(
        &self,
        url: &Url,
        depth: Depth,
        names: &[Name<'static>],
    ) -> Result<Vec<Resource>, DavError> {
        self.query(
            "PROPFIND",
            url,
            depth,
            Element::new((DAV, "propfind")).with(properties(names)),
        )
        .await
    }

    pub(super) async fn query(
        &self,
        method: &'static str,
        url: &Url,
        depth: Depth,
        body: Element,
    ) -> Result<Vec<Resource>, DavError> {
        let call = Call {
            method,
            depth,
            body: body.to_document().into(),
            success: StatusCode::MULTI_STATUS,
        };
        let (url, body) = self
            .migration
            .timed(self.follow(url.clone(), &call))
            .await?;
        Resource::all(&url, &body).map_err(DavError::Invalid)
    }

    pub(super) async fn get(&self, url: &Url) -> Result<Bytes, DavError> {
        let call = Call {
            method: "GET",
            depth: Depth::Itself,
            body: Bytes::new(),
            success: StatusCode::OK,
        };
        Ok(self
            .migration
            .timed(self.follow(url.clone(), &call))
            .await?
            .1)
    }

    /// The URL that has answered, and the body.
    #[postino_boxed::boxed(local)]
    async fn follow(&self, mut url: Url, call: &Call) -> Result<(Url, Bytes), DavError> {
        for _ in 0..=MAX_REDIRECTS {
            let response = self.send(&url, call).await?;
            let status = response.status();
            let location = response
                .headers()
                .get(header::LOCATION)
                .and_then(|it| url.join(it.to_str().ok()?));
            match (status.as_u16(), location) {
                _ if status == call.success => {
                    return Ok((url, response.body(MAX_BODY).await.map_err(fatal)?));
                }
                (300..=399, Some(next)) => url = next,
                (401, _) => return Err(fatal("the source refused the login")),
                (429 | 502..=504, _) => {
                    return Err(fatal(format!(
                        "the source answered {status}; try again later"
                    )));
                }
                _ => return Err(DavError::Status(status)),
            }
        }
        Err(fatal("the source redirects too often"))
    }

    async fn send(&self, url: &Url, call: &Call) -> Result<Response, DavError> {
        let authorization = match &self.login.credentials {
            Credentials::Password(it) => format!(
                "Basic {}",
                BASE64_STANDARD.encode(format!("{}:{}", self.login.user, it.password.expose()))
            ),
            Credentials::Token(it) => {
                format!("Bearer {}", it.token().await.map_err(fatal)?.expose())
            }
        };
        let request = Request::builder()
            .method(call.method)
            .uri(&url.path)
            .header(header::HOST, url.authority())
            .header(header::AUTHORIZATION, authorization)
            .header(header::USER_AGENT, "Postino")
            .header(header::CONTENT_TYPE, "application/xml; charset=utf-8")
            .header("Depth", call.depth as u16)
            .body(Body::full(call.body.clone()));
        let connection = self.migration.connect(url).await?;
        http_client::send(connection, request.map_err(fatal)?, None)
            .await
            .map_err(fatal)
    }
}

/// The element that asks for these properties.
pub(super) fn properties(names: &[Name<'static>]) -> Element {
    Element::new((DAV, "prop")).with_all(names.iter().copied().map(Element::new))
}
