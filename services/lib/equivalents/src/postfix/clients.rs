//! Who may send: on which port, from which network, and with which login.

use std::net::IpAddr;

use ipnet::IpNet;

use super::ports::{Port, Service};
use crate::advice::{Advice, Topic};
use crate::read::{MAIN, Program};
use crate::site::Given;
use crate::values::{self, is_yes, words};

/// How a port differs from Postino's listener of the same kind. A restriction that refuses more has its own advice.
pub(super) fn port(port: &Port<'_>) -> Option<Advice> {
    let is_submission = port.service == Service::Submission;
    let is_implicit =
        ["submissions/inet", "smtps/inet", "465/inet"].contains(&port.scope.rsplit(':').next()?);
    let differences = [
        (
            port.service == Service::Listener,
            "Postino has one listener of each kind. Clients with a login use `listen.submission`, and those without one \
             the relay listener (`listen.relay`). See routing.md.",
        ),
        (
            port.accepts_any(|it| it.is_remote && !it.is_trusted && !it.has_login),
            "No restriction that this command knows keeps any client from relaying here. Postino relays only after a \
             login, and for the networks of the relay listener.",
        ),
        (
            is_submission && !port.has_logins(),
            "This port offers no login. On Postino's, every account can log in and send.",
        ),
        (
            is_submission && port.accepts_any(|it| !it.has_login),
            "This port takes some mail without a login, and Postino's takes none. Give those clients a login, or point \
             them at the relay listener or port 25.",
        ),
        (
            port.service != Service::Listener && port.is_on("smtpd_tls_wrappermode") != is_implicit,
            "Only `listen.submissions` has implicit TLS. The other listeners use STARTTLS.",
        ),
        (
            port.service != Service::Listener && port.scope.contains(':'),
            "It listens on one address only. Give Postino's listener such an address.",
        ),
    ];
    let texts: Vec<&str> = differences
        .iter()
        .filter(|it| it.0)
        .map(|it| it.1)
        .collect();
    let mut advice = Advice::lacking(&texts.join(" ")).about(Topic::Relaying);
    advice.subject = Some(port.scope.replace(MAIN, "smtp/inet"));
    (!texts.is_empty()).then_some(advice)
}

/// `::ffff:127.0.0.0/104`, which only repeats an IPv4 network.
fn is_mapped(network: &IpNet) -> bool {
    matches!(network.addr(), IpAddr::V6(address) if address.to_ipv4_mapped().is_some())
}

fn relays(port: &Port<'_>) -> bool {
    port.accepts_any(|it| it.is_trusted && it.is_remote && !it.has_login)
}

/// The relay listener, for the networks that may relay on any port.
pub(super) fn networks(given: &Given<'_>) -> Option<Advice> {
    if !Port::using(given).iter().any(relays) {
        return Some(Advice::settled("No network may relay by this setting."));
    }
    let mut networks: Vec<IpNet> = Vec::new();
    for port in Port::all(given.site).into_iter().filter(relays) {
        // Without an exclusion, the other entries would permit too much.
        let listed = values::networks(&port.networks()).filter(|it| !it.iter().all(is_mapped));
        let Some(listed) = listed else {
            return Some(Advice::by_hand(match port.networks().as_str() {
                "$mynetworks" => {
                    "By mynetworks_style, the host's neighbours may relay. List them in `ingress.relay.networks`. See routing.md."
                }
                _ => {
                    "List the networks in `ingress.relay.networks`. It takes no table, name or exclusion, and not all addresses. See routing.md."
                }
            }));
        };
        for network in listed {
            if !is_mapped(&network) && !networks.contains(&network) {
                networks.push(network);
            }
        }
    }
    let remote: Vec<&IpNet> = networks
        .iter()
        .filter(|it| !it.addr().is_loopback())
        .collect();
    let address = match remote.as_slice() {
        [] if networks.iter().any(|it| it.addr().is_ipv4()) => "127.0.0.1",
        [] => "[::1]",
        remote if remote.iter().all(|it| it.addr().is_ipv4()) => "0.0.0.0",
        _ => "[::]",
    };
    let advice = Advice::same(
        "Clients without a login relay only through the relay listener, on port 2526. Without the last line, they may \
         send only from your domains. See routing.md and sendmail.md.",
    );
    Some(
        advice
            .but_if(!remote.is_empty(), "Point the clients at its port.")
            .set_text("listen.relay", format!("{address}:2526"))
            .set_list("ingress.relay.networks", &networks)
            .set_list("ingress.relay.sender_domains", &["@hosted"])
            .set_list("ingress.relay.any_sender", &networks),
    )
}

