//! A parameter of Postfix is judged with the defaults, parameters and overrides that modify it.

use super::{BASE, assert_findings, report};

/// Port 587 as Debian's master.cf suggests it.
const SUBMISSION: &str = "submission/inet/smtpd_tls_security_level = encrypt
submission/inet/smtpd_sasl_auth_enable = yes
submission/inet/smtpd_reject_unlisted_recipient = no
submission/inet/smtpd_relay_restrictions =
submission/inet/smtpd_recipient_restrictions = permit_sasl_authenticated,reject
";

/// Like [`assert_findings`], and no other finding needs a decision. `;` separates the lines of `input`.
fn assert_advice(input: &str, expected: &str) {
    let input = format!("{BASE}{}", input.replace("; ", "\n"));
    assert_findings(&input, expected);
    let report = report(&input);
    let decisions = expected.lines().filter(|it| it.contains('?')).count();
    assert_eq!(report.decisions, decisions, "{input}\n{report}");
}

/// With [`SUBMISSION`], whose users may lose some sender addresses.
fn assert_submission(input: &str, expected: &str) {
    let senders = "smtpd_sender_login_maps -> Equivalent?; postino share add ADDRESS ADDRESS --send-as; postino share add @DOMAIN ADDRESS --send-as";
    assert_advice(
        &format!("{SUBMISSION}{input}"),
        &format!("{senders}\n{expected}"),
    );
}

#[test]
fn required_tls_stays_required() {
    let relay = "relayhost = [a.example]:587; smtp_tls_CApath = /etc/ssl/certs";
    for (input, mark, policy) in [
        ("smtp_enforce_tls = yes", "", "verify"),
        (
            "smtp_enforce_tls = yes; smtp_tls_enforce_peername = no",
            "",
            "encrypt",
        ),
        ("smtp_tls_security_level = Encrypt", "", "encrypt"),
        (
            "level = secure; smtp_tls_security_level = $level",
            "",
            "verify",
        ),
        ("smtp_tls_security_level = dane-only", "?", "verify"),
        ("smtp_tls_security_level = fingerprint", "?", "verify"),
    ] {
        assert_advice(
            &format!("{relay}; {input}"),
            &format!(
                r#"relayhost -> Equivalent{mark}; routing.routes = ["*=a.example:587"]; outbound.tls_policy."*" = "{policy}""#
            ),
        );
    }
    assert_advice(
        &format!("{relay}; smtp_enforce_tls = yes; smtp_tls_security_level = may"),
        r#"relayhost -> Equivalent; routing.routes = ["*=a.example:587"]"#,
    );
    assert_advice(
        &format!("{relay}; smtp/unix/smtp_tls_security_level = encrypt"),
        r#"relayhost -> Equivalent; routing.routes = ["*=a.example:587"]; outbound.tls_policy."*" = "encrypt"
           smtp/unix/smtp_tls_security_level -> NotSupported?"#,
    );
    assert_advice(
        "smtp_tls_security_level = encrypt",
        r#"smtp_tls_security_level -> Equivalent; outbound.tls_policy."*" = "encrypt""#,
    );
    assert_advice(
        "smtp_tls_security_level = dane-only",
        r#"smtp_tls_security_level -> Equivalent?; outbound.tls_policy."*" = "verify""#,
    );
    assert_advice(
        "smtp_tls_wrappermode = yes",
        "smtp_tls_wrappermode -> Equivalent?",
    );
}

