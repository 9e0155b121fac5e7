//! DKIM (RFC 6376) and ARC (RFC 8617) verification from the header and the body hashes.

use mail_auth::common::crypto::{Algorithm, HashAlgorithm};
use mail_auth::dkim::{Canonicalization, DkimError, Signature};
use mail_auth::{
    AuthenticatedMessage, DkimOutput, DkimResult, DnsError, Error, MessageAuthenticator,
};
use postino_proto::routing::v1::{ArcSet, AuthResult, BodyHash, DkimVerification};
use tokio::time::{Instant, timeout_at};

/// DKIM signatures that are verified, from the top (RFC 6376 section 6.1).
const MAX_SIGNATURES: usize = 10;
/// Verification time grows with the product of these two: the fields of the header, and the names
/// in a signature's `h=` tag.
const MAX_FIELDS: usize = 2000;
const MAX_SIGNED_FIELDS: usize = 500;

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

/// A copy of the message for each DKIM signature, so that their keys are fetched concurrently.
pub(super) fn one_per_signature<'a>(
    message: &AuthenticatedMessage<'a>,
) -> Vec<AuthenticatedMessage<'a>> {
    let singles = message.dkim_headers.iter().cloned().map(|mut field| {
        // Failure reports (RFC 6651) and ATPS (RFC 6541) would cost further queries.
        field.header.r = false;
        field.header.atps = None;
        AuthenticatedMessage {
            headers: message.headers.clone(),
            body_hashes: message.body_hashes.clone(),
            dkim_headers: vec![field],
            ..AuthenticatedMessage::default()
        }
    });
    singles.collect()
}

/// Why a signature is not verified at all.
fn unacceptable(signature: &Signature) -> Option<&'static str> {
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
    } else {
        None
    }
}

/// Verifies one of the copies of [`one_per_signature`].
pub(super) async fn dkim<'a>(
    dns: &MessageAuthenticator,
    single: &'a AuthenticatedMessage<'a>,
    deadline: Instant,
) -> DkimOutput<'a> {
    let signature = &single.dkim_headers[0].header;
    if unacceptable(signature).is_some() {
        return DkimOutput::perm_err(Error::ParseError).with_signature(signature);
    }
    let outputs = timeout_at(deadline, dns.verify_dkim(single)).await;
    outputs
        .ok()
        .and_then(|mut outputs| outputs.pop())
        .unwrap_or_else(|| {
            let error = Error::Dns(DnsError::Resolver("timeout".to_owned()));
            DkimOutput::temp_err(error).with_signature(signature)
        })
}

/// The results of the verified signatures, and one for all that cannot be parsed.
pub(super) fn report(
    message: &AuthenticatedMessage<'_>,
    outputs: &[DkimOutput<'_>],
) -> Vec<DkimVerification> {
    let verified = outputs.iter().filter_map(|output| {
        let signature = output.signature()?;
        let (result, reason) = match output.result() {
            DkimResult::Pass => (AuthResult::Pass, ""),
            DkimResult::None => (AuthResult::None, ""),
            DkimResult::Neutral(Error::Dkim(DkimError::FailedBodyHashMatch)) => {
                (AuthResult::Fail, "body hash mismatch")
            }
            DkimResult::Neutral(_) => (AuthResult::Neutral, "signature expired"),
            DkimResult::Fail(_) => (AuthResult::Fail, "bad signature"),
            DkimResult::TempError(_) => (AuthResult::Temperror, "key lookup failed"),
            DkimResult::PermError(_) => (
                AuthResult::Permerror,
                unacceptable(signature).unwrap_or("no usable key"),
            ),
        };
        Some(DkimVerification {
            result: result.into(),
            domain: signature.d.clone(),
            selector: signature.s.clone(),
            reason: reason.to_owned(),
        })
    });
    let mut names = message.errors.iter().map(|field| field.name.trim_ascii());
    let malformed = names.any(|name| name.eq_ignore_ascii_case(b"DKIM-Signature"));
    let malformed = malformed.then(|| DkimVerification {
        result: AuthResult::Permerror.into(),
        reason: "malformed signature".to_owned(),
        ..DkimVerification::default()
    });
    verified.chain(malformed).collect()
}

/// Validates the ARC chain. Returns its sets unless it has failed.
pub(super) async fn arc<'a>(
    dns: &MessageAuthenticator,
    message: &'a AuthenticatedMessage<'a>,
    deadline: Instant,
) -> (AuthResult, Vec<ArcSet>) {
    let (seals, signatures) = (&message.as_headers, &message.ams_headers);
    if seals.len() != signatures.len()
        || seals.iter().any(|seal| seal.header.a == Algorithm::RsaSha1)
        || signatures
            .iter()
            .any(|field| field.header.h.len() > MAX_SIGNED_FIELDS)
    {
        return (AuthResult::Fail, Vec::new());
    }
    let output = timeout_at(deadline, dns.verify_arc(message)).await;
    let result = match output.as_ref().map(|output| output.result()) {
        Ok(DkimResult::Pass) => AuthResult::Pass,
        Ok(DkimResult::TempError(_)) | Err(_) => AuthResult::Temperror,
        Ok(DkimResult::None) => return (AuthResult::None, Vec::new()),
        Ok(_) => return (AuthResult::Fail, Vec::new()),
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
