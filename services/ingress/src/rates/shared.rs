//! What clients have used of their limits in all ingress processes together.
//!
//! Sessions consult only this process's copy. A background task exchanges counts with the store, which
//! keeps them in memory. Counts that cannot be sent are dropped.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use postino_client::{CallError, StoreClient};
use postino_net::NetworkLimit;
use postino_proto::store::v1::{ExchangeRatesRequest, ExchangeRatesResponse, LongRateUse, RateUse};
use postino_types::{AccountId, LocalPart};

/// The period of a [`Limit`], and the only one that 0.4.0 knows.
const MINUTE: Duration = Duration::from_secs(60);
/// The time between exchanges.
const INTERVAL: Duration = Duration::from_millis(500);
/// Keys in one request: those with the most use.
const KEYS: usize = 20_000;
/// Keys that are counted. At this number, the least used half is forgotten.
const CAPACITY: usize = 100_000;

/// The counts of all limits. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct Counts(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    counts: HashMap<u64, Count>,
    /// The costs of all live [`Reservation`]s. Other processes do not learn of them.
    reserved: HashMap<u64, Duration>,
    /// These are from the store's responses.
    version: u64,
    long_version: u64,
    free_space: Option<u64>,
}

/// With a limit of N per period, each connection, message or byte uses the period divided by N.
#[derive(Debug)]
struct Count {
    /// When the use will have drained.
    drained: Instant,
    /// The use that the store has not been told of, and its period.
    unsent: Duration,
    period: Duration,
}

/// A use of one limit by one client.
#[derive(Debug)]
pub(super) struct Charge {
    name: &'static str,
    key: u64,
    pub(super) period: Duration,
    cost: Duration,
}

impl Charge {
    /// `name` and `client` make the key, and so are the same in all releases.
    pub(super) fn new(
        name: &'static str,
        client: &[&[u8]],
        period: Duration,
        cost: Duration,
    ) -> Self {
        let (mut hasher, mut key) = (blake3::Hasher::new(), [0; 8]);
        hasher.update(name.as_bytes());
        for part in client {
            hasher.update(part);
        }
        hasher.finalize_xof().fill(&mut key);
        let key = u64::from_le_bytes(key);
        Self {
            name,
            key,
            period,
            cost,
        }
    }
}

/// Charges that fit their limits. They are given back if it is dropped.
#[derive(Debug, Default)]
pub(crate) struct Reservation(Option<(Counts, Vec<Charge>)>);

impl Reservation {
    pub(crate) fn spend(mut self, now: Instant) {
        if let Some((counts, charges)) = self.0.take() {
            let mut state = counts.lock();
            for charge in &charges {
                state.release(charge);
                state.spend(charge, now);
            }
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if let Some((counts, charges)) = &self.0 {
            let mut state = counts.lock();
            charges.iter().for_each(|charge| state.release(charge));
        }
    }
}

/// One limit per minute.
#[derive(Debug)]
pub(super) struct Limit {
    counts: Counts,
    /// Part of its keys, and so the same in all releases.
    name: &'static str,
    /// 0: any number.
    per_minute: u32,
}

impl Limit {
    /// Counts one more for a user. False if it is over the limit.
    pub(super) fn takes_user(&self, user: AccountId) -> bool {
        self.takes_at(&user.get().to_le_bytes(), Instant::now())
    }

    /// Counts one more from a network to a local part, in any case. False if it is over the limit.
    pub(super) fn takes_recipient(&self, network: IpAddr, local: &LocalPart, now: Instant) -> bool {
        self.takes_at(
            &[&octets(network)[..], local.folded().as_bytes()].concat(),
            now,
        )
    }

    fn takes_at(&self, client: &[u8], now: Instant) -> bool {
        let Some(cost) = MINUTE.checked_div(self.per_minute) else {
            return true;
        };
        let charge = Charge::new(self.name, &[client], MINUTE, cost);
        let mut state = self.counts.lock();
        let fits = state.fits(&charge, now);
        if fits {
            state.spend(&charge, now);
        }
        fits
    }
}

impl NetworkLimit for Limit {
    fn takes(&self, network: IpAddr) -> bool {
        self.takes_at(&octets(network), Instant::now())
    }
}

pub(super) fn octets(network: IpAddr) -> [u8; 16] {
    match network {
        IpAddr::V4(v4) => v4.to_ipv6_mapped().octets(),
        IpAddr::V6(v6) => v6.octets(),
    }
}

impl State {
    fn fits(&self, charge: &Charge, now: Instant) -> bool {
        let drained = self.counts.get(&charge.key).map_or(now, |it| it.drained);
        let reserved = self.reserved.get(&charge.key).copied().unwrap_or_default();
        drained.saturating_duration_since(now) + reserved + charge.cost <= charge.period
    }

    fn spend(&mut self, charge: &Charge, now: Instant) {
        let count = self.count(charge.key, now);
        count.drained = count.drained.max(now) + charge.cost;
        count.unsent += charge.cost;
        count.period = charge.period;
    }

    fn release(&mut self, charge: &Charge) {
        let reserved = self.reserved.remove(&charge.key).unwrap_or_default();
        if reserved > charge.cost {
            self.reserved.insert(charge.key, reserved - charge.cost);
        }
    }

