//! The texts of MTA-STS (RFC 8461 section 3): the TXT record and the policy.

use std::fmt;
use std::str::FromStr;

/// The longest lifetime of a policy, in seconds (RFC 8461 section 3.2).
const MAX_AGE: u64 = 31_557_600;

/// What a sender does with a host that fails the policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Enforce,
    Testing,
    None,
}

/// A valid policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Policy {
    pub(super) mode: Mode,
    /// In seconds.
    pub(super) max_age: u64,
    /// In lower case.
    mx: Vec<String>,
}

impl Policy {
    /// Whether the policy lists an MX host. `*.` stands for exactly one label (RFC 8461 section 4.1).
    pub(super) fn lists(&self, host: &str) -> bool {
        let parent = host.split_once('.').map(|(_, parent)| parent);
        self.mx.iter().any(|mx| match mx.strip_prefix("*.") {
            Some(suffix) => parent == Some(suffix),
            None => mx == host,
        })
    }
}

impl FromStr for Policy {
    type Err = &'static str;

    /// Unknown fields are ignored. Of a repeated field other than `mx`, the first counts.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let values = |wanted: &'static str| {
            let lines = text.trim_start_matches('\u{feff}').lines();
            let fields = lines.filter_map(|line| line.split_once(':'));
            fields.filter_map(move |(key, value)| (key.trim() == wanted).then_some(value.trim()))
        };
        if values("version").next() != Some("STSv1") {
            return Err("the version is not STSv1");
        }
        let mode = match values("mode").next() {
            Some("enforce") => Mode::Enforce,
            Some("testing") => Mode::Testing,
            Some("none") => Mode::None,
            _ => return Err("the mode is not enforce, testing or none"),
        };
        let max_age = values("max_age").next().and_then(|age| age.parse().ok());
        let max_age = MAX_AGE.min(max_age.ok_or("max_age is not a number")?);
        let mx: Vec<String> = values("mx")
            .map(|mx| mx.trim_end_matches('.').to_ascii_lowercase())
            .filter(|mx| !mx.is_empty())
            .collect();
        if mx.is_empty() && mode != Mode::None {
            return Err("there is no mx field");
        }
        Ok(Self { mode, max_age, mx })
    }
}

impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = match self.mode {
            Mode::Enforce => "enforce",
            Mode::Testing => "testing",
            Mode::None => "none",
        };
        writeln!(f, "version: STSv1\nmode: {mode}\nmax_age: {}", self.max_age)?;
        self.mx.iter().try_for_each(|mx| writeln!(f, "mx: {mx}"))
    }
}

/// The policy id, if exactly one TXT record is for MTA-STS and it is valid (RFC 8461 section 3.1).
pub(super) fn policy_id(records: &[String]) -> Option<&str> {
    let mut ours = records.iter().filter_map(|record| {
        let (version, fields) = record.split_once(';')?;
        (version.trim_end() == "v=STSv1").then_some(fields)
    });
    let (Some(fields), None) = (ours.next(), ours.next()) else {
        return None;
    };
    let mut fields = fields.split(';');
    let id = fields.find_map(|field| field.trim().strip_prefix("id="))?;
    let is_valid = (1..=32).contains(&id.len()) && id.bytes().all(|b| b.is_ascii_alphanumeric());
    is_valid.then_some(id)
}

/// A policy with its id and the time of its fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Fetched {
    pub(super) id: String,
    /// Unix milliseconds.
    pub(super) fetched_ms: u64,
    pub(super) policy: Policy,
}

impl Fetched {
    /// Unix milliseconds.
    pub(super) fn expires_ms(&self) -> u64 {
        self.fetched_ms.saturating_add(self.policy.max_age * 1000)
    }

    /// Whether no fetch is needed: the id is unchanged, and the policy is younger than a day and than
    /// half its lifetime (RFC 8461 section 3.3).
    pub(super) fn is_current(&self, id: &str, now_ms: u64) -> bool {
        let refresh_ms = (self.policy.max_age * 500).min(86_400_000);
        self.id == id && now_ms.saturating_sub(self.fetched_ms) < refresh_ms
    }

    /// The value of the shared record: a line with time and id, then the policy.
    pub(super) fn encode(&self) -> String {
        format!("{} {}\n{}", self.fetched_ms, self.id, self.policy)
    }

    pub(super) fn decode(value: &[u8]) -> Option<Self> {
        let (head, policy) = std::str::from_utf8(value).ok()?.split_once('\n')?;
        let (fetched_ms, id) = head.split_once(' ')?;
        Some(Self {
            id: id.to_owned(),
            fetched_ms: fetched_ms.parse().ok()?,
            policy: policy.parse().ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: &str = "version: STSv1\r\nmode: enforce\r\nmx: MX.a.test.\r\nmx:*.b.test\r\n\
                          mode: none\r\nother: x\r\nmax_age: 604800";

    #[test]
    fn a_wildcard_matches_one_label() {
        let policy: Policy = POLICY.parse().expect("valid");
        assert_eq!(policy.mode, Mode::Enforce);
        assert!(policy.lists("mx.a.test") && policy.lists("x.b.test"));
        for host in ["a.test", "x.mx.a.test", "b.test", "x.y.b.test", "xb.test"] {
            assert!(!policy.lists(host), "{host}");
        }
    }

    #[test]
    fn required_fields_are_checked() {
        for (from, to) in [
            ("STSv1", "STSv2"),
            ("enforce", "Enforce"),
            ("604800", "-1"),
            ("max_age", "age"),
            ("mx:", "host:"),
        ] {
            assert!(POLICY.replace(from, to).parse::<Policy>().is_err(), "{to}");
        }
        let none = "version: STSv1\nmode: none\nmax_age: 9999999999\n".parse::<Policy>();
        assert_eq!(none.map(|policy| policy.max_age), Ok(MAX_AGE));
    }

    #[test]
    fn exactly_one_valid_txt_record_gives_an_id() {
        let id = |records: &[&str]| {
            let records: Vec<String> = records.iter().map(|&text| text.to_owned()).collect();
            policy_id(&records).map(str::to_owned)
        };
        assert_eq!(id(&["v=spf1 -all", "v=STSv1; id=A1;"]), Some("A1".into()));
        assert_eq!(id(&["v=STSv1;x=y; id=2"]), Some("2".into()));
        assert_eq!(id(&["v=STSv1; id=1", "v=STSv1; id=2"]), None);
        for invalid in [
            "v=STSv1;",
            "v=STSv1; id=",
            "v=STSv1; id=a b",
            "v=STSv10; id=1",
        ] {
            assert_eq!(id(&[invalid]), None, "{invalid}");
        }
    }

    #[test]
    fn the_stored_form_is_stable_and_refreshes_daily() {
        let stored = "1000 A1\nversion: STSv1\nmode: enforce\nmax_age: 604800\n\
                      mx: mx.a.test\nmx: *.b.test\n";
        let fetched = Fetched {
            id: "A1".into(),
            fetched_ms: 1000,
            policy: POLICY.parse().expect("valid"),
        };
        assert_eq!(fetched.encode(), stored);
        assert_eq!(Fetched::decode(stored.as_bytes()), Some(fetched.clone()));
        assert_eq!(fetched.expires_ms(), 604_801_000);
        assert!(fetched.is_current("A1", 86_400_999));
        assert!(!fetched.is_current("A1", 86_401_000) && !fetched.is_current("A2", 1000));
    }
}
