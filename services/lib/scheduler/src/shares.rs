//! How much of a limited resource each customer and each flow may hold.
//!
//! A holder may keep its unit for minutes, and nothing takes it back. So some units must stay free for customers that
//! have not asked yet. The fewer are free, the fewer a customer may hold: a lone one gets three quarters, and one
//! without any may take the last unit. Customers that all want more converge on equal shares.
//!
//! One account may hold its customer's whole share. So that it does not block the other accounts, these may borrow
//! beyond that share, but only while the other customers want less than one share together.

use std::collections::HashMap;

use postino_types::Flow;

use crate::Turns;

/// A customer may hold this multiple of the square of the free fraction: 12 × (1/4)² = 3/4.
const WEIGHT: u128 = 12;

/// One in this many units is never lent.
const UNLENT: usize = 16;

/// The units in use, by flow. A limit below 4 keeps none free.
#[derive(Debug)]
pub(crate) struct Shares {
    limit: usize,
    in_use: usize,
    bulk: usize,
    /// Only flows that hold units.
    flows: HashMap<Flow, usize>,
    /// Only customers that hold units, by [`Flow::of_customer`].
    customers: HashMap<Flow, Held>,
}

/// What a customer holds.
#[derive(Debug, Clone, Copy, Default)]
struct Held {
    units: usize,
    /// Its flows that hold any.
    flows: usize,
}

impl Shares {
    pub(crate) fn new(limit: usize) -> Self {
        Self {
            limit: limit.max(1),
            in_use: 0,
            bulk: 0,
            flows: HashMap::new(),
            customers: HashMap::new(),
        }
    }

    pub(crate) fn in_use(&self) -> usize {
        self.in_use
    }

    fn free(&self) -> usize {
        self.limit.saturating_sub(self.in_use)
    }

    /// Whether a flow may take another unit.
    pub(crate) fn admits(&self, flow: Flow) -> bool {
        let held = self.flows.get(&flow).copied().unwrap_or(0);
        self.admits_holder(flow.of_customer(), held)
    }

    /// Whether a flow of this customer that has `held` units may take another. All bulk mail together leaves an eighth.
    fn admits_holder(&self, customer: Flow, held: usize) -> bool {
        if customer.bulk && self.bulk >= self.limit - (self.limit / 4).div_ceil(2) {
            return false;
        }
        let (all, free) = (
            self.customers.get(&customer).copied().unwrap_or_default(),
            self.free(),
        );
        if self.is_below_share(all.units, free) {
            return true;
        }
        // A flow borrows up to an equal part of its customer's share.
        let lendable = free.saturating_sub(self.limit / UNLENT);
        self.is_below_share(self.in_use - all.units, free)
            && self.is_below_share(held.saturating_mul(all.flows), lendable)
    }

    fn is_below_share(&self, units: usize, free: usize) -> bool {
        (units as u128) * (self.limit as u128) < (free as u128).pow(2).saturating_mul(WEIGHT)
    }

    /// Removes the next waiter whose flow may take a unit. A customer that may take none costs one step, however many
    /// of its flows wait.
    pub(crate) fn next_of<T>(&self, waiters: &mut Turns<T>) -> Option<(Flow, T)> {
        if self.free() == 0 {
            return None;
        }
        let is_open = |customer| self.admits_holder(customer, 0);
        waiters.pop_among(is_open, |flow, _| self.admits(flow))
    }

    pub(crate) fn try_take(&mut self, flow: Flow) -> bool {
        let is_admitted = self.admits(flow);
        if is_admitted {
            self.take(flow);
        }
        is_admitted
    }

    pub(crate) fn take(&mut self, flow: Flow) {
        let held = self.flows.entry(flow).or_default();
        let all = self.customers.entry(flow.of_customer()).or_default();
        all.flows += usize::from(*held == 0);
        all.units += 1;
        *held += 1;
        self.in_use += 1;
        self.bulk += usize::from(flow.bulk);
    }

    pub(crate) fn release(&mut self, flow: Flow) {
        let customer = flow.of_customer();
        let (Some(held), Some(all)) =
            (self.flows.get_mut(&flow), self.customers.get_mut(&customer))
        else {
            return;
        };
        *held -= 1;
        all.units -= 1;
        if *held == 0 {
            self.flows.remove(&flow);
            all.flows -= 1;
        }
        if all.units == 0 {
            self.customers.remove(&customer);
        }
        self.in_use -= 1;
        self.bulk -= usize::from(flow.bulk);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(customer: u64, sender: u64) -> Flow {
        Flow {
            customer,
            sender,
            bulk: false,
        }
    }

    fn take_all(shares: &mut Shares, flow: Flow) -> usize {
        std::iter::from_fn(|| shares.try_take(flow).then_some(())).count()
    }

    #[test]
    fn stuck_accounts_leave_units_to_their_colleagues_and_to_other_customers() {
        let mut shares = Shares::new(500);
        let taken = Vec::from_iter((0..1_000).map(|it| take_all(&mut shares, account(1, it))));
        assert_eq!(taken[0], 375);
        assert!(
            taken[1] >= 30 && taken[..20].iter().all(|it| *it > 0),
            "{taken:?}"
        );
        assert_eq!(shares.free(), 500 / UNLENT);
        assert!(take_all(&mut shares, account(2, 0)) >= 10);
    }

    #[test]
    fn many_accounts_of_one_customer_get_as_many_units_as_the_one_of_another() {
        // With few units, a single one makes a difference of several percent.
        let cases = [(16, 10, 20), (64, 10, 5), (500, 10, 5), (64, 1_000, 10)];
        for (seed, (limit, accounts, percent)) in (0..).zip(cases) {
            let (mut random, mut shares) = (fastrand::Rng::with_seed(seed), Shares::new(limit));
            let (mut waiters, mut held) = (Turns::default(), Vec::new());
            (0..accounts).for_each(|sender| waiters.push(account(1, sender), ()));
            let mut granted = [0_u32; 2];
            for step in 0..12_000 {
                while let Some((flow, ())) = shares.next_of(&mut waiters) {
                    shares.take(flow);
                    held.push(flow);
                    waiters.push(flow, ());
                    granted[usize::from(flow.customer == 2)] += u32::from(step >= 4_000);
                }
                if step == 0 {
                    waiters.push(account(2, 0), ());
                }
                shares.release(held.swap_remove(random.usize(..held.len())));
            }
            let [many, one] = granted;
            assert!(
                many.abs_diff(one) * 100 <= (many + one) * percent,
                "seed {seed}: {granted:?}"
            );
            held.into_iter().for_each(|flow| shares.release(flow));
            assert!(shares.flows.is_empty() && shares.customers.is_empty());
        }
    }
}
