//! The credential of a request, which may be revoked while its body arrives or its response is sent.

use std::time::{Duration, Instant};

use postino_client::DIRECTORY_MEMORY;
use postino_client::credential::Authenticated;
use postino_types::Secret;

use crate::logins::unauthenticated;
use crate::{Logins, Problem};

/// How long a request waits to learn whether its token is still valid.
const RECHECK_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) enum Proof {
    Password(Authenticated),
    Token(Secret),
}

impl Proof {
    /// True while the store is unavailable.
    pub(crate) async fn is_valid(&self, logins: &Logins) -> bool {
        match self {
            Self::Password(user) => logins.authenticator().still_takes(user).await,
            Self::Token(token) => {
                let holder = tokio::time::timeout(RECHECK_TIMEOUT, logins.holder(token));
                !matches!(holder.await, Ok(Ok(None)))
            }
        }
    }
}

/// A credential that was valid when the request's header arrived.
pub(crate) struct Accepted {
    logins: Logins,
    proof: Proof,
    at: Instant,
}

impl Accepted {
    pub(crate) fn now(logins: Logins, proof: Proof) -> Self {
        let at = Instant::now();
        Self { logins, proof, at }
    }

    /// A 401 if it has been revoked. That takes [`DIRECTORY_MEMORY`] anyway, so a faster request needs no call.
    pub(crate) async fn confirm(&self) -> Result<(), Problem> {
        let is_recent = self.at.elapsed() < DIRECTORY_MEMORY;
        match is_recent || Box::pin(self.proof.is_valid(&self.logins)).await {
            true => Ok(()),
            false => Err(unauthenticated()),
        }
    }
}
