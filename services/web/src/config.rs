//! Section `[web]`.

use std::net::SocketAddr;

use axum::http::Uri;
use ipnet::IpNet;
use postino_config::{Duration, SettingError};
use postino_types::Domain;
use postino_web_egress::EgressConfig;
use serde::{Deserialize, Serialize};

/// When the listener uses TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WebTls {
    /// Unless it is bound to loopback or behind a proxy.
    #[default]
    Auto,
    /// Always.
    Always,
}

/// Section `[dav]`: CalDAV and CardDAV.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DavConfig {
    /// Reply to an outside organiser when a Thunderbird user answers before the calendar has synced, even
    /// after "Do not send a response".
    pub thunderbird_outside_replies: bool,
}

/// Section `[web]`: the listener for web mail, JMAP, the admin console, MTA-STS, autoconfig and
/// autodiscover (`listen.web`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebConfig {
    /// "auto": HTTPS, but plain HTTP if the listener is bound to loopback or `web.proxies` is set.
    /// "always": HTTPS.
    pub tls: WebTls,
    /// Networks of HTTP reverse proxies, beside loopback. Their Forwarded and X-Forwarded-For, -Host and
    /// -Proto are trusted. Over plain HTTP, only they and loopback are served.
    pub proxies: Vec<IpNet>,
    /// Serve JMAP, web mail, CalDAV and CardDAV.
    pub mail: bool,
    /// Serve the admin console at /admin: on `listen.console` if that is set, or else on `listen.web`.
    /// Unset: on with `listen.console` and in `postino dev`, otherwise off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console: Option<bool>,
    /// The URL of Jaeger's web interface, to which the console and `postino trace` link traces; empty: no links.
    pub jaeger_url: String,
    /// The default of `public.web`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    /// The default of `public.imap`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub imap_hostname: Option<String>,
    /// The default of `public.pop3`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pop3_hostname: Option<String>,
    /// The default of `public.submission`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub submission_hostname: Option<String>,
    /// The MTA-STS policy.
    pub mta_sts: MtaStsConfig,
    /// Requests to other servers.
    pub egress: EgressConfig,
}

impl Default for WebConfig {
    fn default() -> Self {
        Self {
            tls: WebTls::default(),
            proxies: Vec::new(),
            mail: true,
            console: None,
            jaeger_url: String::new(),
            hostname: None,
            imap_hostname: None,
            pop3_hostname: None,
            submission_hostname: None,
            mta_sts: MtaStsConfig::default(),
            egress: EgressConfig::default(),
        }
    }
}

/// What senders do when TLS to an MX host fails (RFC 8461 section 5).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MtaStsMode {
    /// They defer the message.
    Enforce,
    /// They deliver it, and report the failure.
    Testing,
    /// They act as if there were no policy.
    None,
}

/// Section `[web.mta_sts]`: the MTA-STS policy of all hosted domains (RFC 8461). After a change,
/// publish the TXT record that `postino domain dns` prints.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MtaStsConfig {
    /// "testing": senders report TLS failures. "enforce": they also defer the message. "none": withdraws
    /// the policy.
    pub mode: MtaStsMode,
    /// The MX hosts that senders may use, as mx.example.org or *.example.org; empty: `public.mx`.
    pub mx: Vec<String>,
    /// How long senders may cache the policy.
    pub max_age: Duration,
}

impl Default for MtaStsConfig {
    fn default() -> Self {
        Self {
            mode: MtaStsMode::Testing,
            mx: Vec::new(),
            max_age: Duration::days(7),
        }
    }
}

/// Whether a text is a host name as a certificate has it, in any case.
pub fn is_host(name: &str) -> bool {
    let host = name.parse::<Domain>();
    host.is_ok_and(|host| !host.is_literal() && host.as_str().eq_ignore_ascii_case(name))
}

impl WebConfig {
    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), SettingError> {
        let is_pattern = |mx: &String| is_host(mx.strip_prefix("*.").unwrap_or(mx));
        let jaeger = self.jaeger_url.parse::<Uri>();
        let is_url = jaeger.is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
        let rules = [
            (
                self.jaeger_url.is_empty() || is_url,
                "jaeger_url must be an http or https URL",
            ),
            (
                self.hostnames().all(|name| is_host(name)),
                "hostname, imap_hostname, pop3_hostname and submission_hostname must be host names, in \
                 ASCII and without a final dot",
            ),
            (
                self.mta_sts.mx.iter().all(is_pattern),
                "mta_sts.mx must be host names or patterns such as *.example.org, in ASCII and without \
                 a final dot",
            ),
            (
                // RFC 8461 section 3.2.
                (1..=31_557_600).contains(&self.mta_sts.max_age.get().as_secs()),
                "mta_sts.max_age must be between 1s and 365d",
            ),
        ];
        postino_config::check("web", &rules)
    }

    /// The host names that are set.
    pub fn hostnames(&self) -> impl Iterator<Item = &String> {
        let names = [
            &self.hostname,
            &self.imap_hostname,
            &self.pop3_hostname,
            &self.submission_hostname,
        ];
        names.into_iter().flatten()
    }

    /// Whether a listener at this address serves HTTPS.
    pub fn is_https(&self, address: SocketAddr) -> bool {
        let is_loopback = address.ip().to_canonical().is_loopback();
        self.tls == WebTls::Always || !is_loopback && self.proxies.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_public_listener_is_plain_only_behind_a_proxy() {
        for (tls, proxies, address, expected) in [
            (WebTls::Auto, None, "[::]:443", true),
            (WebTls::Auto, None, "127.0.0.1:80", false),
            (WebTls::Auto, Some("10.0.0.0/8"), "[::]:80", false),
            (WebTls::Always, Some("10.0.0.0/8"), "[::1]:443", true),
        ] {
            let config = WebConfig {
                tls,
                proxies: proxies.iter().flat_map(|net| net.parse()).collect(),
                ..WebConfig::default()
            };
            let is_https = config.is_https(address.parse().expect("an address"));
            assert_eq!(is_https, expected, "{address}");
        }
    }

    #[test]
    fn an_mx_pattern_cannot_add_lines_to_the_policy() {
        for (mx, is_good) in [
            ("MX.a.test", true),
            ("*.a.test", true),
            ("*", false),
            ("a.test.", false),
            ("[192.0.2.1]", false),
            ("a.test\r\nmode: none", false),
        ] {
            let mut config = WebConfig::default();
            config.mta_sts.mx.push(mx.to_owned());
            assert_eq!(config.check().is_ok(), is_good, "{mx}");
        }
    }
}
