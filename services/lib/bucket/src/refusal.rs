//! The server's error responses. object_store would keep only their status, or report them as text.

use std::error::Error;
use std::fmt;

use http::StatusCode;
use object_store::client::{HttpError, HttpErrorKind};
use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;

use crate::{BucketError, MISSING_BUCKET};

/// The number of characters that are shown of a code or message.
const SHOWN: usize = 300;

/// A response with a status of 400 or more.
#[derive(Debug, Clone)]
pub(crate) struct Refusal {
    /// The bucket's server, or the one that issues credentials.
    host: String,
    status: StatusCode,
    /// Both are empty without an error document, as in a response to HEAD.
    code: String,
    message: String,
}

impl Refusal {
    pub(crate) fn new(host: &str, status: StatusCode, document: &[u8]) -> Self {
        let document = String::from_utf8_lossy(document);
        let shown = |name| printable(&element(&document, name).unwrap_or_default());
        Self {
            host: host.to_owned(),
            status,
            code: shown("Code"),
            message: shown("Message"),
        }
    }

    /// The refusal that caused `error`, if one did.
    pub(crate) fn of<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a Self> {
        let mut causes = std::iter::successors(Some(error), |error| (*error).source());
        causes.find_map(|cause| cause.downcast_ref())
    }

    pub(crate) fn is_missing_object(&self) -> bool {
        self.status == StatusCode::NOT_FOUND && self.code != "NoSuchBucket"
    }

    /// Whether the server lacks a feature that the request uses.
    pub(crate) fn is_unsupported(&self) -> bool {
        self.status == StatusCode::NOT_IMPLEMENTED || self.code == "NotImplemented"
    }

    fn is_temporary(&self) -> bool {
        let is_busy = self.status.is_server_error() && !self.is_unsupported();
        // Amazon S3 sends RequestTimeout with 400.
        is_busy || matches!(self.status.as_u16(), 408 | 429) || self.code == "RequestTimeout"
    }

    /// MinIO answers 400 for a locked object.
    fn is_denial(&self) -> bool {
        matches!(self.status.as_u16(), 401 | 403)
            || self.code.starts_with("ObjectLocked")
            || self.message.contains("WORM protected")
    }

    /// What it means for the object with this URL.
    pub(crate) fn error(&self, object: String) -> BucketError {
        let reason = match self.code.as_str() {
            "NoSuchBucket" => return BucketError::NotFound(format!("{MISSING_BUCKET}{object}")),
            "InvalidObjectState" => return BucketError::Archived(object),
            "RequestTimeTooSkewed" => format!("{self}; check this machine's clock"),
            _ if self.status == StatusCode::RANGE_NOT_SATISFIABLE => {
                return BucketError::OutOfRange(object);
            }
            _ if self.is_denial() => return BucketError::Denied(format!("{object} ({self})")),
            _ => self.to_string(),
        };
        BucketError::Failed { object, reason }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (host, status) = (&self.host, self.status);
        match (self.code.as_str(), self.message.trim_end_matches('.')) {
            ("", _) => write!(f, "{host} answered {status}"),
            (code, "") => write!(f, "{host} answered {} {code}", status.as_u16()),
            (code, text) => write!(f, "{host} answered {} {code}: {text}", status.as_u16()),
        }
    }
}

impl Error for Refusal {}

impl From<Refusal> for HttpError {
    fn from(refusal: Refusal) -> Self {
        // object_store always retries the first kind, and never the second.
        match refusal.is_temporary() {
            true => Self::new(HttpErrorKind::Request, refusal),
            false => Self::new(HttpErrorKind::Unknown, refusal),
        }
    }
}

/// The text of the first element with this name.
pub(crate) fn element(document: &str, name: &str) -> Option<String> {
    let mut reader = Reader::from_str(document);
    loop {
        match reader.read_event().ok()? {
            Event::Start(tag) if tag.local_name().as_ref() == name => {
                let text = reader.read_text(tag.name()).ok()?;
                return Some(unescape(&text).ok()?.into_owned());
            }
            Event::Eof => return None,
            _ => {}
        }
    }
}

/// One short line that is safe in a terminal.
fn printable(text: &str) -> String {
    let words = text.split(|it: char| !it.is_ascii_graphic());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.join(" ").chars().take(SHOWN).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(status: StatusCode, document: &str) -> String {
        Refusal::new("s3.test", status, document.as_bytes()).to_string()
    }

    #[test]
    fn the_servers_text_is_one_printable_line() {
        let document = "<Error><Code>Odd</Code><Message>a\n &lt;b&gt;\x1b[2J.</Message></Error>";
        let odd = said(StatusCode::BAD_REQUEST, document);
        assert_eq!(odd, "s3.test answered 400 Odd: a <b> [2J");
        let long = format!("<Error><Code>{}</Code></Error>", "x".repeat(5000));
        assert!(said(StatusCode::BAD_REQUEST, &long).len() < SHOWN + 30);
    }

    #[test]
    fn a_response_without_an_error_document_shows_its_status() {
        for document in ["", "<html><hr></html>", "<Error><Code>Cut"] {
            let gateway = said(StatusCode::BAD_GATEWAY, document);
            assert_eq!(gateway, "s3.test answered 502 Bad Gateway");
        }
    }
}
