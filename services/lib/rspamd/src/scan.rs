//! `/checkv2`: scanning a message.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use http::header::HeaderValue;
use http::{HeaderMap, StatusCode};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::request::{Request, Response};
use crate::{Endpoint, Error};

/// The facts of the SMTP transaction.
#[derive(Debug, Clone, Copy)]
pub struct Envelope<'a> {
    /// The client's address.
    pub client: IpAddr,
    /// The client's forward-confirmed host name, or "unknown" if it has none.
    pub client_name: Option<&'a str>,
    /// The argument of EHLO or HELO.
    pub helo: &'a str,
    /// The envelope sender without angle brackets; empty for a bounce.
    pub sender: &'a str,
    /// The envelope recipients without angle brackets.
    pub recipients: &'a [String],
    /// The authenticated user.
    pub user: Option<&'a str>,
    /// The queue ID, for rspamd's log.
    pub queue_id: Option<&'a str>,
    /// The name of this server.
    pub server_name: &'a str,
}

impl Envelope<'_> {
    /// The most recipients that are passed on. Each is an HTTP header, and rspamd limits their total size.
    pub const MAX_RECIPIENTS: usize = 100;

    fn headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        let mut add = |name: &'static str, value: &str| {
            // A value with a control character is left out.
            if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
                headers.append(name, value);
            }
        };
        add("ip", &self.client.to_canonical().to_string());
        add("helo", self.helo);
        add("from", &format!("<{}>", self.sender));
        add("mta-name", self.server_name);
        for recipient in self.recipients.iter().take(Self::MAX_RECIPIENTS) {
            add("rcpt", &format!("<{recipient}>"));
        }
        for (name, value) in [
            ("hostname", self.client_name),
            ("user", self.user),
            ("queue-id", self.queue_id),
        ] {
            if let Some(value) = value {
                add(name, value);
            }
        }
        headers
    }
}

/// The action that rspamd recommends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum Action {
    /// The message is not spam.
    #[serde(rename = "no action")]
    None,
    /// The score is high enough for greylisting. If rspamd's greylist module wants the message
    /// deferred, the action is [`Action::SoftReject`] instead.
    #[serde(rename = "greylist")]
    Greylist,
    /// The message is probably spam.
    #[serde(rename = "add header")]
    AddHeader,
    /// The message is probably spam.
    #[serde(rename = "rewrite subject")]
    RewriteSubject,
    /// The message should be kept out of the inbox.
    #[serde(rename = "quarantine")]
    Quarantine,
    /// The message should be accepted and dropped.
    #[serde(rename = "discard")]
    Discard,
    /// The message should be deferred.
    #[serde(rename = "soft reject")]
    SoftReject,
    /// The message should be rejected.
    #[serde(rename = "reject")]
    Reject,
}

/// The result of a scan.
#[derive(Debug, Clone, PartialEq)]
pub struct Report {
    /// The recommended action.
    pub action: Action,
    /// The message's score.
    pub score: f64,
    /// The names of the rules that matched, sorted.
    pub symbols: Vec<String>,
    /// The text for the SMTP reply, if a rule has set one.
    pub smtp_message: Option<String>,
}

impl Report {
    fn parse(response: &Response) -> Result<Self, Error> {
        #[derive(Deserialize)]
        struct Body {
            action: Action,
            #[serde(default)]
            score: Option<f64>,
            #[serde(default)]
            symbols: BTreeMap<String, IgnoredAny>,
            #[serde(default)]
            messages: serde_json::Value,
        }
        if response.status != StatusCode::OK || !response.explanation().is_empty() {
            return Err(response.error());
        }
        let body: Body = serde_json::from_slice(&response.body)
            .map_err(|error| Error::Response(error.to_string()))?;
        Ok(Self {
            action: body.action,
            score: body.score.unwrap_or_default(),
            symbols: body.symbols.into_keys().collect(),
            smtp_message: body.messages["smtp_message"].as_str().map(str::to_owned),
        })
    }
}

/// A scan in progress.
pub struct Scan(Request);

impl Scan {
    /// Starts a scan at a normal worker. `timeout` limits each wait for rspamd.
    pub fn start(endpoint: &Endpoint, envelope: &Envelope<'_>, timeout: Duration) -> Self {
        Self(Request::start(
            endpoint,
            "/checkv2",
            envelope.headers(),
            timeout,
        ))
    }

    /// Sends the next part of the message. After an error the scan has failed.
    pub async fn send(&mut self, chunk: Bytes) -> Result<(), Error> {
        self.0.send(chunk).await
    }

    /// Ends the message and waits for the result.
    pub async fn finish(self) -> Result<Report, Error> {
        Report::parse(&self.0.finish().await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(status: u16, body: &'static str) -> Result<Report, Error> {
        Report::parse(&Response {
            status: StatusCode::from_u16(status).expect("a status"),
            body: body.into(),
        })
    }

    #[test]
    fn a_report_is_parsed() {
        let body = r#"{"score":7.5,"action":"soft reject","symbols":{"B":{},"A":{"score":1}},
            "messages":{"smtp_message":"Later"}}"#;
        let expected = Report {
            action: Action::SoftReject,
            score: 7.5,
            symbols: vec!["A".into(), "B".into()],
            smtp_message: Some("Later".into()),
        };
        assert_eq!(parse(200, body).expect("valid"), expected);
    }

    #[test]
    fn errors_and_unknown_actions_are_not_results() {
        for (status, body) in [
            (500, r#"{"action":"no action"}"#),
            (200, r#"{"error":"cannot parse"}"#),
            (200, r#"{"action":"custom"}"#),
            (200, "<html>"),
        ] {
            assert!(parse(status, body).is_err(), "{body}");
        }
    }

    #[test]
    fn client_text_cannot_add_a_header() {
        let envelope = Envelope {
            client: "::ffff:192.0.2.1".parse().expect("an address"),
            client_name: None,
            helo: "a\r\nUser: alice",
            sender: "",
            recipients: &vec!["a@example.org".to_owned(); 1000],
            user: None,
            queue_id: None,
            server_name: "mx.example.org",
        };
        let headers = envelope.headers();
        assert!(!headers.contains_key("helo") && !headers.contains_key("user"));
        assert_eq!(headers["ip"], "192.0.2.1");
        assert_eq!(headers["from"], "<>");
        assert_eq!(
            headers.get_all("rcpt").iter().count(),
            Envelope::MAX_RECIPIENTS
        );
    }
}
