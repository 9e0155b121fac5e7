//! Which requests are served: the proxies that are trusted, and the rate of each client.

use std::net::IpAddr;

use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use ipnet::IpNet;
use postino_net::{NetworkRate, is_within};
use postino_web_login::{Arrival, Origin};

use crate::routes::Kind;

pub(crate) struct Gate {
    pub(crate) is_https: bool,
    pub(crate) proxies: Vec<IpNet>,
    pub(crate) requests: NetworkRate,
    pub(crate) application_requests: NetworkRate,
}

impl Gate {
    /// Counts a request. Returns the response if it is refused.
    pub(crate) fn refusal(
        &self,
        peer: IpAddr,
        headers: &HeaderMap,
        kind: Kind,
    ) -> Option<Response> {
        if !(self.is_https || peer.is_loopback() || is_within(&self.proxies, peer)) {
            let text = "Plain HTTP is served only to the proxies in web.proxies.\n";
            return Some((StatusCode::FORBIDDEN, text).into_response());
        }
        let rate = match kind {
            Kind::Public(_) => &self.requests,
            Kind::Jmap(_) | Kind::Application(_) => &self.application_requests,
        };
        if !rate.takes(self.client(peer, headers)) {
            if kind == Kind::SEND {
                return Some(postino_web_send::too_many_requests());
            }
            // Seconds: the limit is per minute.
            let after = [(header::RETRY_AFTER, "60")];
            let text = "Too many requests. Try again later.\n";
            return Some((StatusCode::TOO_MANY_REQUESTS, after, text).into_response());
        }
        None
    }

    /// The client and the origin that it addressed; `None` without a valid host. A proxy in
    /// `web.proxies` is taken to serve HTTPS, unless its X-Forwarded-Proto says otherwise.
    pub(crate) fn arrival(&self, peer: IpAddr, headers: &HeaderMap) -> Option<Arrival> {
        let is_proxy = is_within(&self.proxies, peer);
        let first = |name: &str| Some(headers.get(name)?.to_str().ok()?.split(',').next()?.trim());
        let forwarded = |name: &str| first(name).filter(|_| is_proxy || peer.is_loopback());
        let host = forwarded("x-forwarded-host").or_else(|| first("host"))?;
        let is_https = self.is_https
            || match forwarded("x-forwarded-proto") {
                Some(scheme) => scheme.eq_ignore_ascii_case("https"),
                // A forwarded port also arrives from the proxies' network, as localhost.
                None => is_proxy && !Origin::new(false, host)?.is_loopback(),
            };
        Some(Arrival {
            client: self.client(peer, headers),
            origin: Origin::new(is_https, host)?,
        })
    }

    /// The last address that is no trusted proxy. Those before it are the client's own claims.
    fn client(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let values = headers.get_all("x-forwarded-for").iter();
        let mut hops = values.flat_map(|value| value.to_str().unwrap_or_default().split(','));
        let mut client = peer;
        while is_within(&self.proxies, client)
            && let Some(Ok(hop)) = hops.next_back().map(|hop| hop.trim().parse())
        {
            client = hop;
        }
        client
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_proxies_are_served_in_plain_text_and_name_the_client() {
        let gate = |is_https| Gate {
            is_https,
            proxies: vec!["10.0.0.0/8".parse().expect("a network")],
            requests: NetworkRate::per_minute(1, &[]),
            application_requests: NetworkRate::per_minute(0, &[]),
        };
        let (plain, https) = (gate(false), gate(true));
        for (gate, peer, forwarded, expected) in [
            (&plain, "192.0.2.1", "192.0.2.2", Some(403)),
            (&plain, "10.0.0.1", "192.0.2.2", None),
            (&plain, "10.0.0.1", "192.0.2.3", None),
            (
                &plain,
                "10.0.0.1",
                "192.0.2.9, 192.0.2.3, 10.0.0.2",
                Some(429),
            ),
            (&https, "192.0.2.1", "192.0.2.2", None),
            (&https, "192.0.2.1", "192.0.2.3", Some(429)),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", forwarded.parse().expect("a value"));
            let peer: IpAddr = peer.parse().expect("an address");
            let refusal = gate.refusal(peer, &headers, Kind::Public("login"));
            let status = refusal.map(|response| response.status().as_u16());
            assert_eq!(status, expected, "{peer} for {forwarded}");
        }
    }

    #[test]
    fn only_proxies_name_the_origin() {
        let forwarded = [
            ("x-forwarded-host", "b.test"),
            ("x-forwarded-proto", "http"),
        ];
        for (is_https, peer, more, expected) in [
            (true, "192.0.2.1", &forwarded[..], "https://a.test"),
            (false, "10.0.0.1", &forwarded[..], "http://b.test"),
            (false, "10.0.0.1", &[][..], "https://a.test"),
            (false, "127.0.0.1", &[][..], "http://a.test"),
        ] {
            let gate = Gate {
                is_https,
                proxies: vec!["10.0.0.0/8".parse().expect("a network")],
                requests: NetworkRate::per_minute(0, &[]),
                application_requests: NetworkRate::per_minute(0, &[]),
            };
            let mut headers = HeaderMap::new();
            for &(name, value) in more.iter().chain(&[("host", "a.test")]) {
                headers.insert(name, value.parse().expect("a value"));
            }
            let arrival = gate.arrival(peer.parse().expect("an address"), &headers);
            assert_eq!(arrival.expect("a host").origin.as_str(), expected);
        }
    }
}
