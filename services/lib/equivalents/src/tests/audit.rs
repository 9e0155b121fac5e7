//! Settings that look harmless, and change where mail goes, who may send, or what is encrypted.

use super::{BASE, report};
use crate::Verdict;

/// Whether the setting on this line needs a decision. It is never called "not needed".
fn decides(start: &str, line: &str) -> bool {
    let name = line.split(' ').next().unwrap_or_default();
    let findings = report(&format!("{start}{line}")).findings;
    let own = Vec::from_iter(findings.iter().filter(|it| it.name.starts_with(name)));
    assert!(
        !own.is_empty() && own.iter().all(|it| it.verdict != Verdict::NotNeeded),
        "{line}"
    );
    own.iter().any(|it| it.needs_decision)
}

#[test]
fn postfix_values_that_matter_need_a_decision() {
    for (name, harmless, other) in [
        ("smtpd_tls_auth_only", "yes", "no"),
        ("smtpd_tls_mandatory_protocols", ">=TLSv1.2", ">=TLSv1"),
        (
            "smtpd_tls_mandatory_protocols",
            "TLSv1.2 TLSv1.3",
            ">=TLSv1.3",
        ),
        ("smtpd_tls_protocols", "!SSLv2,!SSLv3,!TLSv1,!TLSv1.1", ""),
        ("smtp_tls_protocols", "!TLSv1:!TLSv1.1", "!SSLv2, !SSLv3"),
        ("smtpd_tls_ciphers", "high", "export"),
        ("smtpd_discard_ehlo_keywords", "chunking", "STARTTLS"),
        ("smtpd_sasl_security_options", "noanonymous", ""),
        ("smtpd_reject_unlisted_sender", "no", "yes"),
        ("smtpd_reject_unlisted_recipient", "yes", "no"),
        ("unknown_local_recipient_reject_code", "550", "450"),
        ("append_dot_mydomain", "no", "yes"),
        ("disable_dns_lookups", "no", "yes"),
        ("smtp_host_lookup", "dns", "native"),
        ("receive_override_options", "", "no_address_mappings"),
        ("master_service_disable", "", "inet"),
        ("inet_interfaces", "all", "10.0.0.1"),
        ("smtp_tls_CApath", "/etc/ssl/certs", "/etc/postfix/ca"),
        ("non_smtpd_milters", "", "inet:localhost:8891"),
        (
            "smtpd_tls_security_level",
            "${stress?{may}:{may}}",
            "${smtp_tcp_port?{encrypt}:{may}}",
        ),
    ] {
        assert!(
            !decides(BASE, &format!("{name} = {harmless}")),
            "{name} = {harmless}"
        );
        assert!(
            decides(BASE, &format!("{name} = {other}")),
            "{name} = {other}"
        );
    }
    for line in [
        "smtp_sasl_type = a",
        "lmtp_fallback_relay = a",
        "tls_append_default_CA = yes",
        "mua_client_restrictions = reject",
    ] {
        assert!(decides(BASE, line), "{line}");
    }
    // A parameter stays one, although another value refers to it.
    assert!(decides(
        &format!("{BASE}relayhost = [a.example]:$smtp_tcp_port\n"),
        "smtp_tcp_port = 26"
    ));
}

#[test]
fn dovecot_values_that_matter_need_a_decision() {
    const START: &str = "# 2.3.19.1 (9b53102964): /etc/dovecot/dovecot.conf\n";
    for (name, harmless, other) in [
        ("lda_mailbox_autocreate", "no", "yes"),
        ("ssl", "required", "no"),
        ("ssl_min_protocol", "TLSv1.2", "TLSv1.3"),
        ("ssl_protocols", "!SSLv3 !TLSv1 !TLSv1.1", "!SSLv3"),
        ("listen", "*, ::", "127.0.0.1"),
        ("submission_host", "localhost:25", "relay.example:587"),
        ("acl", "vfile", "vfile:/etc/dovecot/acls"),
        ("acl_user", "%u", "%{master_user}"),
        ("acl_globals_only", "no", "yes"),
        ("userdb_args", "uid=vmail home=/a", "allow_all_users=yes"),
        ("passdb_skip", "", "unauthenticated"),
        ("imapsieve_mailbox2_before", "", "file:/a.sieve"),
    ] {
        assert!(
            !decides(START, &format!("{name} = {harmless}")),
            "{name} = {harmless}"
        );
        assert!(
            decides(START, &format!("{name} = {other}")),
            "{name} = {other}"
        );
    }
    for line in [
        "sieve_vacation_check_recipient = no",
        "acl_groups = staff",
        "lmtp_hdr_delivery_address = original",
    ] {
        assert!(decides(START, line), "{line}");
    }
    let printed = report("protocol lda {\nlda_mailbox_autocreate = yes\n}").to_string();
    assert!(
        printed.contains("DECIDE") && printed.contains(":create"),
        "{printed}"
    );
}
