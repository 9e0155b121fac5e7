//! Which requests are served: the proxies that are trusted, and the rate of each client.

use std::net::IpAddr;

use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use ipnet::IpNet;
use postino_net::{NetworkRate, is_within};

pub(crate) struct Gate {
    pub(crate) is_https: bool,
    pub(crate) proxies: Vec<IpNet>,
    pub(crate) requests: NetworkRate,
}

impl Gate {
    /// Counts a request. Returns the response if it is refused.
    pub(crate) fn refusal(&self, peer: IpAddr, headers: &HeaderMap) -> Option<Response> {
        if !(self.is_https || peer.is_loopback() || is_within(&self.proxies, peer)) {
            let text = "Plain HTTP is served only to the proxies in web.proxies.\n";
            return Some((StatusCode::FORBIDDEN, text).into_response());
        }
        if !self.requests.takes(self.client(peer, headers)) {
            // Seconds: the limit is per minute.
            let after = [(header::RETRY_AFTER, "60")];
            let text = "Too many requests. Try again later.\n";
            return Some((StatusCode::TOO_MANY_REQUESTS, after, text).into_response());
        }
        None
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
            let refusal = gate.refusal(peer.parse().expect("an address"), &headers);
            let status = refusal.map(|response| response.status().as_u16());
            assert_eq!(status, expected, "{peer} for {forwarded}");
        }
    }
}
