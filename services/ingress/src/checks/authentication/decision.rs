//! What DMARC asks for, given the results of a message.

use postino_proto::routing::v1::{
    AuthResult, DmarcPolicy, DmarcVerification, FromProblem, VerifyResponse,
};
use postino_types::{Domain, EnhancedStatus, Reply};

use super::parse::has_dmarc_pass;
use crate::checks::{DmarcFailure, Verdict, is_within};

/// What happens to a message, from the mildest to the strictest.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Action {
    Accept,
    /// DMARC failed, but a trusted ARC sealer saw it pass.
    Override,
    /// One of the actions below, while enforcement is off.
    Record,
    Quarantine,
    Defer,
    /// With the text of the reply.
    Reject(String),
}

impl Action {
    /// The name in metrics, spans and the header.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Accept => "accepted",
            Self::Override => "overridden",
            Self::Record => "recorded",
            Self::Quarantine => "quarantined",
            Self::Defer => "deferred",
            Self::Reject(_) => "refused",
        }
    }

    pub(super) fn verdict(self) -> Verdict {
        match self {
            Self::Accept | Self::Override | Self::Record => Verdict::Pass,
            Self::Quarantine => Verdict::Spam,
            Self::Defer => {
                let text = "Temporary error while verifying the sender, try again later";
                Verdict::Defer(Reply::new(451, EnhancedStatus::temporary(7, 0), text))
            }
            Self::Reject(text) => {
                Verdict::Refuse(Reply::new(550, EnhancedStatus::permanent(7, 1), text))
            }
        }
    }
}

/// The strictest action that any author domain asks for.
pub(super) fn decide(results: &VerifyResponse, trusted: &[Domain]) -> Action {
    let least = match results.from_problem() {
        FromProblem::None => Action::Accept,
        FromProblem::Invalid | FromProblem::SeveralFields => Action::Quarantine,
        FromProblem::TooManyDomains => {
            Action::Reject("From has too many domains to check DMARC".to_owned())
        }
    };
    let actions = results
        .dmarc
        .iter()
        .map(|dmarc| for_domain(dmarc, results, trusted));
    actions.fold(least, Action::max)
}

/// The author domains that did not pass, whatever their policy, and for which no trusted sealer vouches.
pub(super) fn failures(results: &VerifyResponse, trusted: &[Domain]) -> Vec<DmarcFailure> {
    let failure = |dmarc: &DmarcVerification| {
        if !matches!(dmarc.result(), AuthResult::Fail | AuthResult::Temperror) {
            return None;
        }
        let vouched = is_vouched_for(&dmarc.domain, results, trusted);
        let is_temporary = match results.arc() {
            AuthResult::Pass if vouched => return None,
            AuthResult::Temperror if vouched => true,
            _ => dmarc.result() == AuthResult::Temperror,
        };
        Some(DmarcFailure {
            domain: dmarc.domain.parse().ok()?,
            is_temporary,
        })
    };
    results.dmarc.iter().filter_map(failure).collect()
}

/// Whether SPF fails or softfails, or DMARC fails under any policy.
pub(super) fn may_be_forged(results: &VerifyResponse) -> bool {
    matches!(results.spf(), AuthResult::Fail | AuthResult::Softfail)
        || results
            .dmarc
            .iter()
            .any(|it| it.result() == AuthResult::Fail)
}

/// Whether SPF fails for the envelope sender's domain, and no DKIM signature confirms it. One that cannot be
/// verified at the moment may.
pub(super) fn is_sender_forged(results: &VerifyResponse, sender: &Domain) -> bool {
    let sender = sender.as_str();
    let is_signed = results.dkim.iter().any(|it| {
        matches!(it.result(), AuthResult::Pass | AuthResult::Temperror)
            && (is_within(sender, &it.domain) || is_within(&it.domain, sender))
    });
    results.spf() == AuthResult::Fail && !is_signed
}

fn for_domain(dmarc: &DmarcVerification, results: &VerifyResponse, trusted: &[Domain]) -> Action {
    let (result, domain) = (dmarc.result(), &dmarc.domain);
    if dmarc.policy() == DmarcPolicy::None
        || !matches!(result, AuthResult::Fail | AuthResult::Temperror)
    {
        return Action::Accept;
    }
    let vouched = is_vouched_for(domain, results, trusted);
    match (result, results.arc(), dmarc.policy()) {
        (_, AuthResult::Pass, _) if vouched => Action::Override,
        (_, AuthResult::Temperror, _) if vouched => Action::Defer,
        (AuthResult::Temperror, ..) => Action::Defer,
        (.., DmarcPolicy::Reject) => {
            Action::Reject(format!("Message refused by the DMARC policy of {domain}"))
        }
        _ => Action::Quarantine,
    }
}

/// Whether a trusted sealer saw DMARC pass. Every later sealer must be trusted too, because each
/// may have changed the message.
pub(super) fn is_vouched_for(domain: &str, results: &VerifyResponse, trusted: &[Domain]) -> bool {
    let newest_first = results.arc_sets.iter().rev();
    results.from_problem() == FromProblem::None
        && newest_first
            .take_while(|set| {
                set.sealer
                    .parse()
                    .is_ok_and(|sealer| trusted.contains(&sealer))
            })
            .any(|set| has_dmarc_pass(&String::from_utf8_lossy(&set.results), domain))
}

