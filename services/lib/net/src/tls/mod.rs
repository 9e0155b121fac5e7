//! TLS of the mail ports: TLS 1.2 and 1.3 by rustls.

mod certificate;

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use postino_config::TlsConfig;
use postino_seal::Keyring;
use postino_tls::{FileError, Reloaded, files};
use rustls::ServerConfig;
use tokio::time::{Instant, timeout_at};

use crate::Connection;

/// Why TLS does not work.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file of the certificate is not there, or of no use.
    #[error(transparent)]
    File(#[from] FileError),
    /// No certificate can be made, or a file is set without the other.
    #[error("certificate: {0}")]
    Certificate(String),
    /// The connection has TLS already.
    #[error("TLS is already active")]
    AlreadyActive,
    /// The handshake took too long.
    #[error("the TLS handshake took too long")]
    Timeout,
    /// The handshake failed, or the connection broke.
    #[error("TLS handshake: {}", crate::handshake_cause::explained(.0))]
    Handshake(#[from] std::io::Error),
}

/// Accepts TLS with one certificate; clones share it. New files count from the next handshake on, and
/// a connection that is up stays up.
#[derive(Clone)]
pub struct TlsAcceptor {
    server: Arc<Reloaded<ServerConfig>>,
    replacement: Arc<Mutex<Option<Replacement>>>,
    timeout: Duration,
}

/// A certificate that is used instead of the files.
#[derive(Clone)]
struct Replacement {
    server: Arc<ServerConfig>,
    expiry: Option<u64>,
}

impl std::fmt::Debug for TlsAcceptor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TlsAcceptor")
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}

impl TlsAcceptor {
    /// With the configured certificate, or with a self-signed one for `hostname` and the configured
    /// names that is kept in `data/tls/`. `timeout` limits a handshake. Reads and writes files.
    pub fn load(
        config: &TlsConfig,
        data: &Path,
        hostname: &str,
        timeout: Duration,
    ) -> Result<Self, TlsError> {
        Self::load_with(config, data, hostname, timeout, None)
    }

    /// As [`Self::load`]. With a keyring, the key of the self-signed certificate is stored encrypted.
    pub fn load_with(
        config: &TlsConfig,
        data: &Path,
        hostname: &str,
        timeout: Duration,
        keyring: Option<&Keyring>,
    ) -> Result<Self, TlsError> {
        let (certificate, key) = match (&config.certificate, &config.key) {
            (Some(certificate), Some(key)) => (certificate.clone(), key.clone()),
            (None, None) => {
                certificate::self_signed(&data.join("tls"), hostname, &config.names, keyring)?
            }
            _ => {
                let reason = "tls.certificate and tls.key must be set together";
                return Err(TlsError::Certificate(reason.to_owned()));
            }
        };
        let paths = vec![certificate.clone(), key.clone()];
        let keyring = keyring.filter(|_| config.key.is_none()).cloned();
        let make = move |texts: &Vec<Vec<u8>>| match (&keyring, &texts[..]) {
            (Some(keyring), [chain, sealed]) => {
                let private = certificate::open_key(&key, sealed, keyring)?;
                server(&certificate, &key, &[chain.clone(), private.into_bytes()])
            }
            _ => server(&certificate, &key, texts),
        };
        Ok(Self {
            server: Arc::new(Reloaded::load(paths, config.reload.get(), make)?),
            replacement: Arc::default(),
            timeout,
        })
    }

    /// Uses the chain and the private key in `pem` from the next handshake on, instead of the files.
    /// `origin` names them in errors.
    pub fn replace(&self, origin: &Path, pem: &[u8]) -> Result<(), TlsError> {
        let chain = files::certificates(origin, pem)?;
        let expiry = chain.first().and_then(postino_tls::expiry);
        let replacement = Replacement {
            server: Arc::new(server(origin, origin, &[pem.to_vec(), pem.to_vec()])?),
            expiry: expiry.map(|expiry| expiry.as_secs()),
        };
        let held = self.replacement.lock();
        *held.unwrap_or_else(PoisonError::into_inner) = Some(replacement);
        Ok(())
    }

    fn replacement(&self) -> Option<Replacement> {
        let held = self.replacement.lock();
        held.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// When the certificate given to [`Self::replace`] expires, in Unix seconds.
    pub fn replacement_expiry(&self) -> Option<u64> {
        self.replacement()?.expiry
    }

    /// The current configuration, for a listener that does its own handshakes.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        self.replacement()
            .map_or_else(|| self.server.get(), |replacement| replacement.server)
    }

    /// Shakes hands as the server.
    #[postino_boxed::boxed]
    pub async fn accept(&self, connection: Connection) -> Result<Connection, TlsError> {
        let (stream, peer, local) = connection.into_plain().ok_or(TlsError::AlreadyActive)?;
        let acceptor = tokio_rustls::TlsAcceptor::from(self.server_config());
        let handshake = tokio::time::timeout(self.timeout, acceptor.accept(stream));
        match handshake.await {
            Ok(stream) => Ok(Connection::server_tls(stream?, peer, local)),
            Err(_) => Err(TlsError::Timeout),
        }
    }

    /// As [`Self::accept`]; `None` if the client sends nothing, like a balancer's TCP check.
    pub(crate) async fn accept_unless_silent(
        &self,
        mut connection: Connection,
    ) -> Option<Result<Connection, TlsError>> {
        let deadline = Instant::now() + self.timeout;
        let has_input = timeout_at(deadline, connection.has_input()).await;
        if !has_input.unwrap_or(false) {
            return None;
        }
        let accepted = timeout_at(deadline, self.accept(connection)).await;
        Some(accepted.unwrap_or(Err(TlsError::Timeout)))
    }
}

/// What a server shakes hands with, of the texts of certificate and key.
fn server(certificate: &Path, key: &Path, texts: &[Vec<u8>]) -> Result<ServerConfig, FileError> {
    let [chain, private] = texts else {
        unreachable!("there are two files")
    };
    let chain = files::chain(certificate, chain)?;
    let private = files::key(key, private)?;
    // Also a key that is not the certificate's.
    let wrong = |error: rustls::Error| files::content(key, error);
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
        .map_err(wrong)?
        .with_no_client_auth()
        .with_single_cert(chain, private)
        .map_err(wrong)
}
