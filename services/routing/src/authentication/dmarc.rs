//! DMARC (RFC 9989) for one author domain.

use futures::future::join_all;
use postino_proto::routing::v1::{
    AuthResult, DmarcPolicy, DmarcReporting, DmarcVerification, VerifyRequest,
};
use postino_sender_policy::dmarc::{Alignment, Discovery, Policy, is_aligned};
use postino_sender_policy::{Dns, DnsFailure};
use postino_types::Domain;

/// The result of SPF or of one DKIM signature, with its domain in A-labels.
pub(super) type Identifier = (AuthResult, String);

/// The results that may align with the author domain.
#[derive(Clone, Copy)]
pub(super) struct Evidence<'a> {
    pub(super) spf: &'a Identifier,
    pub(super) dkim: &'a [Identifier],
}

/// Checks alignment, if a policy was found.
pub(super) async fn evaluate(
    dns: &dyn Dns,
    author: &Domain,
    discovered: Result<Option<Discovery>, DnsFailure>,
    evidence: Evidence<'_>,
    request: &VerifyRequest,
) -> DmarcVerification {
    let without_policy = |result: AuthResult| DmarcVerification {
        result: result.into(),
        domain: author.to_string(),
        ..DmarcVerification::default()
    };
    let found = match discovered {
        Ok(Some(found)) => found,
        Ok(None) => return without_policy(AuthResult::None),
        Err(DnsFailure) => return without_policy(AuthResult::Temperror),
    };
    let record = &found.record;
    let (spf, dkim) = tokio::join!(
        best(dns, author, std::slice::from_ref(evidence.spf), record.aspf),
        best(dns, author, evidence.dkim, record.adkim),
    );
    // RFC 7489 section 6.6.4. RFC 9989 drops `pct=`, but domains still rely on it.
    let applied = match fastrand::u8(..100) < record.pct {
        true => found.policy,
        false => found.policy.lower(),
    };
    let policy = match applied {
        Policy::None => DmarcPolicy::None,
        Policy::Quarantine => DmarcPolicy::Quarantine,
        Policy::Reject => DmarcPolicy::Reject,
    };
    let reporting = (request.for_reports && record.wants_reports).then(|| DmarcReporting {
        domain: found.domain.clone(),
        p: record.p.as_str().to_owned(),
        sp: record.sp.as_str().to_owned(),
        adkim: record.adkim.as_str().to_owned(),
        aspf: record.aspf.as_str().to_owned(),
        pct: record.pct.into(),
        dkim_aligned: dkim == AuthResult::Pass,
        spf_aligned: spf == AuthResult::Pass,
        sampled_out: applied != found.policy,
    });
    DmarcVerification {
        result: best_of(&[spf, dkim]).into(),
        domain: author.to_string(),
        policy: policy.into(),
        reporting,
    }
}

/// The best result among the identifiers that are aligned.
async fn best(
    dns: &dyn Dns,
    author: &Domain,
    identifiers: &[Identifier],
    alignment: Alignment,
) -> AuthResult {
    let checks = identifiers
        .iter()
        .map(|it| aligned(dns, author, it, alignment));
    best_of(&join_all(checks.collect::<Vec<_>>()).await)
}

async fn aligned(
    dns: &dyn Dns,
    author: &Domain,
    (result, domain): &Identifier,
    alignment: Alignment,
) -> AuthResult {
    if !matches!(result, AuthResult::Pass | AuthResult::Temperror) {
        return AuthResult::Fail;
    }
    match is_aligned(dns, author.as_str(), domain, alignment).await {
        Ok(true) => *result,
        Ok(false) => AuthResult::Fail,
        Err(DnsFailure) => AuthResult::Temperror,
    }
}

fn best_of(results: &[AuthResult]) -> AuthResult {
    let mut ranked = [AuthResult::Pass, AuthResult::Temperror].into_iter();
    let found = ranked.find(|result| results.contains(result));
    found.unwrap_or(AuthResult::Fail)
}
