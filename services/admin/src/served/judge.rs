//! What is wrong with the certificates of one process. No I/O.

use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

use postino_net::tls::served_for;
use postino_planner::first_few;
use postino_proto::cluster::v1::served_certificate::Source;
use postino_proto::cluster::v1::{ServedCertificate, ServedCertificates};

use crate::output;

/// Seconds by which an issuer's clock may be ahead.
const CLOCK_SKEW: u64 = 60;
const USE_A_CA: &str = "set tls.certificate or acme.enabled; in the chart, tls.certManager, tls.existingSecret or tls.acme";

/// What to judge.
#[derive(Debug, Clone, Copy)]
pub enum Scope<'a> {
    /// All certificates and public names. A self-signed certificate counts as the operator's choice.
    Process,
    /// What a client gets that asks for this name.
    Name(&'a str),
}

/// The kinds of faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The validity has not begun.
    NotYetValid,
    /// The validity has ended.
    Expired,
    /// Renewal is overdue.
    ExpiresSoon,
    /// No certificate covers a name.
    Uncovered,
    /// No CA has issued the certificate.
    SelfSigned,
    /// ACME is on, and has no certificate yet.
    AwaitsAcme,
}

/// A reason for clients to refuse a certificate, now or soon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// Its kind.
    pub kind: Kind,
    pub(crate) problem: String,
    pub(crate) remedy: &'static str,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.problem, self.remedy)
    }
}

/// The faults at `now`. Their texts do not depend on the time, so equal faults can be told once.
pub fn judge(served: &ServedCertificates, scope: Scope<'_>, now: SystemTime) -> Vec<Fault> {
    let Some(main) = served.certificates.first() else {
        return Vec::new();
    };
    let now = now.duration_since(UNIX_EPOCH).map_or(0, |it| it.as_secs());
    let (certificates, mut missing) = match scope {
        Scope::Process => (
            served.certificates.iter().collect(),
            served.public_names.clone(),
        ),
        Scope::Name(name) => (served_for(served, name), vec![name.to_owned()]),
    };
    missing.retain(|name| served_for(served, name).is_empty());
    let mut faults = Vec::from_iter(certificates.iter().filter_map(|it| validity(it, now)));
    let depends_on_main = !missing.is_empty() || certificates.contains(&main);
    if served.uses_acme && main.source() == Source::Generated && depends_on_main {
        faults.push(Fault {
            kind: Kind::AwaitsAcme,
            problem: "ACME has issued no certificate yet, so a self-signed one is served"
                .to_owned(),
            remedy: "see the log of the access role, which needs listen.web",
        });
    } else if !missing.is_empty() {
        faults.push(uncovered(&missing, main, scope));
    } else if let Scope::Name(_) = scope {
        let untrusted = certificates.into_iter().filter(|it| it.is_self_signed);
        faults.extend(untrusted.map(self_signed));
    }
    faults
}

/// The setting that a certificate comes from.
fn origin(certificate: &ServedCertificate) -> String {
    match certificate.source() {
        Source::MainFile => "tls.certificate".to_owned(),
        Source::ExtraFile => format!("tls.extra_certificates: {}", certificate.file),
        Source::Acme => "acme".to_owned(),
        Source::Generated | Source::Unspecified => "tls".to_owned(),
    }
}

fn validity(certificate: &ServedCertificate, now: u64) -> Option<Fault> {
    let renew = match certificate.source() {
        Source::Acme => "its renewal fails; the log of the access role has the CA's reason",
        _ => "renew it, and replace the files or their Secret",
    };
    let (kind, verb, at, remedy) = if now > certificate.not_after {
        (Kind::Expired, "expired on", certificate.not_after, renew)
    } else if now + CLOCK_SKEW < certificate.not_before {
        let remedy = "check the clocks, or keep the previous certificate until then";
        (
            Kind::NotYetValid,
            "is not valid before",
            certificate.not_before,
            remedy,
        )
    } else if now >= certificate.overdue_from {
        (
            Kind::ExpiresSoon,
            "expires on",
            certificate.not_after,
            renew,
        )
    } else {
        return None;
    };
    let at = output::time(at.saturating_mul(1000));
    let problem = format!("{}: the certificate {verb} {at}", origin(certificate));
    Some(Fault {
        kind,
        problem,
        remedy,
    })
}