    fn count(&mut self, key: u64, now: Instant) -> &mut Count {
        if self.counts.len() >= CAPACITY {
            let mut times: Vec<Instant> = self.counts.values().map(|it| it.drained).collect();
            let median = *times.select_nth_unstable(CAPACITY / 2).1;
            self.counts.retain(|_, count| count.drained > median);
        }
        self.counts.entry(key).or_insert(Count {
            drained: now,
            unsent: Duration::ZERO,
            period: MINUTE,
        })
    }
}

impl Counts {
    pub(super) fn limit(&self, name: &'static str, per_minute: u32) -> Limit {
        Limit {
            counts: self.clone(),
            name,
            per_minute,
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reserves all charges, or returns the name of the first that does not fit.
    pub(super) fn reserve(
        &self,
        charges: Vec<Charge>,
        now: Instant,
    ) -> Result<Reservation, &'static str> {
        let mut state = self.lock();
        if let Some(charge) = charges.iter().find(|it| !state.fits(it, now)) {
            // The least use, so that the total is sent again: a new leader may not know it.
            if let Some(count) = state.counts.get_mut(&charge.key) {
                count.unsent = count.unsent.max(Duration::from_micros(1));
                count.period = charge.period;
            }
            return Err(charge.name);
        }
        for charge in &charges {
            *state.reserved.entry(charge.key).or_default() += charge.cost;
        }
        Ok(Reservation(Some((self.clone(), charges))))
    }

    /// Bytes that the store could still take when it last said so.
    pub(super) fn free_space(&self) -> Option<u64> {
        self.lock().free_space
    }

    /// Takes the unsent use, and forgets the keys that have drained. The request has no shard yet.
    pub(super) fn take_unsent(&self, now: Instant) -> ExchangeRatesRequest {
        let in_micros = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let (mut used, mut long_used) = (Vec::new(), Vec::new());
        let mut state = self.lock();
        state.counts.retain(|&key, count| {
            match in_micros(std::mem::take(&mut count.unsent)) {
                0 => {}
                micros if count.period == MINUTE => used.push(RateUse { key, micros }),
                micros => long_used.push(LongRateUse {
                    key,
                    micros,
                    period_seconds: u32::try_from(count.period.as_secs()).unwrap_or(u32::MAX),
                    total_micros: in_micros(count.drained.saturating_duration_since(now)),
                }),
            }
            count.drained > now
        });
        let (version, long_version) = (state.version, state.long_version);
        drop(state);
        used.sort_unstable_by_key(|it| Reverse(it.micros));
        used.truncate(KEYS);
        long_used.sort_unstable_by_key(|it| Reverse(it.total_micros));
        long_used.truncate(KEYS);
        ExchangeRatesRequest {
            shard: 0,
            used,
            version,
            long_used,
            long_version,
        }
    }

    /// Takes in the totals of all processes.
    pub(super) fn learn(&self, response: &ExchangeRatesResponse, now: Instant) {
        let mut state = self.lock();
        for total in response.busy.iter().chain(&response.long_busy) {
            let count = state.count(total.key, now);
            let used = Duration::from_micros(total.micros) + count.unsent;
            count.drained = count.drained.max(now + used);
        }
        (state.version, state.long_version) = (response.version, response.long_version);
        state.free_space = response.free_space.or(state.free_space);
    }

    /// Exchanges counts with the store until it is dropped.
    pub(super) async fn keep_exchanging(&self, store: &StoreClient) -> Infallible {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if let Err(error) = self.exchange(store).await {
                tracing::debug!(%error, "rate limits count this process only");
            }
        }
    }

    async fn exchange(&self, store: &StoreClient) -> Result<(), CallError> {
        let mut request = self.take_unsent(Instant::now());
        let shards = store.led_mail_shards().await?;
        request.shard = shards.first().map_or(1, |shard| shard.get());
        self.learn(&store.exchange_rates(request).await?, Instant::now());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_use_of_another_process_counts_until_it_has_drained() {
        let (here, there, now) = (Counts::default(), Counts::default(), Instant::now());
        let taken = |counts: &Counts, name, client: &[u8], tries, now| {
            let limit = counts.limit(name, 6);
            (0..tries).filter(|_| limit.takes_at(client, now)).count()
        };
        assert_eq!(taken(&there, "messages", b"a", 4, now), 4);
        assert_eq!(taken(&here, "messages", b"a", 1, now), 1);
        let response = ExchangeRatesResponse {
            busy: there.take_unsent(now).used,
            ..ExchangeRatesResponse::default()
        };
        here.learn(&response, now);
        assert!(there.take_unsent(now).used.is_empty());
        assert_eq!(taken(&here, "messages", b"a", 9, now), 1);
        assert_eq!(taken(&here, "messages", b"b", 9, now), 6);
        assert_eq!(taken(&here, "logins", b"a", 9, now), 6);
        assert_eq!(taken(&here, "messages", b"a", 9, now + MINUTE / 2), 3);
        here.take_unsent(now + 2 * MINUTE);
        assert!(here.lock().counts.is_empty());
    }

    #[test]
    fn many_keys_do_not_displace_a_busy_one() {
        let (counts, now, hour) = (Counts::default(), Instant::now(), 60 * MINUTE);
        let take = || counts.reserve(vec![Charge::new("long", &[], hour, hour)], now);
        take().unwrap().spend(now);
        for key in 0..=CAPACITY as u64 {
            counts.lock().count(key, now).drained += MINUTE;
        }
        assert!(counts.lock().counts.len() < CAPACITY && counts.lock().reserved.is_empty());
        assert_eq!(take().err(), Some("long"));
        let request = counts.take_unsent(now + MINUTE);
        assert!(
            request.used.is_empty(),
            "0.4.0 would count it by the minute"
        );
        assert_eq!(request.long_used[0].total_micros, 3_540_000_000);
    }
}
