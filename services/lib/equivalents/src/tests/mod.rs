mod audit;
mod combinations;

use crate::{Finding, Program, ReadError, Report, Topic, Verdict, check, examples};

const POSTFIX: &str = include_str!("../../samples/postconf.txt");
const DOVECOT_2_3: &str = include_str!("../../samples/doveconf-2.3.txt");
const DOVECOT_2_4: &str = include_str!("../../samples/doveconf-2.4.txt");

/// A main.cf whose defaults need no decision.
const BASE: &str = "compatibility_level = 3.6\nmyhostname = mail.example.org\nmydestination =\nrecipient_delimiter = +\n";

fn report(text: &str) -> Report {
    check(&[("input", text)]).expect(text)
}

/// The verdict or "Settled", "?" for a decision, and then the settings and commands.
fn summary(finding: &Finding) -> String {
    let mark = if finding.needs_decision { "?" } else { "" };
    let mut parts = vec![match finding.verdict {
        Verdict::Equivalent if finding.nothing_to_do => "Settled".to_owned(),
        verdict => format!("{verdict:?}{mark}"),
    }];
    parts.extend(finding.settings.iter().chain(&finding.commands).cloned());
    parts.join("; ")
}

/// Each line of `expected` is `NAME -> SUMMARY`.
fn assert_findings(text: &str, expected: &str) {
    let findings = report(text).findings;
    let lines: Vec<String> = findings
        .iter()
        .map(|it| format!("{} -> {}", it.name, summary(it)))
        .collect();
    for line in expected.lines().map(str::trim).filter(|it| !it.is_empty()) {
        assert!(
            lines.iter().any(|it| it == line),
            "{line}\nis not among\n{}",
            lines.join("\n")
        );
    }
}

#[test]
fn postfix_values_are_translated() {
    assert_findings(
        POSTFIX,
        r#"
        mynetworks -> Equivalent?; listen.relay = "0.0.0.0:2526"; ingress.relay.networks = ["127.0.0.0/8", "::1/128", "10.0.8.0/24"]; ingress.relay.sender_domains = ["@hosted"]; ingress.relay.any_sender = ["127.0.0.0/8", "::1/128", "10.0.8.0/24"]
        alias_maps -> Settled
        always_bcc -> Equivalent; postino rule add journal --copy archive@example.org
        biff -> NotNeeded
        delay_warning_time -> Equivalent; queue.delay_notice = "4h"
        maximal_backoff_time -> Equivalent; queue.min_backoff = "5m"; queue.max_backoff = "30m"
        maximal_queue_lifetime -> Equivalent; queue.lifetime = "20d"; store.filed_ttl = "21d"
        message_size_limit -> Equivalent; ingress.max_size = "100 MiB"; store.message_limit = "100 MiB"; access.imap.max_append = "100 MiB"
        mydestination -> Equivalent; postino domain add mail.example.org
        our_checks -> Settled
        postscreen_dnsbl_sites -> Equivalent?; ingress.spam.dns_lists = ["one.example*6", "two.example*2", "allow.example=127.0.[0..255].[2;3]*-4"]
        recipient_delimiter -> Equivalent?; directory.recipient_delimiters = "+-"
        smtpd_hard_error_limit -> Equivalent; ingress.max_errors = 20
        smtpd_milters -> Equivalent?; ingress.milters = [{ address = "unix:/run/clamav/milter.sock", on_failure = "accept" }]; postino domain dkim import DOMAIN FILE --selector NAME
        smtpd_recipient_restrictions: reject_rbl_client -> Equivalent?
        smtpd_recipient_restrictions: check_policy_service -> Equivalent?; ingress.spam.greylist = true
        smtpd_recipient_restrictions: reject_unknown_client_hostname -> Settled
        smtpd_recipient_restrictions: reject_unknown_sender_domain -> Equivalent?; inbound.reject_unknown_sender_domain = true
        smtpd_tls_key_file -> Equivalent; tls.certificate = "/etc/postfix/mail.pem"; tls.key = "/etc/postfix/mail.key"
        vendor_token -> Unknown?
        virtual_alias_maps -> Equivalent?; postino alias import /etc/postfix/virtual FILE /etc/aliases --domain mail.example.org
        virtual_mailbox_domains -> Equivalent; postino domain add example.org; postino domain add example.com
        "#,
    );
}

#[test]
fn small_limits_get_a_spelling_that_is_not_refused_as_a_slip() {
    for (given, written) in [("512K", "524288 B"), ("1M", "1048576 B"), ("2M", "2 MiB")] {
        assert_findings(
            &DOVECOT_2_4.replace("storage_size = 2G", &format!("storage_size = {given}")),
            &format!("quota User quota/storage_size -> Equivalent; store.quota_size = {written:?}"),
        );
    }
    for (given, written) in [("5m", "300s"), ("1h", "1h")] {
        assert_findings(
            &format!("maximal_queue_lifetime = {given}\nmessage_size_limit = 102400"),
            &format!(
                "maximal_queue_lifetime -> Equivalent; queue.lifetime = {written:?}
                 message_size_limit -> Equivalent; ingress.max_size = \"102400 B\""
            ),
        );
    }
}

