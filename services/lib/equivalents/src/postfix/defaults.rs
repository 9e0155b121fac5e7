//! The defaults of Postfix 3.7, which `postconf -n` does not print.

use crate::advice::Advice;
use crate::read::{MAIN, Setting};
use crate::report::Finding;
use crate::site::Site;

/// The parameters that may need advice although main.cf does not set them.
const JUDGED: [&str; 15] = [
    "smtpd_relay_restrictions",
    "mynetworks",
    "relay_domains",
    "smtpd_sasl_auth_enable",
    "smtpd_sender_login_maps",
    "smtpd_tls_auth_only",
    "mydestination",
    "virtual_mailbox_domains",
    "local_recipient_maps",
    "virtual_mailbox_maps",
    "virtual_alias_maps",
    "alias_maps",
    "recipient_delimiter",
    "propagate_unmatched_extensions",
    "append_dot_mydomain",
];

/// A parameter's default, unexpanded. `None` if it is not known.
pub(crate) fn default<'a>(site: &Site<'a>, scope: &str, name: &str) -> Option<&'a str> {
    let level = site
        .get(MAIN, "compatibility_level")
        .and_then(|it| it.split('.').next()?.parse::<u32>().ok());
    let below =
        |least: u32, old: &'a str, new: &'a str| if level.unwrap_or(0) < least { old } else { new };
    Some(match name {
        "mydomain" => site
            .get(MAIN, "myhostname")?
            .split_once('.')
            .map_or("localdomain", |it| it.1),
        "myorigin" => "$myhostname",
        "mydestination" => "$myhostname, localhost.$mydomain, localhost",
        "mynetworks_style" => below(2, "subnet", "host"),
        // The other styles depend on the old host's interfaces.
        "mynetworks" if site.parameter(scope, "mynetworks_style") == Some("host") => {
            "127.0.0.1/32 [::1]/128"
        }
        "relay_domains" => below(2, "$mydestination", ""),
        "append_dot_mydomain" => below(1, "yes", "no"),
        "smtpd_relay_restrictions" => below(
            1,
            "",
            "permit_mynetworks permit_sasl_authenticated defer_unauth_destination",
        ),
        "parent_domain_matches_subdomains" => "relay_domains",
        "propagate_unmatched_extensions" => "canonical, virtual",
        "alias_maps" => "hash:/etc/aliases",
        "local_recipient_maps" => "proxy:unix:passwd.byname $alias_maps",
        "virtual_alias_maps" => "$virtual_maps",
        "virtual_mailbox_domains" => "$virtual_mailbox_maps",
        "config_directory" => "/etc/postfix",
        "data_directory" => "/var/lib/postfix",
        "queue_directory" => "/var/spool/postfix",
        "smtpd_delay_reject" | "smtp_tls_enforce_peername" => "yes",
        "smtpd_sasl_auth_enable" | "smtpd_tls_auth_only" => "no",
        "stress"
        | "virtual_maps"
        | "virtual_mailbox_maps"
        | "recipient_delimiter"
        | "smtpd_sender_login_maps"
        | "content_filter"
        | "smtpd_proxy_filter"
        | "smtpd_milters"
        | "receive_override_options" => "",
        _ => return None,
    })
}

/// What no setting of Postino changes, or what nobody would want back.
const DIFFERENCES: &str = "Postino needs TLS 1.2 or later, and takes passwords without TLS from loopback (`auth.plaintext`). \
    It accepts mail for postmaster in every domain, refuses unknown recipients behind a domain alias at once, and does not \
    route by % or ! in an address. It enforces DMARC, and keeps spam and forgeries of your domains in Junk, without \
    forwarding them. Its limits differ, such as 60 MiB for a message. See smtp.md and authentication.md.";

/// The findings for the defaults, if the input has a main.cf.
pub(crate) fn advise_defaults(site: &Site<'_>) -> Vec<Finding> {
    let Some(first) = site.settings.iter().find(|it| it.scope == MAIN) else {
        return Vec::new();
    };
    let setting = |name: &str| Setting {
        line: 0,
        name: name.to_owned(),
        value: format!("${name}"),
        ..first.clone()
    };
    let mut findings = vec![Finding::new(
        &setting("other differences"),
        Advice::same(DIFFERENCES),
    )];
    for name in JUDGED.into_iter().filter(|it| site.get(MAIN, it).is_none()) {
        let setting = setting(name);
        let advice = super::advise(site, &setting, false)
            .into_iter()
            .filter(|it| !it.is_settled);
        findings.extend(advice.map(|it| Finding::new(&setting, it)));
    }
    findings
}
