//! Section `[listen]`: where each listener waits.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::config::views::{ProcessSettings, Views};

/// An address, or "off".
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) enum Listen {
    /// Not at all.
    Off,
    /// At this address; port 0 takes a free one.
    At(SocketAddr),
}

impl FromStr for Listen {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "off" => Ok(Self::Off),
            text => match text.parse() {
                Ok(address) => Ok(Self::At(address)),
                Err(_) => Err(format!("{text:?} is neither ADDRESS:PORT nor \"off\"")),
            },
        }
    }
}

impl TryFrom<String> for Listen {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl fmt::Display for Listen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str("off"),
            Self::At(address) => address.fmt(f),
        }
    }
}

impl From<Listen> for String {
    fn from(listen: Listen) -> Self {
        listen.to_string()
    }
}

/// Section `[listen]`: listen addresses, each ADDRESS:PORT or "off". A process opens only the
/// listeners of its roles.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ListenConfig {
    /// SMTP for mail from other servers.
    pub(crate) smtp: Listen,
    /// SMTP for users, with STARTTLS.
    pub(crate) submission: Listen,
    /// SMTP for users, with implicit TLS.
    pub(crate) submissions: Listen,
    /// SMTP without AUTH, for applications; see `[ingress.relay]`. Unset: off, but `postino dev` takes
    /// 127.0.0.1:2526 or a free port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) relay: Option<Listen>,
    /// LMTP, for a mail server in front; see `[ingress.lmtp]`. Unset: off, but `postino dev` takes
    /// 127.0.0.1:2024 or a free port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) lmtp: Option<Listen>,
    /// IMAP with STARTTLS.
    pub(crate) imap: Listen,
    /// IMAP with implicit TLS.
    pub(crate) imaps: Listen,
    /// POP3 with STLS.
    pub(crate) pop3: Listen,
    /// POP3 with implicit TLS.
    pub(crate) pop3s: Listen,
    /// ManageSieve with STARTTLS; its standard port is 4190. Unset: off, but `postino dev` takes
    /// 127.0.0.1:2190 or a free port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) managesieve: Option<Listen>,
    /// HTTPS: the account page, where users change their password and create app passwords.
    pub(crate) account: Listen,
    /// Web mail, JMAP, MTA-STS, autoconfig, autodiscover and ACME challenges. Unset: off, but
    /// `postino dev` takes 127.0.0.1:2480 or a free port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) web: Option<Listen>,
    /// The admin console and its API, which `listen.web` then does not serve. TLS follows `web.tls`.
    pub(crate) console: Listen,
    /// HTTP: /healthz, /readyz, /metrics; also gRPC health probes.
    pub(crate) http: Listen,
    /// gRPC: admin commands and calls from other Postino processes.
    pub(crate) admin: Listen,
}

impl Default for ListenConfig {
    fn default() -> Self {
        let loopback = |port: u16| Listen::At(SocketAddr::from(([127, 0, 0, 1], port)));
        Self {
            smtp: loopback(2525),
            submission: loopback(2587),
            submissions: loopback(2465),
            relay: None,
            lmtp: None,
            imap: loopback(2143),
            imaps: loopback(2993),
            pop3: loopback(2110),
            pop3s: loopback(2995),
            managesieve: None,
            account: Listen::Off,
            web: None,
            console: Listen::Off,
            http: loopback(2080),
            admin: loopback(2090),
        }
    }
}

/// The listeners that a process with these views opens, gRPC left out.
pub(crate) fn wanted(process: &ProcessSettings, views: &Views) -> Vec<(&'static str, SocketAddr)> {
    let mut wanted = vec![("http", process.listen_http)];
    if let Some(it) = &views.ingress {
        wanted.push(("smtp", it.listen_smtp));
        wanted.push(("submission", it.listen_submission));
        wanted.push(("submissions", it.listen_submissions));
        wanted.push(("relay", it.listen_relay.unwrap_or(Listen::Off)));
        wanted.push(("lmtp", it.listen_lmtp.unwrap_or(Listen::Off)));
    }
    if let Some(it) = &views.access {
        wanted.push(("imap", it.listen_imap));
        wanted.push(("imaps", it.listen_imaps));
        wanted.push(("pop3", it.listen_pop3));
        wanted.push(("pop3s", it.listen_pop3s));
        wanted.push(("managesieve", it.listen_managesieve.unwrap_or(Listen::Off)));
        wanted.push(("account", it.listen_account));
        wanted.push(("web", it.listen_web.unwrap_or(Listen::Off)));
        wanted.push(("console", it.listen_console));
    }
    let on = |(name, listen)| match listen {
        Listen::Off => None,
        Listen::At(address) => Some((name, address)),
    };
    wanted.into_iter().filter_map(on).collect()
}

#[cfg(test)]
mod tests {
    use postino_telemetry::Role;

    use super::*;
    use crate::config::Config;

    #[test]
    fn a_listener_is_an_address_or_off() {
        assert_eq!("off".parse(), Ok(Listen::Off));
        let text = "[::1]:25";
        assert_eq!(
            text.parse::<Listen>().map(|listen| listen.to_string()),
            Ok(text.into())
        );
        assert!("25".parse::<Listen>().is_err());
    }

    #[test]
    fn a_process_opens_what_its_roles_need() {
        let mut config = ListenConfig {
            pop3: Listen::Off,
            ..ListenConfig::default()
        };
        let names = |config: &ListenConfig, role| -> Vec<&str> {
            let config = Config {
                listen: config.clone(),
                ..Config::default()
            };
            let views = Views::new(config, &[role]);
            wanted(views.process.as_ref().expect("a role"), &views)
                .into_iter()
                .map(|(name, _)| name)
                .collect()
        };
        assert_eq!(
            names(&config, Role::Access),
            ["http", "imap", "imaps", "pop3s"]
        );
        config.http = Listen::Off;
        assert!(names(&config, Role::Queue).is_empty());
    }
}