/// Whether users can log in to send: at Postfix, or at Dovecot's submission service.
fn users_send(given: &Given<'_>) -> bool {
    let mut dovecot = given
        .site
        .settings
        .iter()
        .filter(|it| it.program == Program::Dovecot);
    Port::all(given.site).iter().any(Port::has_logins)
        || dovecot.any(|it| {
            ["protocols", "submission"].contains(&it.name.as_str())
                && it.value.contains("submission")
        })
}

pub(super) fn logins(given: &Given<'_>) -> Option<Advice> {
    let is_mx = Port::using(given)
        .iter()
        .any(|it| it.service == Service::Mx);
    Some(if is_yes(&given.value) && is_mx {
        Advice::lacking(
            "Port 25 offers no login. Clients that log in there must change to port 587 or 465.",
        )
    } else if given.setting.scope == MAIN && !users_send(given) {
        Advice::same(
            "No port in the input offers a login. If the old server has one, pass the output of postconf -P too. Without \
             these lines, every account can log in and send.",
        )
        .set_text("listen.submission", "off")
        .set_text("listen.submissions", "off")
    } else {
        Advice::settled("The submission ports require a login, and port 25 offers none.")
    })
}

/// `smtpd_sender_login_maps`
pub(super) fn senders(given: &Given<'_>) -> Option<Advice> {
    let advice = match given.value.as_str() {
        "" if !Port::using(given).iter().any(Port::has_logins) => return Some(Advice::off()),
        "" => Advice::by_hand("Postfix knows no owner of an address, so a user may send from any."),
        _ => Advice::by_hand(
            "Mail that claims a hosted address without a login goes to Junk, and is not refused.",
        ),
    };
    let advice = advice.but(
        "In Postino, a user may send from their own addresses and aliases. Grant any other address, or a whole domain. \
         See sharing.md.",
    );
    Some(
        advice
            .run("share add ADDRESS ADDRESS --send-as")
            .run("share add @DOMAIN ADDRESS --send-as"),
    )
}

/// `smtpd_tls_auth_only`
pub(super) fn plaintext(given: &Given<'_>) -> Option<Advice> {
    let is_plain = |port: &Port<'_>| port.has_logins() && !port.requires_tls();
    // A port that offers a login may be missing from the input.
    let is_in_doubt = given.setting.line > 0 && !Port::all(given.site).iter().any(Port::has_logins);
    Some(match !is_yes(&given.value) && (is_in_doubt || Port::using(given).iter().any(is_plain)) {
        true => Advice::by_hand(
            "Clients that log in without TLS, such as printers, stop sending. With this setting they go on, and passwords \
             cross the network unencrypted, in IMAP and POP3 too.",
        )
        .set_text("auth.plaintext", "always"),
        false => Advice::settled("Postino takes passwords only over TLS, or from loopback."),
    })
}

pub(super) fn login_options(given: &Given<'_>) -> Option<Advice> {
    Some(match words(&given.value).contains(&"noanonymous") {
        true => Advice::settled("Postino takes passwords only over TLS, or from loopback."),
        false => Advice::lacking(
            "Postino has no anonymous login. Point such clients at the relay listener. See routing.md.",
        ),
    })
}

/// `smtpd_sasl_local_domain`, which only Cyrus SASL uses.
pub(super) fn login_domain(given: &Given<'_>) -> Option<Advice> {
    Some(match given.other("smtpd_sasl_type").as_deref() {
        Some("dovecot") => Advice::settled("Dovecot ignores it."),
        _ => Advice::by_hand(
            "A login name is an address. For names without a domain, set `auth.default_domain`.",
        ),
    })
}

pub(super) fn unlisted_recipients(given: &Given<'_>) -> Option<Advice> {
    let is_lax = |port: &Port<'_>| {
        port.service == Service::Mx && !port.mentions("reject_unlisted_recipient")
    };
    Some(
        match !is_yes(&given.value) && Port::using(given).iter().any(is_lax) {
            true => super::addresses::any_recipient(),
            false => Advice::settled(
                "Postino refuses an unknown recipient at once, and sends no bounce.",
            ),
        },
    )
}
