//! Pending challenges, which any web listener can answer.

use std::sync::Arc;

use instant_acme::{ChallengeType, KeyAuthorization};
use postino_client::{CallError, StoreClient};
use postino_types::Domain;
use rcgen::{CertificateParams, CustomExtension, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use serde::{Deserialize, Serialize};

use super::{AcmeError, records};

/// The protocol that a CA offers for TLS-ALPN-01 (RFC 8737 section 6.2).
pub(crate) const ALPN: &[u8] = b"acme-tls/1";
/// Longer than an order may take.
const TTL_MS: u64 = 600_000;

/// How the CA validates names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Challenge {
    /// In a TLS handshake on port 443.
    TlsAlpn01,
    /// By a request to port 80, which a proxy forwards.
    Http01,
}

impl From<Challenge> for ChallengeType {
    fn from(challenge: Challenge) -> Self {
        match challenge {
            Challenge::TlsAlpn01 => Self::TlsAlpn01,
            Challenge::Http01 => Self::Http01,
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Pending {
    key_authorization: String,
    /// Its SHA-256.
    digest: Vec<u8>,
}

fn key(name: &str) -> String {
    format!("challenge/{name}")
}

pub(super) async fn publish(
    store: &StoreClient,
    name: &str,
    authorization: &KeyAuthorization,
) -> Result<(), AcmeError> {
    let pending = Pending {
        key_authorization: authorization.as_str().to_owned(),
        digest: authorization.digest().as_ref().to_vec(),
    };
    let mut request = records::write(&key(name), &pending)?;
    request.ttl_ms = TTL_MS;
    store.put_record(request).await?;
    Ok(())
}

async fn pending(store: &StoreClient, name: &Domain) -> Result<Option<Pending>, CallError> {
    match records::read(store, &key(name.as_str())).await {
        Err(AcmeError::Store(error)) => Err(error),
        found => Ok(found.ok().and_then(|(pending, _)| pending)),
    }
}

/// The body of the HTTP-01 response, if this token is pending for the name.
pub(crate) async fn http(
    store: &StoreClient,
    name: &Domain,
    token: &str,
) -> Result<Option<String>, CallError> {
    let answer = pending(store, name)
        .await?
        .map(|pending| pending.key_authorization);
    // RFC 8555 section 8.1: the token, a dot, and the account's thumbprint.
    Ok(answer.filter(|answer| answer.split('.').next() == Some(token)))
}

/// The TLS configuration that answers the name's TLS-ALPN-01 challenge (RFC 8737 section 3).
pub(crate) async fn tls_alpn(
    store: &StoreClient,
    name: &Domain,
) -> Result<ServerConfig, AcmeError> {
    let pending = pending(store, name).await?;
    let pending = pending.filter(|pending| pending.digest.len() == 32);
    let digest = pending.ok_or(AcmeError::NoChallenge)?.digest;
    let mut params = CertificateParams::new([name.to_string()])?;
    params.custom_extensions = vec![CustomExtension::new_acme_identifier(&digest)];
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let chain = vec![params.self_signed(&key)?.der().clone()];
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    // `with_single_cert` would refuse the critical extension.
    let certified = CertifiedKey::new(chain, provider.key_provider.load_private_key(key)?);
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    config.alpn_protocols = vec![ALPN.to_vec()];
    Ok(config)
}
