//! What the listener serves, and the shared records from which `postino domain dns` and `postino trace` learn it.

use std::net::SocketAddr;
use std::time::Duration;

use postino_client::{CallError, StoreClient};
use postino_proto::admin::v1::WebSite;
use postino_proto::routing::v1::PublicListener;
use postino_proto::store::v1::{PutRecordRequest, RecordKind};
use postino_proto::{JAEGER_URL, WEB_CONSOLE, WEB_SITE};
use postino_types::{Backoff, Domain};
use prost::Message as _;

use crate::WebConfig;
use crate::mta_sts::Policy;

pub(crate) const HTTPS: u16 = 443;

/// How long the record outlives the last listener.
const TTL_MS: u64 = 3_600_000;
/// How often the record is compared with this process's settings.
const REFRESH: Duration = Duration::from_secs(60);
/// The delays after failures. They stay short: `postino setup` needs the record right after `cluster init`, however
/// late that comes.
const RETRY: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(2));

/// Where users reach web mail, JMAP, CalDAV and CardDAV.
#[derive(Debug, Clone, PartialEq, Eq)]
enum MailAccess {
    Off,
    /// At this port of the web host.
    Https(u16),
    /// At this URL on loopback.
    Local(String),
}

impl MailAccess {
    fn of(config: &WebConfig, listener: SocketAddr) -> Self {
        if !config.mail {
            Self::Off
        } else if !config.proxies.is_empty() {
            Self::Https(HTTPS)
        } else if !listener.ip().to_canonical().is_loopback() {
            Self::Https(listener.port())
        } else if config.is_https(listener) {
            Self::Local(format!("https://{listener}/"))
        } else {
            Self::Local(format!("http://{listener}/"))
        }
    }
}

/// The policy and the hosts, which are the same for all hosted domains.
#[derive(Debug, Clone)]
pub struct Site {
    pub(crate) policy: Policy,
    /// The hosts and ports that mail clients are told. Unset: not offered.
    pub(crate) imaps: Option<(String, u16)>,
    pub(crate) imap: Option<(String, u16)>,
    pub(crate) pop3s: Option<(String, u16)>,
    pub(crate) submissions: Option<(String, u16)>,
    pub(crate) submission: Option<(String, u16)>,
    pub(crate) dav: Option<(String, u16)>,
    web: Option<String>,
    /// Unset without `listen.web`.
    mail: Option<MailAccess>,
    has_console: bool,
    jaeger_url: String,
}

impl Site {
    /// The site of a server with this hostname.
    pub fn new(config: &WebConfig, hostname: &Domain) -> Self {
        let lower = |name: &Option<String>| name.as_deref().map(str::to_ascii_lowercase);
        let host = |name| lower(name).unwrap_or_else(|| hostname.to_string());
        Self {
            policy: Policy::new(&config.mta_sts, hostname.as_str()),
            // RFC 8314 section 7
            imaps: Some((host(&config.imap_hostname), 993)),
            imap: Some((host(&config.imap_hostname), 143)),
            pop3s: Some((host(&config.pop3_hostname), 995)),
            submissions: Some((host(&config.submission_hostname), 465)),
            submission: Some((host(&config.submission_hostname), 587)),
            dav: config.mail.then(|| (host(&config.hostname), HTTPS)),
            web: lower(&config.hostname),
            mail: None,
            has_console: false,
            jaeger_url: config.jaeger_url.clone(),
        }
    }

    /// The same with the hosts and ports of `[public]`.
    #[must_use]
    pub fn offering(mut self, listeners: &[PublicListener]) -> Self {
        let find = |name: &str| listeners.iter().find(|it| it.name == name);
        let own_host = |it: &PublicListener| (!it.host.is_empty()).then(|| it.host.clone());
        for (name, endpoint) in [
            ("imaps", &mut self.imaps),
            ("imap", &mut self.imap),
            ("pop3s", &mut self.pop3s),
            ("submissions", &mut self.submissions),
            ("submission", &mut self.submission),
            ("web", &mut self.dav),
        ] {
            *endpoint = endpoint.take().zip(find(name)).map(|((host, port), it)| {
                let own_port = u16::try_from(it.port).ok().filter(|port| *port != 0);
                (own_host(it).unwrap_or(host), own_port.unwrap_or(port))
            });
        }
        self.web = find("web").and_then(own_host).or(self.web);
        self
    }

