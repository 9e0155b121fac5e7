//! The `DKIM-Signature` field (RFC 6376 sections 3.5 and 5), with relaxed/relaxed canonicalization.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::{BodyHasher, Canonicalization, HashAlgorithm, KeyError, Selector, SigningKey};

/// Fields that are signed if present, and named once more than they occur, so that adding another
/// breaks the signature (RFC 6376 section 8.15).
const OVERSIGNED: &[&str] = &[
    "from",
    "sender",
    "reply-to",
    "to",
    "cc",
    "subject",
    "date",
    "message-id",
    "in-reply-to",
    "references",
    "mime-version",
    "content-type",
    "content-transfer-encoding",
    "content-disposition",
];
/// Fields that are signed if present. Lists and resenders may add more of them.
const SIGNED: &[&str] = &[
    "auto-submitted",
    "autocrypt",
    "feedback-id",
    "list-archive",
    "list-help",
    "list-id",
    "list-owner",
    "list-post",
    "list-subscribe",
    // RFC 8058 section 4 requires these two.
    "list-unsubscribe",
    "list-unsubscribe-post",
    "resent-cc",
    "resent-date",
    "resent-from",
    "resent-message-id",
    "resent-to",
];
/// Lines of the field are folded at this length where its syntax allows.
const WIDTH: usize = 76;

/// The hasher for [`Signable::body_hash`].
pub fn body_hasher() -> BodyHasher {
    BodyHasher::new(Canonicalization::Relaxed, HashAlgorithm::Sha256, None)
}

/// A message, as far as a signature depends on it.
#[derive(Debug, Clone, Copy)]
pub struct Signable<'a> {
    /// The header fields from top to bottom: the name, and all bytes after the colon.
    pub fields: &'a [(&'a [u8], &'a [u8])],
    /// The result of [`body_hasher`].
    pub body_hash: &'a [u8],
    /// The signing domain: a valid DNS name in A-labels.
    pub domain: &'a str,
    /// The time of signing, Unix seconds.
    pub time: u64,
}

impl SigningKey {
    /// The `DKIM-Signature` field to put in front of the message, with its final CRLF.
    pub fn sign(&self, selector: &Selector, message: &Signable<'_>) -> Result<String, KeyError> {
        let (names, mut data) = signed_fields(message.fields);
        let mut field = Folded::new("DKIM-Signature:");
        for tag in [
            "v=1;".to_owned(),
            format!("a={}-sha256;", self.algorithm().as_str()),
            "c=relaxed/relaxed;".to_owned(),
            format!("d={};", message.domain),
            format!("s={selector};"),
            format!("t={};", message.time),
        ] {
            field.push(" ", &tag);
        }
        for (index, name) in names.iter().enumerate() {
            let end = if index + 1 < names.len() { ':' } else { ';' };
            match index {
                0 => field.push(" ", &format!("h={name}{end}")),
                _ => field.push("", &format!("{name}{end}")),
            }
        }
        field.push(" ", &format!("bh={};", STANDARD.encode(message.body_hash)));
        field.text.push_str("\r\n\tb=");
        field.column = 3;
        // RFC 6376 section 3.7: the field itself is hashed with an empty b=, and without its CRLF.
        let value = &field.text.as_bytes()["DKIM-Signature:".len()..];
        relaxed("dkim-signature", value, &mut data);
        for digit in STANDARD.encode(self.sign_data(&data)?).chars() {
            field.push("", digit.encode_utf8(&mut [0; 4]));
        }
        Ok(field.text + "\r\n")
    }
}

/// The names for the `h=` tag, and the canonical form of the fields that they select.
fn signed_fields(fields: &[(&[u8], &[u8])]) -> (Vec<&'static str>, Vec<u8>) {
    let (mut names, mut data) = (Vec::new(), Vec::new());
    for &name in OVERSIGNED.iter().chain(SIGNED) {
        // RFC 6376 section 5.4.2: from the bottom up.
        for (found, value) in fields.iter().rev() {
            if found.eq_ignore_ascii_case(name.as_bytes()) {
                names.push(name);
                relaxed(name, value, &mut data);
                data.extend_from_slice(b"\r\n");
            }
        }
        // RFC 6376 section 5.4: From is always named.
        if name == "from" || (names.last() == Some(&name) && OVERSIGNED.contains(&name)) {
            names.push(name);
        }
    }
    (names, data)
}

/// RFC 6376 section 3.4.2, without the final CRLF.
fn relaxed(name: &str, value: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(name.as_bytes());
    out.push(b':');
    let words = value.split(|byte| matches!(byte, b' ' | b'\t' | b'\r' | b'\n'));
    for (index, word) in words.filter(|word| !word.is_empty()).enumerate() {
        if index > 0 {
            out.push(b' ');
        }
        out.extend_from_slice(word);
    }
}

/// A header field that is folded while it is written.
struct Folded {
    text: String,
    column: usize,
}

impl Folded {
    fn new(start: &str) -> Self {
        Self {
            text: start.to_owned(),
            column: start.len(),
        }
    }

    /// Appends a word: after `gap` if it fits the line, else on a new line.
    fn push(&mut self, gap: &str, word: &str) {
        if self.column + gap.len() + word.len() > WIDTH {
            self.text.push_str("\r\n\t");
            self.column = 1;
        } else {
            self.text.push_str(gap);
            self.column += gap.len();
        }
        self.text.push_str(word);
        self.column += word.len();
    }
}
