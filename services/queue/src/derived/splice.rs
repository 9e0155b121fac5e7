//! The content of a message that the queue derives from a queued one: with a footer, with an edited
//! header, or as a journal report. It consists of literals and ranges of the queued message, so no
//! large body is held or copied.

use bytes::BytesMut;
use futures::TryStreamExt;
use postino_message::rewrite::{self, Footer, HeaderEdits, Report, Rewriter};
use postino_message::{ByteRange, Segment, Structure, deliver, header_end};
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::{Letter, NewLetter, Splice};
use postino_types::QueueId;

use crate::ports::{CallError, Store};

/// A queued message. The new messages lack their queue id, envelope and trace.
///
/// `return_path` is the new message's reverse-path if it needs an email, for a local recipient or a group.
#[derive(Clone, Copy)]
pub(crate) struct Spooled<'a> {
    pub(crate) store: &'a dyn Store,
    pub(crate) id: QueueId,
    pub(crate) letter: &'a Letter,
}

impl Spooled<'_> {
    /// The message with these changes in its body.
    pub(crate) async fn changed(
        self,
        edits: &HeaderEdits,
        footers: &[Footer],
        return_path: Option<&str>,
    ) -> Result<NewLetter, CallError> {
        let segments = if !footers.is_empty() {
            self.with_footers(edits, footers).await?
        } else if !edits.is_empty() {
            edits.apply(&self.header().await?, self.letter.size)
        } else {
            None
        };
        let segments = segments.unwrap_or_else(|| vec![Segment::Range(self.whole())]);
        self.made_of(&segments, return_path).await
    }

    /// The same body for local recipients, with the edits in the email alone.
    pub(crate) async fn edited_locally(self, edits: &HeaderEdits) -> Result<NewLetter, CallError> {
        Ok(NewLetter {
            email: Some(self.email_with(edits).await?),
            shared_octets: self.letter.size,
            ..NewLetter::default()
        })
    }

    /// The message's email, without the edits that were meant for its own recipients.
    pub(crate) async fn plain_email(self) -> Result<Option<EmailContent>, CallError> {
        match self.letter.email {
            Some(_) => Ok(Some(self.email_with(&HeaderEdits::default()).await?)),
            None => Ok(None),
        }
    }

    /// The report, with the message as its attachment.
    pub(crate) async fn journal_report(
        self,
        report: &Report,
        return_path: Option<&str>,
    ) -> Result<NewLetter, CallError> {
        let segments = report.around(&self.header().await?, self.letter.size);
        self.made_of(&segments, return_path).await
    }

    /// The header, with its empty line.
    async fn header(self) -> Result<Vec<u8>, CallError> {
        /// Enough for most headers. Each further read is 16 times as long.
        const FIRST_READ: u64 = 16 << 10;
        let (mut header, mut length) = (Vec::new(), FIRST_READ);
        while (header.len() as u64) < self.letter.size {
            let range = self.whole().partial(header.len() as u64, length);
            self.read(range, |_, chunk| header.extend_from_slice(chunk))
                .await?;
            if let Some(empty_line) = header_end(&header) {
                header.truncate(empty_line.end);
                break;
            }
            length = (length * 16).min(1 << 20);
        }
        Ok(header)
    }

    async fn email_with(self, edits: &HeaderEdits) -> Result<EmailContent, CallError> {
        let email = match &self.letter.email {
            Some(email) => email.clone(),
            None => {
                let envelope = self.letter.envelope.as_ref();
                let sender = envelope.map_or("", |it| it.reverse_path.as_str());
                let whole = [Segment::Range(self.whole())];
                self.describe(&whole, sender).await?
            }
        };
        if edits.is_empty() && !email.is_edited() {
            return Ok(email);
        }
        Ok(email.with_edits(&self.header().await?, self.letter.size, edits))
    }

    async fn with_footers(
        self,
        edits: &HeaderEdits,
        footers: &[Footer],
    ) -> Result<Option<Vec<Segment>>, CallError> {
        let whole = [Segment::Range(self.whole())];
        let structure = self.scan(&whole).await?;
        let mut rewriter = Rewriter::new(&structure);
        for range in rewriter.wanted() {
            self.read(range, |offset, chunk| rewriter.feed(offset, chunk))
                .await?;
        }
        Ok(rewriter.finish(edits, footers, &self.id.to_string()))
    }

    async fn made_of(
        self,
        segments: &[Segment],
        return_path: Option<&str>,
    ) -> Result<NewLetter, CallError> {
        let mut new = splices(segments);
        if let Some(sender) = return_path {
            new.email = Some(self.describe(segments, sender).await?);
        }
        Ok(new)
    }

    async fn describe(self, segments: &[Segment], sender: &str) -> Result<EmailContent, CallError> {
        let return_path = format!("Return-Path: <{sender}>\r\n");
        let structure = self.scan(segments).await?;
        Ok(deliver(&structure, b"", return_path.as_bytes()).into())
    }

    async fn scan(self, segments: &[Segment]) -> Result<Structure, CallError> {
        let mut scanner = rewrite::scanner();
        for segment in segments {
            match segment {
                Segment::Literal(literal) => scanner.feed(literal),
                Segment::Range(range) => self.read(*range, |_, chunk| scanner.feed(chunk)).await?,
            }
        }
        Ok(scanner.finish())
    }

    /// Hands each chunk of the range to `take`, with its offset.
    async fn read(
        self,
        range: ByteRange,
        mut take: impl FnMut(u64, &[u8]) + Send,
    ) -> Result<(), CallError> {
        // To the store, a length of 0 means all the rest.
        if range.is_empty() {
            return Ok(());
        }
        let mut chunks = self.store.body(self.id, range.start, range.len()).await?;
        let mut at = range.start;
        while let Some(chunk) = chunks.try_next().await? {
            take(at, &chunk);
            at += chunk.len() as u64;
        }
        match at == range.end {
            true => Ok(()),
            false => Err(CallError::Unavailable(
                "the queued message was not read completely".to_owned(),
            )),
        }
    }

    fn whole(self) -> ByteRange {
        ByteRange::new(0, self.letter.size)
    }
}