#[test]
fn an_override_never_becomes_a_plain_setting_for_all() {
    assert_findings(
        POSTFIX,
        r#"
        submission/inet/smtpd_client_restrictions: reject -> Settled
        submission/inet/smtpd_tls_security_level -> Settled
        submission/inet/message_size_limit -> NotSupported?; ingress.max_size = "1048576 B"
        2525/inet -> NotSupported?
        127.0.0.1:10025/inet/mynetworks -> Settled
        smtp-amavis/unix/smtp_tls_security_level -> Settled
        "#,
    );
    assert_findings(
        DOVECOT_2_3,
        r#"
        remote 127.0.0.1/disable_plaintext_auth -> Settled
        remote 10.0.9.0/24/disable_plaintext_auth -> NotSupported?; auth.plaintext = "always"
        "#,
    );
}

#[test]
fn what_would_relay_or_refuse_differently_needs_a_decision() {
    for (input, expected) in [
        (
            "mynetworks = !10.0.0.5 10.0.0.0/8",
            "mynetworks -> Equivalent?",
        ),
        ("mynetworks = 0.0.0.0/0", "mynetworks -> Equivalent?"),
        ("mynetworks = $elsewhere", "mynetworks -> Equivalent?"),
        (
            "mynetworks = $mynetworks $mynetworks",
            "mynetworks -> Equivalent?",
        ),
        (
            "smtpd_client_restrictions = permit_mynetworks reject",
            "smtpd_client_restrictions: reject -> NotSupported?",
        ),
        (
            "smtpd_relay_restrictions = our_class reject_unauth_destination",
            "smtpd_relay_restrictions: our_class -> Unknown?",
        ),
        (
            "smtpd_tls_security_level = encrypt",
            "smtpd_tls_security_level -> NotSupported?",
        ),
        (
            "relayhost = example.net",
            r#"relayhost -> Equivalent?; routing.routes = ["*=example.net:25"]"#,
        ),
        (
            "relayhost = [example.net]",
            r#"relayhost -> Equivalent; routing.routes = ["*=example.net:25"]"#,
        ),
        (
            "relayhost = [example.net]\nrelayhost =",
            "relayhost -> Settled",
        ),
    ] {
        let input = &format!("{BASE}{input}");
        assert_findings(input, expected);
        assert_eq!(
            report(input).decisions,
            usize::from(expected.contains('?')),
            "{input}"
        );
    }
}

#[test]
fn both_versions_of_dovecot_give_the_same_advice() {
    for text in [DOVECOT_2_3, DOVECOT_2_4] {
        let report = report(text);
        assert!(
            report
                .findings
                .iter()
                .all(|it| it.program == Program::Dovecot && it.verdict != Verdict::Unknown)
        );
        let printed = report.to_string();
        for line in [
            r#"auth.default_domain = "example.org""#,
            r#"store.quota_size = "2 GiB""#,
            "quota.warn_at = [90]",
            r#"listen.managesieve = "[::]:4190""#,
            r#"tls.certificate = "/etc/ssl/mail.pem""#,
            "postino account import /etc/dovecot/users --default-scheme SHA512-CRYPT",
            "postino retention set DOMAIN trash 30d",
            "postino sieve put --domain DOMAIN --before FILE",
        ] {
            assert_eq!(printed.matches(line).count(), 1, "{line}\n{printed}");
        }
        assert_eq!(
            printed.matches("store.quota_size =").count(),
            1,
            "{printed}"
        );
    }
    assert_findings(
        DOVECOT_2_3,
        "passdb -> NotSupported?; postino account app-password add ADDRESS NAME\ndict/sieve_before -> NotNeeded",
    );
    assert_findings(
        DOVECOT_2_4,
        "passdb pam -> NotSupported?; postino account import FILE --domain DOMAIN
         mail_plugins/mail_crypt -> NotSupported?
         mail_plugins/virtual -> Settled",
    );
}

#[test]
fn the_most_important_findings_come_first() {
    let report = report(&[DOVECOT_2_3, POSTFIX].concat());
    let needed = report.findings.iter().take_while(|it| !it.nothing_to_do);
    let mut topics: Vec<Topic> = needed.map(|it| it.topic).collect();
    topics.dedup();
    assert_eq!(
        format!("{topics:?}"),
        "[Relaying, Refusals, Routing, Unknown, Logins, Mailboxes, Tls, Other]"
    );
    assert!(
        report
            .to_string()
            .starts_with("Who may relay\n\n  mynetworks (input:")
    );
}

