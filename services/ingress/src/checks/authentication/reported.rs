//! The results that a trusted gateway reports in its `Authentication-Results` fields.
//!
//! A sender's fields are below the `Received` field with which the gateway took the message, so those
//! above it are the gateway's (RFC 8601 section 4.1).

use std::net::{IpAddr, SocketAddr};

use postino_message::{Field, fields};
use postino_proto::routing::v1::{AuthResult, DkimVerification, VerifyResponse};
use postino_types::Domain;

use super::FIELD;
use super::authors::is_within;
use super::parse::{authserv_id, statements};
use crate::inbound::{InboundConfig, Peer};

/// The most fields that are read, and the most signatures that are taken from them.
const MAX_ITEMS: usize = 10;

/// One `method=result` with its properties, as words in lower case.
struct Statement(Vec<String>);

impl Statement {
    fn is(&self, method: &str) -> bool {
        matches!(&self.0[..], [name, equals, _, ..] if name == method && equals == "=")
    }

    fn result(&self) -> AuthResult {
        match self.0.get(2).map_or("", String::as_str) {
            "pass" => AuthResult::Pass,
            "fail" => AuthResult::Fail,
            "softfail" => AuthResult::Softfail,
            "neutral" => AuthResult::Neutral,
            "temperror" => AuthResult::Temperror,
            "permerror" => AuthResult::Permerror,
            _ => AuthResult::None,
        }
    }

    /// The domain in a property.
    fn domain(&self, property: &str) -> Option<&str> {
        let at = self.0.iter().position(|word| word == property)?;
        // A local part may have `=`, as in SRS, which splits it into several words.
        let (pairs, _) = self.0[at + 1..].as_chunks::<2>();
        let mut rest = pairs.iter().take_while(|it| it[0] == "=");
        let first = rest.clone().next()?;
        let last = rest.find(|it| it[1].contains('@')).unwrap_or(first);
        last[1].rsplit('@').next()
    }
}

/// The statements of the gateway's fields, the topmost field first.
pub(super) struct Reported(Vec<Vec<Statement>>);

impl Reported {
    pub(super) fn read(header: &[u8], config: &InboundConfig) -> Self {
        let (mut found, mut is_above) = (Vec::new(), true);
        let has_trusted_id = |value: &str| {
            let mut ids = config.gateway_authserv_ids.iter();
            authserv_id(value).is_some_and(|id| ids.any(|it| it.eq_ignore_ascii_case(id.as_str())))
        };
        for field in fields(header) {
            if field.is("Received") {
                is_above = is_above && is_inner_hop(&field, config);
            } else if field.is(FIELD) && found.len() < MAX_ITEMS {
                let value = String::from_utf8_lossy(&field.unfolded()).to_ascii_lowercase();
                if is_above || has_trusted_id(&value) {
                    found.push(statements(&value).into_iter().map(Statement).collect());
                }
            }
        }
        Self(found)
    }

    /// The statements about a method in the topmost field that has any.
    fn about(&self, method: &str) -> Vec<&Statement> {
        for field in &self.0 {
            let found: Vec<&Statement> = field.iter().filter(|it| it.is(method)).collect();
            if !found.is_empty() {
                return found;
            }
        }
        Vec::new()
    }

    pub(super) fn fails_dmarc(&self) -> bool {
        let statements = self.about("dmarc");
        statements.iter().any(|it| it.result() == AuthResult::Fail)
    }

    /// Puts the gateway's results into ours, which have no SPF result. A signature that we have verified
    /// stays valid. `sender` is the domain of the reverse-path.
    pub(super) fn merge(&self, results: &mut VerifyResponse, sender: Option<&Domain>) {
        let sender = sender.map(Domain::as_str);
        let spf = self.about("spf").into_iter().find(|it| {
            let checked = it.domain("smtp.mailfrom");
            checked == sender || (checked.is_none() && it.domain("smtp.helo").is_none())
        });
        results.set_spf(spf.map_or(AuthResult::None, Statement::result));

        let valid = self.about("dkim").into_iter();
        let valid = valid.filter(|it| it.result() == AuthResult::Pass);
        let signers = valid.filter_map(|it| it.domain("header.d").or(it.domain("header.i")));
        let mut identities: Vec<&str> = signers.take(MAX_ITEMS).collect();
        if !identities.is_empty() {
            // The gateway may have changed the message.
            results.dkim.retain(|it| it.result() == AuthResult::Pass);
        }
        for signer in &identities {
            if results.dkim.iter().all(|it| it.domain != *signer) {
                results.dkim.push(DkimVerification {
                    result: AuthResult::Pass.into(),
                    domain: (*signer).to_owned(),
                    ..DkimVerification::default()
                });
            }
        }
        identities.extend(sender.filter(|_| results.spf() == AuthResult::Pass));

        let (dmarc, is_sole) = (self.about("dmarc"), results.dmarc.len() == 1);
        for author in &mut results.dmarc {
            let domain = author.domain.as_str();
            let reported = dmarc
                .iter()
                .find(|it| it.domain("header.from").map_or(is_sole, |it| it == domain));
            let is_aligned = identities.iter().any(|it| is_within(it, domain));
            let result = match (author.result(), reported.map(|it| it.result())) {
                (AuthResult::Pass, _) => AuthResult::Pass,
                (_, Some(result @ (AuthResult::Pass | AuthResult::Fail))) => result,
                (AuthResult::Fail, _) if is_aligned => AuthResult::Pass,
                // Without SPF, a failure of ours means nothing.
                (AuthResult::Fail, _) => AuthResult::None,
                (result, _) => result,
            };
            author.set_result(result);
        }
    }
}

