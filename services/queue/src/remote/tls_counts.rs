//! Counts the outcomes of sessions for TLS reports (RFC 8460 section 4).

use data_encoding::HEXUPPER;
use postino_clock::now_ms;
use postino_proto::routing::v1::{Route, Tlsa};
use postino_report::Tally;
use postino_report::tls::{Session as Row, SessionFailure as Failure};
use postino_smtp::client::SessionFailure;
use postino_telemetry::metric::Counter;
use rustls::CertificateError;

use super::Parcel;
use super::attempt::Target;
use super::security::Security;
use super::session::{Session, SessionError};
use crate::dkim::Sender;

/// This process's counts.
pub(crate) struct TlsCounts {
    pub(crate) tally: Tally<Row>,
    pub(crate) dropped: Counter,
}

impl TlsCounts {
    /// Counts a new connection that was meant to use TLS.
    pub(super) fn count(
        &self,
        parcel: &Parcel,
        route: &Route,
        target: &Target,
        opened: &Result<Session, SessionError>,
    ) {
        // Sending a report must not cause the next one.
        let is_counted = route.by_mx && parcel.sender != Sender::System;
        let Some((_, recipient)) = parcel.recipients.first().filter(|_| is_counted) else {
            return;
        };
        let result_type = match opened {
            Ok(session) if session.tls_version().is_some() => None,
            Ok(_) | Err(SessionError::Failed(SessionFailure::TlsNotOffered)) => {
                Some("starttls-not-supported")
            }
            Err(SessionError::Tls(_, certificate)) => Some(result_type(certificate.as_ref())),
            // RFC 8460 section 4.3.4: transient network failures are not reported.
            Err(_) => return,
        };
        let (policy_type, policy) = match &target.security {
            Security::Dane { tlsa, .. } => ("tlsa", tlsa.iter().map(presentation).collect()),
            Security::MtaSts => ("sts", route.sts_policy.lines().map(str::to_owned).collect()),
            _ => ("no-policy-found", Vec::new()),
        };
        let row = Row {
            policy_type: policy_type.to_owned(),
            policy,
            failure: result_type.map(|result_type| Failure {
                result_type: result_type.to_owned(),
                host: target.host.clone(),
                ip: target.address.ip().to_string(),
            }),
        };
        let domain = recipient.domain().as_str();
        if !self.tally.add(now_ms() / 1000, domain, row) {
            self.dropped.inc();
        }
    }
}

/// RFC 8460 section 4.3.1.
fn result_type(certificate: Option<&CertificateError>) -> &'static str {
    use CertificateError::{
        Expired, ExpiredContext, NotValidForName, NotValidForNameContext, UnknownIssuer,
    };
    match certificate {
        Some(NotValidForName | NotValidForNameContext { .. }) => "certificate-host-mismatch",
        Some(Expired | ExpiredContext { .. }) => "certificate-expired",
        Some(UnknownIssuer) => "certificate-not-trusted",
        _ => "validation-failure",
    }
}

/// RFC 6698 section 2.2.
fn presentation(tlsa: &Tlsa) -> String {
    let data = HEXUPPER.encode(&tlsa.data);
    format!(
        "{} {} {} {data}",
        tlsa.usage, tlsa.selector, tlsa.matching_type
    )
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::UnixTime;

    use super::*;

    #[test]
    fn certificate_errors_have_their_result_types() {
        let time = UnixTime::since_unix_epoch(std::time::Duration::ZERO);
        let expired = CertificateError::ExpiredContext {
            time,
            not_after: time,
        };
        for (error, expected) in [
            (
                Some(CertificateError::NotValidForName),
                "certificate-host-mismatch",
            ),
            (Some(expired), "certificate-expired"),
            (
                Some(CertificateError::UnknownIssuer),
                "certificate-not-trusted",
            ),
            (Some(CertificateError::BadSignature), "validation-failure"),
            (None, "validation-failure"),
        ] {
            assert_eq!(result_type(error.as_ref()), expected);
        }
    }
}
