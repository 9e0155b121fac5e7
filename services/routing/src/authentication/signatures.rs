//! DKIM (RFC 6376) and ARC (RFC 8617) verification from the header and the body hashes.

use futures::future::join_all;
use mail_auth::common::crypto::{Algorithm, HashAlgorithm};
use mail_auth::common::headers::Header;
use mail_auth::common::verify::VerifySignature as _;
use mail_auth::dkim::{Canonicalization, DkimError, Signature};
use mail_auth::{AuthenticatedMessage, DkimResult, Error, MessageAuthenticator, Parameters};
use postino_dkim::{KeyUse, SignatureField};
use postino_proto::routing::v1::{ArcSet, AuthResult, BodyHash, DkimVerification};
use postino_sender_policy::Dns;

use super::keys::Keys;

const MALFORMED: &str = "malformed signature";
/// DKIM signatures that are verified, from the top (RFC 6376 section 6.1).
const MAX_SIGNATURES: usize = 10;
/// Verification time grows with the product of these two: the fields of the header, and the names
/// in a signature's `h=` tag.
const MAX_FIELDS: usize = 2000;
const MAX_SIGNED_FIELDS: usize = 500;
/// RFC 8617 section 5.2.
const MAX_ARC_SETS: usize = 50;

/// Parses a header with its empty line. A header with too many fields counts as unsigned.
pub(super) fn parse<'a>(header: &'a [u8], hashes: &[BodyHash]) -> AuthenticatedMessage<'a> {
    let starts_field = |line: &&[u8]| !matches!(line.first(), Some(b' ' | b'\t'));
    let lines = header.split(|byte| *byte == b'\n').filter(starts_field);
    if lines.count() > MAX_FIELDS {
        return AuthenticatedMessage::default();
    }
    let mut message =
        AuthenticatedMessage::parse_with_opts(header, None, false).unwrap_or_default();
    for (canonicalization, algorithm, limit, hash) in &mut message.body_hashes {
        let relaxed = *canonicalization == Canonicalization::Relaxed;
        let given = hashes.iter().find(|given| {
            (given.relaxed, given.limit) == (relaxed, *limit) && *algorithm == HashAlgorithm::Sha256
        });
        // No signature has an empty body hash.
        *hash = given.map(|given| given.sha256.to_vec()).unwrap_or_default();
    }
    message.dkim_headers.truncate(MAX_SIGNATURES);
    message
}

