//! A small HTTP and JMAP client.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use base64::prelude::*;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::{PASSWORD, Postino};

/// An HTTP response.
#[derive(Debug)]
pub struct Reply {
    /// The status code.
    pub status: u16,
    /// The header fields, with lower-case names.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
}

impl Reply {
    /// The first header field of this lower-case name, or "".
    pub fn header(&self, name: &str) -> &str {
        let found = self.headers.iter().find(|(own, _)| own == name);
        found.map_or("", |(_, value)| value)
    }

    /// The body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Null if the body is not JSON.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }
}

/// Sends a request, and returns the response without its body, and the body's stream. HTTP/1.0 has no
/// chunks. `headers` may replace Host and Content-Length.
pub async fn open(
    server: SocketAddr,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> Result<(Reply, BufReader<TcpStream>)> {
    let (host, length) = (server.to_string(), body.len().to_string());
    let is_given = |name: &str| {
        headers
            .iter()
            .any(|(own, _)| own.eq_ignore_ascii_case(name))
    };
    let defaults = [("Host", host.as_str()), ("Content-Length", length.as_str())];
    let mut head = format!("{method} {path} HTTP/1.0\r\n");
    for (name, value) in defaults
        .iter()
        .filter(|(name, _)| !is_given(name))
        .chain(headers)
    {
        head += &format!("{name}: {value}\r\n");
    }
    let mut stream = BufReader::new(TcpStream::connect(server).await?);
    stream
        .write_all(&[head.as_bytes(), b"\r\n", body].concat())
        .await?;
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    let mut reply = Reply {
        status: line.split(' ').nth(1).context("a status line")?.parse()?,
        headers: Vec::new(),
        body: Vec::new(),
    };
    loop {
        line.clear();
        stream.read_line(&mut line).await?;
        let Some((name, value)) = line.split_once(':') else {
            return Ok((reply, stream));
        };
        reply
            .headers
            .push((name.to_lowercase(), value.trim().to_owned()));
    }
}

/// One request with its whole response.
pub async fn http(
    server: SocketAddr,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> Result<Reply> {
    let (mut reply, mut stream) = open(server, method, path, headers, body).await?;
    stream.read_to_end(&mut reply.body).await?;
    Ok(reply)
}

/// The value of an Authorization header.
pub fn basic(user: &str, password: &str) -> String {
    format!(
        "Basic {}",
        BASE64_STANDARD.encode(format!("{user}:{password}"))
    )
}

/// A user who uses every capability.
#[derive(Clone)]
pub struct Jmap {
    /// The web listener.
    pub server: SocketAddr,
    /// The value of the Authorization header.
    pub authorization: String,
    /// The session object.
    pub session: Value,
    /// The id of the mail account.
    pub account: String,
}

impl Jmap {
    /// A demo account of `postino dev`.
    pub async fn login(postino: &Postino, user: &str) -> Result<Self> {
        Self::connect(postino.address("web"), basic(user, PASSWORD)).await
    }

    /// Fetches the session object with this Authorization header.
    pub async fn connect(server: SocketAddr, authorization: String) -> Result<Self> {
        let headers = [("Authorization", authorization.as_str())];
        let reply = http(server, "GET", "/.well-known/jmap", &headers, b"").await?;
        let session = reply.json();
        let account = session["primaryAccounts"]["urn:ietf:params:jmap:mail"].as_str();
        let account = account.with_context(|| reply.text())?.to_owned();
        Ok(Self {
            server,
            authorization,
            session,
            account,
        })
    }

    /// An authenticated GET.
    pub async fn get(&self, path: &str) -> Result<Reply> {
        let headers = [("Authorization", self.authorization.as_str())];
        http(self.server, "GET", path, &headers, b"").await
    }

    /// An authenticated POST.
    pub async fn post(&self, path: &str, content_type: &str, body: &[u8]) -> Result<Reply> {
        let headers = [
            ("Authorization", self.authorization.as_str()),
            ("Content-Type", content_type),
        ];
        http(self.server, "POST", path, &headers, body).await
    }

    /// `methodResponses` for `methodCalls`. A call without `accountId` gets the user's.
    pub async fn request(&self, calls: Value) -> Result<Vec<Value>> {
        self.request_with(&[], calls).await
    }

    /// The same with further header fields.
    pub async fn request_with(
        &self,
        more: &[(&str, &str)],
        mut calls: Value,
    ) -> Result<Vec<Value>> {
        for call in calls.as_array_mut().context("a list of calls")? {
            if call[1]["accountId"].is_null() {
                call[1]["accountId"] = json!(self.account);
            }
        }
        let using = self.session["capabilities"]
            .as_object()
            .context("capabilities")?;
        let request = json!({"using": using.keys().collect::<Vec<_>>(), "methodCalls": calls});
        let request = request.to_string();
        let mut headers = vec![
            ("Authorization", self.authorization.as_str()),
            ("Content-Type", "application/json"),
        ];
        headers.extend(more);
        let reply = http(
            self.server,
            "POST",
            "/jmap/api",
            &headers,
            request.as_bytes(),
        )
        .await?;
        ensure!(reply.status == 200, "{} {}", reply.status, reply.text());
        Ok(serde_json::from_value(
            reply.json()["methodResponses"].take(),
        )?)
    }

    /// The result of one method, which must not fail.
    pub async fn call(&self, method: &str, arguments: Value) -> Result<Value> {
        let mut response = self
            .request(json!([[method, arguments, "0"]]))
            .await?
            .remove(0);
        ensure!(response[0] == method, "{method}: {response}");
        Ok(response[1].take())
    }

    /// The error type of one method, which must fail.
    pub async fn error(&self, method: &str, arguments: Value) -> Result<String> {
        let response = self
            .request(json!([[method, arguments, "0"]]))
            .await?
            .remove(0);
        ensure!(response[0] == "error", "{method}: {response}");
        text(&response[1]["type"])
    }

    /// Returns the blob id.
    pub async fn upload(&self, content_type: &str, content: &[u8]) -> Result<String> {
        let path = format!("/jmap/upload/{}", self.account);
        let reply = self.post(&path, content_type, content).await?;
        text(&reply.json()["blobId"]).with_context(|| reply.text())
    }

    /// Downloads a blob.
    pub async fn download(&self, blob: &str) -> Result<Reply> {
        self.get(&format!("/jmap/download/{}/{blob}/file", self.account))
            .await
    }
}

/// A JSON string.
pub fn text(value: &Value) -> Result<String> {
    let text = value
        .as_str()
        .with_context(|| format!("not a string: {value}"))?;
    Ok(text.to_owned())
}