#[cfg(test)]
mod tests {
    use AuthResult::{Fail, Pass, Permerror, Temperror};
    use DmarcPolicy::{Quarantine, Reject};
    use postino_proto::routing::v1::ArcSet;

    use super::*;

    fn results(domains: &[(AuthResult, DmarcPolicy)]) -> VerifyResponse {
        let dmarc = domains.iter().map(|&(result, policy)| DmarcVerification {
            result: result.into(),
            domain: "a.test".into(),
            policy: policy.into(),
            reporting: None,
        });
        VerifyResponse {
            dmarc: dmarc.collect(),
            ..VerifyResponse::default()
        }
    }

    #[test]
    fn a_sender_is_forged_only_if_spf_fails_and_its_domain_has_not_signed() {
        use AuthResult::{Fail, None, Pass, Softfail, Temperror};
        for (spf, dkim, signer, expected) in [
            (Fail, Fail, "mail.a.test", true),
            (Fail, Pass, "b.test", true),
            (Fail, Pass, "mail.a.test", false),
            (Fail, Pass, "A.test", false),
            (Fail, Temperror, "a.test", false),
            (Softfail, Fail, "a.test", false),
            (None, Fail, "a.test", false),
        ] {
            let results = VerifyResponse {
                spf: spf.into(),
                dkim: vec![postino_proto::routing::v1::DkimVerification {
                    result: dkim.into(),
                    domain: signer.to_owned(),
                    ..Default::default()
                }],
                ..VerifyResponse::default()
            };
            let sender = "mail.a.test".parse().expect("a domain");
            assert_eq!(
                is_sender_forged(&results, &sender),
                expected,
                "{spf:?} {dkim:?} {signer}"
            );
        }
    }

    #[test]
    fn the_strictest_domain_decides_and_a_dns_failure_never_refuses() {
        for (domains, expected) in [
            (&[(Pass, Reject)][..], "accepted"),
            (&[(Fail, DmarcPolicy::None)], "accepted"),
            (&[(Permerror, DmarcPolicy::None)], "accepted"),
            (&[(Temperror, DmarcPolicy::None)], "accepted"),
            (&[(Temperror, Reject)], "deferred"),
            (&[(Fail, Quarantine), (Pass, Reject)], "quarantined"),
            (
                &[(Temperror, Reject), (Fail, Reject), (Pass, Reject)],
                "refused",
            ),
        ] {
            assert_eq!(
                decide(&results(domains), &[]).name(),
                expected,
                "{domains:?}"
            );
        }
    }

    #[test]
    fn a_failure_of_spf_or_dmarc_suggests_a_forgery() {
        for (spf, dmarc, expected) in [
            (Pass, Pass, false),
            (AuthResult::None, AuthResult::None, false),
            (Fail, Pass, true),
            (AuthResult::Softfail, AuthResult::None, true),
            (Pass, Fail, true),
        ] {
            let mut results = results(&[(dmarc, DmarcPolicy::None)]);
            results.set_spf(spf);
            assert_eq!(may_be_forged(&results), expected, "{spf:?} {dmarc:?}");
        }
    }

    #[test]
    fn a_failure_is_noted_under_every_policy() {
        for (result, is_temporary) in [
            (Pass, None),
            (AuthResult::None, None),
            (Fail, Some(false)),
            (Temperror, Some(true)),
        ] {
            let found = failures(&results(&[(result, DmarcPolicy::None)]), &[]);
            assert_eq!(found.first().map(|it| it.is_temporary), is_temporary);
        }
    }

    #[test]
    fn only_an_unbroken_run_of_trusted_sealers_overrides() {
        let trusted = ["list.test".parse().expect("a domain")];
        for (arc, sets, expected) in [
            (Pass, &[("list.test", "pass")][..], "overridden"),
            (
                Pass,
                &[("list.test", "pass"), ("list.test", "fail")],
                "overridden",
            ),
            (Pass, &[("list.test", "fail")], "refused"),
            (
                Pass,
                &[("list.test", "pass"), ("other.test", "pass")],
                "refused",
            ),
            (
                Pass,
                &[("other.test", "pass"), ("list.test", "fail")],
                "refused",
            ),
            (Fail, &[("list.test", "pass")], "refused"),
            (Temperror, &[("list.test", "pass")], "deferred"),
            (Temperror, &[("other.test", "pass")], "refused"),
        ] {
            let arc_sets = sets.iter().map(|(sealer, result)| ArcSet {
                sealer: (*sealer).to_owned(),
                results: format!("i=1; mx; dmarc={result}").into(),
            });
            let results = VerifyResponse {
                arc: arc.into(),
                arc_sets: arc_sets.collect(),
                ..results(&[(Fail, Reject)])
            };
            assert_eq!(
                decide(&results, &trusted).name(),
                expected,
                "{arc:?} {sets:?}"
            );
        }
    }
}
