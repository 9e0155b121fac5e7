//! The transport map: domains and addresses whose mail goes to a given host, whatever the DNS says.

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use postino_config::outbound::DomainPattern;
use postino_types::{Domain, EmailAddress};

/// A text that is no entry of the transport map.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// There is no `=`.
    #[error(
        "a route is DOMAIN=HOST:PORT, .SUBDOMAINS-OF=HOST:PORT, ADDRESS=HOST:PORT or *=HOST:PORT: {0:?}"
    )]
    Form(String),
    /// The part before `=`.
    #[error("not a domain in a route: {0:?}")]
    Domain(String),
    /// The part after `=`.
    #[error("not HOST:PORT in a route: {0:?}")]
    NextHop(String),
}

/// The host that a route leads to. Its name is looked up by address only: no MX.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NextHop {
    /// A name or an IP address (without brackets).
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl NextHop {
    /// The address, if the host is given as one.
    pub fn address(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }
}

impl FromStr for NextHop {
    type Err = TransportError;

    /// `HOST:PORT`, `ADDRESS:PORT` or `[IPV6]:PORT`; without a port it is 25.
    fn from_str(text: &str) -> Result<Self, TransportError> {
        let bad = || TransportError::NextHop(text.to_owned());
        let (host, port) = match text.rsplit_once(':') {
            // More than one colon outside brackets: an IPv6 address without a port.
            Some((host, _)) if host.contains(':') && !host.ends_with(']') => (text, "25"),
            Some((host, port)) if !text.ends_with(']') => (host, port),
            _ => (text, "25"),
        };
        let port = port
            .parse::<u16>()
            .ok()
            .filter(|&port| port != 0)
            .ok_or_else(bad)?;
        let host = host
            .strip_prefix('[')
            .and_then(|h| h.strip_suffix(']'))
            .unwrap_or(host);
        match host.parse::<IpAddr>() {
            Ok(address) => Ok(Self {
                host: address.to_string(),
                port,
            }),
            Err(_) => {
                let name: Domain = host.parse().map_err(|_| bad())?;
                Ok(Self {
                    host: name.to_string(),
                    port,
                })
            }
        }
    }
}

impl fmt::Display for NextHop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// What a route applies to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Pattern {
    /// One folded address.
    Address(String),
    /// One domain.
    Exactly(String),
    /// Every domain below this one.
    Below(String),
    /// Every domain: the smart host.
    Any,
}

/// The transport map. The most special entry wins: the domain itself, then its nearest parent
/// with a `.parent` entry, then `*`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transports {
    routes: HashMap<Pattern, NextHop>,
    /// The next hops that speak LMTP.
    lmtp: Vec<NextHop>,
}

impl Transports {
    /// Reads entries `DOMAIN=HOST:PORT`, `.DOMAIN=HOST:PORT` (all below it), `ADDRESS=HOST:PORT` and `*=HOST:PORT`; a
    /// later entry for the same pattern replaces an earlier one. `lmtp://HOST:PORT` names an LMTP server.
    pub fn parse<S: AsRef<str>>(
        entries: impl IntoIterator<Item = S>,
    ) -> Result<Self, TransportError> {
        let mut lmtp = Vec::new();
        let parse = |entry: S| {
            let entry = entry.as_ref();
            let (pattern, hop) = entry
                .rsplit_once('=')
                .ok_or_else(|| TransportError::Form(entry.to_owned()))?;
            let pattern = parse_pattern(pattern.trim())?;
            let Some(server) = hop.trim().strip_prefix("lmtp://") else {
                return Ok((pattern, hop.trim().parse()?));
            };
            let server: NextHop = server.parse()?;
            // Also if the port is missing: LMTP has none of its own, and must not use SMTP's (RFC 2033
            // section 5).
            if server.port == crate::site::SMTP_PORT {
                return Err(TransportError::NextHop(hop.trim().to_owned()));
            }
            lmtp.push(server.clone());
            Ok((pattern, server))
        };
        let routes = entries
            .into_iter()
            .map(parse)
            .collect::<Result<_, TransportError>>()?;
        Ok(Self { routes, lmtp })
    }

