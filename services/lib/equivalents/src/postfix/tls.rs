//! The server's certificate, and the versions of TLS.

use super::ports::{Port, Service};
use crate::advice::Advice;
use crate::site::Given;
use crate::values::{path, words};

/// From the oldest. Postino speaks the last two.
const VERSIONS: [&str; 6] = ["SSLv2", "SSLv3", "TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"];

pub(super) fn certificate(given: &Given<'_>) -> Option<Advice> {
    let files: Vec<String> = match given.setting.name.as_str() {
        "smtpd_tls_chain_files" => words(&given.value).into_iter().map(str::to_owned).collect(),
        _ => {
            let certificate = given.other("smtpd_tls_cert_file")?;
            vec![
                given
                    .other("smtpd_tls_key_file")
                    .unwrap_or_else(|| certificate.clone()),
                certificate,
            ]
        }
    };
    let (key, certificate) = match files.as_slice() {
        [both] => (both, both),
        [key, certificate] => (key, certificate),
        _ => {
            return Some(Advice::by_hand(
                "Set `tls.certificate` and `tls.key`, and `tls.extra_certificates` for the others.",
            ));
        }
    };
    Some(tls_files(path(certificate)?, path(key)?))
}

pub(crate) fn tls_files(certificate: &str, key: &str) -> Advice {
    let advice =
        Advice::same("One certificate serves all protocols. `acme.enabled` obtains one instead.");
    advice
        .set_text("tls.certificate", certificate)
        .set_text("tls.key", key)
}

/// `smtpd_tls_security_level` and `smtpd_enforce_tls`
pub(super) fn server_tls(given: &Given<'_>) -> Option<Advice> {
    let ports = Port::using(given);
    let requires = |service: Service| {
        ports
            .iter()
            .any(|it| it.service == service && it.requires_tls())
    };
    Some(if requires(Service::Mx) {
        Advice::lacking(
            "Port 25 offers TLS, and cannot require it. Ask senders for it with MTA-STS (`web.mta_sts.mode`).",
        )
    } else if requires(Service::Listener) {
        Advice::lacking(
            "The relay listener offers TLS, and cannot require it. The submission ports take passwords only over TLS.",
        )
    } else if given.value == "none" && ports.iter().any(|it| it.service == Service::Listener) {
        Advice::by_hand("On the relay listener, set `ingress.relay.starttls` to false.")
    } else {
        Advice::settled(
            "Postino offers TLS 1.2 and 1.3, and takes passwords only over TLS. For older devices, see configure.md.",
        )
    })
}

pub(super) fn hidden_keywords(given: &Given<'_>) -> Option<Advice> {
    let value = given.value.to_ascii_lowercase();
    Some(
        match words(&value)
            .iter()
            .any(|it| ["starttls", "auth"].contains(it))
        {
            true => Advice::lacking(
                "Postino always offers STARTTLS, and a login on the submission ports.",
            ),
            false => {
                Advice::settled("Postino's replies and SMTP extensions are fixed. See smtp.md.")
            }
        },
    )
}

/// The oldest TLS version that a list such as `!SSLv2, !SSLv3` or `>=TLSv1.2` allows, as an index into [`VERSIONS`].
fn oldest(list: &str) -> Option<usize> {
    let index = |name: &str| VERSIONS.iter().position(|it| it.eq_ignore_ascii_case(name));
    let (mut least, mut included, mut excluded) = (index("TLSv1")?, Vec::new(), Vec::new());
    for word in words(list).into_iter().flat_map(|it| it.split(':')) {
        if let Some(name) = word.strip_prefix(">=") {
            least = least.max(index(name)?);
        } else if let Some(name) = word.strip_prefix('!') {
            excluded.push(index(name)?);
        } else if !word.starts_with("<=") {
            included.push(index(word)?);
        }
    }
    (least..VERSIONS.len())
        .find(|it| !excluded.contains(it) && (included.is_empty() || included.contains(it)))
}

fn versions(list: &str, if_older: &str) -> Option<Advice> {
    Some(match VERSIONS[oldest(list)?] {
        "TLSv1.2" => {
            Advice::settled("Postino speaks TLS 1.2 and 1.3, with fixed ciphers. See smtp.md.")
        }
        "TLSv1.3" => Advice::lacking("Postino also speaks TLS 1.2, and cannot require 1.3."),
        _ => Advice::lacking(if_older),
    })
}

pub(crate) fn server_versions(list: &str) -> Option<Advice> {
    versions(
        list,
        "Postino needs TLS 1.2 or later. Old devices, such as printers, need a proxy. See configure.md.",
    )
}

pub(super) fn client_versions(given: &Given<'_>) -> Option<Advice> {
    versions(
        &given.value,
        "Postino needs TLS 1.2 or later. To a server with only older versions, it sends in clear text, or defers the mail \
         if TLS is required. See smtp.md.",
    )
}
