//! The words of `smtpd_recipient_restrictions` and its kind.

use super::Service;
use super::rules::{REJECT_SCORE, dns_list, dns_lists};
use crate::advice::Topic::{Refusals, Relaying};
use crate::advice::{Advice, Topic};
use crate::site::Given;
use crate::table::{Table, by_hand, lacking, needless, with};
use crate::values;

pub(crate) static RESTRICTIONS: Table = Table(&[
    needless(
        "permit_sasl_authenticated reject_unauth_destination defer_unauth_destination permit_auth_destination permit",
        "Postino relays only for users who have logged in, and on the relay listener.",
    ),
    needless("permit_mynetworks permit_inet_interfaces", "The relay listener replaces it: see mynetworks."),
    needless(
        "reject_unlisted_recipient reject_sender_login_mismatch reject_authenticated_sender_login_mismatch
         reject_known_sender_login_mismatch",
        "Postino refuses unknown recipients, and a user may send only from their own addresses.",
    ),
    needless(
        "reject_unlisted_sender reject_unauthenticated_sender_login_mismatch",
        "Mail that claims a hosted domain without proof goes to Junk. See authentication.md.",
    ),
    needless(
        "reject_unauth_pipelining reject_multi_recipient_bounce sleep",
        "Postino has its own defences against SMTP smuggling and spam. See smtp.md and spam.md.",
    ),
    needless(
        "reject_non_fqdn_recipient reject_unknown_recipient_domain",
        "Port 25 takes mail only for your domains. A user's mail to an unknown domain bounces.",
    ),
    needless("reject_unverified_recipient", "Postino verifies the recipients of relay domains (`routing.verify_recipients`)."),
    with(Refusals, "reject defer defer_if_permit defer_if_reject", closed),
    with(Refusals, "reject_unknown_sender_domain reject_non_fqdn_sender", |_| {
        let advice = Advice::same("Mail from a domain that DNS does not know is deferred with 450.");
        Some(advice.set("inbound.reject_unknown_sender_domain", true))
    }),
    with(Refusals, "reject_unknown_client_hostname reject_unknown_client", |_| Some(weight("no_reverse_dns"))),
    with(Refusals, "reject_unknown_reverse_client_hostname", |_| {
        Some(weight("no_reverse_dns").but("The test is stricter: the name must also resolve to the client's address."))
    }),
    with(Refusals, "reject_non_fqdn_helo_hostname reject_non_fqdn_hostname", |_| Some(weight("invalid_helo"))),
    with(Refusals, "reject_invalid_helo_hostname reject_invalid_hostname", |_| {
        Some(weight("invalid_helo").but("The test is stricter: it also matches a name without a domain."))
    }),
    with(Refusals, "reject_unknown_helo_hostname reject_unknown_hostname", |_| Some(weight("unknown_helo"))),
    with(Refusals, "reject_rbl_client reject_rbl", |given| Some(dns_lists(&[dns_list(&given.value, REJECT_SCORE)?]))),
    with(Refusals, "permit_dnswl_client", |given| Some(dns_lists(&[dns_list(&given.value, -2 * REJECT_SCORE)?]))),
    lacking(Refusals, "reject_rhsbl_* permit_rhswl_client", "Postino asks DNS lists only about addresses. For lists of domains, use rspamd. See content-filters.md.", &[]),
    with(Refusals, "check_policy_service", policy),
    by_hand(Refusals, "check_client_access check_reverse_client_hostname_access", "Put the table's networks into `ingress.spam.allow_networks` and `ingress.spam.deny_networks`, or into `ingress.relay.networks` if they may relay. Host names cannot be listed.", &[]),
    by_hand(Refusals, "check_sender_access", "Put the table's entries into `ingress.spam.allow_senders` and `ingress.spam.deny_senders`, or into rules. See spam.md.", &["rule add NAME --sender ADDRESS --reject"]),
    by_hand(Refusals, "check_recipient_access", "Write a rule for the table's refusals. A group can limit its own senders. See rules.md and groups.md.", &["rule add NAME --recipient ADDRESS --reject"]),
    by_hand(Relaying, "check_sasl_access", "Limit a user's mail with a rule or with sending limits. See rules.md and accounts.md.", &["rule add NAME --member ADDRESS --direction outgoing --reject"]),
    lacking(Refusals, "check_*_access reject_unverified_sender reject_plaintext_session", "Use rspamd or a milter for this test. See content-filters.md.", &[]),
    lacking(Relaying, "check_ccert_access permit_tls_clientcerts permit_tls_all_clientcerts", "Postino asks SMTP clients for no certificate. Give them app passwords, or use the relay listener.", &["account app-password add ADDRESS NAME"]),
    by_hand(Relaying, "permit_mx_backup", "List the domains in `routing.relay_domains`. See routing.md.", &[]),
]);

