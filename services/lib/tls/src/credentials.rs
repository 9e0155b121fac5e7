//! What the three files of a process are made into: both ends of a handshake.

use std::path::PathBuf;
use std::sync::Arc;

use postino_telemetry::Role;
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use webpki::{EndEntityCert, KeyUsage};

use crate::files::{self, FileError};
use crate::verifier::RoleVerifier;
use crate::{Expiry, Parties};

/// What gRPC speaks (RFC 9113 section 3.2).
const ALPN: &[u8] = b"h2";

/// Where the files are, and which names count.
#[derive(Debug, Clone)]
pub(crate) struct Source {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
    pub(crate) authorities: PathBuf,
    pub(crate) trust_domain: Arc<str>,
}

/// A certificate with its key, and whom it trusts, ready to shake hands.
pub(crate) struct Credentials {
    pub(crate) server: Arc<ServerConfig>,
    /// By the role that the server must have.
    clients: [Arc<ClientConfig>; Role::ALL.len()],
    /// What our certificate names.
    pub(crate) own: Parties,
    /// Of our certificate, and then of its issuers.
    pub(crate) expiries: Vec<Expiry>,
    chain: Vec<CertificateDer<'static>>,
    authorities: Arc<RootCertStore>,
    provider: Arc<CryptoProvider>,
}

impl Credentials {
    /// Of the texts of certificate, key and authorities.
    pub(crate) fn of(source: &Source, texts: &[Vec<u8>]) -> Result<Self, FileError> {
        let [certificate, key, authorities] = texts else {
            unreachable!("there are three files")
        };
        let chain = files::chain(&source.certificate, certificate)?;
        let key = files::key(&source.key, key)?;
        let authorities = files::certificates(&source.authorities, authorities)?;
        let expiries = Expiry::of_chain(&chain, &authorities);
        let authorities = Arc::new(trusted(source, authorities)?);
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let own = Parties::of_certificate(&chain[0], &source.trust_domain)
            .map_err(|error| files::content(&source.certificate, error))?;
        let wrong = |error: rustls::Error| files::content(&source.key, error);
        let server = server(&chain, &key, &authorities, &provider).map_err(wrong)?;
        let client = |role: Role| {
            let verifier = RoleVerifier {
                role,
                trust_domain: Arc::clone(&source.trust_domain),
                authorities: Arc::clone(&authorities),
                provider: Arc::clone(&provider),
            };
            client(&chain, &key, verifier).map_err(wrong)
        };
        let [store, routing, queue, ingress, access] = Role::ALL;
        let clients = [
            client(store)?,
            client(routing)?,
            client(queue)?,
            client(ingress)?,
            client(access)?,
        ];
        Ok(Self {
            server,
            clients,
            own,
            expiries,
            chain,
            authorities,
            provider,
        })
    }

    /// For a connection to a server that must have this role.
    pub(crate) fn client(&self, role: Role) -> Arc<ClientConfig> {
        Arc::clone(&self.clients[role as usize])
    }

    /// Whether those who trust the same authorities would take our certificate now, as a server's
    /// and as a client's.
    pub(crate) fn verify(&self) -> Result<(), webpki::Error> {
        let leaf = EndEntityCert::try_from(&self.chain[0])?;
        for usage in [KeyUsage::server_auth(), KeyUsage::client_auth()] {
            leaf.verify_for_usage(
                self.provider.signature_verification_algorithms.all,
                &self.authorities.roots,
                &self.chain[1..],
                UnixTime::now(),
                usage,
                None,
                None,
            )?;
        }
        Ok(())
    }
}

fn trusted(
    source: &Source,
    authorities: Vec<CertificateDer<'_>>,
) -> Result<RootCertStore, FileError> {
    let path = &source.authorities;
    let mut store = RootCertStore::empty();
    for authority in authorities {
        let added = store.add(authority);
        added.map_err(|error| files::content(path, error))?;
    }
    Ok(store)
}

fn server(
    chain: &[CertificateDer<'static>],
    key: &PrivateKeyDer<'static>,
    authorities: &Arc<RootCertStore>,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<ServerConfig>, rustls::Error> {
    let (authorities, own) = (Arc::clone(authorities), Arc::clone(provider));
    let verifier = WebPkiClientVerifier::builder_with_provider(authorities, own);
    let verifier = verifier
        .build()
        .map_err(|error| rustls::Error::General(error.to_string()))?;
    let mut config = ServerConfig::builder_with_provider(Arc::clone(provider))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain.to_vec(), key.clone_key())?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    // Every connection shows its certificate: a session that is taken up again would outlive its
    // end, and the authority that is trusted no more.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

fn client(
    chain: &[CertificateDer<'static>],
    key: &PrivateKeyDer<'static>,
    verifier: RoleVerifier,
) -> Result<Arc<ClientConfig>, rustls::Error> {
    let mut config = ClientConfig::builder_with_provider(Arc::clone(&verifier.provider))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_auth_cert(chain.to_vec(), key.clone_key())?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    config.resumption = Resumption::disabled();
    // The name of the host means nothing here.
    config.enable_sni = false;
    Ok(Arc::new(config))
}