#[test]
fn a_submission_port_that_differs_needs_a_decision() {
    assert_submission(
        "",
        "submission/inet/smtpd_recipient_restrictions: reject -> Settled",
    );
    for (input, expected) in [
        (
            "submission/inet/smtpd_client_restrictions = permit_mynetworks,reject",
            "submission/inet/smtpd_client_restrictions: reject -> NotSupported?",
        ),
        (
            "smtpd_sender_restrictions = permit_mynetworks reject_unauth_destination",
            "smtpd_sender_restrictions: reject_unauth_destination -> NotSupported?",
        ),
        (
            "smtpd_delay_reject = no; submission/inet/smtpd_client_restrictions = permit_sasl_authenticated,reject",
            "submission/inet/smtpd_client_restrictions: reject -> NotSupported?",
        ),
        (
            "submission/inet/smtpd_recipient_restrictions = permit_mynetworks,permit_sasl_authenticated,reject",
            "submission/inet -> NotSupported?",
        ),
        (
            "submission/inet/smtpd_recipient_restrictions = permit_sasl_authenticated,reject_unauth_destination",
            "submission/inet -> NotSupported?",
        ),
        (
            "submission/inet/smtpd_tls_wrappermode = yes",
            "submission/inet -> NotSupported?",
        ),
        (
            "submission/inet/smtpd_sender_restrictions = reject_unknown_sender_domain",
            "submission/inet/smtpd_sender_restrictions: reject_unknown_sender_domain -> NotSupported?",
        ),
        (
            "submission/inet/smtpd_tls_security_level = may",
            r#"smtpd_tls_auth_only -> Equivalent?; auth.plaintext = "always""#,
        ),
        (
            "smtpd_sender_restrictions = reject_sender_login_mismatch",
            "smtpd_sender_restrictions: reject_sender_login_mismatch -> NotSupported?",
        ),
        (
            "checks = permit; smtpd_client_restrictions = $checks; submission/inet/checks = reject",
            "submission/inet/checks -> NotSupported?",
        ),
        (
            "relayhost = [a.example]; submission/inet/relayhost =",
            "submission/inet/relayhost -> NotSupported?",
        ),
    ] {
        assert_submission(input, expected);
    }
    assert_advice(
        &SUBMISSION.replace("enable = yes", "enable = no"),
        "submission/inet -> NotSupported?",
    );
    assert_advice(
        "",
        r#"smtpd_sasl_auth_enable -> Equivalent; listen.submission = "off"; listen.submissions = "off""#,
    );
}