    /// Whether the map sends a domain's mail to an LMTP server.
    pub(crate) fn is_lmtp(&self, domain: &Domain) -> bool {
        self.find(domain).is_some_and(|hop| self.lmtp.contains(hop))
    }

    /// The next hop of an address that has an entry, with or without its `+tag`, and whether that speaks LMTP.
    pub(crate) fn find_address(&self, address: &EmailAddress) -> Option<(&NextHop, bool)> {
        if self.routes.is_empty() {
            return None;
        }
        let find = |it: &EmailAddress| self.routes.get(&Pattern::Address(it.folded()));
        let hop = find(address).or_else(|| find(&address.without_tag()?))?;
        Some((hop, self.lmtp.contains(hop)))
    }

    /// Where the map sends a domain's mail; `None` leaves it to the DNS. Address literals are
    /// matched by an entry for the literal or by `*`.
    pub fn find(&self, domain: &Domain) -> Option<&NextHop> {
        if self.routes.is_empty() {
            return None;
        }
        let name = domain.as_str();
        let exact = self.routes.get(&Pattern::Exactly(name.to_owned()));
        let parents = || {
            let dots = name.match_indices('.').filter(|_| !domain.is_literal());
            dots.map(|(dot, _)| Pattern::Below(name[dot + 1..].to_owned()))
                .find_map(|pattern| self.routes.get(&pattern))
        };
        exact
            .or_else(parents)
            .or_else(|| self.routes.get(&Pattern::Any))
    }

    /// How specific the entry is that `find` chooses, on the scale of [`DomainPattern::rank`].
    pub(crate) fn rank(&self, domain: &Domain) -> Option<usize> {
        let name = domain.as_str();
        let has = |pattern: Pattern| self.routes.contains_key(&pattern);
        self.find(domain)?;
        let mut parents = name.match_indices('.').map(|(dot, _)| &name[dot + 1..]);
        let pattern = match parents.find(|&parent| has(Pattern::Below(parent.to_owned()))) {
            _ if has(Pattern::Exactly(name.to_owned())) => DomainPattern::Exactly(domain.clone()),
            Some(parent) => DomainPattern::Below(parent.parse().ok()?),
            None => DomainPattern::Any,
        };
        pattern.rank(Some(domain))
    }
}

/// A warning for each entry that replaces an earlier one with another next hop.
pub(crate) fn replaced(entries: &[String]) -> Vec<String> {
    let (mut hops, mut warnings) = (HashMap::new(), Vec::new());
    for (text, hop) in entries.iter().filter_map(|it| it.rsplit_once('=')) {
        let (text, hop) = (text.trim(), hop.trim());
        let old = parse_pattern(text).ok().and_then(|it| hops.insert(it, hop));
        warnings.extend(old.filter(|old| *old != hop).map(|old| {
            format!("routing.routes has two entries for {text}: {hop} replaces {old}, which gets no mail")
        }));
    }
    warnings
}

