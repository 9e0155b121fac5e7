//! The forms of a message whose header a script has edited (RFC 5293).

use std::collections::HashMap;

use bytes::Bytes;
use postino_message::{Field, Limits, Scanner, deliver, fields};
use postino_proto::mail::v1::segment::Piece;
use postino_proto::mail::v1::{EmailContent, Range, Segment};
use postino_proto::store::v1::PlannedEdit;
use postino_sieve::{Effect, Evaluation};
use prost::Message;

use super::content::Content;

/// Bytes that one recipient's edits add to a command.
const MAX_BYTES: usize = 1 << 20;

/// The message with another header.
pub(super) struct Edit {
    /// It replaces the header of the accepted message.
    pub(super) header: Vec<u8>,
    pub(super) email: EmailContent,
}

/// The distinct forms that one recipient's actions store or redirect.
#[derive(Default)]
pub(super) struct Edits {
    forms: Vec<Edit>,
    /// For each action, its position in `forms`, from 1; 0 is the accepted message.
    numbers: Vec<u32>,
}

impl Edits {
    /// The scripts saw the fields in `top`, which delivery adds, above `shown`: the `original` header as
    /// rules have edited it. The error is the cause to report.
    pub(super) fn new(
        evaluation: &Evaluation,
        content: &Content,
        top: &[u8],
        shown: &[u8],
        original: &[u8],
    ) -> Result<Self, String> {
        let (mut edits, mut bytes) = (Self::default(), 0);
        for (action, header) in evaluation.outcome.actions.iter().zip(&evaluation.headers) {
            let has_header = matches!(
                action.effect,
                Effect::Keep { .. } | Effect::FileInto(_) | Effect::Redirect(_)
            );
            let Some(header) = header.as_deref().filter(|_| has_header) else {
                edits.numbers.push(0);
                continue;
            };
            let mut header =
                without(top, header).ok_or("editheader: a delivery field was deleted")?;
            if content.email.is_edited() && matches!(action.effect, Effect::Redirect(_)) {
                header = without_rule_edits(&header, shown, original);
            }
            let known = edits.forms.iter().position(|form| form.header == header);
            if known.is_none() {
                let email = with_header(content, shown, &header);
                bytes += header.len() + email.encoded_len();
                if bytes > MAX_BYTES {
                    return Err(format!(
                        "editheader: the edited copies take more than {MAX_BYTES} bytes"
                    ));
                }
                edits.forms.push(Edit { header, email });
            }
            let number = known.map_or(edits.forms.len(), |index| index + 1);
            edits.numbers.push(u32::try_from(number).unwrap_or(0));
        }
        Ok(edits)
    }

    /// The number that a plan gives the form of an action.
    pub(super) fn number(&self, action: usize) -> u32 {
        self.numbers.get(action).copied().unwrap_or(0)
    }

    pub(super) fn form(&self, number: u32) -> Option<&Edit> {
        self.forms.get((number as usize).checked_sub(1)?)
    }

    /// Appends the headers to `added`, which follows the command's own body.
    pub(super) fn planned(&self, content: &Content, added: &mut Vec<u8>) -> Vec<PlannedEdit> {
        let plan = |form: &Edit| {
            let offset = (content.inline.len() + added.len()) as u64;
            added.extend_from_slice(&form.header);
            PlannedEdit {
                offset,
                length: form.header.len() as u64,
                replaced: content.header_size,
                email: form.email.encode_to_vec().into(),
                email_size: form.email.size,
            }
        };
        self.forms.iter().map(plan).collect()
    }
}

/// The header without `top`, which starts with the first `Return-Path` field. Never empty.
fn without(top: &[u8], header: &[u8]) -> Option<Vec<u8>> {
    let start = fields(header)
        .find(|field| field.is("Return-Path"))?
        .range
        .start;
    let (above, rest) = header.split_at(usize::try_from(start).ok()?);
    let header = [above, rest.strip_prefix(top)?].concat();
    Some(if header.is_empty() {
        b"\r\n".to_vec()
    } else {
        header
    })
}

