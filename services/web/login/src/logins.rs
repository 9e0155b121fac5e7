//! Checking passwords and tokens.

use std::sync::Arc;
use std::time::Instant;

use axum::http::StatusCode;
use postino_cache::Cache;
use postino_client::credential::{Authenticator, is_demo_password};
use postino_client::{CallError, DIRECTORY_MEMORY, DirectoryCache, StoreClient};
use postino_proto::account::v1::{CheckTokenRequest, TokenHolder};
use postino_types::Secret;
use tonic::Code;

use crate::{Origin, Problem};

/// Tokens whose holders are cached.
const HOLDERS: u64 = 50_000;

/// The applications that a listener serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Applications {
    /// JMAP and web mail.
    pub mail: bool,
    /// The admin console and its API.
    pub console: bool,
}

/// The state behind the extractors. Clones share its cache.
#[derive(Clone)]
pub struct Logins(Arc<Inner>);

struct Inner {
    directory: DirectoryCache,
    authenticator: Authenticator,
    applications: Applications,
    /// By the token's hash, with the time at which the store was asked.
    holders: Cache<blake3::Hash, (Instant, Arc<TokenHolder>)>,
}

impl Logins {
    /// The logins of one listener.
    pub fn new(
        directory: DirectoryCache,
        authenticator: Authenticator,
        applications: Applications,
    ) -> Self {
        let holders = Cache::builder(HOLDERS);
        Self(Arc::new(Inner {
            directory,
            authenticator,
            applications,
            holders: holders.time_to_live(DIRECTORY_MEMORY).build(),
        }))
    }

    /// The store.
    pub fn store(&self) -> &StoreClient {
        self.0.directory.store()
    }

    /// The directory.
    pub fn directory(&self) -> &DirectoryCache {
        &self.0.directory
    }

    /// The applications of this listener.
    pub fn applications(&self) -> Applications {
        self.0.applications
    }

    pub(crate) fn authenticator(&self) -> &Authenticator {
        &self.0.authenticator
    }

    /// Whose token it is, as of at most 1 s ago; `None` if it is not valid.
    pub(crate) async fn holder(
        &self,
        token: &Secret,
    ) -> Result<Option<Arc<TokenHolder>>, CallError> {
        match self.0.holders.get(&key(token)) {
            Some((asked, holder)) if asked.elapsed() < DIRECTORY_MEMORY => Ok(Some(holder)),
            _ => self.current_holder(token).await,
        }
    }

    /// The same, as of every acknowledged change.
    pub(crate) async fn current_holder(
        &self,
        token: &Secret,
    ) -> Result<Option<Arc<TokenHolder>>, CallError> {
        let request = CheckTokenRequest {
            token: token.expose().to_owned(),
        };
        let asked = Instant::now();
        let holder = match self.store().check_token(request).await {
            Ok(holder) => Arc::new(holder),
            Err(error) if error.code() == Some(Code::Unauthenticated) => return Ok(None),
            Err(error) => return Err(error),
        };
        let known = (asked, Arc::clone(&holder));
        self.0.holders.insert(key(token), known);
        Ok(Some(holder))
    }
}

fn key(token: &Secret) -> blake3::Hash {
    blake3::hash(token.expose().as_bytes())
}

/// Whether the demo password is used under a public name. The request may still come from loopback:
/// through a local proxy, or from a page whose name resolves to 127.0.0.1.
pub(crate) fn is_exposed_demo(password: &Secret, origin: &Origin) -> bool {
    !origin.is_loopback() && is_demo_password(password)
}

pub(crate) fn unauthenticated() -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, "Log in first.").named("unauthenticated")
}

pub(crate) fn wrong_password(status: StatusCode) -> Problem {
    Problem::new(status, "The address or the password is wrong.").named("invalid-credentials")
}

pub(crate) fn throttled() -> Problem {
    let detail = "Too many failed attempts. Try again later.";
    Problem::new(StatusCode::TOO_MANY_REQUESTS, detail).named("throttled")
}