fn parse_pattern(text: &str) -> Result<Pattern, TransportError> {
    if text.contains('@') {
        let address = text.parse::<EmailAddress>();
        let address = address.map_err(|_| TransportError::Form(text.to_owned()))?;
        return Ok(Pattern::Address(address.folded()));
    }
    let domain = |text: &str| {
        let domain: Result<Domain, _> = text.parse();
        domain
            .map(|d| d.to_string())
            .map_err(|_| TransportError::Domain(text.to_owned()))
    };
    match text.strip_prefix('.').or_else(|| text.strip_prefix("*.")) {
        Some(parent) => Ok(Pattern::Below(domain(parent)?)),
        None if text == "*" => Ok(Pattern::Any),
        None => Ok(Pattern::Exactly(domain(text)?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_special_route_wins() {
        let map = Transports::parse([
            "*=smart.example:587",
            ".example.com=inner.example:2525",
            "*.b.example.com=[2001:db8::1]:26",
            "example.com=127.0.0.1:2500",
        ])
        .expect("valid");
        let find = |name: &str| {
            map.find(&name.parse().expect("domain"))
                .expect("*")
                .to_string()
        };
        assert_eq!(find("EXAMPLE.com"), "127.0.0.1:2500");
        assert_eq!(find("a.example.com"), "inner.example:2525");
        assert_eq!(find("a.b.example.com"), "[2001:db8::1]:26");
        assert_eq!(find("b.example.com"), "inner.example:2525");
        assert_eq!(find("elsewhere.net"), "smart.example:587");
        assert_eq!(find("[192.0.2.1]"), "smart.example:587");
        let empty = Transports::default();
        assert_eq!(empty.find(&"example.com".parse().expect("domain")), None);
    }

    #[test]
    fn next_hops_have_one_meaning() {
        for (text, expected) in [
            ("mx.example", "mx.example:25"),
            ("MX.Example:2525", "mx.example:2525"),
            ("192.0.2.1", "192.0.2.1:25"),
            ("2001:db8::1", "[2001:db8::1]:25"),
            ("[2001:db8::1]", "[2001:db8::1]:25"),
            ("[2001:db8::1]:2525", "[2001:db8::1]:2525"),
        ] {
            assert_eq!(
                text.parse::<NextHop>().map(|hop| hop.to_string()),
                Ok(expected.into())
            );
        }
        for bad in [
            "", ":25", "a:0", "a:65536", "a:x", "a b:25", "[::1", "-a:25",
        ] {
            assert!(bad.parse::<NextHop>().is_err(), "{bad:?}");
        }
    }

    #[test]
    fn lmtp_needs_its_scheme_and_a_port() {
        let map = Transports::parse(["a.test=lmtp://store:24", "b.test=lmtp:24"]).expect("valid");
        let is_lmtp = |name: &str| map.is_lmtp(&name.parse().expect("domain"));
        assert_eq!(
            ["a.test", "b.test", "c.test"].map(is_lmtp),
            [true, false, false]
        );
        assert!(Transports::parse(["a.test=lmtp://store"]).is_err());
    }

    #[test]
    fn bad_entries_say_what_is_wrong() {
        let error = |entry: &str| Transports::parse([entry]).expect_err("bad");
        assert!(matches!(error("example.com"), TransportError::Form(_)));
        assert!(matches!(error("a b=mx:25"), TransportError::Domain(_)));
        assert!(matches!(error("a.b=mx:x"), TransportError::NextHop(_)));
    }

    #[test]
    fn an_address_has_its_own_route_with_any_tag() {
        let entries = ["Rt@a.test=rt:25", "rt+b=c@a.test=lmtp://b:24", "*=smart:25"];
        let map = Transports::parse(entries).expect("valid");
        for (address, expected) in [
            ("rT@A.test", Some(("rt", false))),
            ("rt+17@a.test", Some(("rt", false))),
            ("rt+b=c@a.test", Some(("b", true))),
            ("ann@a.test", None),
        ] {
            let found = map.find_address(&address.parse().expect("an address"));
            assert_eq!(found.map(|(hop, lmtp)| (hop.host.as_str(), lmtp)), expected);
        }
        let of_domain = map.find(&"a.test".parse().expect("a domain"));
        assert_eq!(of_domain.map(|it| it.host.as_str()), Some("smart"));
        assert!(Transports::parse(["@a.test=rt:25"]).is_err());
    }

    #[test]
    fn a_replaced_entry_is_named() {
        let entries = [
            "*=a:25",
            ".b.test=a:25",
            "b.test=c:25",
            "*=b:25",
            "*.B.test=b:25",
            "b.test=c:25",
        ];
        let warnings = replaced(&entries.map(String::from));
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[0].contains("for *: b:25 replaces a:25"));
        assert!(warnings[1].contains("for *.B.test:"));
    }
}
