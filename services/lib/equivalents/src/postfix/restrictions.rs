//! The words of `smtpd_recipient_restrictions` and its kind.

use super::addresses::has_relay_domains;
use super::ports::{Case, Port, Service, Step, steps};
use super::rules::{REJECT_SCORE, dns_list, dns_lists};
use crate::advice::Topic::{Refusals, Relaying};
use crate::advice::{Advice, Topic};
use crate::site::Given;
use crate::table::{Table, by_hand, covered, lacking, needless, with};

pub(crate) static RESTRICTIONS: Table = Table::new(&[
    covered(
        "permit_sasl_authenticated permit_mynetworks reject_unauth_destination defer_unauth_destination permit_auth_destination
         permit reject defer defer_if_permit defer_if_reject",
        "Judged with the other restrictions of each port. Postino relays only after a login, and on the relay listener.",
    ),
    covered("reject_unlisted_recipient", "Postino refuses an unknown recipient at once, and sends no bounce."),
    covered(
        "reject_sender_login_mismatch reject_authenticated_sender_login_mismatch reject_known_sender_login_mismatch
         reject_unauthenticated_sender_login_mismatch",
        "It is part of the advice for smtpd_sender_login_maps.",
    ),
    covered("reject_non_fqdn_recipient reject_unknown_recipient_domain", "Port 25 takes mail only for your domains."),
    needless("reject_unauth_pipelining sleep", "Postino has its own defences against SMTP smuggling and spam. See smtp.md and spam.md."),
    with(Refusals, "reject_unverified_recipient", |given| {
        Some(match has_relay_domains(given.site) {
            true => Advice::by_hand("Postino asks the next hop, unless that is a smart host: it then defers all recipients. See routing.md.")
                .set_text("routing.verify_recipients", "required"),
            false => Advice::settled("Port 25 takes mail only for known recipients."),
        })
    }),
    lacking(Refusals, "reject_unlisted_sender", "Mail that claims a hosted domain without proof goes to Junk, and is not refused. See authentication.md.", &[]),
    with(Refusals, "reject_unknown_sender_domain", |_| {
        let advice = Advice::same("Mail from a domain that DNS does not know is deferred with 450.");
        Some(advice.set("inbound.reject_unknown_sender_domain", true))
    }),
    lacking(Refusals, "reject_non_fqdn_sender", "Postino has no test of the name alone. `inbound.reject_unknown_sender_domain` is stricter: it defers every sender whose domain is not in DNS.", &[]),
    with(Refusals, "reject_unknown_client_hostname reject_unknown_client", |_| Some(weight("no_reverse_dns", "Postfix only defers it by default."))),
    with(Refusals, "reject_unknown_reverse_client_hostname", |_| {
        Some(weight("no_reverse_dns", "The test is stricter: the name must also resolve to the client's address."))
    }),
    with(Refusals, "reject_non_fqdn_helo_hostname reject_non_fqdn_hostname reject_invalid_helo_hostname reject_invalid_hostname", |_| {
        Some(weight("invalid_helo", "The test is stricter: it matches a name without a domain, this server's name, and another host's address."))
    }),
    with(Refusals, "reject_unknown_helo_hostname reject_unknown_hostname", |_| {
        Some(weight("unknown_helo", "The test is stricter: an MX record is not enough."))
    }),
    with(Refusals, "reject_rbl_client reject_rbl", |given| Some(dns_lists(&[dns_list(&given.value, REJECT_SCORE)?]))),
    with(Refusals, "permit_dnswl_client", |given| {
        Some(dns_lists(&[dns_list(&given.value, -2 * REJECT_SCORE)?]).but("The weight offsets the other weights, in any order, and permits nothing else."))
    }),
    lacking(Refusals, "reject_rhsbl_* permit_rhswl_client", "Postino asks DNS lists only about addresses. For lists of domains, use rspamd. See content-filters.md.", &[]),
    with(Refusals, "check_policy_service", policy),
    by_hand(Refusals, "check_client_access check_reverse_client_hostname_access", "Put the table's networks into `ingress.spam.allow_networks` and `ingress.spam.deny_networks`, or into `ingress.relay.networks` if they may relay. Host names cannot be listed.", &[]),
    by_hand(Refusals, "check_sender_access", "Put the table's entries into `ingress.spam.allow_senders` and `ingress.spam.deny_senders`, or into rules. See spam.md.", &["rule add NAME --sender ADDRESS --reject"]),
    by_hand(Refusals, "check_recipient_access", "Write a rule for the table's refusals. A group can limit its own senders. See rules.md and groups.md.", &["rule add NAME --recipient ADDRESS --reject"]),
    by_hand(Relaying, "check_sasl_access", "Limit a user's mail with a rule or with sending limits. See rules.md and accounts.md.", &["rule add NAME --member ADDRESS --direction outgoing --reject"]),
    lacking(Refusals, "check_*_access reject_unverified_sender reject_plaintext_session reject_multi_recipient_bounce", "Use rspamd or a milter for this test. See content-filters.md.", &[]),
    lacking(Relaying, "check_ccert_access permit_tls_clientcerts permit_tls_all_clientcerts", "Postino asks SMTP clients for no certificate. Give them app passwords, or use the relay listener.", &["account app-password add ADDRESS NAME"]),
    by_hand(Relaying, "permit_inet_interfaces", "If it lets the host relay, list the host's addresses in `ingress.relay.networks`. See routing.md.", &[]),
    by_hand(Relaying, "permit_mx_backup", "List the domains in `routing.relay_domains`. See routing.md.", &[]),
]);

