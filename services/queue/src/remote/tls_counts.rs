//! Counts the outcomes of sessions for TLS reports (RFC 8460 section 4).

use postino_clock::now_ms;
use postino_proto::routing::v1::{Route, Tlsa};
use postino_report::Tally;
use postino_report::tls::{Session as Row, SessionFailure as Failure};
use postino_smtp::client::SessionFailure;
use postino_telemetry::metric::Counter;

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
            Err(SessionError::Tls(why)) => Some(result_type(why)),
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

/// RFC 8460 section 4.3.1. The session keeps only the text of a handshake error.
fn result_type(why: &str) -> &'static str {
    let types = [
        ("not valid for name", "certificate-host-mismatch"),
        ("certificate expired", "certificate-expired"),
        ("UnknownIssuer", "certificate-not-trusted"),
    ];
    let found = types.into_iter().find(|(text, _)| why.contains(text));
    found.map_or("validation-failure", |(_, result_type)| result_type)
}

/// RFC 6698 section 2.2.
fn presentation(tlsa: &Tlsa) -> String {
    let data: String = tlsa.data.iter().map(|byte| format!("{byte:02X}")).collect();
    format!(
        "{} {} {} {data}",
        tlsa.usage, tlsa.selector, tlsa.matching_type
    )
}
