//! The syntax of a DMARC record (RFC 7489 sections 6.3 and 6.4, RFC 9989 section 4.7).

/// What a domain asks receivers to do with a message that fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the values of the p tag")]
pub enum Policy {
    None,
    Quarantine,
    Reject,
}

impl Policy {
    /// The value of the tag.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Quarantine => "quarantine",
            Self::Reject => "reject",
        }
    }

    /// The next milder policy.
    #[must_use]
    pub const fn lower(self) -> Self {
        match self {
            Self::Reject => Self::Quarantine,
            Self::Quarantine | Self::None => Self::None,
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let mut all = [Self::None, Self::Quarantine, Self::Reject].into_iter();
        all.find(|policy| text.eq_ignore_ascii_case(policy.as_str()))
    }
}

/// How closely an authenticated domain must match the author domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Alignment {
    /// The same organizational domain.
    Relaxed,
    /// The same domain.
    Strict,
}

impl Alignment {
    /// The value of the tag.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Relaxed => "r",
            Self::Strict => "s",
        }
    }
}

/// The `psd` tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Boundary {
    PublicSuffix,
    Organization,
}

/// A DMARC record, with the defaults for tags that are missing or invalid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The policy for the domain.
    pub p: Policy,
    /// The policy for its subdomains.
    pub sp: Policy,
    /// The policy for subdomains that do not exist.
    pub np: Policy,
    /// The alignment for DKIM.
    pub adkim: Alignment,
    /// The alignment for SPF.
    pub aspf: Alignment,
    /// The percentage of messages that get the policy; the others get the next milder one.
    pub pct: u8,
    /// Whether `rua` has a valid URI.
    pub wants_reports: bool,
    /// Whether `p` is present, and it and any `sp` and `np` are valid. If not, all three are `none`.
    pub has_valid_policy: bool,
    pub(super) is_testing: bool,
    pub(super) boundary: Option<Boundary>,
}

/// Whether a TXT record starts with the DMARC version tag, whose value is case-sensitive.
pub fn is_record(text: &str) -> bool {
    let first = text.split(';').next().and_then(tag);
    first.is_some_and(|(name, value)| name.eq_ignore_ascii_case("v") && value == "DMARC1")
}

fn tag(text: &str) -> Option<(&str, &str)> {
    let (name, value) = text.split_once('=')?;
    Some((name.trim_ascii(), value.trim_ascii()))
}

impl Record {
    /// `None` if the text is not a DMARC record. Other syntax errors affect only their own tag
    /// (RFC 7489 section 6.3). Of a repeated tag, the first counts.
    pub fn parse(text: &str) -> Option<Self> {
        if !is_record(text) {
            return None;
        }
        let value = |wanted: &str| {
            let mut tags = text.split(';').filter_map(tag);
            tags.find_map(|(name, value)| name.eq_ignore_ascii_case(wanted).then_some(value))
        };
        let is = |name, wanted: &str| value(name).is_some_and(|it| it.eq_ignore_ascii_case(wanted));
        let alignment = |name| match is(name, "s") {
            true => Alignment::Strict,
            false => Alignment::Relaxed,
        };
        let policies = value("p").and_then(Policy::parse).and_then(|p| {
            let sp = value("sp").map_or(Some(p), Policy::parse)?;
            Some([p, sp, value("np").map_or(Some(sp), Policy::parse)?])
        });
        let [p, sp, np] = policies.unwrap_or([Policy::None; 3]);
        let pct = value("pct").filter(|pct| !pct.starts_with('+'));
        Some(Self {
            p,
            sp,
            np,
            adkim: alignment("adkim"),
            aspf: alignment("aspf"),
            pct: pct.and_then(|pct| pct.parse().ok()).unwrap_or(100).min(100),
            wants_reports: value("rua").is_some_and(|uris| uris.split(',').any(is_uri)),
            has_valid_policy: policies.is_some(),
            is_testing: is("t", "y"),
            boundary: match (is("psd", "y"), is("psd", "n")) {
                (true, _) => Some(Boundary::PublicSuffix),
                (_, true) => Some(Boundary::Organization),
                _ => None,
            },
        })
    }

    /// RFC 7489 section 6.6.3: without a valid policy, a record counts only if it requests reports.
    pub(super) fn is_usable(&self) -> bool {
        self.has_valid_policy || self.wants_reports
    }
}

/// A scheme, a colon and more text (RFC 3986 section 3).
fn is_uri(text: &str) -> bool {
    let (scheme, rest) = text.trim_ascii().split_once(':').unwrap_or_default();
    let in_scheme = |c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.');
    scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme.chars().all(in_scheme)
        && !rest.is_empty()
        && rest.bytes().all(|byte| byte.is_ascii_graphic())
}
