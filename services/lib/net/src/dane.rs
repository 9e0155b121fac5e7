//! Checks a server's certificate against TLSA records (RFC 7672 section 3).

mod legacy;

use aws_lc_rs::digest::{SHA256, SHA512, digest};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::{DigitallySignedStruct, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, TrustAnchor, UnixTime};
use webpki::{EndEntityCert, KeyUsage, VerifiedPath, anchor_from_trusted_cert};
use x509_parser::asn1_rs::{Any, FromDer as _};
use x509_parser::certificate::X509Certificate;
use x509_parser::x509::X509Version;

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

/// How many certificates of a chain may have been issued by a bare key.
const MAX_CHAIN: usize = 8;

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

    /// The CAs that DANE-TA records name (RFC 7672 section 3.1.2).
    fn anchors(
        &self,
        end_entity: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
    ) -> Vec<TrustAnchor<'static>> {
        // A record that holds a whole certificate or key needs no copy of it in the chain.
        let whole = |selector| {
            let form = (DANE_TA, selector, FULL);
            let records = self.records.iter();
            records.filter(move |it| (it.usage, it.selector, it.matching_type) == form)
        };
        let published = whole(CERTIFICATE).map(|record| CertificateDer::from(&record.data[..]));
        let published: Vec<_> = published.collect();
        let mut anchors: Vec<_> = chain
            .iter()
            .chain(&published)
            .filter(|certificate| self.matches(DANE_TA, certificate))
            .filter_map(|certificate| Some(anchor_from_trusted_cert(certificate).ok()?.to_owned()))
            .collect();
        // A bare key has no name, so it may be the issuer of any certificate that was sent.
        let sent = std::iter::once(end_entity).chain(chain).take(MAX_CHAIN);
        let sent = sent.filter_map(|certificate| X509Certificate::from_der(certificate).ok());
        let issuers = sent.filter_map(|(_, certificate)| contents(certificate.issuer().as_raw()));
        let issuers: Vec<_> = issuers.collect();
        for key in whole(PUBLIC_KEY).filter_map(|record| contents(&record.data)) {
            // The CA's own certificate counts if it was sent: it may have name constraints.
            if anchors.iter().all(|it| *it.subject_public_key_info != *key) {
                anchors.extend(issuers.iter().map(|issuer| TrustAnchor {
                    subject: issuer.clone().into(),
                    subject_public_key_info: key.clone().into(),
                    name_constraints: None,
                }));
            }
        }
        anchors
    }

    /// The chain must lead to a matching CA, and name the server (RFC 7672 section 3.2.3).
    fn verify_chain(
        &self,
        end_entity: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), String> {
        let anchors = self.anchors(end_entity, chain);
        if anchors.is_empty() {
            return Err("the certificate matches no TLSA record".into());
        }
        let invalid = |why: String| format!("the chain to the TLSA trust anchor is invalid: {why}");
        let parsed = X509Certificate::from_der(end_entity).ok().map(|it| it.1);
        let has_common_name = parsed.as_ref().is_some_and(|parsed| {
            let mut names = self.names.iter();
            names.any(|name| legacy::has_common_name(parsed, name))
        });
        let is_named = match parsed.filter(|parsed| parsed.version() == X509Version::V1) {
            Some(parsed) => legacy::verify_version_1(&parsed, &anchors, &self.algorithms, now)
                .map(|()| has_common_name)
                .map_err(|why| invalid(why.to_owned()))?,
            None => {
                let invalid = |error: webpki::Error| invalid(error.to_string());
                let certificate = EndEntityCert::try_from(end_entity).map_err(invalid)?;
                let usage = KeyUsage::server_auth();
                let path = certificate
                    .verify_for_usage(self.algorithms.all, &anchors, chain, now, usage, None, None)
                    .map_err(invalid)?;
                let mut names = self.names.iter();
                // webpki applies name constraints to DNS names only, so a common name could evade them.
                (has_common_name && !is_constrained(&path))
                    || names.any(|name| has_dns_name(&certificate, name))
            }
        };
        match is_named {
            true => Ok(()),
            false => Err(format!(
                "the certificate is not valid for {}",
                self.names.join(" or ")
            )),
        }
    }
}

/// A DER value without its tag and length, as a [`TrustAnchor`] holds it.
fn contents(der: &[u8]) -> Option<Vec<u8>> {
    Some(Any::from_der(der).ok()?.1.data.to_vec())
}

fn has_dns_name(certificate: &EndEntityCert<'_>, name: &str) -> bool {
    ServerName::try_from(name)
        .is_ok_and(|name| certificate.verify_is_valid_for_subject_name(&name).is_ok())
}

/// Whether a CA of the path has name constraints.
fn is_constrained(path: &VerifiedPath<'_>) -> bool {
    let mut intermediates = path.intermediate_certificates().map(|it| it.der());
    path.anchor().name_constraints.is_some()
        || intermediates.any(|certificate| {
            !anchor_from_trusted_cert(&certificate).is_ok_and(|it| it.name_constraints.is_none())
        })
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
