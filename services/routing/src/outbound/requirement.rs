//! Combines the configured level, DANE and MTA-STS into a TLS requirement for each host.

use std::collections::BTreeSet;
use std::sync::Arc;

use postino_proto::routing::v1::{Hop, Host, Hosts, Route, TlsLevel};
use postino_types::{Domain, EnhancedStatus, Reply};

use super::dane::{Dane, HostDane};
use super::sts::Sts;
use super::sts_policy::Mode;

/// The policies that apply to one destination.
#[derive(Debug)]
pub(crate) struct Requirement {
    /// The level of hosts that neither DANE nor MTA-STS covers.
    pub(super) level: TlsLevel,
    pub(super) dane: Arc<Dane>,
    pub(super) sts: Sts,
}

impl Requirement {
    /// The same level for every host.
    pub(crate) fn fixed(level: TlsLevel) -> Self {
        Self {
            level,
            dane: Arc::new(Dane::Off),
            sts: Sts::Absent,
        }
    }

    /// The route over those hosts of a plan that the policies allow. A policy failure is a 4xx reply.
    pub(crate) fn apply(
        &self,
        domain: &Domain,
        plan: Result<Hosts, Reply>,
    ) -> Result<Route, Reply> {
        let is_deferred = plan.as_ref().is_err_and(|reply| reply.code() < 500);
        // This also replaces a permanent failure, which may come from a forged NXDOMAIN.
        if let (Dane::Failed(why), false) = (&*self.dane, is_deferred) {
            return Err(deferred(format!("DANE: {why}")));
        }
        // The same for a host's address (RFC 7672 section 2.1.2).
        if let (Dane::Hosts(hosts), Err(_), false) = (&*self.dane, &plan, is_deferred) {
            for host in hosts.values() {
                if let HostDane::Failed(why) = host {
                    return Err(deferred(format!("DANE: {why}")));
                }
            }
        }
        let Hosts { site, hosts, .. } = plan?;
        let (mut hops, mut excluded) = (Vec::new(), None);
        for host in hosts {
            match self.hop(domain, host) {
                Ok(hop) => hops.push(hop),
                Err(why) => drop(excluded.get_or_insert(why)),
            }
        }
        let site = match excluded {
            Some(why) if hops.is_empty() => return Err(deferred(why)),
            // A failure of these hosts must not pause domains that may use the others.
            Some(_) => format!("{site}/{domain}"),
            None => site_of(site, &hops),
        };
        Ok(Route {
            site,
            hops,
            sts_policy: match &self.sts {
                Sts::Policy(policy) => policy.to_string(),
                Sts::Absent | Sts::Unknown => String::new(),
            },
            ..Route::default()
        })
    }

    /// The hop for a host, or why the host must not be used.
    fn hop(&self, domain: &Domain, host: Host) -> Result<Hop, String> {
        let name = host.name.clone();
        let mut hop = Hop {
            host: Some(host),
            tls: self.level.into(),
            ..Hop::default()
        };
        if let Dane::Hosts(hosts) = &*self.dane {
            match hosts.get(&name) {
                None => return Err(format!("DANE: {name} is not a signed MX host of {domain}")),
                Some(HostDane::Failed(why)) => return Err(format!("DANE: {why}")),
                Some(HostDane::Absent) => {}
                Some(HostDane::Unusable) => hop.set_tls(TlsLevel::Encrypt),
                // RFC 8461 section 2: MTA-STS never overrides DANE.
                Some(HostDane::Usable { records, names }) => {
                    hop.set_tls(TlsLevel::Dane);
                    hop.tlsa.clone_from(records);
                    hop.names.clone_from(names);
                    return Ok(hop);
                }
            }
        }
        match &self.sts {
            Sts::Absent => {}
            Sts::Unknown => {
                return Err(format!(
                    "MTA-STS: the policy of {domain} can be neither fetched nor read from the store"
                ));
            }
            Sts::Policy(policy) => match (policy.mode, policy.lists(&name)) {
                (Mode::Enforce, true) => hop.set_tls(TlsLevel::MtaSts),
                (Mode::Enforce, false) => {
                    return Err(format!(
                        "MTA-STS: the policy of {domain} does not list the MX host {name}"
                    ));
                }
                (Mode::Testing, false) => tracing::info!(
                    %domain,
                    host = name,
                    "the MTA-STS policy, in testing mode, does not list the MX host"
                ),
                (Mode::Testing | Mode::None, _) => {}
            },
        }
        Ok(hop)
    }
}

