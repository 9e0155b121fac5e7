//! The route of a REQUIRETLS message (RFC 8689 section 4.2.1): only hosts whose name is authentic, and
//! only with a verified certificate.

use postino_config::outbound::TlsLevel as Configured;
use postino_proto::routing::v1::{Hop, Hosts, Route, TlsLevel};
use postino_types::{Domain, EnhancedStatus, Reply};

use super::dane::Dane;
use super::sts::Sts;
use super::sts_policy::Mode;
use super::{Policies, Requirement, unless_deferred};
use crate::transport::NextHop;

impl Policies {
    /// A configured next hop is authentic by itself. An MX host needs DNSSEC or MTA-STS.
    pub(super) async fn require_tls(
        &self,
        domain: &Domain,
        next_hop: Option<&NextHop>,
        plan: impl Future<Output = Result<Hosts, Reply>>,
    ) -> Result<Route, Reply> {
        let configured = self.selection.level(domain);
        let by_mx = next_hop.is_none() && !domain.is_literal();
        let lookups = match configured {
            Some(Configured::None) => return Err(refused("the TLS policy for the domain is none")),
            Some(Configured::Dane) => configured,
            _ if by_mx => None,
            _ => Some(Configured::Verify),
        };
        let requirement = Box::pin(self.requirement(domain, next_hop, lookups));
        let (plan, requirement) = unless_deferred(plan, requirement).await?;
        let mut route = requirement.apply(domain, plan)?;
        route
            .hops
            .retain(|hop| !by_mx || is_authentic(&requirement, domain, hop));
        if route.hops.is_empty() {
            let why = format!("neither DNSSEC nor MTA-STS authenticates an MX host of {domain}");
            return Err(refused(&why));
        }
        for hop in &mut route.hops {
            let is_verified = matches!(hop.tls(), TlsLevel::Dane | TlsLevel::MtaSts);
            if !is_verified || matches!(configured, Some(Configured::Verify)) {
                hop.set_tls(TlsLevel::Verify);
            }
        }
        // A failure of these messages must not pause others.
        route.site.push_str("/requiretls");
        Ok(Route { by_mx, ..route })
    }
}

fn is_authentic(requirement: &Requirement, domain: &Domain, hop: &Hop) -> bool {
    let name = hop.host.as_ref().map_or("", |host| &host.name);
    // A certificate for the domain's own name needs no further proof.
    name == domain.as_str()
        || matches!(&*requirement.dane, Dane::Hosts(hosts) if hosts.contains_key(name))
        || matches!(&requirement.sts, Sts::Policy(policy)
            if !matches!(policy.mode, Mode::None) && policy.lists(name))
}

fn refused(why: &str) -> Reply {
    let text = format!("REQUIRETLS: {why}");
    Reply::new(550, EnhancedStatus::permanent(7, 10), text)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use postino_proto::routing::v1::Host;

    use super::super::dane::HostDane;
    use super::*;

    #[test]
    fn an_mx_name_needs_dnssec_or_mta_sts() {
        let sts = |mode: &str| {
            let text = format!("version: STSv1\nmode: {mode}\nmax_age: 60\nmx: mx.d.test\n");
            Sts::Policy(Arc::new(text.parse().expect("valid")))
        };
        let signed = || Dane::Hosts([("mx.d.test".to_owned(), HostDane::Absent)].into());
        for (dane, sts, name, expected) in [
            (Dane::Off, Sts::Absent, "mx.d.test", false),
            (Dane::Off, Sts::Absent, "d.test", true),
            (signed(), Sts::Absent, "mx.d.test", true),
            (signed(), Sts::Absent, "other.test", false),
            (Dane::Off, sts("enforce"), "mx.d.test", true),
            (Dane::Off, sts("testing"), "mx.d.test", true),
            (Dane::Off, sts("testing"), "other.test", false),
            (Dane::Off, sts("none"), "mx.d.test", false),
        ] {
            let requirement = Requirement {
                level: TlsLevel::May,
                dane: Arc::new(dane),
                sts,
            };
            let hop = Hop {
                host: Some(Host {
                    name: name.into(),
                    ..Host::default()
                }),
                ..Hop::default()
            };
            let domain = "d.test".parse().expect("valid");
            let found = is_authentic(&requirement, &domain, &hop);
            assert_eq!(found, expected, "{name} {requirement:?}");
        }
    }
}
