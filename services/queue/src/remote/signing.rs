//! Signs a message in the form in which it goes to one server, so after any conversion. The signature
//! precedes the body that it covers, so the message is read once to hash it and again to send it.

use futures::StreamExt;
use postino_dkim::{BodyHasher, body_hasher};
use postino_message::Limits;
use postino_telemetry::mark;
use tracing::field::Empty;
use tracing::{Instrument, Span};

use super::conversion::{Content, Writer};
use super::{Parcel, Remote};
use crate::dkim::{DomainKeys, Outcome, Sender, Signer};
use crate::ports::{Body, CallError};

/// Why a message that may need a signature cannot be sent now.
pub(super) enum NotSigned {
    /// The message cannot be read.
    Message(CallError),
    /// Its keys cannot be read or used.
    Keys(CallError),
}

impl Remote {
    /// The content with its signatures, if it gets any.
    pub(super) async fn signed(
        &self,
        parcel: &Parcel,
        content: Content,
    ) -> Result<Content, NotSigned> {
        if parcel.sender == Sender::Unauthenticated {
            return Ok(content);
        }
        let span = tracing::info_span!("mail.sign", dkim.domain = Empty, dkim.selectors = Empty,);
        let result = Box::pin(self.sign(parcel, content))
            .instrument(span.clone())
            .await;
        self.signer.count(match &result {
            Ok(content) if content.signatures.is_empty() => Outcome::Unsigned,
            Ok(_) => Outcome::Signed,
            Err(_) => {
                mark::failed(&span, "not signed");
                Outcome::Failed
            }
        });
        result
    }

    async fn sign(&self, parcel: &Parcel, mut content: Content) -> Result<Content, NotSigned> {
        let mut reading = self.reading(parcel, &content).await?;
        while !reading.parts.has_header && !reading.parts.is_oversized() && reading.next().await? {}
        if reading.parts.is_oversized() {
            return Ok(content);
        }
        let keys = self
            .signer
            .keys(&parcel.sender, &reading.parts.header)
            .await;
        let Some(keys) = keys.map_err(NotSigned::Keys)? else {
            return Ok(content);
        };
        record(&keys);
        while reading.next().await? {}
        // Breaking a long line changes the text. Encoding it loses nothing.
        if reading.broke_body
            && let Some(encoded) = self
                .with_short_lines(parcel)
                .await
                .map_err(NotSigned::Message)?
        {
            content = encoded;
            reading = self.reading(parcel, &content).await?;
            while reading.next().await? {}
        }
        let Parts { header, body, .. } = reading.parts;
        let signatures = Signer::sign(keys, header, body.finish()).await;
        content.signatures = signatures.map_err(NotSigned::Keys)?;
        content.size += content.signatures.len() as u64;
        Ok(content)
    }

    async fn reading(&self, parcel: &Parcel, content: &Content) -> Result<Reading, NotSigned> {
        let chunks = self.body(parcel).await;
        Ok(Reading {
            chunks: chunks.map_err(NotSigned::Message)?,
            writer: Some(content.writer()),
            parts: Parts::new(),
            broke_body: false,
        })
    }
}

fn record(keys: &DomainKeys) {
    let selectors: Vec<String> = keys.keys.iter().map(|key| key.0.to_string()).collect();
    Span::current()
        .record("dkim.domain", keys.domain.as_str())
        .record("dkim.selectors", selectors.join(" "));
}

/// One pass over the outgoing form of a message.
struct Reading {
    chunks: Body,
    /// `None` at the end.
    writer: Option<Writer>,
    parts: Parts,
    /// The body has a line that is too long for SMTP.
    broke_body: bool,
}

impl Reading {
    /// Takes in the next chunk; false at the end of the message.
    async fn next(&mut self) -> Result<bool, NotSigned> {
        let Some(mut writer) = self.writer.take() else {
            return Ok(false);
        };
        let Some(chunk) = self.chunks.next().await else {
            self.parts.feed(&writer.finish());
            return Ok(false);
        };
        let piece = writer
            .next(chunk.map_err(NotSigned::Message)?)
            .map_err(|_| {
                NotSigned::Message(CallError::Refused("the conversion failed".to_owned()))
            })?;
        self.parts.feed(&piece);
        self.broke_body = writer.broke_body();
        self.writer = Some(writer);
        Ok(true)
    }
}

/// Keeps the header of a message and hashes its body.
struct Parts {
    header: Vec<u8>,
    /// The empty line after the header has been seen.
    has_header: bool,
    body: BodyHasher,
}

impl Parts {
    fn new() -> Self {
        Self {
            header: Vec::new(),
            has_header: false,
            body: body_hasher(),
        }
    }

    /// Whether the header is too large to keep; such a message is not signed. Ingress prepends a few
    /// fields to the largest header that it checks.
    fn is_oversized(&self) -> bool {
        self.header.len() > 2 * Limits::default().top_header
    }

    fn feed(&mut self, mut piece: &[u8]) {
        while !self.has_header && !piece.is_empty() {
            let end = piece.iter().position(|byte| *byte == b'\n');
            let (line, rest) = piece.split_at(end.map_or(piece.len(), |end| end + 1));
            self.header.extend_from_slice(line);
            self.has_header = self.header.ends_with(b"\r\n\r\n") || self.header == b"\r\n";
            piece = rest;
        }
        self.body.feed(piece);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_header_ends_at_the_first_empty_line_in_any_chunking() {
        for (header, body) in [
            ("A: 1\r\n b\r\n\r\n", "\r\nx\r\n\r\ny\r\n"),
            ("A: 1\r\n", ""),
            ("\r\n", "A: 1\r\n\r\n"),
        ] {
            for size in 1..30 {
                let mut parts = Parts::new();
                for chunk in format!("{header}{body}").as_bytes().chunks(size) {
                    parts.feed(chunk);
                }
                let mut expected = body_hasher();
                expected.feed(body.as_bytes());
                assert_eq!(parts.header, header.as_bytes());
                assert_eq!(parts.body.finish(), expected.finish());
            }
        }
    }
}