/// Appends the levels other than `may`, so that a TLS failure pauses no mail with another policy.
fn site_of(site: String, hops: &[Hop]) -> String {
    let levels = hops.iter().map(Hop::tls);
    let levels: BTreeSet<TlsLevel> = levels.filter(|level| *level != TlsLevel::May).collect();
    let append = |site, level: TlsLevel| format!("{site}/{}", level.label());
    levels.into_iter().fold(site, append)
}

/// RFC 3463 section 3.8: a cryptographic failure.
fn deferred(why: String) -> Reply {
    Reply::new(451, EnhancedStatus::temporary(7, 5), why)
}

#[cfg(test)]
mod tests {
    use postino_proto::routing::v1::Tlsa;

    use super::*;

    fn sts(mode: &str, mx: &str) -> Sts {
        let text = format!("version: STSv1\nmode: {mode}\nmax_age: 60\nmx: {mx}\n");
        Sts::Policy(Arc::new(text.parse().expect("valid")))
    }

    fn dane(a: HostDane, b: HostDane) -> Dane {
        Dane::Hosts([("a".to_owned(), a), ("b".to_owned(), b)].into())
    }

    fn apply(dane: Dane, sts: Sts, plan: Result<Hosts, Reply>) -> String {
        let requirement = Requirement {
            level: TlsLevel::May,
            dane: Arc::new(dane),
            sts,
        };
        let hop = |hop: &Hop| {
            let host = hop.host.as_ref().expect("a host");
            format!(" {}={}", host.name, hop.tls().label())
        };
        match requirement.apply(&"d.test".parse().expect("valid"), plan) {
            Ok(route) => route.site + &route.hops.iter().map(hop).collect::<String>(),
            Err(reply) => reply.to_string(),
        }
    }

    #[test]
    fn dane_precedes_mta_sts_and_failures_exclude_hosts() {
        use HostDane::{Absent, Unusable};
        let usable = || HostDane::Usable {
            records: vec![Tlsa::default()],
            names: vec!["a".into()],
        };
        let failed = || HostDane::Failed("bogus".into());
        let host = |name: &str| Host {
            name: name.into(),
            ..Host::default()
        };
        let hosts = Hosts {
            site: "s".into(),
            hosts: vec![host("a"), host("b")],
            ttl_seconds: 1,
        };
        for (dane, sts, expected) in [
            (Dane::Off, Sts::Absent, "s a=may b=may"),
            (Dane::Off, sts("testing", "c"), "s a=may b=may"),
            (Dane::Off, sts("none", "c"), "s a=may b=may"),
            (Dane::Off, sts("enforce", "b"), "s/d.test b=mta-sts"),
            (Dane::Off, sts("enforce", "c"), "451 4.7.5 MTA-STS: the"),
            (Dane::Off, Sts::Unknown, "451 4.7.5 MTA-STS: the"),
            (dane(usable(), Absent), Sts::Absent, "s/dane a=dane b=may"),
            (
                dane(usable(), Unusable),
                sts("enforce", "b"),
                "s/mta-sts/dane a=dane b=mta-sts",
            ),
            (dane(failed(), Unusable), Sts::Absent, "s/d.test b=encrypt"),
            (
                dane(failed(), failed()),
                sts("enforce", "a"),
                "451 4.7.5 DANE: bogus",
            ),
            (
                Dane::Hosts([("c".to_owned(), Absent)].into()),
                Sts::Absent,
                "451 4.7.5 DANE: a is not a signed MX host",
            ),
        ] {
            let found = apply(dane, sts, Ok(hosts.clone()));
            assert!(found.starts_with(expected), "{found}, not {expected}");
        }
    }

    #[test]
    fn a_bogus_nxdomain_does_not_bounce() {
        let missing = || Err(Reply::plain(550, "no such domain"));
        let bogus = Dane::Failed("bogus".into());
        assert_eq!(
            apply(bogus, Sts::Absent, missing()),
            "451 4.7.5 DANE: bogus"
        );
        assert_eq!(
            apply(Dane::Off, Sts::Absent, missing()),
            "550 no such domain"
        );
    }
}
