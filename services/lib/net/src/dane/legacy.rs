//! Server certificates that DANE-TA allows and the web PKI does not: those that name the server only
//! in their common name, and those of X.509 version 1.

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls_pki_types::{TrustAnchor, UnixTime};
use webpki::RawPublicKeyEntity;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

/// RFC 7672 section 3.2.3: the common name counts only if there is no DNS name.
pub(super) fn has_common_name(certificate: &X509Certificate<'_>, name: &str) -> bool {
    let Ok(alternatives) = certificate.subject_alternative_name() else {
        return false;
    };
    let mut alternatives = alternatives.iter().flat_map(|it| &it.value.general_names);
    let common = certificate.subject().iter_common_name();
    let mut common = common.filter_map(|attribute| attribute.as_str().ok());
    !alternatives.any(|alternative| matches!(alternative, GeneralName::DNSName(_)))
        && common.any(|pattern| matches(pattern, name))
}

/// A wildcard is the whole first label, and matches one label.
fn matches(pattern: &str, name: &str) -> bool {
    match (pattern.strip_prefix("*."), name.split_once('.')) {
        (Some(parent), Some((_, rest))) => parent.eq_ignore_ascii_case(rest),
        _ => pattern.eq_ignore_ascii_case(name),
    }
}

/// Checks a version 1 certificate, which webpki cannot read. A trust anchor without name constraints
/// must have signed it directly.
pub(super) fn verify_version_1(
    certificate: &X509Certificate<'_>,
    anchors: &[TrustAnchor<'_>],
    algorithms: &WebPkiSupportedAlgorithms,
    now: UnixTime,
) -> Result<(), &'static str> {
    let validity = certificate.validity();
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if !(validity.not_before.timestamp()..=validity.not_after.timestamp()).contains(&now) {
        return Err("the certificate has expired or is not valid yet");
    }
    let signed: &[u8] = certificate.tbs_certificate.as_ref();
    let signature: &[u8] = &certificate.signature_value.data;
    let has_signed = |anchor: &TrustAnchor<'_>| {
        let key = webpki::spki_for_anchor(anchor);
        RawPublicKeyEntity::try_from(&key).is_ok_and(|key| {
            let mut all = algorithms.all.iter();
            all.any(|&algorithm| key.verify_signature(algorithm, signed, signature).is_ok())
        })
    };
    let mut unconstrained = anchors.iter().filter(|it| it.name_constraints.is_none());
    match unconstrained.any(has_signed) {
        true => Ok(()),
        false => Err("an X.509 version 1 certificate must be signed by the trust anchor itself"),
    }
}