fn weight(test: &str) -> Advice {
    let text = "This weight alone refuses a message, unless it passes DMARC. See spam.md.";
    Advice::same(text).set(&format!("ingress.spam.{test}"), REJECT_SCORE)
}

fn closed(given: &Given<'_>) -> Option<Advice> {
    Some(match Service::of(given) {
        Service::Main => Advice::lacking(
            "Postino's port 25 takes mail for your domains from any client. To take it only from a gateway, use a \
             firewall. See gateways.md.",
        ),
        _ => Advice::needless(
            "The submission ports require a login, and the relay listener a listed network.",
        ),
    })
}

/// Recognises the usual daemons by their sockets.
fn policy(given: &Given<'_>) -> Option<Advice> {
    let socket = given.value.as_str();
    let is = |name: &str, ports: &[&str]| {
        socket.contains(name) || ports.iter().any(|it| socket.ends_with(it))
    };
    Some(if is("spf", &[]) {
        Advice::needless("Postino checks SPF and DMARC itself. See authentication.md.")
    } else if is("quota-status", &[":12340", ":65265"]) {
        Advice::needless("Postino defers mail for a full mailbox itself.")
    } else if is("grey", &[":10023", ":60000"]) {
        Advice::same("The socket looks like a greylisting daemon's.")
            .set("ingress.spam.greylist", true)
    } else {
        Advice::lacking(
            "Postino calls no policy daemon. It has greylisting (`ingress.spam.greylist`), SPF, quotas, sending \
             limits and rules. For anything else, use a milter (`ingress.milters`).",
        )
    })
}

fn takes_argument(word: &str) -> bool {
    let starts = [
        "check_",
        "reject_rbl",
        "reject_rhsbl",
        "permit_dnswl",
        "permit_rhswl",
        "sleep",
    ];
    starts.iter().any(|it| word.starts_with(it))
}

pub(super) fn advise(list: &Given<'_>) -> Vec<Advice> {
    let (mut all, mut words) = (Vec::new(), values::words(&list.value).into_iter());
    let mut only_warns = false;
    while let Some(word) = words.next() {
        let word = word.to_ascii_lowercase();
        if word == "warn_if_reject" {
            only_warns = true;
            continue;
        }
        let argument = if takes_argument(&word) {
            words.next()
        } else {
            None
        };
        let given = Given {
            site: list.site,
            setting: list.setting,
            value: argument.unwrap_or("yes").to_owned(),
        };
        let is_word = word.chars().all(|it| it.is_ascii_lowercase() || it == '_');
        let mut advice = match RESTRICTIONS.find(&word).filter(|_| is_word) {
            _ if only_warns => Advice::needless("With warn_if_reject, it only writes to the log."),
            Some(row) => row.advise(&given),
            None if word.contains(':') => {
                Advice::by_hand("Put the table's entries into the lists of `ingress.spam`, or into rules. See spam.md.").about(Refusals)
            }
            None => Advice::unknown(),
        };
        if Service::of(list) == Service::Submission && !advice.settings.is_empty() {
            advice = Advice::needless("Postino's spam tests skip users who have logged in.");
        }
        if list.setting.name.contains("relay") && advice.topic != Topic::Unknown {
            advice.topic = Relaying;
        }
        let shown = if is_word {
            word.as_str()
        } else {
            "a table or variable"
        };
        advice.subject = Some(format!("{}: {shown}", list.setting.full_name()));
        all.push(advice);
        only_warns = false;
    }
    if all.is_empty() {
        all.push(Advice::off());
    }
    all
}
