//! `mailto` URIs (RFC 6068) as a notification method (RFC 5436).

use percent_encoding::percent_decode_str;
use postino_types::EmailAddress;

use crate::error::shown;
use crate::value;

/// Recipients of one URI, and of all notifications about one message.
pub(crate) const MAX_RECIPIENTS: usize = 8;
/// Further header fields of one URI.
const MAX_FIELDS: usize = 16;
/// The fields that a URI may set, besides `X-*`. Others are ignored (RFC 6068 section 4).
const SAFE_FIELDS: [&str; 6] = [
    "Comments",
    "In-Reply-To",
    "Keywords",
    "Priority",
    "References",
    "Reply-To",
];

/// The message that a URI describes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Mailto {
    pub(crate) to: Vec<EmailAddress>,
    pub(crate) cc: Vec<EmailAddress>,
    pub(crate) subject: Option<String>,
    pub(crate) body: Option<String>,
    /// Names, each once, with their values.
    pub(crate) fields: Vec<(String, String)>,
}

impl Mailto {
    /// The error is the cause to report.
    pub(crate) fn parse(uri: &str) -> Result<Self, String> {
        let rest = match uri.split_once(':') {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("mailto") => rest,
            _ => return Err(format!("{} is not a mailto: URI", shown(uri))),
        };
        let (to, query) = rest.split_once('?').unwrap_or((rest, ""));
        let mut mailto = Self::default();
        mailto.to = mailto.new_recipients(&decode(to)?)?;
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, text) = pair.split_once('=').unwrap_or((pair, ""));
            mailto.set(decode(name)?, decode(text)?)?;
        }
        Ok(mailto)
    }

    pub(crate) fn recipients(&self) -> impl Iterator<Item = &EmailAddress> {
        self.to.iter().chain(&self.cc)
    }

    fn set(&mut self, name: String, text: String) -> Result<(), String> {
        match value::field_name(&name)?.to_ascii_lowercase().as_str() {
            "to" => {
                let more = self.new_recipients(&text)?;
                self.to.extend(more);
            }
            "cc" => {
                let more = self.new_recipients(&text)?;
                self.cc.extend(more);
            }
            "subject" => _ = self.subject.get_or_insert(text),
            "body" => _ = self.body.get_or_insert(text),
            lower => {
                let is_it = |other: &str| other.eq_ignore_ascii_case(lower);
                let is_safe = lower.starts_with("x-") || SAFE_FIELDS.into_iter().any(is_it);
                if is_safe && !self.fields.iter().any(|(known, _)| is_it(known)) {
                    self.fields.push((name, text));
                }
            }
        }
        match self.fields.len() > MAX_FIELDS {
            true => Err(format!(
                "a mailto: URI has more than {MAX_FIELDS} header fields"
            )),
            false => Ok(()),
        }
    }

    /// The addresses of a list that are not recipients yet.
    fn new_recipients(&self, list: &str) -> Result<Vec<EmailAddress>, String> {
        let mut found = Vec::new();
        for text in list.split(',').filter(|text| !text.trim().is_empty()) {
            let (address, _) = value::address(text)?;
            if !self
                .recipients()
                .chain(&found)
                .any(|known| *known == address)
            {
                found.push(address);
            }
            if self.recipients().count() + found.len() > MAX_RECIPIENTS {
                return Err(format!(
                    "a mailto: URI has more than {MAX_RECIPIENTS} recipients"
                ));
            }
        }
        Ok(found)
    }
}

fn decode(text: &str) -> Result<String, String> {
    let is_escape = |after: &str| {
        let digits = after.as_bytes().get(..2);
        digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    let is_valid = text.split('%').skip(1).all(is_escape)
        && !text.contains(|c: char| c.is_control() || c == ' ');
    match percent_decode_str(text).decode_utf8() {
        Ok(decoded) if is_valid => Ok(decoded.into_owned()),
        _ => Err(format!(
            "{} is not percent-encoded UTF-8; set :encodeurl encodes text",
            shown(text)
        )),
    }
}