/// A script's header without the changes that rules made from `original` to `shown`. A field of a rule
/// that the script has left alone gives way to the fields that it replaced.
fn without_rule_edits(header: &[u8], shown: &[u8], original: &[u8]) -> Vec<u8> {
    let span = |field: &Field<'_>| field.range.start as usize..field.range.end as usize;
    let mut added: HashMap<&[u8], usize> = HashMap::new();
    for field in fields(shown) {
        *added.entry(&shown[span(&field)]).or_default() += 1;
    }
    let mut replaced: HashMap<Vec<u8>, Vec<u8>> = HashMap::new();
    for field in fields(original) {
        let text = &original[span(&field)];
        match added.get_mut(text).filter(|count| **count > 0) {
            Some(count) => *count -= 1,
            None => {
                let name = field.name.to_ascii_lowercase();
                replaced.entry(name).or_default().extend_from_slice(text);
            }
        }
    }
    let (mut restored, mut at) = (Vec::with_capacity(header.len()), 0);
    for field in fields(header) {
        let range = span(&field);
        if let Some(count) = added.get_mut(&header[range.clone()]).filter(|it| **it > 0) {
            *count -= 1;
            restored.extend_from_slice(&header[at..range.start]);
            restored.extend(
                replaced
                    .remove(&field.name.to_ascii_lowercase())
                    .unwrap_or_default(),
            );
            at = range.end;
        }
    }
    restored.extend_from_slice(&header[at..]);
    restored
}

/// The content with another header. Scripts cannot edit `Content-*` fields, so the parts only move.
fn with_header(content: &Content, original: &[u8], header: &[u8]) -> EmailContent {
    let old = &content.email;
    let return_path = match old.segments.first().and_then(|first| first.piece.as_ref()) {
        Some(Piece::Literal(field)) => field.clone(),
        _ => Bytes::new(),
    };
    let delivered = |header: &[u8]| {
        let mut scanner = Scanner::new(Limits::default());
        scanner.feed(header);
        EmailContent::from(deliver(&scanner.finish(), b"", &return_path))
    };
    let mut new = delivered(header);
    let rest = content.size - content.header_size;
    if rest > 0 {
        let range = Range {
            offset: header.len() as u64,
            length: rest,
        };
        new.segments.push(Segment {
            piece: Some(Piece::Range(range)),
        });
    }
    let header_size = new.size;
    let mut parts = old.parts.clone();
    for part in &mut parts {
        let moved = |range: &mut Range| {
            range.offset = (range.offset + header_size).saturating_sub(old.header_size)
        };
        match &mut part.header {
            Some(root) if root.offset == 0 => root.length = header_size,
            other => other.iter_mut().for_each(moved),
        }
        part.body.iter_mut().for_each(moved);
    }
    EmailContent {
        size: header_size + rest,
        lines: old
            .lines
            .saturating_sub(delivered(original).lines)
            .saturating_add(new.lines),
        header_size,
        parts,
        body: old.body.clone(),
        bodystructure: old.bodystructure.clone(),
        has_attachment: old.has_attachment,
        ..new
    }
}

#[cfg(test)]
mod tests {
    use postino_message::Email;

    use super::*;

    fn delivered(message: &str) -> EmailContent {
        let mut scanner = Scanner::new(Limits::default());
        scanner.feed(message.as_bytes());
        deliver(&scanner.finish(), b"", b"Return-Path: <a@b>\r\n").into()
    }

    #[test]
    fn a_redirect_loses_the_edits_of_rules_and_keeps_those_of_scripts() {
        let original = b"A: 1\r\nX-Rule: forged\r\nSubject: s\r\n\r\n";
        let shown = b"X-Rule: yes\r\nX-New: 1\r\nA: 1\r\nSubject: [t] s\r\n\r\n";
        let script = b"B: 2\r\nX-Rule: yes\r\nX-New: 1\r\nSubject: [t] s\r\n\r\n";
        assert_eq!(
            without_rule_edits(script, shown, original),
            b"B: 2\r\nX-Rule: forged\r\nSubject: s\r\n\r\n"
        );
    }

    #[test]
    fn an_edited_email_equals_a_scan_of_the_edited_message() {
        let old = "Subject: old\r\nReturn-Path: <x>\r\nX-A: 1\r\n 2\r\n";
        for new in [
            "Return-Path: <x>\r\n",
            "To: c@d\r\nSubject: Re: new\r\nReturn-Path: <x>\r\nMessage-ID: <1@d>\r\n",
        ] {
            for (kind, body) in [
                ("text/plain", ""),
                ("text/plain", "text\r\n"),
                ("message/rfc822", "A: b\r\n\r\ntext\r\n"),
                (
                    "multipart/mixed; boundary=b",
                    "--b\r\nContent-Disposition: attachment\r\n\r\none\r\n--b--\r\n",
                ),
            ] {
                let [old, new] = [old, new].map(|it| format!("{it}Content-Type: {kind}\r\n\r\n"));
                let email = delivered(&format!("{old}{body}")).encode_to_vec().into();
                let size = (old.len() + body.len()) as u64;
                let content = Content::new(None, None, size, email).unwrap();
                let edited = with_header(&content, old.as_bytes(), new.as_bytes());
                let expected = delivered(&format!("{new}{body}"));
                assert_eq!(Email::from(edited), Email::from(expected), "{new}{body}");
            }
        }
    }
}
