//! How much of a limited resource each flow may hold.
//!
//! A holder may keep its unit for minutes, and nothing takes it back. So some units must stay free for flows that
//! have not asked yet. The fewer are free, the fewer a flow may hold: a lone flow gets three quarters, and a flow
//! without any may take the last one. Flows that all want more converge on equal shares.

use std::collections::HashMap;

use postino_types::Flow;

/// A flow may hold this multiple of the square of the free fraction: 12 × (1/4)² = 3/4.
const WEIGHT: u128 = 12;

/// The units in use, by flow. A limit below 4 keeps none free.
#[derive(Debug)]
pub(crate) struct Shares {
    limit: usize,
    in_use: usize,
    bulk: usize,
    /// Only flows that hold units.
    flows: HashMap<Flow, usize>,
}

impl Shares {
    pub(crate) fn new(limit: usize) -> Self {
        Self {
            limit: limit.max(1),
            in_use: 0,
            bulk: 0,
            flows: HashMap::new(),
        }
    }

    pub(crate) fn in_use(&self) -> usize {
        self.in_use
    }

    pub(crate) fn free(&self) -> usize {
        self.limit.saturating_sub(self.in_use)
    }

    /// Whether a flow may take another unit. All bulk mail together leaves an eighth.
    pub(crate) fn admits(&self, flow: Flow) -> bool {
        let held = self.flows.get(&flow).copied().unwrap_or(0) as u128;
        let most = (self.free() as u128).pow(2).saturating_mul(WEIGHT);
        let most_bulk = self.limit - (self.limit / 4).div_ceil(2);
        held * (self.limit as u128) < most && (!flow.bulk || self.bulk < most_bulk)
    }

    pub(crate) fn try_take(&mut self, flow: Flow) -> bool {
        let is_admitted = self.admits(flow);
        if is_admitted {
            self.take(flow);
        }
        is_admitted
    }

    pub(crate) fn take(&mut self, flow: Flow) {
        *self.flows.entry(flow).or_default() += 1;
        self.in_use += 1;
        self.bulk += usize::from(flow.bulk);
    }

    pub(crate) fn release(&mut self, flow: Flow) {
        let Some(held) = self.flows.get_mut(&flow) else {
            return;
        };
        *held -= 1;
        if *held == 0 {
            self.flows.remove(&flow);
        }
        self.in_use -= 1;
        self.bulk -= usize::from(flow.bulk);
    }
}