/// Why a signature is not verified at all.
fn unacceptable(field: &Header<'_, Signature>) -> Option<&'static str> {
    let signature = &field.header;
    if signature.a == Algorithm::RsaSha1 {
        // RFC 8301 section 3.1.
        Some("SHA-1 is obsolete")
    } else if !signature
        .h
        .iter()
        .any(|name| name.eq_ignore_ascii_case("From"))
    {
        // RFC 6376 section 6.1.1.
        Some("From is not signed")
    } else if signature.h.len() > MAX_SIGNED_FIELDS {
        Some("too many signed fields")
    } else if !SignatureField::Dkim.is_well_formed(field.value) {
        Some(MALFORMED)
    } else {
        None
    }
}

/// The results of the signatures, and one for all that cannot be parsed.
pub(super) async fn dkim(
    verifier: &MessageAuthenticator,
    dns: &dyn Dns,
    message: &AuthenticatedMessage<'_>,
) -> Vec<DkimVerification> {
    let fields = message.dkim_headers.iter();
    let checks: Vec<_> = fields
        .map(|it| verify(verifier, dns, message, it))
        .collect();
    let results = message.dkim_headers.iter().zip(join_all(checks).await);
    let verified = results.map(|(field, (result, reason))| DkimVerification {
        result: result.into(),
        domain: field.header.d.clone(),
        selector: field.header.s.clone(),
        reason,
    });
    let mut names = message.errors.iter().map(|field| field.name.trim_ascii());
    let malformed = names.any(|name| name.eq_ignore_ascii_case(b"DKIM-Signature"));
    let malformed = malformed.then(|| DkimVerification {
        result: AuthResult::Permerror.into(),
        reason: MALFORMED.to_owned(),
        ..DkimVerification::default()
    });
    verified.chain(malformed).collect()
}

fn key_use(message: &AuthenticatedMessage<'_>) -> KeyUse {
    let mut names = message.headers.iter().map(|(name, _)| name);
    match names.any(|name| name.eq_ignore_ascii_case(b"TLS-Report-Domain")) {
        true => KeyUse::TlsReport,
        false => KeyUse::Email,
    }
}

/// The result of one signature, and the reason unless it passes.
async fn verify<'a>(
    verifier: &MessageAuthenticator,
    dns: &dyn Dns,
    message: &AuthenticatedMessage<'a>,
    field: &Header<'a, Signature>,
) -> (AuthResult, String) {
    if let Some(reason) = unacceptable(field) {
        return (AuthResult::Permerror, reason.to_owned());
    }
    let name = field.header.domain_key();
    let keys = Keys::fetch(dns, [name.clone()].into(), key_use(message)).await;
    let mut field = field.clone();
    // Failure reports (RFC 6651) and ATPS (RFC 6541) would need further queries.
    (field.header.r, field.header.atps) = (false, None);
    let single = AuthenticatedMessage {
        headers: message.headers.clone(),
        body_hashes: message.body_hashes.clone(),
        dkim_headers: vec![field],
        ..AuthenticatedMessage::default()
    };
    let parameters = Parameters::new(&single).with_txt_cache(&keys);
    let outputs = verifier.verify_dkim(parameters).await;
    let (result, reason) = match outputs.last().map(|output| output.result()) {
        Some(DkimResult::Pass) => (AuthResult::Pass, ""),
        Some(DkimResult::None) | None => (AuthResult::None, ""),
        Some(DkimResult::Neutral(Error::Dkim(DkimError::FailedBodyHashMatch))) => {
            (AuthResult::Fail, "body hash mismatch")
        }
        Some(DkimResult::Neutral(_)) => (AuthResult::Neutral, "signature expired"),
        Some(DkimResult::Fail(_)) => (AuthResult::Fail, "bad signature"),
        Some(DkimResult::TempError(_)) => (AuthResult::Temperror, "key lookup failed"),
        Some(DkimResult::PermError(_)) => (
            AuthResult::Permerror,
            keys.problem(&name).unwrap_or("no usable key"),
        ),
    };
    (result, reason.to_owned())
}

/// Whether every ARC field is well-formed and belongs to a complete set (RFC 8617 section 5.2).
fn has_valid_arc_structure(message: &AuthenticatedMessage<'_>) -> bool {
    let (seals, signatures) = (&message.as_headers, &message.ams_headers);
    let is_well_formed = |(name, value): &(&[u8], &[u8])| {
        SignatureField::of_arc(name.trim_ascii()).is_none_or(|field| field.is_well_formed(value))
    };
    seals.len() <= MAX_ARC_SETS
        && seals.len() == signatures.len()
        && seals.len() == message.aar_headers.len()
        && seals.iter().all(|seal| seal.header.a != Algorithm::RsaSha1)
        && signatures
            .iter()
            .all(|it| it.header.h.len() <= MAX_SIGNED_FIELDS)
        && message.headers.iter().all(is_well_formed)
}

/// Validates the ARC chain. Returns its sets unless it has failed.
pub(super) async fn arc<'a>(
    verifier: &MessageAuthenticator,
    dns: &dyn Dns,
    message: &'a AuthenticatedMessage<'a>,
) -> (AuthResult, Vec<ArcSet>) {
    if !has_valid_arc_structure(message) {
        return (AuthResult::Fail, Vec::new());
    }
    let seals = &message.as_headers;
    // Only the newest message signature is verified.
    let newest = message.ams_headers.last().map(|it| it.header.domain_key());
    let names = seals
        .iter()
        .map(|it| it.header.domain_key())
        .chain(newest)
        .collect();
    let keys = Keys::fetch(dns, names, KeyUse::Email).await;
    let parameters = Parameters::new(message).with_txt_cache(&keys);
    let result = match verifier.verify_arc(parameters).await.result() {
        DkimResult::Pass => AuthResult::Pass,
        DkimResult::TempError(_) => AuthResult::Temperror,
        DkimResult::None => return (AuthResult::None, Vec::new()),
        _ => return (AuthResult::Fail, Vec::new()),
    };
    let sets = seals
        .iter()
        .zip(&message.aar_headers)
        .map(|(seal, results)| ArcSet {
            sealer: seal.header.d.clone(),
            results: results.value.to_vec().into(),
        });
    (result, sets.collect())
}
