//! Where tokens come from, and how long they are reused.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use postino_net::ClientTls;
use postino_types::Secret;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::{Client, Error, file};

/// How long a failed request stands for further ones, so that waiting logins do not each repeat it.
const FAILURE_TTL: Duration = Duration::from_secs(5);

/// Supplies access tokens. Clones share one cache.
#[derive(Clone)]
pub struct TokenSource(Arc<Origin>);

enum Origin {
    File(PathBuf),
    Endpoint(Box<Endpoint>),
}

struct Endpoint {
    client: Client,
    tls: ClientTls,
    /// Locked during a request, so that concurrent logins share it.
    cache: Mutex<Cache>,
}

#[derive(Default)]
pub(crate) struct Cache {
    /// The token, and when it expires.
    token: Option<(Secret, Instant)>,
    /// The last failure, unless a success followed it.
    failure: Option<Error>,
    /// When the next request is due.
    due: Option<Instant>,
}

impl TokenSource {
    /// Reads the token from a file for each login, so another program can renew it. The file holds the
    /// token alone, or the JSON response of a token endpoint.
    pub fn file(path: PathBuf) -> Self {
        Self(Arc::new(Origin::File(path)))
    }

    /// Requests tokens for `client`, and reuses each for three quarters of its lifetime. `tls` verifies the
    /// endpoint's certificate.
    pub fn client(client: Client, tls: ClientTls) -> Self {
        let cache = Mutex::default();
        let endpoint = Endpoint { client, tls, cache };
        Self(Arc::new(Origin::Endpoint(Box::new(endpoint))))
    }

    /// A token for one login.
    #[postino_boxed::boxed]
    pub async fn token(&self) -> Result<Secret, Error> {
        let endpoint = match &*self.0 {
            Origin::File(path) => return file::token(path).await,
            Origin::Endpoint(endpoint) => endpoint,
        };
        let mut cache = endpoint.cache.lock().await;
        if let Some(cached) = cache.get(Instant::now()) {
            return cached;
        }
        let response = endpoint.client.request(&endpoint.tls).await;
        cache.put(response, Instant::now())
    }

    /// Reports that a server rejected `token`. The next login requests a new one.
    pub async fn rejected(&self, token: &Secret) {
        if let Origin::Endpoint(endpoint) = &*self.0 {
            endpoint.cache.lock().await.forget(token);
        }
    }
}

impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.0 {
            Origin::File(path) => f.debug_tuple("TokenSource").field(path).finish(),
            Origin::Endpoint(it) => f.debug_tuple("TokenSource").field(&it.client).finish(),
        }
    }
}

impl Cache {
    /// `None` if a request is due.
    pub(crate) fn get(&self, now: Instant) -> Option<Result<Secret, Error>> {
        self.due.filter(|due| now < *due)?;
        let token = self.unexpired(now).map(Ok);
        token.or_else(|| self.failure.clone().map(Err))
    }

    /// Records a response. After a failure, the previous token is used until it expires.
    pub(crate) fn put(
        &mut self,
        response: Result<(Secret, Duration), Error>,
        now: Instant,
    ) -> Result<Secret, Error> {
        self.failure = response.as_ref().err().cloned();
        match response {
            Ok((token, lifetime)) => {
                self.due = Some(now + lifetime * 3 / 4);
                self.token = Some((token.clone(), now + lifetime));
                Ok(token)
            }
            Err(error) => {
                self.due = Some(now + FAILURE_TTL);
                self.unexpired(now).ok_or(error)
            }
        }
    }

    fn forget(&mut self, token: &Secret) {
        self.token
            .take_if(|(cached, _)| cached.expose() == token.expose());
    }

    fn unexpired(&self, now: Instant) -> Option<Secret> {
        let (token, expiry) = self.token.as_ref()?;
        (now < *expiry).then(|| token.clone())
    }
}
