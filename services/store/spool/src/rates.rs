//! The `ClientRates` service: what clients have used of their rate limits, over all ingress processes.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use postino_proto::store::v1::client_rates_server::ClientRates;
use postino_proto::store::v1::{ExchangeRatesRequest, ExchangeRatesResponse, RateUse};
use postino_store_cluster::shards::Shards;
use tonic::{Request, Response, Status};

/// The use from which all processes are told of a key: a tenth of its limit.
const BUSY: Duration = Duration::from_secs(6);
/// The most use that a key can have. What processes let through beyond the limit, before they learn of
/// each other, is deducted later, up to one minute's worth.
const MOST: Duration = Duration::from_secs(120);
/// Keys that are counted. Further ones have only each process's own limit.
const KEYS: usize = 500_000;
/// Changes of busy keys that are remembered.
const CHANGES: usize = 16_384;
/// How often drained keys are removed.
const SWEEP: Duration = Duration::from_secs(10);

/// Answers on a node that leads a mail shard.
#[derive(Clone)]
pub(crate) struct SharedRates {
    shards: Shards,
    counts: Arc<Mutex<Counts>>,
}

impl SharedRates {
    pub(crate) fn new(shards: Shards) -> Self {
        // Versions of different nodes and runs should not overlap.
        let counts = Counts::new(postino_clock::now_ms() << 20, Instant::now());
        let counts = Arc::new(Mutex::new(counts));
        Self { shards, counts }
    }
}

struct Counts {
    /// When the use of each key will have drained.
    drained: HashMap<u64, Instant>,
    /// The busy keys in order of their changes. The last one has `version`.
    changes: VecDeque<u64>,
    version: u64,
    swept: Instant,
}

impl Counts {
    fn new(version: u64, now: Instant) -> Self {
        Self {
            drained: HashMap::new(),
            changes: VecDeque::new(),
            version,
            swept: now,
        }
    }

    fn add(&mut self, used: RateUse, now: Instant) {
        if self.drained.len() >= KEYS && !self.drained.contains_key(&used.key) {
            return;
        }
        let drained = self.drained.entry(used.key).or_insert(now);
        let total = drained.saturating_duration_since(now) + Duration::from_micros(used.micros);
        *drained = now + total.min(MOST);
        if total >= BUSY {
            if self.changes.len() == CHANGES {
                self.changes.pop_front();
            }
            self.changes.push_back(used.key);
            self.version += 1;
        }
    }

    fn exchange(&mut self, request: ExchangeRatesRequest, now: Instant) -> ExchangeRatesResponse {
        if now >= self.swept + SWEEP {
            self.drained.retain(|_, drained| *drained > now);
            self.swept = now;
        }
        for used in request.used {
            self.add(used, now);
        }
        // A version from another node gives all changes.
        let unseen = usize::try_from(self.version.wrapping_sub(request.version));
        let keys = self.changes.iter().rev().take(unseen.unwrap_or(usize::MAX));
        let busy = keys.collect::<HashSet<_>>().into_iter().filter_map(|&key| {
            let left = self.drained.get(&key)?.checked_duration_since(now)?;
            let micros = u64::try_from(left.as_micros()).ok()?;
            Some(RateUse { key, micros })
        });
        ExchangeRatesResponse {
            busy: busy.collect(),
            version: self.version,
        }
    }
}

#[tonic::async_trait]
impl ClientRates for SharedRates {
    async fn exchange_rates(
        &self,
        request: Request<ExchangeRatesRequest>,
    ) -> Result<Response<ExchangeRatesResponse>, Status> {
        let request = request.into_inner();
        self.shards.mail(request.shard)?;
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(Response::new(counts.exchange(request, Instant::now())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn use_adds_up_drains_and_is_told_once_while_it_is_high() {
        let start = Instant::now();
        let mut counts = Counts::new(1000, start);
        let mut exchange = |at, version, used: &[(u64, u64)]| {
            let used = used.iter().map(|&(key, seconds)| RateUse {
                key,
                micros: seconds * 1_000_000,
            });
            let request = ExchangeRatesRequest {
                shard: 1,
                used: used.collect(),
                version,
            };
            let response = counts.exchange(request, start + Duration::from_secs(at));
            let busy = response.busy.iter();
            let busy: Vec<_> = busy.map(|it| (it.key, it.micros / 1_000_000)).collect();
            (busy, response.version)
        };
        assert_eq!(exchange(0, 0, &[(7, 30), (8, 1)]), (vec![(7, 30)], 1001));
        assert_eq!(exchange(5, 0, &[(7, 30)]), (vec![(7, 55)], 1002));
        assert_eq!(exchange(6, 1001, &[]), (vec![(7, 54)], 1002));
        assert_eq!(exchange(7, 1002, &[]), (vec![], 1002));
        assert_eq!(exchange(8, 9999, &[(7, 900)]), (vec![(7, 120)], 1003));
        assert_eq!(exchange(200, 0, &[]), (vec![], 1003));
        assert!(counts.drained.is_empty());
    }
}
