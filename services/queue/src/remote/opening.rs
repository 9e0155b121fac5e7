//! Opens a session with a target, and records the outcome in metrics, TLS reports and tracking.

use postino_proto::routing::v1::Route;
use postino_smtp::client::{SessionFailure, Stage};
use postino_types::ReplyClass;
use tokio::time::Instant;

use super::attempt::Target;
use super::course::Failure;
use super::security::login_failed;
use super::session::{Session, SessionError, TlsUse};
use super::unreachable::Outage;
use super::{Parcel, Remote};
use crate::remote::proxy::ProxyError;
use crate::telemetry::tracking;

/// Why there is no session.
pub(super) enum NotOpened {
    Host(Failure),
    Proxy(ProxyError),
}

impl Remote {
    /// A session that is ready for a letter; TLS that fails is done without where the plan allows
    /// it, on a new connection (RFC 7435 section 3).
    #[expect(
        clippy::result_large_err,
        reason = "a copy is cheap beside the network call"
    )]
    pub(super) async fn open(
        &self,
        parcel: &Parcel,
        route: &Route,
        target: &Target,
    ) -> Result<Session, NotOpened> {
        let tls = self.session.tls_use(target);
        let opened = Session::open(target, tls, &self.session).await;
        self.metrics.connected(&opened);
        match &opened {
            Ok(_) => self.unreachable.answered(target.address),
            Err(error) => {
                if let Some(outage) = outage(error) {
                    self.unreachable
                        .failed(target.address, outage, Instant::now());
                }
            }
        }
        if let Err(SessionError::Proxy(error)) = opened {
            return Err(NotOpened::Proxy(error));
        }
        if let Some(counts) = self.tls_counts.get().filter(|_| tls != TlsUse::Never) {
            counts.count(parcel, route, target, &opened);
        }
        if let Some(policy) = target.security.label() {
            let outcome = opened
                .as_ref()
                .map_or_else(SessionError::label, |_| "ready");
            self.metrics.secured(policy, outcome);
        }
        if let Err(SessionError::Failed(SessionFailure::Refused { stage, .. })) = &opened
            && let (Stage::Auth, Some(relay)) = (stage, target.security.relay())
        {
            login_failed(relay, &self.smart_hosts).await;
        }
        if let Err(SessionError::Tls(why, _)) = &opened {
            let reason = match tls {
                TlsUse::IfOffered => format!("{why}; plain text is used"),
                _ => why.clone(),
            };
            tracking::tls_failed(&self.tracker, parcel, &target.host, reason);
        }
        match opened {
            Ok(session) => Ok(session),
            Err(SessionError::Tls(..)) if tls == TlsUse::IfOffered => {
                let again = Session::open(target, TlsUse::Never, &self.session).await;
                self.metrics.connected(&again);
                again.map_err(|error| match error {
                    SessionError::Proxy(error) => NotOpened::Proxy(error),
                    error => NotOpened::Host(error.failure(target)),
                })
            }
            Err(SessionError::Failed(SessionFailure::TlsNotOffered))
                if parcel.options.needs_tls() && target.security.relay().is_none() =>
            {
                Err(NotOpened::Host(Failure::without_tls(target)))
            }
            Err(error) => Err(NotOpened::Host(error.failure(target))),
        }
    }
}

/// Whether the failure shows that the host is down for other messages too. A host at a limit is up.
fn outage(error: &SessionError) -> Option<Outage> {
    match error {
        SessionError::Failed(SessionFailure::Refused {
            stage: Stage::Greeting | Stage::Hello,
            reply,
        }) => {
            let names_no_cause = ReplyClass::of(&reply.to_string()) == ReplyClass::Other;
            (reply.code() == 421 && names_no_cause).then_some(Outage::Announced)
        }
        _ => error.is_unreachable().then_some(Outage::Silent),
    }
}
