//! DMARC (RFC 9989) for one author domain.

use mail_auth::common::cache::NoCache;
use mail_auth::dmarc::verify::DmarcParameters;
use mail_auth::dmarc::{Alignment, Dmarc, Policy};
use mail_auth::{
    AuthenticatedMessage, DkimOutput, DmarcOutput, DmarcResult, MessageAuthenticator, SpfOutput,
    Txt,
};
use postino_proto::routing::v1::{
    AuthResult, DmarcPolicy, DmarcReporting, DmarcVerification, VerifyRequest,
};
use postino_types::Domain;
use tokio::time::{Instant, timeout_at};

/// The longest domain that is still a DNS name with `_dmarc.` in front.
const MAX_DOMAIN: usize = 253 - "_dmarc.".len();

/// The SPF and DKIM results that may align with the author domain.
#[derive(Clone, Copy)]
pub(super) struct Evidence<'a> {
    pub(super) spf: &'a SpfOutput,
    pub(super) dkim: &'a [DkimOutput<'a>],
}

/// Finds the policy. The result is that of a message without SPF and DKIM: `Fail` if there is one.
pub(super) async fn discover(
    dns: &MessageAuthenticator,
    author: &Domain,
    deadline: Instant,
) -> DmarcVerification {
    let evidence = Evidence {
        spf: &SpfOutput::new(String::new()),
        dkim: &[],
    };
    let discovery = async {
        let output = verify(dns, author.as_str(), evidence).await;
        (result(&output), policy(dns, &output).await)
    };
    let found = timeout_at(deadline, discovery).await;
    let (result, policy) = found.unwrap_or((AuthResult::Temperror, DmarcPolicy::None));
    DmarcVerification {
        result: result.into(),
        domain: author.to_string(),
        policy: policy.into(),
        reporting: None,
    }
}

/// Checks alignment, if [`discover`] found a policy.
pub(super) async fn evaluate(
    dns: &MessageAuthenticator,
    mut discovered: DmarcVerification,
    evidence: Evidence<'_>,
    request: &VerifyRequest,
    deadline: Instant,
) -> DmarcVerification {
    if discovered.result() == AuthResult::Fail {
        let output = timeout_at(deadline, verify(dns, &discovered.domain, evidence)).await;
        discovered.set_result(output.as_ref().map_or(AuthResult::Temperror, result));
        if let (Ok(output), true) = (&output, request.for_reports) {
            let found = timeout_at(deadline, reporting(dns, output, discovered.policy())).await;
            discovered.reporting = found.ok().flatten();
        }
    }
    discovered
}

/// What an aggregate report says of this message; `None` if the domain requests none.
async fn reporting(
    dns: &MessageAuthenticator,
    output: &DmarcOutput,
    applied: DmarcPolicy,
) -> Option<DmarcReporting> {
    let record = output.dmarc_record().filter(|it| !it.rua.is_empty())?;
    let (domain, text) = record_text(dns, output).await?;
    let policy = |policy| match policy {
        Policy::Reject => (DmarcPolicy::Reject, "reject"),
        Policy::Quarantine => (DmarcPolicy::Quarantine, "quarantine"),
        Policy::None | Policy::Unspecified => (DmarcPolicy::None, "none"),
    };
    let alignment = |alignment| match alignment {
        Alignment::Relaxed => "r".to_owned(),
        Alignment::Strict => "s".to_owned(),
    };
    Some(DmarcReporting {
        domain,
        p: policy(record.p).1.to_owned(),
        sp: policy(record.sp).1.to_owned(),
        adkim: alignment(record.adkim),
        aspf: alignment(record.aspf),
        pct: percentage(&text).unwrap_or(100).min(100).into(),
        dkim_aligned: *output.dkim_result() == DmarcResult::Pass,
        spf_aligned: *output.spf_result() == DmarcResult::Pass,
        sampled_out: policy(output.policy()).0 != applied,
    })
}

async fn verify(
    dns: &MessageAuthenticator,
    mut domain: &str,
    evidence: Evidence<'_>,
) -> DmarcOutput {
    // A name that is too long to have a record is still subject to its parent's.
    while domain.len() > MAX_DOMAIN {
        domain = domain.split_once('.').map_or("", |(_, parent)| parent);
    }
    // mail-auth exempts a message with several author domains, so it is given one at a time.
    let message = AuthenticatedMessage {
        from: vec![format!("@{domain}")],
        ..AuthenticatedMessage::default()
    };
    let Evidence { spf, dkim } = evidence;
    dns.verify_dmarc(DmarcParameters::new(&message, dkim, spf.domain(), spf))
        .await
}

fn result(output: &DmarcOutput) -> AuthResult {
    match output.result() {
        DmarcResult::Pass => AuthResult::Pass,
        DmarcResult::Fail(_) => AuthResult::Fail,
        DmarcResult::TempError(_) => AuthResult::Temperror,
        DmarcResult::PermError(_) => AuthResult::Permerror,
        DmarcResult::None => AuthResult::None,
    }
}

/// The policy for this message. Outside the sample of `pct=` it is one level lower (RFC 7489
/// section 6.6.4): RFC 9989 drops the tag, but domains still rely on it.
async fn policy(dns: &MessageAuthenticator, output: &DmarcOutput) -> DmarcPolicy {
    let (sampled, lower) = match output.policy() {
        Policy::Reject => (DmarcPolicy::Reject, DmarcPolicy::Quarantine),
        Policy::Quarantine => (DmarcPolicy::Quarantine, DmarcPolicy::None),
        Policy::None | Policy::Unspecified => return DmarcPolicy::None,
    };
    match record_text(dns, output)
        .await
        .and_then(|(_, text)| percentage(&text))
    {
        Some(percent) if fastrand::u8(..100) >= percent => lower,
        _ => sampled,
    }
}

/// The domain and text of the record that applies. The tree walk has put these names into the cache.
async fn record_text(dns: &MessageAuthenticator, output: &DmarcOutput) -> Option<(String, String)> {
    let labels: Vec<&str> = output.domain().split('.').collect();
    // RFC 9989 section 4.10: the domain itself, then its parents of at most seven labels.
    let parents = labels.len().saturating_sub(7).max(1)..labels.len();
    for start in std::iter::once(0).chain(parents) {
        let name = format!("_dmarc.{}.", labels[start..].join("."));
        let found = dns
            .txt_lookup::<Dmarc>(&name, None::<&NoCache<Box<str>, Txt>>)
            .await;
        if found.is_ok_and(|record| Some(&*record) == output.dmarc_record()) {
            let text = String::from_utf8(dns.txt_raw_lookup(&name).await.ok()?).ok()?;
            return Some((labels[start..].join("."), text));
        }
    }
    None
}

fn percentage(record: &str) -> Option<u8> {
    let mut tags = record.split(';').filter_map(|tag| tag.split_once('='));
    let (_, value) = tags.find(|(name, _)| name.trim().eq_ignore_ascii_case("pct"))?;
    value.trim().parse().ok()
}