    /// The same with the addresses of `listen.web` and `listen.console`.
    #[must_use]
    pub fn listening_at(
        mut self,
        config: &WebConfig,
        web: Option<SocketAddr>,
        console: Option<SocketAddr>,
    ) -> Self {
        self.has_console = console.is_some() || (web.is_some() && config.console == Some(true));
        self.mail = web.map(|address| MailAccess::of(config, address));
        self
    }

    /// Writes the records, unless they are current.
    #[postino_boxed::boxed]
    pub async fn publish(&self, store: &StoreClient) -> Result<(), CallError> {
        // A record of its own, because other processes may serve the console.
        if self.has_console {
            refresh(store, WEB_CONSOLE, b"on".to_vec()).await?;
        }
        if !self.jaeger_url.is_empty() {
            refresh(store, JAEGER_URL, self.jaeger_url.clone().into_bytes()).await?;
        }
        let Some(mail) = &self.mail else {
            return Ok(());
        };
        let site = WebSite {
            hostname: self.web.clone().unwrap_or_default(),
            policy_id: self.policy.id(),
            mx: self.policy.mx.clone(),
            mail_port: Some(match mail {
                MailAccess::Https(port) => u32::from(*port),
                MailAccess::Off | MailAccess::Local(_) => 0,
            }),
            local_mail_url: match mail {
                MailAccess::Local(url) => url.clone(),
                MailAccess::Off | MailAccess::Https(_) => String::new(),
            },
        };
        refresh(store, WEB_SITE, site.encode_to_vec()).await
    }

    /// Never returns. While processes with different settings run, they overwrite each other; once
    /// the rollout ends or is undone, the record describes those that remain.
    pub async fn keep_published(self, store: StoreClient) {
        let mut retry = RETRY;
        loop {
            let delay = match self.publish(&store).await {
                Ok(()) => REFRESH,
                // Expected before `cluster init` and during an upgrade.
                Err(error) => {
                    tracing::debug!(%error, "the web records were not stored");
                    retry.advance()
                }
            };
            tokio::time::sleep(delay).await;
        }
    }
}

async fn refresh(store: &StoreClient, key: &str, value: Vec<u8>) -> Result<(), CallError> {
    let found = store.record(RecordKind::Web, key).await?;
    let soon = postino_clock::now_ms() + TTL_MS / 2;
    if found.is_some_and(|found| found.value == value && found.expires_ms > soon) {
        return Ok(());
    }
    let request = PutRecordRequest {
        kind: RecordKind::Web.into(),
        key: key.to_owned(),
        value: value.into(),
        if_version: None,
        ttl_ms: TTL_MS,
    };
    store.put_record(request).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn web_mail_is_at_the_port_of_the_proxy_or_else_of_the_listener() {
        let local = MailAccess::Local("http://127.0.0.1:2480/".to_owned());
        for (mail, proxy, address, expected) in [
            (true, None, "[::]:443", MailAccess::Https(443)),
            (true, None, "[::]:8443", MailAccess::Https(8443)),
            (true, Some("::1/128"), "[::1]:80", MailAccess::Https(443)),
            (true, None, "127.0.0.1:2480", local),
            (false, None, "[::]:443", MailAccess::Off),
        ] {
            let config = WebConfig {
                mail,
                proxies: proxy.iter().flat_map(|net| net.parse()).collect(),
                ..WebConfig::default()
            };
            let access = MailAccess::of(&config, address.parse().expect("an address"));
            assert_eq!(access, expected, "{address}");
        }
    }
}
