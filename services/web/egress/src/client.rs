//! One POST on one connection, to a checked address.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, USER_AGENT};
use http::{Request, StatusCode};
use ipnet::IpNet;
use postino_net::http_client::{self, Body};
use postino_net::{ClientTls, ClientTlsError, Connection, Verification};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use crate::{EgressConfig, HttpsUrl, address};

/// Timeout for the name lookup, each connection attempt and the TLS handshake.
const CONNECT: Duration = Duration::from_secs(5);
/// Timeout for the response's header.
const RESPONSE: Duration = Duration::from_secs(15);
/// Addresses of one name that are tried.
const ADDRESSES: usize = 4;
/// Bytes of the response's header.
const MAX_HEADER: usize = 64 << 10;

/// Why a request got no response.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum EgressError {
    /// The host has an address that is neither public nor allowed. This is permanent.
    #[error("the host has a private address")]
    Forbidden,
    /// The request was not sent. This may be temporary.
    #[error("cannot connect: {0}")]
    Connect(String),
    /// The server may have received the request.
    #[error("no response: {0}")]
    Exchange(String),
}

/// The client. It sends no cookies and reads no response bodies.
#[derive(Clone)]
pub struct Egress {
    allowed: Vec<IpNet>,
    tls: ClientTls,
}

impl Egress {
    /// `None` if the settings turn it off. Fails if `ca_file` cannot be read.
    pub fn new(config: &EgressConfig) -> Result<Option<Self>, ClientTlsError> {
        if !config.enabled {
            return Ok(None);
        }
        Ok(Some(Self {
            allowed: config.allowed_networks.clone(),
            tls: ClientTls::with_extra_ca(config.ca_file.as_deref(), CONNECT)?,
        }))
    }

    /// Checks that the URL's host has addresses, and only allowed ones.
    #[postino_boxed::boxed]
    pub async fn check(&self, url: &HttpsUrl) -> Result<(), EgressError> {
        self.resolve(url).await.map(drop)
    }

    /// Posts a body with these header fields, and returns the status, also that of a redirect.
    #[postino_boxed::boxed]
    pub async fn post(
        &self,
        url: &HttpsUrl,
        fields: &[(&'static str, String)],
        body: Bytes,
    ) -> Result<StatusCode, EgressError> {
        let mut request = Request::post(url.target())
            .header(HOST, url.authority())
            .header(USER_AGENT, "Postino");
        for (name, value) in fields {
            request = request.header(*name, value);
        }
        let request = request.body(Body::full(body)).map_err(not_sent)?;
        let connection = self.connect(url).await?;
        let response = timeout(
            RESPONSE,
            http_client::send(connection, request, Some(MAX_HEADER)),
        );
        let response = response.await.map_err(unanswered)?;
        Ok(response.map_err(unanswered)?.status())
    }

    async fn resolve(&self, url: &HttpsUrl) -> Result<Vec<SocketAddr>, EgressError> {
        let found = timeout(CONNECT, lookup_host((url.host(), url.port()))).await;
        let found: Vec<_> = found.map_err(not_sent)?.map_err(not_sent)?.collect();
        match found
            .iter()
            .all(|it| address::is_allowed(it.ip(), &self.allowed))
        {
            true => Ok(found),
            false => Err(EgressError::Forbidden),
        }
    }

    /// Connects to the addresses that were checked, so a second DNS answer cannot replace them.
    async fn connect(&self, url: &HttpsUrl) -> Result<Connection, EgressError> {
        let mut failure = not_sent("the host has no address");
        for address in self.resolve(url).await?.into_iter().take(ADDRESSES) {
            match timeout(CONNECT, TcpStream::connect(address)).await {
                Ok(Ok(stream)) => {
                    let connection = Connection::plain(stream).map_err(not_sent)?;
                    let name = Verification::Name(url.host().to_owned());
                    return self.tls.connect(connection, &name).await.map_err(not_sent);
                }
                Ok(Err(error)) => failure = not_sent(error),
                Err(error) => failure = not_sent(error),
            }
        }
        Err(failure)
    }
}

fn not_sent(cause: impl std::fmt::Display) -> EgressError {
    EgressError::Connect(cause.to_string())
}

fn unanswered(cause: impl std::fmt::Display) -> EgressError {
    EgressError::Exchange(cause.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn no_form_of_a_loopback_address_is_connected_to() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let port = listener.local_addr().unwrap().port();
        let egress = Egress::new(&EgressConfig::default()).unwrap().unwrap();
        for host in [
            "127.0.0.1",
            "localhost",
            "[::ffff:127.0.0.1]",
            "2130706433",
            "127.1",
        ] {
            let url = HttpsUrl::parse(&format!("https://{host}:{port}/")).unwrap();
            let outcome = egress.post(&url, &[], Bytes::new()).await;
            assert!(
                matches!(outcome, Err(EgressError::Forbidden)),
                "{host}: {outcome:?}"
            );
        }
        assert!(listener.accept().is_err());
    }
}
