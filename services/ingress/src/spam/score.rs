//! A client's score: the sum of the weights of DNS lists, reverse DNS and the HELO name.

use std::net::IpAddr;

use postino_types::{Domain, EnhancedStatus, Reply};

use super::config::SpamConfig;
use super::reasons::{Reason, Reasons};
use crate::checks::Verdict;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Score {
    pub(crate) total: i32,
    /// The name and weight of each test that matched.
    tests: Vec<(String, i32)>,
    /// The sum of the weights of allow lists that gave no answer.
    unanswered: i32,
}

impl Score {
    pub(crate) fn add(&mut self, test: &str, weight: impl Into<i32>) {
        let weight = weight.into();
        if weight != 0 {
            self.total += weight;
            self.tests.push((test.to_owned(), weight));
        }
    }

    /// Notes a list that gave no answer.
    pub(crate) fn add_unanswered(&mut self, weight: i16) {
        self.unanswered += i32::from(weight.min(0));
    }

    pub(crate) fn verdict(&self, config: &SpamConfig, client: IpAddr) -> Verdict {
        let reject = i32::from(config.reject_score);
        if self.total + self.unanswered >= reject {
            let against = self.tests.iter().filter(|(_, weight)| *weight > 0);
            let names: Vec<&str> = against.take(2).map(|(name, _)| name.as_str()).collect();
            let text = format!("Client {client} is blocked: {}", names.join(", "));
            Verdict::Refuse(Reply::new(554, EnhancedStatus::permanent(7, 1), text))
        } else if self.total >= reject {
            // A DNS failure must not cause a bounce.
            let text = "The client's reputation cannot be checked, try again later";
            Verdict::Defer(Reply::new(451, EnhancedStatus::temporary(4, 3), text))
        } else if self.total >= i32::from(config.junk_score) {
            Verdict::Spam
        } else {
            Verdict::Pass
        }
    }

    /// The tests that count against the client.
    pub(crate) fn reasons(&self) -> Reasons {
        let against = self.tests.iter().filter(|(_, weight)| *weight > 0);
        let reason = |(name, _): &(String, i32)| match name.as_str() {
            "no_reverse_dns" => Reason::NoReverseDns,
            "invalid_helo" => Reason::InvalidHelo,
            "unknown_helo" => Reason::UnknownHelo,
            _ => Reason::DnsList,
        };
        against.map(reason).collect()
    }

    /// The value of the header field; `None` if no test matched.
    pub(crate) fn summary(&self) -> Option<String> {
        let tests = self.tests.iter();
        let tests: String = tests
            .map(|(name, weight)| format!(";\n {name}={weight}"))
            .collect();
        (!tests.is_empty()).then(|| format!("score={}{tests}", self.total))
    }
}

/// The form of a HELO name (RFC 5321 section 4.1.1.1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Helo {
    /// A fully qualified name.
    Name(Domain),
    /// The client's own address literal.
    Literal,
    Invalid,
}

impl Helo {
    pub(crate) fn classify(helo: &str, client: IpAddr, server: &Domain) -> Self {
        let Ok(name) = helo.strip_suffix('.').unwrap_or(helo).parse::<Domain>() else {
            return Self::Invalid;
        };
        let is_top_level = |label: &str| !label.bytes().all(|byte| byte.is_ascii_digit());
        match (name.literal_address(), name.as_str().rsplit_once('.')) {
            (Some(address), _) if address.to_canonical() == client => Self::Literal,
            (None, Some((_, top))) if is_top_level(top) && name != *server => Self::Name(name),
            _ => Self::Invalid,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));

    #[test]
    fn thresholds_decide_and_a_silent_allow_list_prevents_a_bounce() {
        let verdict = |weight: i32, unanswered| {
            let mut score = Score::default();
            score.add("bl.test", weight);
            score.add_unanswered(unanswered);
            score.verdict(&SpamConfig::default(), CLIENT)
        };
        let code = |verdict: Verdict| verdict.reply().map(Reply::code);
        assert_eq!(verdict(2, 9), Verdict::Pass);
        assert_eq!(verdict(3, 0), Verdict::Spam);
        assert_eq!(verdict(5, 0), Verdict::Spam);
        assert_eq!(code(verdict(6, 0)), Some(554));
        assert_eq!(code(verdict(6, -1)), Some(451));
        assert_eq!(code(verdict(7, -1)), Some(554));
    }

    #[test]
    fn helo_names_are_classified() {
        let name = |text: &str| text.parse::<Domain>().expect("a domain");
        let classify = |helo| Helo::classify(helo, CLIENT, &name("mx.example.org"));
        assert_eq!(classify("Mail.A.test."), Helo::Name(name("mail.a.test")));
        assert_eq!(classify("[192.0.2.1]"), Helo::Literal);
        for helo in [
            "desktop",
            "192.0.2.1",
            "[192.0.2.2]",
            "MX.example.org",
            "a..test",
            "",
        ] {
            assert_eq!(classify(helo), Helo::Invalid, "{helo}");
        }
    }
}
