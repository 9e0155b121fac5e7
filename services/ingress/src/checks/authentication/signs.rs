//! What the results mean for the spam filter and for personal sender lists.

use postino_proto::routing::v1::{
    AuthResult, DmarcVerification, FromProblem, SenderDomain, VerifyResponse,
};
use postino_types::Domain;

use crate::spam::reasons::{Reason, Reasons};

/// The only domain in From, if SPF or DKIM confirms it. `sender` is the domain of the reverse-path.
///
/// Without a DMARC record the organizational domain is unknown, so the names must be equal.
pub(super) fn confirmed_domain(
    results: &VerifyResponse,
    sender: Option<&Domain>,
) -> Option<Domain> {
    let author = only_author(results)?;
    let confirms = |result, domain: &str| {
        result == AuthResult::Pass && domain.eq_ignore_ascii_case(&author.domain)
    };
    let is_confirmed = author.result() == AuthResult::Pass
        || sender.is_some_and(|sender| confirms(results.spf(), sender.as_str()))
        || results
            .dkim
            .iter()
            .any(|it| confirms(it.result(), &it.domain));
    author.domain.parse().ok().filter(|_| is_confirmed)
}

/// Whether From has one domain, which passes DMARC.
pub(super) fn passes_dmarc(results: &VerifyResponse) -> bool {
    only_author(results).is_some_and(|it| it.result() == AuthResult::Pass)
}

/// The DMARC result of a valid From field with one domain.
fn only_author(results: &VerifyResponse) -> Option<&DmarcVerification> {
    match (&results.dmarc[..], results.from_problem()) {
        ([author], FromProblem::None) => Some(author),
        _ => None,
    }
}

/// The methods that failed, and what is wrong with the domain of the reverse-path.
pub(super) fn failures(results: &VerifyResponse) -> Reasons {
    let has_dkim = |result| results.dkim.iter().any(|it| it.result() == result);
    let fails_dmarc = results
        .dmarc
        .iter()
        .any(|it| it.result() == AuthResult::Fail);
    // A DNS failure may hide the signature that confirms From.
    let is_open = has_dkim(AuthResult::Temperror)
        || (has_dkim(AuthResult::Pass)
            && results
                .dmarc
                .iter()
                .any(|it| it.result() == AuthResult::Temperror));
    let sender = match results.sender_domain() {
        SenderDomain::Unreachable => Some(Reason::UnreachableDomain),
        SenderDomain::Unused => Some(Reason::UnusedDomain),
        SenderDomain::Unspecified | SenderDomain::Reachable => None,
    };
    let signs = [
        sender.filter(|_| !is_open),
        fails_dmarc.then_some(Reason::DmarcFail),
        matches!(results.spf(), AuthResult::Fail | AuthResult::Softfail).then_some(Reason::SpfFail),
        (has_dkim(AuthResult::Fail) && !has_dkim(AuthResult::Pass)).then_some(Reason::DkimFail),
    ];
    signs.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use postino_proto::routing::v1::DkimVerification;

    use super::*;

    #[test]
    fn the_senders_domain_counts_only_if_no_signature_can_confirm_from() {
        use AuthResult::{Fail, Pass, Temperror};
        for (dkim, dmarc, counts) in [
            (Pass, Fail, true),
            (Temperror, AuthResult::None, false),
            (Pass, Temperror, false),
        ] {
            let mut results = VerifyResponse {
                dkim: vec![DkimVerification::default()],
                dmarc: vec![DmarcVerification::default()],
                sender_domain: SenderDomain::Unused.into(),
                ..VerifyResponse::default()
            };
            results.dkim[0].set_result(dkim);
            results.dmarc[0].set_result(dmarc);
            assert_eq!(failures(&results).contains(&Reason::UnusedDomain), counts);
        }
    }

    #[test]
    fn only_a_pass_for_the_author_domain_confirms_it() {
        let confirms = |sender: &str, signer: &str, problem: FromProblem| {
            let result = AuthResult::Pass.into();
            let results = VerifyResponse {
                spf: result,
                dkim: vec![DkimVerification {
                    result,
                    domain: signer.into(),
                    ..Default::default()
                }],
                dmarc: vec![DmarcVerification {
                    domain: "a.test".into(),
                    ..Default::default()
                }],
                from_problem: problem.into(),
                ..VerifyResponse::default()
            };
            confirmed_domain(&results, sender.parse().ok().as_ref()).is_some()
        };
        assert!(confirms("a.test", "b.test", FromProblem::None));
        assert!(confirms("b.test", "A.test", FromProblem::None));
        assert!(!confirms("b.test", "x.a.test", FromProblem::None));
        assert!(!confirms("a.test", "a.test", FromProblem::SeveralFields));
    }
}
