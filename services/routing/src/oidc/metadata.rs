//! A provider's endpoints and keys (OpenID Connect Discovery 1.0), and their cache.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{AlgorithmFamily, DecodingKey};
use serde_json::Value;
use tokio::sync::{Mutex, watch};
use tonic::Status;

use super::http::{Client, Url, excerpt};
use super::unavailable;

/// The age at which metadata is fetched again.
const TTL: Duration = Duration::from_secs(300);
/// The age up to which it is used while the provider is down.
const STALE_TTL: Duration = Duration::from_secs(24 * 3600);
/// The least time between two fetches. Any client can send a token with an unknown key.
const RETRY: Duration = Duration::from_secs(5);

pub(super) struct Metadata {
    pub(super) authorization: Url,
    pub(super) token: Url,
    pub(super) userinfo: Option<Url>,
    pub(super) introspection: Option<Url>,
    /// The client secret goes into the form, because the provider lacks Basic.
    pub(super) posts_secret: bool,
    /// Its redirects have the parameter `iss` (RFC 9207).
    pub(super) names_issuer: bool,
    keys: Vec<(Option<String>, DecodingKey)>,
    fetched: Instant,
}

impl Metadata {
    async fn fetch(client: &Client, issuer: &str) -> Result<Self, Status> {
        let url = format!(
            "{}/.well-known/openid-configuration",
            issuer.trim_end_matches('/')
        );
        let url = Url::parse(&url).filter(|_| !issuer.contains(['?', '#']));
        let url = url.ok_or_else(|| {
            Status::invalid_argument("the issuer must be an https URL without a query")
        })?;
        let json = client.get(&url).await?;
        // Section 4.3.
        if json["issuer"] != issuer {
            let named = excerpt(&json["issuer"].to_string());
            return Err(unavailable(format!(
                "the provider's issuer is {named}, not {issuer:?}"
            )));
        }
        let endpoint = |name: &str| {
            let found = json[name].as_str().and_then(Url::parse);
            let found = found.filter(|found| found.is_tls() || !url.is_tls());
            found.ok_or_else(|| unavailable(format!("{}: {name} is not an https URL", url.0)))
        };
        let set = client.get(&endpoint("jwks_uri")?).await?;
        let keys: Vec<_> = set["keys"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(signing_key)
            .collect();
        if keys.is_empty() {
            return Err(unavailable(format!("{issuer} publishes no signing key")));
        }
        let methods = json["token_endpoint_auth_methods_supported"].as_array();
        Ok(Self {
            authorization: endpoint("authorization_endpoint")?,
            token: endpoint("token_endpoint")?,
            userinfo: endpoint("userinfo_endpoint").ok(),
            introspection: endpoint("introspection_endpoint").ok(),
            posts_secret: methods
                .is_some_and(|all| all.iter().all(|it| it != "client_secret_basic")),
            names_issuer: json["authorization_response_iss_parameter_supported"] == true,
            keys,
            fetched: Instant::now(),
        })
    }

    /// The keys with this id, or all of them.
    pub(super) fn keys(&self, id: Option<&str>) -> impl Iterator<Item = &DecodingKey> {
        let keys = self.keys.iter();
        keys.filter(move |(own, _)| id.is_none() || own.as_deref() == id)
            .map(|(_, key)| key)
    }
}

/// `None` for a key of another use or an unknown type. A published symmetric key proves nothing.
fn signing_key(json: &Value) -> Option<(Option<String>, DecodingKey)> {
    let jwk: Jwk = serde_json::from_value(json.clone()).ok()?;
    let key = DecodingKey::from_jwk(&jwk).ok()?;
    (json["use"] != "enc" && key.family() != AlgorithmFamily::Hmac)
        .then_some((jwk.common.key_id, key))
}

type Fetched = Result<Arc<Metadata>, Status>;

#[derive(Default)]
pub(super) struct MetadataCache {
    known: watch::Sender<Option<Arc<Metadata>>>,
    /// The last fetch, and when it ended. Locked during a fetch.
    last: Mutex<Option<(Instant, Fetched)>>,
}

impl MetadataCache {
    /// The metadata. It is fetched again if it is old, or lacks the key `key_id`.
    pub(super) async fn get(&self, client: &Client, issuer: &str, key_id: Option<&str>) -> Fetched {
        let known = self.known.borrow().clone();
        let known =
            known.filter(|it| it.fetched.elapsed() < STALE_TTL && it.keys(key_id).next().is_some());
        match known {
            Some(known) if known.fetched.elapsed() < TTL || self.last.try_lock().is_err() => {
                Ok(known)
            }
            Some(known) => Ok(self.refresh(client, issuer).await.unwrap_or(known)),
            None => self.refresh(client, issuer).await,
        }
    }

    async fn refresh(&self, client: &Client, issuer: &str) -> Fetched {
        let mut last = self.last.lock().await;
        if let Some((_, fetched)) = last.as_ref().filter(|(at, _)| at.elapsed() < RETRY) {
            return fetched.clone();
        }
        let fetched = Metadata::fetch(client, issuer).await.map(Arc::new);
        if let Ok(metadata) = &fetched {
            self.known.send_replace(Some(Arc::clone(metadata)));
        }
        *last = Some((Instant::now(), fetched.clone()));
        fetched
    }
}