/// Whether a `Received` field records a hop between trusted servers, or within one. The client chooses
/// its HELO name, so every address in the field must be trusted.
fn is_inner_hop(field: &Field<'_>, config: &InboundConfig) -> bool {
    let addresses = addresses_in(&String::from_utf8_lossy(field.raw).to_ascii_lowercase());
    let is_trusted = |it: &IpAddr| it.is_loopback() || config.peer_at(*it) != Peer::Other;
    !addresses.is_empty() && addresses.iter().all(is_trusted)
}

/// The IP addresses in lower-case text of a `Received` field.
pub(super) fn addresses_in(value: &str) -> Vec<IpAddr> {
    let words = value.split(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '.' | ':' | '-'));
    let parse = |word: &str| {
        let word = word.strip_prefix("ipv6:").unwrap_or(word);
        let with_port = || word.parse::<SocketAddr>().ok().map(|it| it.ip());
        word.parse::<IpAddr>().ok().or_else(with_port)
    };
    words.filter_map(parse).collect()
}

#[cfg(test)]
mod tests {
    use AuthResult::{Fail, Pass};
    use postino_proto::routing::v1::DmarcVerification;

    use super::*;

    const PASSED: &str = "Authentication-Results: gw.test; dmarc=pass header.from=a.test\r\n";
    const FAILED: &str = "Authentication-Results: gw.test; dmarc=fail header.from=a.test\r\n";
    const OUTER: &str = "Received: from [127.0.0.1] (unknown [198.51.100.1]) by gw.test\r\n";
    const INNER: &str = "Received: from localhost (localhost [127.0.0.1]) by gw.test\r\n";

    /// The DMARC result of a message from a.test that has no valid signature.
    fn dmarc(header: &[&str], ids: &[&str]) -> AuthResult {
        let config = InboundConfig {
            gateway_authserv_ids: ids.iter().map(|id| (*id).to_owned()).collect(),
            ..InboundConfig::default()
        };
        let mut results = VerifyResponse {
            dmarc: vec![DmarcVerification {
                result: Fail.into(),
                domain: "a.test".into(),
                ..DmarcVerification::default()
            }],
            ..VerifyResponse::default()
        };
        let sender: Domain = "a.test".parse().expect("a domain");
        Reported::read(header.concat().as_bytes(), &config).merge(&mut results, Some(&sender));
        results.dmarc[0].result()
    }

    #[test]
    fn only_the_gateways_own_fields_count() {
        assert_eq!(dmarc(&[PASSED, OUTER], &[]), Pass);
        assert_eq!(dmarc(&[INNER, PASSED, OUTER], &[]), Pass);
        assert_eq!(dmarc(&[FAILED, OUTER, PASSED], &[]), Fail);
        assert_eq!(dmarc(&[OUTER, PASSED], &[]), AuthResult::None);
        assert_eq!(dmarc(&[OUTER, INNER, PASSED], &[]), AuthResult::None);
        assert_eq!(dmarc(&[OUTER, PASSED], &["other.test"]), AuthResult::None);
        assert_eq!(dmarc(&[OUTER, PASSED], &["GW.test"]), Pass);
        assert_eq!(dmarc(&[OUTER, FAILED, PASSED], &["gw.test"]), Fail);
    }

    #[test]
    fn a_result_counts_only_for_the_domain_that_it_names() {
        for (results, expected) in [
            ("dmarc=pass header.from=b.test", AuthResult::None),
            ("spf=pass smtp.mailfrom=x@a.test", Pass),
            ("spf=pass smtp.mailfrom=SRS0=x=b.test=y@a.test", Pass),
            ("spf=pass smtp.mailfrom=a.test=y@b.test", AuthResult::None),
            ("spf=pass smtp.helo=b.test", AuthResult::None),
            ("dkim=pass header.i=@a.test header.s=k", Pass),
            ("dkim=pass header.d=b.test", AuthResult::None),
        ] {
            let field = format!("Authentication-Results: gw.test; {results}\r\n");
            assert_eq!(dmarc(&[field.as_str(), OUTER], &[]), expected, "{results}");
        }
    }
}
