//! Which of the clients that have reached a limit have forward-confirmed reverse DNS.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Addresses that are remembered. A forgotten one costs another lookup.
const ADDRESSES: usize = 20_000;
const CONFIRMED_TTL: Duration = Duration::from_secs(3600);
/// Short, because the lookup may only have failed.
const UNCONFIRMED_TTL: Duration = Duration::from_secs(60);

/// The results of recent lookups, and when each expires.
#[derive(Default)]
pub(crate) struct ReverseDns(Mutex<HashMap<IpAddr, (bool, Instant)>>);

impl ReverseDns {
    /// `None` if the client has not been looked up recently.
    pub(crate) fn is_confirmed(&self, client: IpAddr, now: Instant) -> Option<bool> {
        let results = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let &(is_confirmed, expires) = results.get(&client)?;
        (now < expires).then_some(is_confirmed)
    }

    /// `found` is `None` if the lookup failed. The previous result then stays.
    pub(crate) fn remember(&self, client: IpAddr, found: Option<bool>, now: Instant) {
        let ttl = match found {
            Some(true) => CONFIRMED_TTL,
            _ => UNCONFIRMED_TTL,
        };
        let mut results = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_confirmed = found.unwrap_or_else(|| results.get(&client).is_some_and(|it| it.0));
        if results.len() >= ADDRESSES {
            results.clear();
        }
        results.insert(client, (is_confirmed, now + ttl));
    }
}
