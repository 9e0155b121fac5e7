//! Section `[public]`: the names and ports at which the Internet reaches the cluster.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use anyhow::{Result, ensure};
use postino_proto::routing::v1::PublicListener;
use postino_telemetry::Role;
use postino_web::{WebConfig, is_host};
use serde::{Deserialize, Serialize};

/// Section `[public]`: the cluster's public names, for DNS records, certificates and the settings of mail
/// clients. Give all processes the same. The Helm chart fills it in.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PublicConfig {
    /// The MX host, or a list of them; unset: `hostname`. Below, "the MX host" is the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) mx: Option<Hosts>,
    /// The submission host; unset: `web.submission_hostname`, or the MX host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) submission: Option<String>,
    /// The IMAP host; unset: `web.imap_hostname`, or the MX host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) imap: Option<String>,
    /// The POP3 host; unset: `web.pop3_hostname`, or the MX host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) pop3: Option<String>,
    /// The ManageSieve host; unset: the MX host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) managesieve: Option<String>,
    /// The host of the account page; unset: the MX host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) account: Option<String>,
    /// The host of web mail, JMAP, DAV, MTA-STS and autoconfig; unset: `web.hostname`, or the MX host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) web: Option<String>,
    /// The name of the outgoing addresses, for SPF and PTR records; unset: `public.helo`, or the MX host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) outgoing: Option<String>,
    /// The queue's name in EHLO; unset: `hostname`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) helo: Option<String>,
    pub(crate) ports: PublicPorts,
}

/// Section `[public.ports]`: the public port of each listener; 0: it is not offered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PublicPorts {
    /// Unset: 25. With 0, `postino domain dns` advises no MX record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) smtp: Option<u16>,
    /// Unset: 587.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) submission: Option<u16>,
    /// Unset: 465.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) submissions: Option<u16>,
    /// Unset: 143.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) imap: Option<u16>,
    /// Unset: 993.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) imaps: Option<u16>,
    /// Unset: 110.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) pop3: Option<u16>,
    /// Unset: 995.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) pop3s: Option<u16>,
    /// Unset: 4190, if its host is set or its listener is not on loopback.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) managesieve: Option<u16>,
    /// Unset: 443, if its host is set or its listener is not on loopback.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) account: Option<u16>,
    /// Unset: the port of `listen.web`, or 443 behind a proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) web: Option<u16>,
}

/// One host name, or several. A single one keeps its form as text, whose digest older processes compare.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Written", into = "Written")]
pub(crate) struct Hosts(Vec<String>);

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "expected a host name, or a list of them")]
enum Written {
    /// `--set` and variables separate the items of a list by commas.
    Text(String),
    List(Vec<String>),
}

impl From<Written> for Hosts {
    fn from(written: Written) -> Self {
        Self(match written {
            Written::Text(text) => text.split(',').map(|it| it.trim().to_owned()).collect(),
            Written::List(names) => names,
        })
    }
}

impl From<Hosts> for Written {
    fn from(hosts: Hosts) -> Self {
        match <[String; 1]>::try_from(hosts.0) {
            Ok([name]) => Self::Text(name),
            Err(names) => Self::List(names),
        }
    }
}

impl PublicConfig {
    /// The MX hosts in lower case, each once. Empty if the setting is unset.
    pub(crate) fn mx_hosts(&self) -> Vec<String> {
        let mut hosts = Vec::new();
        for host in self.written_mx().map(|it| it.to_ascii_lowercase()) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        hosts
    }

    fn written_mx(&self) -> impl Iterator<Item = &String> {
        self.mx.iter().flat_map(|hosts| &hosts.0)
    }

    /// Takes the hosts that only `[web]` names, so that readers need only this section.
    pub(super) fn inherit(&mut self, web: &WebConfig) {
        for (own, older) in [
            (&mut self.web, &web.hostname),
            (&mut self.imap, &web.imap_hostname),
            (&mut self.pop3, &web.pop3_hostname),
            (&mut self.submission, &web.submission_hostname),
        ] {
            *own = own.take().or_else(|| older.clone());
        }
    }

    /// The settings of the hosts that mail clients and browsers connect to.
    fn served(&self) -> [(&str, &Option<String>); 6] {
        [
            ("submission", &self.submission),
            ("imap", &self.imap),
            ("pop3", &self.pop3),
            ("managesieve", &self.managesieve),
            ("account", &self.account),
            ("web", &self.web),
        ]
    }

    pub(super) fn check(&self) -> Result<()> {
        ensure!(
            self.mx.iter().all(|hosts| !hosts.0.is_empty())
                && self.written_mx().all(|it| is_host(it)),
            "public.mx must be a host name or a list of them, in ASCII and without a final dot"
        );
        let sending = [("outgoing", &self.outgoing), ("helo", &self.helo)];
        for (key, name) in self.served().into_iter().chain(sending) {
            ensure!(
                name.as_deref().is_none_or(is_host),
                "public.{key} must be a host name, in ASCII and without a final dot"
            );
        }
        Ok(())
    }

