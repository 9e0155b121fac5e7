//! A message as it is sent, and as it arrives.

use anyhow::{Result, ensure};
use postino_tests::letter::fresh_id;

/// A message that is known by its subject.
pub(crate) struct Message {
    subject: String,
    text: String,
}

impl Message {
    pub(crate) fn new(from: &str, subject: &str) -> Self {
        let text = format!(
            "From: <{from}>\r\nTo: undisclosed-recipients:;\r\nSubject: {subject}\r\n\
             Date: Tue, 24 Nov 2026 12:00:00 +0000\r\nMessage-ID: <{}>\r\nMIME-Version: 1.0\r\n\
             Content-Type: text/plain;\r\n\tcharset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\
             \r\nGrüße,  with trailing space \r\n.a leading dot\r\n\r\n",
            fresh_id()
        );
        let subject = subject.to_owned();
        Self { subject, text }
    }

    /// With a score for which rspamd classes it as spam.
    pub(crate) fn spam(mut self) -> Self {
        self.text.insert_str(0, "X-Test-Score: 8\r\n");
        self
    }

    pub(crate) fn subject(&self) -> &str {
        &self.subject
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }

    /// The one of `delivered` that is this message or quotes its header.
    pub(crate) fn among(&self, delivered: Vec<Vec<u8>>) -> Option<Arrived> {
        let field = format!("\nSubject: {}\n", self.subject);
        let mut texts = delivered
            .iter()
            .map(|bytes| String::from_utf8_lossy(bytes).replace("\r\n", "\n"));
        texts.find(|text| text.contains(&field)).map(Arrived)
    }
}

/// A delivered message, with LF line ends.
#[derive(Debug)]
pub(crate) struct Arrived(pub(crate) String);

impl Arrived {
    /// Checks the fields that the last server added: those down to its `Received` field. Each
    /// pattern is words that must all be in one line of a field, or one result of it.
    pub(crate) fn has(&self, patterns: &[&str]) -> Result<()> {
        let unfolded = self.0.replace("\n\t", " ").replace("\n ", " ");
        let is_trace = |line: &str| line.starts_with("Received:");
        let count = unfolded.lines().position(is_trace).unwrap_or(0) + 1;
        let added = unfolded.lines().take(count);
        let parts: Vec<&str> = added.flat_map(|field| field.split(';')).collect();
        for pattern in patterns {
            let matches = |part: &&str| {
                let words: Vec<&str> = part.split_whitespace().collect();
                pattern.split(' ').all(|word| words.contains(&word))
            };
            ensure!(parts.iter().any(matches), "no {pattern} in\n{}", self.0);
        }
        Ok(())
    }

    /// The envelope sender.
    pub(crate) fn return_path(&self) -> Option<&str> {
        let first = self.0.lines().next()?;
        first.strip_prefix("Return-Path: <")?.strip_suffix('>')
    }
}
