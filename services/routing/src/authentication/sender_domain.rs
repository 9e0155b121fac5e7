//! Whether the domain of the envelope sender takes part in mail at all.

use postino_proto::routing::v1::{AuthResult, SenderDomain, VerifyRequest};
use postino_sender_policy::{Answer, Dns, DnsFailure, RecordData, RecordType, txt};
use postino_types::EmailAddress;

/// Mail that passes SPF costs no query. A query that fails finds nothing.
pub(super) async fn examine(
    dns: &dyn Dns,
    request: &VerifyRequest,
    spf: AuthResult,
) -> SenderDomain {
    if !request.examine_sender || matches!(spf, AuthResult::Pass | AuthResult::Temperror) {
        return SenderDomain::Unspecified;
    }
    match request.mail_from.parse::<EmailAddress>() {
        Ok(sender) if !sender.domain().is_literal() => look_up(dns, sender.domain().as_str())
            .await
            .unwrap_or_default(),
        _ => SenderDomain::Unspecified,
    }
}

async fn look_up(dns: &dyn Dns, domain: &str) -> Result<SenderDomain, DnsFailure> {
    if receives_mail(dns, domain).await? {
        return Ok(SenderDomain::Reachable);
    }
    Ok(match permits_no_host(&txt(dns, domain).await?) {
        true => SenderDomain::Unused,
        false => SenderDomain::Unreachable,
    })
}

/// RFC 5321 section 5.1, and RFC 7505 section 3.
async fn receives_mail(dns: &dyn Dns, domain: &str) -> Result<bool, DnsFailure> {
    let null_mx = RecordData::Host(String::new());
    for kind in [RecordType::Mx, RecordType::A, RecordType::Aaaa] {
        match dns.lookup(domain, kind).await? {
            Answer::NoName => break,
            Answer::Records(records) if records.is_empty() => {}
            Answer::Records(records) => return Ok(records.iter().any(|it| *it != null_mx)),
        }
    }
    Ok(false)
}

/// Whether the only SPF record fails every client. Forwarding cannot explain such a failure.
fn permits_no_host(texts: &[String]) -> bool {
    let mut first_mechanisms = texts.iter().filter_map(|text| {
        let mut terms = text.split_ascii_whitespace();
        let is_spf = terms.next()?.eq_ignore_ascii_case("v=spf1");
        is_spf.then(|| terms.find(|term| !term.contains('=')).unwrap_or_default())
    });
    match (first_mechanisms.next(), first_mechanisms.next()) {
        (Some(first), None) => ["-all", "~all"]
            .iter()
            .any(|it| it.eq_ignore_ascii_case(first)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use postino_sender_policy::Lookup;

    use super::*;

    /// A domain with only TXT records, whose queries of one type time out.
    struct Zone(&'static [&'static str], RecordType);

    impl Dns for Zone {
        fn lookup<'a>(&'a self, _: &'a str, kind: RecordType) -> Lookup<'a> {
            let texts = self.0.iter().filter(|_| kind == RecordType::Txt);
            let records = texts.map(|it| RecordData::Text((*it).to_owned())).collect();
            let answer = (kind != self.1).then_some(Answer::Records(records));
            Box::pin(std::future::ready(answer.ok_or(DnsFailure)))
        }
    }

    #[tokio::test]
    async fn only_complete_answers_count_against_a_domain() {
        use RecordType::{A, Aaaa, Mx, Ptr, Txt};
        use SenderDomain::{Unreachable, Unspecified, Unused};
        let request = VerifyRequest {
            mail_from: "x@a.test".into(),
            examine_sender: true,
            ..VerifyRequest::default()
        };
        for (zone, expected) in [
            (Zone(&["other", "V=SPF1  exp=why.test -ALL"], Ptr), Unused),
            (Zone(&["v=spf1 ip4:192.0.2.1 -all"], Ptr), Unreachable),
            (Zone(&["v=spf1 redirect=b.test"], Ptr), Unreachable),
            (Zone(&["v=spf1 -all", "v=spf1 a"], Ptr), Unreachable),
            (Zone(&["v=spf1 -all"], Mx), Unspecified),
            (Zone(&["v=spf1 -all"], A), Unspecified),
            (Zone(&["v=spf1 -all"], Aaaa), Unspecified),
            (Zone(&["v=spf1 -all"], Txt), Unspecified),
        ] {
            let found = examine(&zone, &request, AuthResult::Fail).await;
            assert_eq!(found, expected, "{:?} {:?}", zone.0, zone.1);
        }
    }
}