/// A message that is all literal, or the whole queued message, needs no splices.
fn splices(segments: &[Segment]) -> NewLetter {
    let (mut literals, mut splices, mut open) = (BytesMut::new(), Vec::new(), Splice::default());
    for segment in segments {
        match segment {
            Segment::Literal(literal) => {
                literals.extend_from_slice(literal);
                open.literal += literal.len() as u64;
            }
            Segment::Range(range) => {
                (open.offset, open.length) = (range.start, range.len());
                splices.push(std::mem::take(&mut open));
            }
        }
    }
    if open.literal > 0 {
        splices.push(open);
    }
    let shared_octets: u64 = splices.iter().map(|splice| splice.length).sum();
    if shared_octets == 0 || literals.is_empty() {
        splices.clear();
    }
    NewLetter {
        message: literals.freeze(),
        splices,
        shared_octets,
        ..NewLetter::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_splice_is_a_literal_and_then_a_range() {
        let literal = |text: &'static str| Segment::Literal(text.into());
        let range = |start, end| Segment::Range(ByteRange::new(start, end));
        let new = splices(&[literal("ab"), range(5, 9), range(10, 12), literal("c")]);
        let all = new.splices.iter();
        let all: Vec<_> = all.map(|it| (it.literal, it.offset, it.length)).collect();
        assert_eq!(all, [(2, 5, 4), (0, 10, 2), (1, 0, 0)]);
        assert_eq!((&new.message[..], new.shared_octets), (&b"abc"[..], 6));
        for only in [literal("ab"), range(0, 9)] {
            assert!(splices(&[only]).splices.is_empty());
        }
    }
}
