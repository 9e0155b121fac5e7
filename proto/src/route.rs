//! Routes: the names of TLS levels, and a plain plan as a route.

use crate::routing::v1::{Hop, Host, Hosts, Route, TlsLevel, TlsPolicy};

impl TlsLevel {
    /// The name in site names, metrics and spans.
    pub fn label(self) -> &'static str {
        match self {
            Self::Unspecified => "unspecified",
            Self::None => "none",
            Self::May => "may",
            Self::Encrypt => "encrypt",
            Self::Verify => "verify",
            Self::MtaSts => "mta-sts",
            Self::Dane => "dane",
        }
    }
}

impl From<Hosts> for Route {
    fn from(plan: Hosts) -> Self {
        let hop = |host: Host| Hop {
            tls: match host.tls() {
                TlsPolicy::Verified => TlsLevel::Verify.into(),
                TlsPolicy::Opportunistic | TlsPolicy::Unspecified => TlsLevel::May.into(),
            },
            host: Some(host),
            ..Hop::default()
        };
        Self {
            site: plan.site,
            hops: plan.hosts.into_iter().map(hop).collect(),
            ..Self::default()
        }
    }
}
