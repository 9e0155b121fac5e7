//! The relay host, and the TLS that Postfix requires of other servers.

use std::net::Ipv4Addr;

use crate::advice::Advice;
use crate::site::Given;
use crate::values::{host, is_yes, path, words};

/// A parameter as the default transport sees it, in lower case.
fn client(given: &Given<'_>, name: &str) -> String {
    let scope = if given.setting.scope.ends_with("/unix") {
        given.setting.scope.as_str()
    } else {
        "smtp/unix"
    };
    given.site.value(scope, name).to_ascii_lowercase()
}

/// `smtp_tls_security_level`, or what the older parameters give without it.
fn level(given: &Given<'_>) -> String {
    let is_on = |name: &str| is_yes(&client(given, name));
    match client(given, "smtp_tls_security_level") {
        level if !level.is_empty() => level,
        _ if !is_on("smtp_enforce_tls") => "may".to_owned(),
        _ if is_on("smtp_tls_enforce_peername") => "verify".to_owned(),
        _ => "encrypt".to_owned(),
    }
}

fn verifies(given: &Given<'_>) -> bool {
    ["verify", "secure"].contains(&level(given).as_str())
}

/// Adds the entry of `outbound.tls_policy` for a level that requires TLS. It covers MX hosts and routes.
fn with_policy(advice: Advice, given: &Given<'_>) -> Advice {
    let has_authorities = ["smtp_tls_CAfile", "smtp_tls_CApath"]
        .iter()
        .any(|it| !client(given, it).is_empty());
    let advice = advice.but_if(
        verifies(given) && !has_authorities,
        "Postfix has no CA to verify with, and Postino trusts the system's.",
    );
    let (advice, policy) = match level(given).as_str() {
        "none" | "may" | "dane" => return advice,
        "encrypt" => (advice, "encrypt"),
        "verify" => (advice, "verify"),
        "secure" => (
            advice.but_if(given.other("relayhost").is_none(), "Postino verifies the name of the MX host, and not the recipient's domain."),
            "verify",
        ),
        _ => (
            advice.but("Postino cannot require DANE or a fingerprint. This policy requires a certificate from a trusted CA instead."),
            "verify",
        ),
    };
    advice.set_text("outbound.tls_policy.\"*\"", policy)
}

pub(super) fn relay_host(given: &Given<'_>) -> Option<Advice> {
    let Some(advice) = next_hop(given) else {
        let advice = Advice::by_hand(
            "Put the host into `routing.routes` or `outbound.smart_hosts`. See outbound.md.",
        );
        return Some(with_policy(advice, given));
    };
    let advice = advice.but_if(
        level(given) == "dane",
        "Postfix checks the host's TLSA records. To require TLS, use `outbound.tls_policy`.",
    );
    Some(with_policy(advice, given))
}

fn next_hop(given: &Given<'_>) -> Option<Advice> {
    let hops = words(&given.value);
    let hop = *hops.first()?;
    let (name, port) = hop.rsplit_once(':').unwrap_or((hop, "25"));
    let port: u16 = match port {
        "smtp" => 25,
        "submission" => 587,
        "smtps" | "submissions" => 465,
        port => port.parse::<u16>().ok().filter(|it| *it > 0)?,
    };
    let target = host(name.trim_matches(['[', ']']))?;
    let [logs_in, is_wrapped] =
        ["smtp_sasl_auth_enable", "smtp_tls_wrappermode"].map(|it| is_yes(&client(given, it)));
    let key = |name: &str| format!("outbound.smart_hosts.relayhost.{name}");
    let mut advice = match logs_in || is_wrapped {
        true => Advice::same("Postino always uses TLS to a smart host, and verifies its certificate. See outbound.md.")
            .but_if(!verifies(given), "Postfix does not, so check that the certificate is valid.")
            .set_text(&key("host"), &target)
            .set(&key("port"), port)
            .set_text(&key("tls"), if is_wrapped { "implicit" } else { "starttls" }),
        false => Advice::same("").set_list("routing.routes", &[format!("*={target}:{port}")]),
    };
    if logs_in {
        advice = advice
            .but("Take the user name and the password from smtp_sasl_password_maps.")
            .set_text(&key("username"), "USER")
            .set_text(&key("password_file"), "/etc/postino/relayhost-password");
    }
    let uses_mx = !name.starts_with('[') && target.parse::<Ipv4Addr>().is_err();
    Some(
        advice
            .but_if(
                uses_mx,
                "Postino looks up the name's address, not its MX records.",
            )
            .but_if(
                hops.len() > 1,
                "It takes one name: give that the addresses of all hosts.",
            ),
    )
}

/// The parameters that make up the level.
pub(super) fn client_tls(given: &Given<'_>) -> Option<Advice> {
    if given.other("relayhost").is_some() {
        return Some(Advice::settled("It is part of the advice for relayhost."));
    }
    let text = "This turns DANE and MTA-STS off for all domains. See outbound.md.";
    Some(match level(given).as_str() {
        "may" | "dane" => {
            Advice::settled("Postino uses TLS where it is offered, and enforces DANE and MTA-STS.")
        }
        "none" => Advice::by_hand(text).set_text("outbound.tls_policy.\"*\"", "none"),
        _ => with_policy(Advice::same(text), given),
    })
}

pub(super) fn implicit_tls(given: &Given<'_>) -> Option<Advice> {
    Some(match (is_yes(&given.value), given.other("relayhost")) {
        (false, _) => Advice::off(),
        (true, Some(_)) => Advice::settled("It is part of the advice for relayhost."),
        (true, None) => Advice::by_hand(
            "Only an entry of `outbound.smart_hosts` can use implicit TLS. See outbound.md.",
        ),
    })
}

/// `smtp_tls_CAfile` and `smtp_tls_CApath`
pub(super) fn authorities(given: &Given<'_>) -> Option<Advice> {
    let file = path(&given.value)?;
    let system = [
        "/ca-certificates.crt",
        "/ca-bundle.crt",
        "/etc/ssl/certs",
        "/etc/pki/tls/certs",
    ];
    Some(
        if system
            .iter()
            .any(|it| file.trim_end_matches('/').ends_with(it))
        {
            Advice::settled("Postino trusts the system's CAs.")
        } else if given.setting.name == "smtp_tls_CApath" {
            Advice::by_hand(
                "Join the certificates in one file, for `outbound.ca_file`. Postino also trusts the system's CAs.",
            )
        } else {
            Advice::same("Postino also trusts the system's CAs.")
            .but_if(verifies(given), "To trust only these, use a smart host with its own `ca_file`. See outbound.md.")
            .set_text("outbound.ca_file", file)
        },
    )
}
