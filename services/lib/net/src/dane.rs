//! Checks a server's certificate against TLSA records (RFC 7672 section 3).

use aws_lc_rs::digest::{SHA256, SHA512, digest};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::{DigitallySignedStruct, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use postino_proto::routing::v1::Tlsa;

use crate::server_key::{public_key, verify_tls12_signature, verify_tls13_signature};

// RFC 7218 section 2.
const DANE_TA: u32 = 2;
const DANE_EE: u32 = 3;
const CERTIFICATE: u32 = 0;
const PUBLIC_KEY: u32 = 1;
const FULL: u32 = 0;
const SHA2_256: u32 = 1;
const SHA2_512: u32 = 2;

/// Accepts a certificate chain that matches one of the records.
#[derive(Debug)]
pub(crate) struct DaneVerifier {
    pub(crate) records: Vec<Tlsa>,
    /// With DANE-TA, the certificate must be valid for one of these names.
    pub(crate) names: Vec<String>,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl DaneVerifier {
    fn matches(&self, usage: u32, certificate: &CertificateDer<'_>) -> bool {
        let key = public_key(certificate).ok();
        let mut records = self.records.iter().filter(|record| record.usage == usage);
        records.any(|record| {
            let selected: &[u8] = match (record.selector, &key) {
                (CERTIFICATE, _) => certificate,
                (PUBLIC_KEY, Some(key)) => key,
                _ => return false,
            };
            match record.matching_type {
                FULL => record.data == selected,
                SHA2_256 => record.data == digest(&SHA256, selected).as_ref(),
                SHA2_512 => record.data == digest(&SHA512, selected).as_ref(),
                _ => false,
            }
        })
    }

    /// RFC 7672 section 3.1.2: the chain must lead to a matching CA, and name the server.
    fn verify_chain(
        &self,
        end_entity: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), String> {
        // A record that holds the whole CA certificate needs no copy of it in the chain.
        let whole = |record: &&Tlsa| (record.selector, record.matching_type) == (CERTIFICATE, FULL);
        let published = self.records.iter().filter(whole);
        let published: Vec<_> = published
            .map(|record| CertificateDer::from(&record.data[..]))
            .collect();
        let anchors: Vec<_> = chain
            .iter()
            .chain(&published)
            .filter(|certificate| self.matches(DANE_TA, certificate))
            .filter_map(|certificate| anchor_from_trusted_cert(certificate).ok())
            .collect();
        if anchors.is_empty() {
            return Err("the certificate matches no TLSA record".into());
        }
        let invalid = |error| format!("the chain to the TLSA trust anchor is invalid: {error}");
        let certificate = EndEntityCert::try_from(end_entity).map_err(invalid)?;
        let usage = KeyUsage::server_auth();
        certificate
            .verify_for_usage(self.algorithms.all, &anchors, chain, now, usage, None, None)
            .map_err(invalid)?;
        let is_named = |name: &String| {
            ServerName::try_from(name.as_str())
                .is_ok_and(|name| certificate.verify_is_valid_for_subject_name(&name).is_ok())
        };
        match self.names.iter().any(is_named) {
            true => Ok(()),
            false => Err(format!(
                "the certificate is not valid for {}",
                self.names.join(" or ")
            )),
        }
    }
}

impl ServerCertVerifier for DaneVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        // RFC 7672 section 3.1.1: DANE-EE ignores names and expiry.
        if !self.matches(DANE_EE, end_entity) {
            self.verify_chain(end_entity, chain, now)
                .map_err(rustls::Error::General)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