/// Postino has these tests only for clients of port 25, although they have no setting.
const RECIPIENT_TESTS: [&str; 3] = [
    "reject_non_fqdn_recipient",
    "reject_unknown_recipient_domain",
    "reject_unverified_recipient",
];

fn weight(test: &str, difference: &str) -> Advice {
    let text = "This weight alone refuses a message, unless it passes DMARC. See spam.md.";
    Advice::same(text)
        .but(difference)
        .set(&format!("ingress.spam.{test}"), REJECT_SCORE)
}

/// Guesses the usual daemons from their sockets.
fn policy(given: &Given<'_>) -> Option<Advice> {
    let socket = given.value.as_str();
    let is = |name: &str, ports: &[&str]| {
        socket.contains(name) || ports.iter().any(|it| socket.ends_with(it))
    };
    Some(if is("spf", &[]) {
        Advice::by_hand(
            "The socket looks like an SPF daemon's. Postino checks SPF itself, but refuses mail only by DMARC. See authentication.md.",
        )
    } else if is("quota-status", &[]) {
        Advice::settled("Postino defers mail for a full mailbox itself.")
    } else if is("grey", &[":10023", ":60000"]) {
        Advice::by_hand("The socket looks like a greylisting daemon's.")
            .set("ingress.spam.greylist", true)
    } else {
        Advice::lacking(
            "Postino calls no policy daemon. It has greylisting (`ingress.spam.greylist`), SPF, quotas, sending \
             limits and rules. For anything else, use a milter (`ingress.milters`).",
        )
    })
}

/// How one case fares in a list, on one port.
struct Run {
    case: Case,
    service: Service,
    /// The step that ends the list, and whether it permits.
    end: Option<(usize, bool)>,
    /// By all lists of the port.
    is_accepted: bool,
    postino_accepts: bool,
}

fn runs(list: &Given<'_>) -> Vec<Run> {
    let mut runs = Vec::new();
    // A port that overrides a variable has another list, and the override asks for a decision.
    for port in Port::using(list)
        .iter()
        .filter(|it| it.value(&list.setting.name) == list.value)
    {
        runs.extend(port.cases().into_iter().map(|case| Run {
            case,
            service: port.service,
            end: port.end(&list.setting.name, case),
            is_accepted: port.accepts(case),
            postino_accepts: port.postino_accepts(case),
        }));
    }
    runs
}

/// The advice for the step at this place, given the cases that get there.
fn in_context(mut advice: Advice, step: &Step<'_>, at: usize, runs: &[Run]) -> Advice {
    let runs: Vec<&Run> = runs
        .iter()
        .filter(|it| it.end.is_none_or(|end| at <= end.0))
        .collect();
    if runs.is_empty() && advice.topic != Topic::Unknown {
        return Advice::settled("No client gets as far as this restriction.");
    }
    if let Some(run) = runs
        .iter()
        .find(|it| it.postino_accepts && it.end == Some((at, false)))
    {
        return Advice::lacking(match run.service {
            Service::Submission => "This refuses some mail of users who have logged in. In Postino, every account can log in from any \
                address, and send to any recipient. Use a firewall, or a rule. See rules.md.",
            _ => "Postino's port 25 takes mail for your domains from any client. To take it only from a gateway, use a \
                firewall. See gateways.md.",
        })
        .about(Relaying);
    }
    if advice.settings.is_empty() && !RECIPIENT_TESTS.contains(&step.word.as_str()) {
        return advice;
    }
    let is_outsider = |run: &&Run| {
        run.service == Service::Mx
            && !run.case.is_trusted
            && !run.case.has_login
            && !run.case.is_remote
    };
    // No DNS list has loopback, and other networks of mynetworks need a decision anyway.
    let tests_trusted = !step.word.starts_with("reject_rbl");
    let is_insider = |run: &&Run| {
        run.is_accepted && (run.case.has_login || (run.case.is_trusted && tests_trusted))
    };
    let text =
        "Postino does not apply this test to users who have logged in, or on the relay listener.";
    match (runs.iter().any(is_outsider), runs.iter().any(is_insider)) {
        (true, has_insiders) => advice = advice.but_if(has_insiders, text),
        (false, true) => advice = Advice::lacking(text).about(Refusals),
        (false, false) => {
            advice = Advice::settled("No accepted mail gets as far as this restriction.")
        }
    }
    advice
}

pub(super) fn advise(list: &Given<'_>) -> Vec<Advice> {
    let (mut all, runs) = (Vec::new(), runs(list));
    for (at, step) in steps(&list.value).iter().enumerate() {
        let word = step.word.as_str();
        let given = Given {
            site: list.site,
            setting: list.setting,
            value: step.argument.unwrap_or("yes").to_owned(),
        };
        let is_word = word.chars().all(|it| it.is_ascii_lowercase() || it == '_');
        let advice = match RESTRICTIONS.find(word).filter(|_| is_word) {
            Some(_) if step.only_warns => Advice::settled("With warn_if_reject, it only writes to the log."),
            Some(row) => row.advise(&given),
            None if word.contains(':') => {
                Advice::by_hand("Put the table's entries into the lists of `ingress.spam`, or into rules. See spam.md.").about(Refusals)
            }
            None => Advice::unknown(),
        };
        let mut advice = if step.only_warns {
            advice
        } else {
            in_context(advice, step, at, &runs)
        };
        if advice.topic == Topic::Other {
            advice.topic = Refusals;
        }
        if list.setting.name.contains("relay") && advice.topic != Topic::Unknown {
            advice.topic = Relaying;
        }
        let shown = if is_word { word } else { "a table or variable" };
        advice.subject = Some(format!("{}: {shown}", list.setting.full_name()));
        all.push(advice);
    }
    if all.is_empty() {
        all.push(Advice::off());
    }
    all
}
