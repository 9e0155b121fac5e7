//! `AUTH`: is the password right?

use std::time::Instant;

use postino_client::credential::sasl::Step;
use postino_client::credential::{AuthError, Authenticated};
use postino_smtp::sasl::SaslError;
use postino_smtp::server::{Authentication, Event, SaslInput};
use postino_telemetry::mark;
use postino_types::sasl::Plain;
use tracing::{Instrument, Span};

use super::Session;

impl Session {
    /// Answers one response of a SASL exchange.
    pub(super) async fn sasl_step(&mut self, input: SaslInput) {
        let authenticator = Some(&self.server.clients.authenticator);
        let (response, client) = (input.response.as_ref(), self.peer.ip());
        let began = Instant::now();
        let step = self
            .sasl
            .step(input.mechanism, response, authenticator, client);
        match step.await {
            Step::Challenge(text) => self.machine.challenge(&text),
            Step::Password(plain) => self.authenticate(plain).await,
            Step::Checked(outcome) => self.conclude(outcome, span(), began).await,
            Step::Cancelled => self.machine.fail_sasl(SaslError::Cancelled),
            Step::Malformed => self.machine.fail_sasl(SaslError::Malformed),
        }
    }

    pub(super) async fn authenticate(&mut self, plain: Plain) {
        let (span, began) = (span(), Instant::now());
        let outcome = self.check_credentials(plain).instrument(span.clone()).await;
        self.conclude(outcome, span, began).await;
    }

    async fn conclude(
        &mut self,
        outcome: Result<Authenticated, AuthError>,
        span: Span,
        began: Instant,
    ) {
        if let Err(error @ AuthError::Unavailable(_)) = &outcome {
            span.in_scope(|| tracing::warn!(%error, "a login could not be checked"));
        }
        let (name, outcome) = match outcome {
            Ok(user) if !self.server.rates.takes_login(self.peer.ip(), user.account) => {
                tracing::info!(user.account = %user.account, "login rate limit exceeded");
                ("limited", Authentication::Unavailable)
            }
            Ok(user) => {
                self.user = Some(user);
                self.login_checked = began.into();
                ("accepted", Authentication::Accepted)
            }
            Err(AuthError::Rejected) => ("rejected", Authentication::Rejected),
            // RFC 4954 section 6: 454 does not make programs ask for another password.
            Err(AuthError::Throttled) => ("throttled", Authentication::Unavailable),
            Err(AuthError::Unavailable(_)) => ("unavailable", Authentication::Unavailable),
        };
        span.record("mail.outcome", name);
        if outcome == Authentication::Unavailable {
            mark::failed(&span, name);
        }
        span.in_scope(|| self.server.metrics.login(name, began));
        if let "rejected" | "throttled" = name {
            tokio::time::sleep(self.server.config.login_failure_delay.get()).await;
        }
        self.machine.handle(Event::Authenticated(outcome));
    }

    async fn check_credentials(&self, plain: Plain) -> Result<Authenticated, AuthError> {
        let name = plain.user().map_err(|_| AuthError::Rejected)?;
        let (authenticator, client) = (&self.server.clients.authenticator, self.peer.ip());
        authenticator
            .authenticate(name, &plain.password, client)
            .await
    }
}

fn span() -> Span {
    tracing::info_span!("smtp.auth", mail.outcome = tracing::field::Empty)
}