#[test]
fn no_password_is_printed() {
    let mut inputs: Vec<String> = [POSTFIX, DOVECOT_2_3, DOVECOT_2_4]
        .map(str::to_owned)
        .to_vec();
    for value in [
        "static:user:s3cret",
        "user:s3cret@a.example:25",
        "inline:{ a = s3cret }",
        "password=s3cret",
        "ldap://u:s3cret@a",
    ] {
        inputs.extend(examples(value));
    }
    inputs.extend(
        [
            "[a.example] user:s3cret=",
            "ann:s3cret==",
            "s3cret=",
            "s3cret",
        ]
        .map(str::to_owned),
    );
    for input in inputs {
        let printed = format!("{:?}", check(&[("input", input.as_str())]));
        assert!(!printed.contains("s3cret"), "{printed}");
    }
}

#[test]
fn pasted_joined_and_folded_output_gives_the_same_findings() {
    let sorted = |report: Report| {
        let mut lines: Vec<String> = report
            .findings
            .iter()
            .map(|it| format!("{:?} {} {}", it.program, it.name, summary(it)))
            .collect();
        lines.sort();
        lines
    };
    let expected =
        sorted(check(&[("a", POSTFIX), ("b", DOVECOT_2_3), ("empty", "")]).expect("a report"));
    let session = format!(
        "root@mail:~# postconf -n\npostconf: warning: /etc/postfix/main.cf: unused parameter: a=b\n{POSTFIX}\n\
         $ sudo doveconf -n\ndoveconf: Warning: Obsolete setting\n{DOVECOT_2_3}"
    );
    for text in [
        session,
        format!("{DOVECOT_2_3}\u{feff}{POSTFIX}"),
        format!(
            "    {}",
            [POSTFIX, DOVECOT_2_3].concat().replace('\n', "  \n    ")
        ),
        format!(
            "{}{DOVECOT_2_3}",
            POSTFIX.replace(", ", ",\n\t").replace(" = ", "=")
        ),
    ] {
        assert_eq!(sorted(report(&text)), expected, "{text}");
    }
}

#[test]
fn other_input_is_refused() {
    for (text, expected) in [
        ("", "the input has no settings"),
        (
            "colour = red",
            "input: the file has no setting of Postfix or Dovecot",
        ),
        (
            "biff = no\nsmtp inet n - y - - smtpd",
            "input, line 2: this is not a setting",
        ),
        (
            "ssl = yes\nservice imap {\n  user = a",
            "input, line 2: the section does not end",
        ),
        ("ssl = yes\n}", "input, line 2: no section is open"),
        (
            "!include conf.d/*.conf",
            "input, line 1: the file includes others, which this command does not read",
        ),
    ] {
        let error: ReadError = check(&[("input", text)]).expect_err(text);
        assert_eq!(error.to_string(), expected);
    }
}

#[test]
fn every_name_of_the_stock_configurations_is_known() {
    let mut count = 0;
    for paragraph in include_str!("../stock.txt").split("\n\n").skip(1) {
        let lines = paragraph.lines().filter(|it| !it.starts_with('#'));
        let mut names = lines.flat_map(str::split_whitespace);
        let kind = names.next();
        for name in names {
            let input = match kind {
                Some("postfix") => format!("biff = no\n{name} = permit"),
                Some("variables") => {
                    format!("smtpd_sender_restrictions = ${name}\n{name} = permit")
                }
                Some("restrictions") => {
                    format!("smtpd_client_restrictions = {name} a.example=127.0.0.2 ")
                }
                _ => format!(
                    "ssl = yes\n{} = yes\n{}",
                    name.replace('/', " {\n"),
                    "}\n".repeat(name.matches('/').count())
                ),
            };
            let findings = report(&input).findings;
            let mut own = findings
                .iter()
                .filter(|it| it.name.contains(name))
                .peekable();
            assert!(
                own.peek().is_some() && own.all(|it| it.verdict != Verdict::Unknown),
                "{name}"
            );
            count += 1;
        }
    }
    assert!(count > 400, "{count}");
}

#[test]
fn a_key_is_suggested_once() {
    let postfix = &format!("{BASE}smtpd_tls_cert_file = /a.pem\nsmtpd_tls_key_file = /a.key\n");
    for (certificate, decisions) in [("/a.pem", 0), ("/b.pem", 1)] {
        let dovecot = format!("# 2.3.19: /etc/dovecot/dovecot.conf\nssl_cert = <{certificate}\n");
        let report = check(&[("dovecot", &dovecot), ("postfix", postfix)]).unwrap();
        let printed = report.to_string();
        let lines = printed
            .lines()
            .filter_map(|it| it.strip_prefix("          tls."));
        assert_eq!(
            Vec::from_iter(lines),
            [r#"certificate = "/a.pem""#, r#"key = "/a.key""#]
        );
        assert_eq!(report.decisions, decisions, "{printed}");
        assert!(printed.contains(certificate), "{printed}");
    }
    let lists = report(POSTFIX).to_string();
    assert!(
        lists.contains("KEY.zen.bl.example=127.0.0.[2..11]*6"),
        "{lists}"
    );
}