#[test]
fn the_relay_listener_gets_the_networks_that_may_relay() {
    let listener = |address: &str, networks: &str| {
        format!(
            r#"listen.relay = "{address}:2526"; ingress.relay.networks = [{networks}]; ingress.relay.sender_domains = ["@hosted"]; ingress.relay.any_sender = [{networks}]"#
        )
    };
    assert_advice(
        "",
        &format!(
            "mynetworks -> Equivalent; {}",
            listener("127.0.0.1", r#""127.0.0.1/32", "::1/128""#)
        ),
    );
    assert_advice("mynetworks_style = subnet", "mynetworks -> Equivalent?");
    assert_advice("compatibility_level = 1", "mynetworks -> Equivalent?");
    for lists in [
        "smtpd_relay_restrictions = permit_sasl_authenticated reject_unauth_destination",
        "smtpd_recipient_restrictions = reject_unauth_destination permit_mynetworks",
    ] {
        assert_advice(
            &format!("mynetworks = 10.0.0.0/8; {lists}"),
            "mynetworks -> Settled",
        );
    }
    for list in [
        "permit reject_unauth_destination",
        "warn_if_reject reject_unauth_destination",
    ] {
        assert_advice(
            &format!("smtpd_relay_restrictions = {list}"),
            "smtp/inet -> NotSupported?",
        );
    }
    // A port for applications skips the filter, as the way back from the filter does.
    let both = listener("0.0.0.0", r#""10.0.8.0/24", "127.0.0.0/8""#);
    assert_advice(
        "mynetworks = 127.0.0.0/8; content_filter = scan:[127.0.0.1]:10024; 2526/inet/content_filter =; 2526/inet/mynetworks = 10.0.8.0/24",
        &format!(
            "2526/inet/mynetworks -> Equivalent?; {both}
             mynetworks -> Equivalent?; {both}
             2526/inet -> NotSupported?
             content_filter -> NotSupported?
             2526/inet/content_filter -> NotSupported?"
        ),
    );
    assert_advice(
        "127.0.0.1:2526/inet/content_filter =",
        "127.0.0.1:2526/inet -> NotSupported?",
    );
}

#[test]
fn relay_domains_keep_their_subdomains() {
    for (input, list) in [
        (
            "relay_domains = example.net",
            r#""example.net", ".example.net""#,
        ),
        (
            "relay_domains = example.net .example.com; parent_domain_matches_subdomains =",
            r#""example.net", ".example.com""#,
        ),
        (
            "compatibility_level = 1; mynetworks =; mydestination = example.org; myorigin = $mydomain",
            r#"".example.org""#,
        ),
    ] {
        assert_advice(
            input,
            &format!(
                r#"relay_domains -> Equivalent; routing.relay_domains = [{list}]; routing.verify_recipients = "off""#
            ),
        );
    }
    assert_advice(
        "relay_domains = example.net; relay_recipient_maps = hash:/a",
        r#"relay_domains -> Equivalent; routing.relay_domains = ["example.net", ".example.net"]
           relay_recipient_maps -> NotSupported?"#,
    );
}

#[test]
fn the_commands_are_complete_and_in_order() {
    let commands = |input: &str| -> Vec<String> {
        let findings = report(&format!("{BASE}{input}")).findings;
        assert!(findings.iter().all(|it| !it.needs_decision), "{input}");
        findings.into_iter().flat_map(|it| it.commands).collect()
    };
    assert_eq!(
        commands(
            "always_bcc = vault@example.org\nmydestination = $myhostname, example.com, example.org, localhost"
        ),
        [
            "postino domain add mail.example.org",
            "postino domain add example.com",
            "postino domain add example.org",
            "postino domain alias add mail.example.org example.org",
            "postino domain alias add example.com example.org",
            "postino account import FILE --domain example.org",
            "postino alias import /etc/aliases --domain example.org",
            "postino rule add journal --copy vault@example.org",
        ]
    );
    assert_eq!(
        commands(
            "myorigin = $mydomain\npropagate_unmatched_extensions =\nvirtual_alias_maps = hash:/b, hash:/a\n\
             virtual_mailbox_domains = localhosting.example\nvirtual_mailbox_maps = hash:/users\n\
             passdb {\ndriver = passwd-file\nargs = /passwd\n}"
        ),
        [
            "postino domain add localhosting.example",
            "postino account import FILE",
            "postino account import /passwd",
            "postino alias import /b /a --domain example.org",
        ]
    );
}

#[test]
fn addresses_that_would_resolve_differently_are_named() {
    let domain = "virtual_mailbox_domains = example.org; virtual_mailbox_maps = hash:/users";
    for (input, expected) in [
        (
            "virtual_alias_maps = hash:/a",
            "propagate_unmatched_extensions -> Equivalent",
        ),
        (
            "recipient_delimiter =",
            "recipient_delimiter -> Equivalent?",
        ),
        (
            "virtual_mailbox_maps =",
            "virtual_mailbox_maps -> NotSupported?; postino alias add @DOMAIN ADDRESS",
        ),
        (
            "virtual_transport = lmtp:inet:other.example:24",
            "virtual_transport -> NotSupported?",
        ),
        (
            "virtual_transport = lmtp:unix:private/dovecot-lmtp",
            "virtual_transport -> Settled",
        ),
        (
            "mydestination = example.com",
            "alias_maps -> Equivalent?; postino alias import /etc/aliases --domain example.com",
        ),
        (
            "virtual_alias_domains = example.org",
            "virtual_mailbox_domains -> Equivalent?",
        ),
        (
            "local_transport = error:no local delivery",
            "local_transport -> NotSupported?",
        ),
    ] {
        assert_advice(&format!("{domain}; {input}"), expected);
    }
    assert_advice(
        "virtual_mailbox_maps = hash:/users",
        "virtual_mailbox_domains -> Equivalent?; postino domain add DOMAIN",
    );
}

#[test]
fn a_test_is_judged_by_the_clients_that_reach_it() {
    for (list, expected) in [
        (
            "reject_non_fqdn_sender",
            "reject_non_fqdn_sender -> NotSupported?",
        ),
        (
            "permit_mynetworks reject_unknown_sender_domain",
            "reject_unknown_sender_domain -> Equivalent; inbound.reject_unknown_sender_domain = true",
        ),
        (
            "reject_unknown_sender_domain",
            "reject_unknown_sender_domain -> Equivalent?; inbound.reject_unknown_sender_domain = true",
        ),
        (
            "permit reject_unknown_sender_domain",
            "reject_unknown_sender_domain -> Settled",
        ),
        (
            "permit_mynetworks permit_auth_destination reject_rbl_client a.example",
            "reject_rbl_client -> Settled",
        ),
        (
            "permit_mynetworks reject_unknown_recipient_domain",
            "reject_unknown_recipient_domain -> Settled",
        ),
        (
            "reject_unknown_recipient_domain",
            "reject_unknown_recipient_domain -> Equivalent?",
        ),
        (
            "warn_if_reject check_client_access hash:/a",
            "check_client_access -> Equivalent?",
        ),
    ] {
        assert_advice(
            &format!("smtpd_sender_restrictions = {list}"),
            &format!("smtpd_sender_restrictions: {expected}"),
        );
    }
}