    /// The names that are set, of hosts that clients connect to.
    pub(crate) fn hostnames(&self) -> impl Iterator<Item = &String> {
        let others = self.served().into_iter().filter_map(|it| it.1.as_ref());
        self.written_mx().chain(others)
    }

    /// The listener's own host, in lower case. `None`: the MX host.
    pub(crate) fn host(&self, listener: &str) -> Option<String> {
        let mut all = self.served().into_iter();
        let (_, host) = all.find(|(key, _)| listener.starts_with(key))?;
        host.as_deref().map(str::to_ascii_lowercase)
    }

    /// The listeners that are offered, as a process with these roles and bound listeners knows them. A bound
    /// port may not be the public one, as in a container.
    pub(crate) fn listeners(
        &self,
        roles: &[Role],
        bound: &BTreeMap<String, SocketAddr>,
    ) -> Vec<PublicListener> {
        // A proxy may add TLS, so either listener of a protocol stands for both.
        let usual = |role, protocol: &str, port| {
            let is_bound = bound.keys().any(|name| name.starts_with(protocol));
            (is_bound || !roles.contains(&role)).then_some(port)
        };
        let optional = |name: &str, port| {
            let is_open = bound
                .get(name)
                .is_some_and(|it| !it.ip().to_canonical().is_loopback());
            (is_open || self.host(name).is_some()).then_some(port)
        };
        let (ports, ingress, access) = (&self.ports, Role::Ingress, Role::Access);
        let all = [
            ("smtp", ports.smtp, usual(ingress, "smtp", 25)),
            (
                "submission",
                ports.submission,
                usual(ingress, "submission", 587),
            ),
            (
                "submissions",
                ports.submissions,
                usual(ingress, "submission", 465),
            ),
            ("imap", ports.imap, usual(access, "imap", 143)),
            ("imaps", ports.imaps, usual(access, "imap", 993)),
            ("pop3", ports.pop3, usual(access, "pop3", 110)),
            ("pop3s", ports.pop3s, usual(access, "pop3", 995)),
            (
                "managesieve",
                ports.managesieve,
                optional("managesieve", 4190),
            ),
            ("account", ports.account, optional("account", 443)),
            // Web listeners report their port to the store.
            ("web", ports.web, Some(0)),
        ];
        let offered = all.into_iter().filter(|(_, set, _)| *set != Some(0));
        let listeners = offered.filter_map(|(name, set, default)| {
            Some(PublicListener {
                name: name.to_owned(),
                host: self.host(name).unwrap_or_default(),
                port: set.or(default)?.into(),
            })
        });
        listeners.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::check;

    #[test]
    fn mx_is_a_name_or_a_list() -> Result<()> {
        let read = |value: &str| check(None, &[format!("public.mx={value}")]).map(|it| it.public);
        for list in ["['A.test', 'b.test', 'a.test']", "a.test, b.test"] {
            assert_eq!(read(list)?.mx_hosts(), ["a.test", "b.test"]);
        }
        for one in ["a.test", "['a.test']"] {
            assert_eq!(serde_json::to_value(read(one)?)?["mx"], "a.test");
        }
        for bad in ["[]", "a.test,", "['a.test', '*.test']", "[1]"] {
            let error = read(bad).expect_err(bad).to_string();
            assert!(
                error.contains("public.mx") && error.contains("list"),
                "{error}"
            );
        }
        Ok(())
    }

    #[test]
    fn public_settings_come_before_web_settings_and_bound_listeners() -> Result<()> {
        let settings = [
            "web.imap_hostname=I.test",
            "web.hostname=old.test",
            "public.web=w.test",
            "public.ports.imap=0",
            "public.ports.pop3s=9995",
        ];
        let public = check(None, &settings.map(String::from))?.public;
        let open = "0.0.0.0:2000".parse()?;
        let bound = ["imap", "managesieve"].map(|name| (name.to_owned(), open));
        let all = public.listeners(&Role::ALL, &bound.into()).into_iter();
        let all = Vec::from_iter(all.map(|it| format!("{} {}:{}", it.name, it.host, it.port)));
        assert_eq!(
            all,
            [
                "imaps i.test:993",
                "pop3s :9995",
                "managesieve :4190",
                "web w.test:0"
            ]
        );
        let refused = check(None, &["public.outgoing=a.test +all".to_owned()]);
        assert!(refused.is_err_and(|it| it.to_string().starts_with("public.outgoing must")));
        Ok(())
    }
}
