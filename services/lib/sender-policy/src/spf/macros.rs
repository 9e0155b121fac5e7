//! Domain specifications and their macros (RFC 7208 section 7).

use std::borrow::Cow;
use std::net::IpAddr;

use super::Identity;
use crate::dns::MAX_NAME;

/// The macro letters of a domain-spec.
const LETTERS: &str = "slodiphv";
/// Those, and the ones that only an explanation may use.
const ALL_LETTERS: &str = "slodiphvcrt";
const DELIMITERS: &str = ".-+,/_=";

/// A name that may contain macros.
pub(super) struct DomainSpec<'a>(Vec<Piece<'a>>);

enum Piece<'a> {
    Literal(&'a str),
    /// `%%`, `%_` or `%-`, expanded.
    Escape(&'static str),
    Macro(Macro<'a>),
}

struct Macro<'a> {
    /// In upper case if the value is to be URL-encoded.
    letter: char,
    /// The number of parts that are kept, from the right.
    parts: usize,
    reversed: bool,
    delimiters: &'a str,
}

/// The values of the macro letters.
pub(super) struct Values<'a> {
    pub(super) identity: Identity<'a>,
    /// `%{d}`.
    pub(super) domain: &'a str,
    /// `%{p}`.
    pub(super) validated: &'a str,
}

/// Whether this is a valid value for an unknown modifier.
pub(super) fn is_macro_string(text: &str) -> bool {
    pieces(text, ALL_LETTERS).is_some()
}

fn pieces<'a>(mut text: &'a str, letters: &str) -> Option<Vec<Piece<'a>>> {
    if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return None;
    }
    let mut pieces = Vec::new();
    while let Some((literal, rest)) = text.split_once('%') {
        let (piece, rest) = match rest.split_at_checked(1)? {
            ("%", rest) => (Piece::Escape("%"), rest),
            ("_", rest) => (Piece::Escape(" "), rest),
            ("-", rest) => (Piece::Escape("%20"), rest),
            ("{", rest) => {
                let (inner, rest) = rest.split_once('}')?;
                (Piece::Macro(Macro::parse(inner, letters)?), rest)
            }
            _ => return None,
        };
        pieces.extend([Piece::Literal(literal), piece]);
        text = rest;
    }
    pieces.extend((!text.is_empty()).then_some(Piece::Literal(text)));
    Some(pieces)
}

fn is_top_label(label: &str) -> bool {
    label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        && !label.chars().all(|c| c.is_ascii_digit())
        && !label.starts_with('-')
        && !label.ends_with('-')
}

impl<'a> DomainSpec<'a> {
    /// A domain-spec ends with a macro, or with a dot and a top-level label.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let pieces = pieces(text, LETTERS)?;
        if let Piece::Literal(end) = pieces.last()? {
            let (_, top) = end.strip_suffix('.').unwrap_or(end).rsplit_once('.')?;
            if !is_top_label(top) {
                return None;
            }
        }
        Some(Self(pieces))
    }

    /// Whether a macro has this letter, given in lower case.
    pub(super) fn uses(&self, letter: char) -> bool {
        let has = |it: &Macro<'_>| it.letter.to_ascii_lowercase() == letter;
        let mut pieces = self.0.iter();
        pieces.any(|piece| matches!(piece, Piece::Macro(it) if has(it)))
    }

    /// The name, without a final dot. A long name loses labels on the left (RFC 7208 section 7.3).
    pub(super) fn expand(&self, values: &Values<'_>) -> String {
        let mut text = String::new();
        for piece in &self.0 {
            match piece {
                Piece::Literal(literal) => text.push_str(literal),
                Piece::Escape(escape) => text.push_str(escape),
                Piece::Macro(it) => text.push_str(&it.expand(values)),
            }
        }
        let mut name = text.strip_suffix('.').unwrap_or(&text);
        while name.len() > MAX_NAME {
            name = name.split_once('.').map_or("", |(_, parent)| parent);
        }
        name.to_owned()
    }
}

impl<'a> Macro<'a> {
    /// Parses the text between the braces.
    fn parse(text: &'a str, letters: &str) -> Option<Self> {
        let mut characters = text.chars();
        let letter = characters.next()?;
        let transformers = characters.as_str();
        let rest = transformers.trim_start_matches(|c: char| c.is_ascii_digit());
        // Without a number, or with a huge one, all parts are kept.
        let parts = transformers[..transformers.len() - rest.len()].parse();
        let parts = parts.unwrap_or(usize::MAX);
        let delimiters = rest.strip_prefix(['r', 'R']).unwrap_or(rest);
        let is_valid = letters.contains(letter.to_ascii_lowercase())
            && parts > 0
            && delimiters.chars().all(|c| DELIMITERS.contains(c));
        is_valid.then_some(Self {
            letter,
            parts,
            reversed: delimiters.len() < rest.len(),
            delimiters: match delimiters {
                "" => ".",
                given => given,
            },
        })
    }

    fn expand(&self, values: &Values<'_>) -> String {
        let value = values.of(self.letter.to_ascii_lowercase());
        let mut parts: Vec<&str> = value.split(|c| self.delimiters.contains(c)).collect();
        if self.reversed {
            parts.reverse();
        }
        let text = parts[parts.len().saturating_sub(self.parts)..].join(".");
        match self.letter.is_ascii_uppercase() {
            true => text.bytes().map(url_encoded).collect(),
            false => text,
        }
    }
}

/// RFC 3986 section 2.3.
fn url_encoded(byte: u8) -> String {
    match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    }
}

impl Values<'_> {
    fn of(&self, letter: char) -> Cow<'_, str> {
        let identity = &self.identity;
        match letter {
            's' => format!("{}@{}", identity.local, identity.domain).into(),
            'l' => identity.local.into(),
            'o' => identity.domain.into(),
            'd' => self.domain.into(),
            'i' => address_labels(identity.ip).join(".").into(),
            'p' => self.validated.into(),
            'h' => identity.helo.into(),
            _ => reverse_zone(identity.ip).into(),
        }
    }
}

/// The octets of an IPv4 address, or the nibbles of an IPv6 address.
fn address_labels(ip: IpAddr) -> Vec<String> {
    match ip {
        IpAddr::V4(ip) => ip.octets().iter().map(u8::to_string).collect(),
        IpAddr::V6(ip) => {
            let nibbles = format!("{:032x}", ip.to_bits());
            nibbles.chars().map(String::from).collect()
        }
    }
}

fn reverse_zone(ip: IpAddr) -> &'static str {
    if ip.is_ipv4() { "in-addr" } else { "ip6" }
}

/// The name that has the PTR records of an address.
pub(super) fn reverse_name(ip: IpAddr) -> String {
    let mut labels = address_labels(ip);
    labels.reverse();
    format!("{}.{}.arpa", labels.join("."), reverse_zone(ip))
}
