//! Descriptions of certificates, from which other processes can tell what a client gets.

use postino_proto::cluster::v1::served_certificate::Source;
use postino_proto::cluster::v1::{ServedCertificate, ServedCertificates};
use rustls::SignatureAlgorithm;
use rustls_pki_types::CertificateDer;

use super::identity::Identity;
use super::offer::{Match, covers, rank};

/// When and by whom a certificate was issued.
#[derive(Default)]
pub(super) struct Issuance {
    not_before: u64,
    is_self_signed: bool,
}

impl Issuance {
    pub(super) fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
        Some(Self {
            not_before: u64::try_from(parsed.validity().not_before.timestamp()).unwrap_or(0),
            is_self_signed: parsed.issuer().as_raw() == parsed.subject().as_raw(),
        })
    }
}

pub(super) fn describe(identity: &Identity, source: Source) -> ServedCertificate {
    ServedCertificate {
        source: source.into(),
        file: match source {
            Source::MainFile | Source::ExtraFile => identity.file.display().to_string(),
            _ => String::new(),
        },
        names: identity.names.clone(),
        not_before: identity.issuance.not_before,
        not_after: identity.expiry.map_or(u64::MAX, |it| it.at),
        overdue_from: identity.expiry.map_or(u64::MAX, |it| it.warn_from),
        is_self_signed: identity.issuance.is_self_signed,
        is_rsa: identity.key.algorithm() == SignatureAlgorithm::RSA,
    }
}

/// The certificates that cover `name` and are served for it: the one for a client that accepts every key
/// type, and the one for a client that needs RSA, if that is another.
pub fn served_for<'a>(all: &'a ServedCertificates, name: &str) -> Vec<&'a ServedCertificate> {
    let mut covering = Vec::from_iter(all.certificates.iter().enumerate());
    covering.retain(|(_, it)| covers(&it.names, name) != Match::Absent);
    covering.sort_by_key(|(place, it)| rank(*place, &it.names, Some(name), &all.hostname));
    let mut best_first = covering.into_iter().map(|(_, it)| it);
    let mut served = Vec::from_iter(best_first.next());
    if served.iter().all(|it| !it.is_rsa) {
        served.extend(best_first.find(|it| it.is_rsa));
    }
    served
}
