//! Ends a session whose password has been changed or revoked, or whose account is disabled.

use std::time::Duration;

use postino_client::DIRECTORY_MEMORY;
use postino_types::{EnhancedStatus, Reply};
use tokio::time::Instant;

use super::Session;

/// How often a session is checked while it waits for its client or receives a message.
const INTERVAL: Duration = Duration::from_secs(9);

impl Session {
    /// Checks that the login is still valid. The error is a 421, which ends the session.
    pub(super) async fn check_login(&mut self) -> Result<(), Reply> {
        let (Some(user), None) = (&self.user, &self.delegation) else {
            return Ok(());
        };
        self.login_checked = Instant::now();
        if self.server.clients.authenticator.still_takes(user).await {
            return Ok(());
        }
        let text = "The password has been changed or revoked, log in again";
        Err(Reply::new(421, EnhancedStatus::temporary(7, 0), text))
    }

    /// The same before a message is accepted. A revocation takes [`DIRECTORY_MEMORY`] anyway, so a shorter
    /// transaction needs no second call.
    pub(super) async fn confirm_login(&mut self) -> Result<(), Reply> {
        match self.login_checked.elapsed() < DIRECTORY_MEMORY {
            true => Ok(()),
            false => self.check_login().await,
        }
    }

    /// When [`Self::close_if_revoked`] is due; `None` without a login.
    pub(super) fn next_login_check(&self) -> Option<Instant> {
        self.user.as_ref().map(|_| self.login_checked + INTERVAL)
    }

    pub(super) async fn close_if_revoked(&mut self) {
        if let Err(reply) = self.check_login().await {
            self.note_refusal(&reply);
            self.machine.close(reply);
        }
    }
}
