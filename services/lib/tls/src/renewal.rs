//! When a certificate needs renewal, and how to say so.

use std::time::{SystemTime, UNIX_EPOCH};

use rustls_pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;

/// How to renew a certificate between processes.
pub const RENEWAL_ADVICE: &str = "renew it with its issuer, or run postino certificates DIR again \
    with the same options, and distribute the files";

/// Warnings start this many seconds before expiry at most.
const MAX_NOTICE: u64 = 30 * 24 * 3600;

/// The end of a certificate's validity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expiry {
    /// The last valid moment, in Unix seconds.
    pub at: u64,
    /// When renewal is overdue, in Unix seconds: in the last tenth of the lifetime, and within 30 days
    /// of expiry. Automatic renewal usually leaves a third.
    pub warn_from: u64,
    /// Whether this is the certificate of an issuer.
    pub is_ca: bool,
}

impl Expiry {
    /// Of one certificate, taken as the first of its chain; `None` if it cannot be parsed.
    pub fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        parse(certificate).as_ref().map(Self::of_parsed)
    }

    fn of_parsed(certificate: &X509Certificate<'_>) -> Self {
        let validity = certificate.validity();
        let [from, at] = [validity.not_before, validity.not_after]
            .map(|time| u64::try_from(time.timestamp()).unwrap_or(0));
        Self {
            at,
            warn_from: at - (at.saturating_sub(from) / 10).min(MAX_NOTICE),
            is_ca: false,
        }
    }

    /// Of the first certificate in `chain` and of its issuers, up to one of the `trusted` CAs. Other CAs
    /// do not count, because a replaced CA often stays in the file.
    pub(crate) fn of_chain(
        chain: &[CertificateDer<'_>],
        trusted: &[CertificateDer<'_>],
    ) -> Vec<Self> {
        let Some(own) = chain.first().and_then(parse) else {
            return Vec::new();
        };
        let (mut all, mut last) = (vec![Self::of_parsed(&own)], own);
        for _ in chain {
            let root = issuer(&last, trusted);
            let is_root = root.is_some();
            let Some(next) = root.or_else(|| issuer(&last, &chain[1..])) else {
                break;
            };
            all.push(Self {
                is_ca: true,
                ..Self::of_parsed(&next)
            });
            if is_root {
                break;
            }
            last = next;
        }
        all
    }

    /// Whether renewal is overdue; also true after expiry.
    pub fn is_soon(&self, now: SystemTime) -> bool {
        seconds(now) >= self.warn_from
    }

    /// Whether the certificate has expired.
    pub fn has_passed(&self, now: SystemTime) -> bool {
        seconds(now) > self.at
    }

    /// Such as "the CA certificate expires on 2030-01-02 00:00:00 UTC".
    pub fn describe(&self, now: SystemTime) -> String {
        let kind = if self.is_ca { "CA " } else { "" };
        let verb = match self.has_passed(now) {
            true => "expired",
            false => "expires",
        };
        format!("the {kind}certificate {verb} on {}", date(self.at))
    }
}

/// Explains why peers would refuse our certificate, and what to do. `own` is its expiry.
pub(crate) fn refusal(error: &webpki::Error, own: Option<&Expiry>) -> String {
    match error {
        webpki::Error::CertExpired { not_after, .. } => {
            let at = not_after.as_secs();
            let is_ca = own.is_some_and(|own| own.at != at);
            let kind = if is_ca { "CA " } else { "" };
            format!(
                "the {kind}certificate expired on {}: {RENEWAL_ADVICE}",
                date(at)
            )
        }
        webpki::Error::CertNotValidYet { time, not_before } => format!(
            "the certificate is not valid before {}, and it is now {}: check the clocks of this \
             machine and of the issuer",
            date(not_before.as_secs()),
            date(time.as_secs())
        ),
        _ => format!(
            "the certificate is not valid for the configured CAs: {error}; one of them must issue \
             it for both server and client authentication"
        ),
    }
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    Some(x509_parser::parse_x509_certificate(certificate).ok()?.1)
}

/// Of the candidates with the issuer's name, the one that expires last.
fn issuer<'a>(
    certificate: &X509Certificate<'_>,
    candidates: &'a [CertificateDer<'_>],
) -> Option<X509Certificate<'a>> {
    let parsed = candidates.iter().filter_map(parse);
    parsed
        .filter(|it| it.subject().as_raw() == certificate.issuer().as_raw())
        .max_by_key(|it| it.validity().not_after.timestamp())
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |it| it.as_secs())
}

fn date(seconds: u64) -> String {
    let time = jiff::Timestamp::from_second(i64::try_from(seconds).unwrap_or(i64::MAX));
    let time = time.unwrap_or(jiff::Timestamp::MAX);
    time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rcgen::{CertificateParams, DnType, Issuer, KeyPair};

    use super::*;

    /// That many hours after the start of 2030.
    fn hour(hours: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(1_893_456_000 + hours * 3600)
    }

    fn certificate(subject: &str, issuer: &str, days: u64) -> CertificateDer<'static> {
        let params = |name: &str| {
            let mut params = CertificateParams::default();
            params.distinguished_name.push(DnType::CommonName, name);
            params.not_before = hour(0).into();
            params.not_after = hour(days * 24).into();
            params
        };
        let key = KeyPair::generate().expect("a key");
        let signed = params(subject).signed_by(&key, &Issuer::new(params(issuer), &key));
        signed.expect("signed").into()
    }

    #[test]
    fn the_notice_depends_on_the_lifetime() {
        for (days, first_hour) in [(1, 22), (90, 81 * 24), (365, 335 * 24), (3650, 3620 * 24)] {
            let expiry = Expiry::of(&certificate("store", "root", days)).expect("parsed");
            assert!(!expiry.is_soon(hour(first_hour - 1)), "{days}");
            assert!(expiry.is_soon(hour(first_hour)), "{days}");
            assert!(!expiry.has_passed(hour(days * 24)), "{days}");
        }
    }

    #[test]
    fn only_the_issuers_in_use_count() {
        let chain = [
            certificate("store", "intermediate", 9),
            certificate("intermediate", "root", 2),
        ];
        let trusted = [
            certificate("replaced", "replaced", 1),
            certificate("root", "root", 1),
            certificate("root", "root", 5),
        ];
        let all = Expiry::of_chain(&chain, &trusted);
        assert_eq!(
            Vec::from_iter(all.iter().map(|it| it.describe(hour(72)))),
            [
                "the certificate expires on 2030-01-10 00:00:00 UTC",
                "the CA certificate expired on 2030-01-03 00:00:00 UTC",
                "the CA certificate expires on 2030-01-06 00:00:00 UTC",
            ]
        );
    }
}
