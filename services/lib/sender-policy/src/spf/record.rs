//! The syntax of an SPF record (RFC 7208 section 12).

use std::net::IpAddr;

use super::Verdict;
use super::macros::{self, DomainSpec};

const VERSION: &str = "v=spf1";

pub(super) struct Record<'a> {
    /// The mechanisms, each with the result of its qualifier.
    pub(super) directives: Vec<(Verdict, Mechanism<'a>)>,
    pub(super) redirect: Option<DomainSpec<'a>>,
}

/// Without a domain-spec, a mechanism applies to the current domain.
pub(super) enum Mechanism<'a> {
    All,
    Include(DomainSpec<'a>),
    A(Option<DomainSpec<'a>>, Prefixes),
    Mx(Option<DomainSpec<'a>>, Prefixes),
    Ptr(Option<DomainSpec<'a>>),
    Ip(IpAddr, Prefixes),
    Exists(DomainSpec<'a>),
}

/// The number of leading bits that are compared, for each address family.
#[derive(Clone, Copy)]
pub(super) struct Prefixes {
    v4: u32,
    v6: u32,
}

impl Prefixes {
    pub(super) const EXACT: Self = Self { v4: 32, v6: 128 };

    /// Addresses of different families never match.
    pub(super) fn matches(self, network: IpAddr, client: IpAddr) -> bool {
        match (network, client) {
            (IpAddr::V4(a), IpAddr::V4(b)) => {
                (a.to_bits() ^ b.to_bits()).leading_zeros() >= self.v4
            }
            (IpAddr::V6(a), IpAddr::V6(b)) => {
                (a.to_bits() ^ b.to_bits()).leading_zeros() >= self.v6
            }
            _ => false,
        }
    }
}

/// Whether a TXT record is an SPF record, valid or not (RFC 7208 section 4.5).
pub fn is_record(text: &str) -> bool {
    let version = text.split(' ').next().unwrap_or_default();
    version.eq_ignore_ascii_case(VERSION)
}

/// Whether a TXT record is an SPF record without a syntax error.
pub fn is_valid(text: &str) -> bool {
    is_record(text) && Record::parse(text).is_some()
}

impl<'a> Record<'a> {
    /// `None` for a syntax error anywhere in the record (RFC 7208 section 4.6).
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let (mut directives, mut redirect, mut explanation) = (Vec::new(), None, None);
        for term in text.split(' ').skip(1).filter(|term| !term.is_empty()) {
            let modifier = term.split_once('=');
            let Some((name, value)) = modifier.filter(|(name, _)| is_modifier_name(name)) else {
                directives.push(directive(term)?);
                continue;
            };
            let slot = match name.to_ascii_lowercase().as_str() {
                "redirect" => &mut redirect,
                "exp" => &mut explanation,
                _ if macros::is_macro_string(value) => continue,
                _ => return None,
            };
            // RFC 7208 section 6: each of the two appears at most once.
            if slot.replace(DomainSpec::parse(value)?).is_some() {
                return None;
            }
        }
        Some(Self {
            directives,
            redirect,
        })
    }
}

fn is_modifier_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(is_allowed)
}

fn directive(term: &str) -> Option<(Verdict, Mechanism<'_>)> {
    let (verdict, term) = match term.split_at_checked(1)? {
        ("+", rest) => (Verdict::Pass, rest),
        ("-", rest) => (Verdict::Fail, rest),
        ("~", rest) => (Verdict::SoftFail, rest),
        ("?", rest) => (Verdict::Neutral, rest),
        _ => (Verdict::Pass, term),
    };
    let (name, rest) = term.split_at(term.find([':', '/']).unwrap_or(term.len()));
    let mechanism = match name.to_ascii_lowercase().as_str() {
        "all" if rest.is_empty() => Mechanism::All,
        "include" => Mechanism::Include(target(rest)??),
        "exists" => Mechanism::Exists(target(rest)??),
        "ptr" => Mechanism::Ptr(target(rest)?),
        "a" => {
            let (rest, prefixes) = dual_prefixes(rest)?;
            Mechanism::A(target(rest)?, prefixes)
        }
        "mx" => {
            let (rest, prefixes) = dual_prefixes(rest)?;
            Mechanism::Mx(target(rest)?, prefixes)
        }
        "ip4" => {
            let (address, v4) = prefix(rest.strip_prefix(':')?, "/", 32)?;
            Mechanism::Ip(IpAddr::V4(address.parse().ok()?), Prefixes { v4, v6: 128 })
        }
        "ip6" => {
            let (address, v6) = prefix(rest.strip_prefix(':')?, "/", 128)?;
            Mechanism::Ip(IpAddr::V6(address.parse().ok()?), Prefixes { v4: 32, v6 })
        }
        _ => return None,
    };
    Some((verdict, mechanism))
}

/// Parses `[ ":" domain-spec ]`.
fn target(text: &str) -> Option<Option<DomainSpec<'_>>> {
    match text {
        "" => Some(None),
        _ => DomainSpec::parse(text.strip_prefix(':')?).map(Some),
    }
}

fn dual_prefixes(text: &str) -> Option<(&str, Prefixes)> {
    let (text, v6) = prefix(text, "//", 128)?;
    let (text, v4) = prefix(text, "/", 32)?;
    Some((text, Prefixes { v4, v6 }))
}

/// Splits an optional prefix length off the end. A domain-spec may contain slashes too.
fn prefix<'a>(text: &'a str, separator: &str, bits: u32) -> Option<(&'a str, u32)> {
    let start = text.trim_end_matches(|c: char| c.is_ascii_digit());
    let digits = &text[start.len()..];
    let Some(rest) = start.strip_suffix(separator) else {
        return Some((text, bits));
    };
    let length: u32 = digits.parse().ok()?;
    (length <= bits && (digits == "0" || !digits.starts_with('0'))).then_some((rest, length))
}
