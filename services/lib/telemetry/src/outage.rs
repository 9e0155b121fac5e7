//! Failures inside the cluster that delay other work.
//!
//! A server that has waited for a failed process says so in a response header. Its caller would otherwise see only
//! a slow call, and might not export the trace.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use tonic::codegen::http::{HeaderMap, HeaderValue};

/// Its value is `LENGTH AGO SHARD NODE ADDRESS`. The times are milliseconds, and an unknown part is `-`.
const HEADER: &str = "postino-outage";
const UNKNOWN: &str = "-";

tokio::task_local! {
    static MET: RefCell<Option<Outage>>;
}

/// A time in which a process did not answer, or a shard had no leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    /// Its start.
    pub since: Instant,
    /// Its end, as far as it is known.
    pub until: Instant,
    /// The shard, if it is a store's outage.
    pub shard: Option<u32>,
    /// The process that failed, if it is known.
    pub peer: Option<FailedPeer>,
}

/// A process that has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedPeer {
    /// `HOST:PORT`.
    pub address: String,
    /// A store's node id, if it is known.
    pub node: Option<u64>,
}

impl FailedPeer {
    /// The process at an endpoint such as `http://HOST:PORT`.
    pub fn at(endpoint: &str, node: Option<u64>) -> Self {
        let address = authority(endpoint).to_owned();
        Self { address, node }
    }
}

/// The `HOST:PORT` of an endpoint.
pub fn authority(endpoint: &str) -> &str {
    let rest = endpoint.split_once("://").map_or(endpoint, |it| it.1);
    rest.trim_end_matches('/')
}

impl Outage {
    /// How long it has lasted.
    pub fn length(&self) -> Duration {
        self.until.saturating_duration_since(self.since)
    }

    /// Extends it over `other` too. It keeps its peer, if it has one.
    pub fn join(&mut self, other: &Self) {
        self.since = self.since.min(other.since);
        self.until = self.until.max(other.until);
        if self.peer.is_none() {
            self.peer.clone_from(&other.peer);
        }
    }

    /// The outage that a response's headers report.
    pub fn from_headers(headers: &HeaderMap) -> Option<Self> {
        Self::decode(headers.get(HEADER)?.to_str().ok()?, Instant::now())
    }

    pub(crate) fn add_header(&self, headers: &mut HeaderMap) {
        if let Ok(value) = HeaderValue::from_str(&self.encode(Instant::now())) {
            headers.insert(HEADER, value);
        }
    }

    fn encode(&self, now: Instant) -> String {
        let text = |it: Option<u64>| it.map_or(UNKNOWN.to_owned(), |it| it.to_string());
        let peer = self.peer.as_ref();
        format!(
            "{} {} {} {} {}",
            self.length().as_millis(),
            now.saturating_duration_since(self.until).as_millis(),
            text(self.shard.map(u64::from)),
            text(peer.and_then(|it| it.node)),
            peer.map_or(UNKNOWN, |it| it.address.as_str()),
        )
    }

    fn decode(text: &str, now: Instant) -> Option<Self> {
        let mut parts = text.split(' ');
        let length = Duration::from_millis(parts.next()?.parse().ok()?);
        let until = now.checked_sub(Duration::from_millis(parts.next()?.parse().ok()?))?;
        let (shard, node, address) = (parts.next()?, parts.next()?, parts.next()?);
        Some(Self {
            since: until.checked_sub(length)?,
            until,
            shard: shard.parse().ok(),
            peer: (address != UNKNOWN).then(|| FailedPeer::at(address, node.parse().ok())),
        })
    }
}

/// Notes that the current task has waited for an outage. See [`collect`].
pub fn note(outage: &Outage) {
    // Nobody waits for background work.
    let _ = MET.try_with(|met| {
        let mut met = met.borrow_mut();
        met.get_or_insert_with(|| outage.clone()).join(outage);
    });
}

/// Whether the current task has [noted](note) an outage.
pub fn is_noted() -> bool {
    MET.try_with(|met| met.borrow().is_some()).unwrap_or(false)
}

/// Runs `work`, and also returns the outages that it has [noted](note), joined into one.
pub fn collect<F: Future>(work: F) -> impl Future<Output = (F::Output, Option<Outage>)> {
    let work = work.map(|output| (output, MET.with(RefCell::take)));
    MET.scope(RefCell::new(None), work)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outage(start: Instant, since_ms: u64, until_ms: u64, peer: Option<FailedPeer>) -> Outage {
        Outage {
            since: start + Duration::from_millis(since_ms),
            until: start + Duration::from_millis(until_ms),
            shard: peer.as_ref().map(|_| 3),
            peer,
        }
    }

    #[test]
    fn a_header_is_read_back_and_garbage_is_none() {
        let start = Instant::now();
        let now = start + Duration::from_millis(1420);
        let peer = FailedPeer::at("http://[::1]:2090/", Some(2));
        for (peer, text) in [
            (Some(peer), "1400 20 3 2 [::1]:2090"),
            (None, "1400 20 - - -"),
        ] {
            let outage = outage(start, 0, 1400, peer);
            assert_eq!(outage.encode(now), text);
            assert_eq!(Outage::decode(text, now), Some(outage));
        }
        for text in ["", "1400 20 3 2", "x 20 3 2 a:1", "-1 20 3 2 a:1"] {
            assert_eq!(Outage::decode(text, now), None, "{text:?}");
        }
    }

    #[tokio::test]
    async fn the_outages_of_a_task_are_joined_and_keep_the_first_peer() {
        let (start, peer) = (Instant::now(), |it: &str| Some(FailedPeer::at(it, None)));
        let work = async {
            note(&outage(start, 10, 20, peer("a:1")));
            note(&outage(start, 0, 30, peer("b:1")));
        };
        let ((), met) = collect(work).await;
        assert_eq!(met, Some(outage(start, 0, 30, peer("a:1"))));
        assert_eq!(collect(async {}).await, ((), None));
    }
}
