//! SPF (RFC 7208) for the envelope sender.

use std::net::IpAddr;

use postino_proto::routing::v1::{AuthResult, VerifyRequest};
use postino_sender_policy::Dns;
use postino_sender_policy::spf::{Identity, Verdict, check};
use postino_types::EmailAddress;

use super::dmarc::Identifier;
use super::keys::a_labels;

/// Checks MAIL FROM, or HELO for the null sender (RFC 7208 section 2.4).
pub(super) async fn verify(dns: &dyn Dns, ip: IpAddr, request: &VerifyRequest) -> Identifier {
    let helo = a_labels(&request.helo);
    let sender = request.mail_from.parse::<EmailAddress>();
    let (local, domain) = match &sender {
        Ok(sender) => (sender.local().as_str(), sender.domain().as_str()),
        Err(_) if request.mail_from.is_empty() => ("", helo.as_str()),
        Err(_) => return (AuthResult::None, String::new()),
    };
    let identity = Identity {
        ip,
        helo: &helo,
        local,
        domain,
    };
    let result = match check(dns, identity).await {
        Verdict::Pass => AuthResult::Pass,
        Verdict::Fail => AuthResult::Fail,
        Verdict::SoftFail => AuthResult::Softfail,
        Verdict::Neutral => AuthResult::Neutral,
        Verdict::TempError => AuthResult::Temperror,
        Verdict::PermError => AuthResult::Permerror,
        Verdict::None => AuthResult::None,
    };
    (result, domain.to_owned())
}
