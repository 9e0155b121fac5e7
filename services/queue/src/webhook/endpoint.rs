//! One signed HTTP request. Redirects are not followed, and no proxy is used.

use std::error::Error;
use std::path::PathBuf;

use aws_lc_rs::hmac;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use http::header::{CONTENT_TYPE, HOST, USER_AGENT};
use http::{Request, StatusCode, Uri};
use postino_config::SecretRef;
use postino_net::http_client::{self, Body};
use postino_net::{ClientTls, Connection, Verification};
use tokio::net::TcpStream;

pub(super) type SendError = Box<dyn Error + Send + Sync>;

/// The endpoint has rejected a body for its size.
#[derive(Debug, thiserror::Error)]
#[error("HTTP status 413 Payload Too Large")]
pub(super) struct TooLarge;

/// An `http` or `https` URL without credentials.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Url {
    is_tls: bool,
    authority: String,
    host: String,
    port: u16,
    target: String,
}

impl Url {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let uri: Uri = text.parse().ok()?;
        let (is_tls, default_port) = match uri.scheme_str()? {
            "http" => (false, 80),
            "https" => (true, 443),
            _ => return None,
        };
        let authority = uri.authority()?.as_str();
        let host = uri.host().filter(|host| !host.is_empty())?;
        let port = match authority.strip_prefix(host)? {
            "" => default_port,
            port => port.strip_prefix(':')?.parse().ok()?,
        };
        Some(Self {
            is_tls,
            authority: authority.to_owned(),
            host: host.trim_matches(['[', ']']).to_owned(),
            port,
            target: match uri.query() {
                Some(query) => format!("{}?{query}", uri.path()),
                None => uri.path().to_owned(),
            },
        })
    }
}

pub(super) struct Endpoint {
    pub(super) url: Url,
    /// Read for each request, so that the secret can change without a restart.
    pub(super) secret_file: PathBuf,
    pub(super) tls: ClientTls,
}

/// HMAC-SHA256 of `TIMESTAMP.BODY`, in hexadecimal.
fn signature(secret: &str, timestamp: u64, body: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    let tag = hmac::sign(&key, format!("{timestamp}.{body}").as_bytes());
    HEXLOWER.encode(tag.as_ref())
}

impl Endpoint {
    /// Posts a JSON body. Any status but 2xx is an error.
    pub(super) async fn post(&self, body: String) -> Result<(), SendError> {
        let secret = SecretRef::File(self.secret_file.clone()).read()?;
        if secret.expose().is_empty() {
            return Err("queue.webhook.secret_file is empty".into());
        }
        let (url, timestamp) = (&self.url, postino_clock::now_ms() / 1000);
        let signature = signature(secret.expose(), timestamp, &body);
        let request = Request::post(&url.target)
            .header(HOST, &url.authority)
            .header(USER_AGENT, "Postino")
            .header(CONTENT_TYPE, "application/json")
            .header("postino-timestamp", timestamp)
            .header("postino-signature", format!("v1={signature}"))
            .body(Body::full(Bytes::from(body)))?;
        let stream = TcpStream::connect((url.host.as_str(), url.port)).await?;
        let mut connection = Connection::plain(stream)?;
        if url.is_tls {
            let verification = Verification::Name(url.host.clone());
            connection = self.tls.connect(connection, &verification).await?;
        }
        let status = http_client::send(connection, request, None).await?.status();
        match status.is_success() {
            true => Ok(()),
            false if status == StatusCode::PAYLOAD_TOO_LARGE => Err(TooLarge.into()),
            false => Err(format!("HTTP status {status}").into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_http_urls_are_taken() {
        let parts =
            |text| Url::parse(text).map(|it| format!("{} {} {}", it.host, it.port, it.target));
        assert_eq!(parts("https://a.test").as_deref(), Some("a.test 443 /"));
        assert_eq!(parts("http://[::1]:81/x?y").as_deref(), Some("::1 81 /x?y"));
        for bad in [
            "",
            "a.test",
            "ftp://a.test",
            "http://u:p@a.test",
            "http://a.test:99999",
        ] {
            assert_eq!(parts(bad), None, "{bad}");
        }
    }

    /// From `printf '1700000000.{}' | openssl dgst -sha256 -hmac secret`.
    #[test]
    fn the_signature_covers_timestamp_and_body() {
        assert_eq!(
            signature("secret", 1_700_000_000, "{}"),
            "b8569b78799ff9e3cbff0fc2d63a33a2b57f3282abd07c37ae5e8e7d79a5f163"
        );
    }
}