fn uncovered(names: &[String], main: &ServedCertificate, scope: Scope<'_>) -> Fault {
    let instead = match main.names.as_slice() {
        [] => "without a DNS name in subjectAltName".to_owned(),
        names => format!("for {}", first_few(names)),
    };
    let names = names.join(", ");
    Fault {
        kind: Kind::Uncovered,
        problem: format!("no certificate covers {names}, so clients get one {instead}"),
        remedy: match (main.source(), scope) {
            (Source::Acme, _) => {
                "ACME adds a name once the CA reaches the web listener under it; see the log of the access role"
            }
            (Source::Generated, Scope::Process) => {
                "add the name to tls.names, or set tls.certificate or acme.enabled"
            }
            (Source::Generated, Scope::Name(_)) => USE_A_CA,
            _ => {
                "reissue tls.certificate with the name, add one to tls.extra_certificates, or correct the name in [public]"
            }
        },
    }
}

fn self_signed(certificate: &ServedCertificate) -> Fault {
    let origin = origin(certificate);
    Fault {
        kind: Kind::SelfSigned,
        problem: format!("{origin}: the certificate is self-signed, so clients do not trust it"),
        remedy: match certificate.source() {
            Source::Generated => USE_A_CA,
            _ => "replace it with one from a CA",
        },
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::Kind::{AwaitsAcme, Expired, ExpiresSoon, NotYetValid, SelfSigned, Uncovered};
    use super::*;

    /// Each certificate is a list of properties and names. It is valid from second 1,000 to 2,000.
    fn served(certificates: &str) -> ServedCertificates {
        let certificate = |text: &str| ServedCertificate {
            source: match text.contains("generated") {
                true => Source::Generated.into(),
                false => Source::ExtraFile.into(),
            },
            file: String::new(),
            names: text.split(' ').map(str::to_owned).collect(),
            not_before: 1000,
            not_after: if text.contains("old") { 1100 } else { 2000 },
            overdue_from: 1900,
            is_self_signed: text.contains("generated"),
            is_rsa: text.contains("rsa"),
        };
        ServedCertificates {
            certificates: certificates.split(", ").map(certificate).collect(),
            public_names: vec!["imap.a.test".to_owned()],
            uses_acme: certificates.contains("acme"),
            ..ServedCertificates::default()
        }
    }

    fn kinds(certificates: &str, scope: Scope<'_>, now: u64) -> Vec<Kind> {
        let faults = judge(
            &served(certificates),
            scope,
            UNIX_EPOCH + Duration::from_secs(now),
        );
        faults.iter().map(|it| it.kind).collect()
    }

    #[test]
    fn a_certificate_is_good_from_its_start_until_renewal_is_overdue() {
        for (now, expected) in [
            (939, Some(NotYetValid)),
            (940, None),
            (1899, None),
            (1900, Some(ExpiresSoon)),
            (2000, Some(ExpiresSoon)),
            (2001, Some(Expired)),
        ] {
            assert_eq!(
                kinds("*.a.test", Scope::Process, now),
                expected.as_slice(),
                "{now}"
            );
        }
    }

    #[test]
    fn a_name_is_judged_by_the_certificates_that_clients_get() {
        let cases: &[(&str, &[Kind], &[Kind])] = &[
            ("IMAP.a.test", &[], &[]),
            ("*.test a.test", &[Uncovered], &[Uncovered]),
            ("old b.test", &[Expired, Uncovered], &[Uncovered]),
            ("b.test, *.a.test", &[], &[]),
            ("old *.a.test, imap.a.test", &[Expired], &[]),
            ("*.a.test, old imap.a.test", &[Expired], &[Expired]),
            ("imap.a.test, old imap.a.test", &[Expired], &[]),
            ("imap.a.test, old rsa *.a.test", &[Expired], &[Expired]),
            ("generated imap.a.test, *.a.test", &[], &[SelfSigned]),
            ("generated b.test", &[Uncovered], &[Uncovered]),
            ("acme generated b.test", &[AwaitsAcme], &[AwaitsAcme]),
            ("acme generated imap.a.test", &[AwaitsAcme], &[AwaitsAcme]),
            ("acme generated b.test, *.a.test", &[AwaitsAcme], &[]),
            ("acme b.test", &[Uncovered], &[Uncovered]),
        ];
        for &(all, of_process, of_name) in cases {
            assert_eq!(kinds(all, Scope::Process, 1500), of_process, "{all}");
            assert_eq!(
                kinds(all, Scope::Name("imap.a.test"), 1500),
                of_name,
                "{all}"
            );
        }
    }
}
