//! The fair order of waiting messages.
//!
//! Within a class, customers take turns, and a customer's turns go to its senders in turn. Each flow is first in,
//! first out. While both classes wait, bulk mail gets one turn in five. A customer or a flow that starts to wait
//! joins at the back, so it gains nothing by leaving.

use std::collections::{BTreeMap, VecDeque};

use postino_types::Flow;

/// The turns that other mail gets for each turn of bulk mail.
const TURNS_PER_BULK: u8 = 4;

/// Items that wait, by flow. Adding or removing one takes logarithmic time in the number of flows.
#[derive(Debug)]
pub struct Turns<T> {
    /// Only flows that have items.
    flows: BTreeMap<Flow, Line<T>>,
    /// Only customers that have items, by [`Flow::of_customer`].
    customers: BTreeMap<Flow, Customer>,
    /// The customers by ticket, for other mail and for bulk mail. The lowest ticket is next.
    rounds: [BTreeMap<u64, Flow>; 2],
    /// The flows by customer and ticket. A map for each customer would mostly be empty space.
    senders: BTreeMap<(Flow, u64), Flow>,
    last_ticket: u64,
    /// The turns that bulk mail has waited through since its last one.
    yielded: u8,
    len: usize,
}

#[derive(Debug)]
struct Line<T> {
    ticket: u64,
    items: VecDeque<T>,
}

#[derive(Debug)]
struct Customer {
    ticket: u64,
    len: usize,
}

impl<T> Default for Turns<T> {
    fn default() -> Self {
        Self {
            flows: BTreeMap::new(),
            customers: BTreeMap::new(),
            rounds: Default::default(),
            senders: BTreeMap::new(),
            last_ticket: 0,
            yielded: 0,
            len: 0,
        }
    }
}

impl<T> Turns<T> {
    /// Adds an item after the others of its flow.
    pub fn push(&mut self, flow: Flow, item: T) {
        self.edit(flow, |items| items.push_back(item));
    }

    /// Adds an item before the others of its flow. The flow gets no earlier turn by this.
    pub fn push_front(&mut self, flow: Flow, item: T) {
        self.edit(flow, |items| items.push_front(item));
    }

    /// Removes the item whose turn it is.
    pub fn pop(&mut self) -> Option<(Flow, T)> {
        self.pop_where(|_| true)
    }

    /// The same among the flows that `is_ready` accepts. A skipped flow keeps its position.
    pub(crate) fn pop_where(
        &mut self,
        mut is_ready: impl FnMut(Flow) -> bool,
    ) -> Option<(Flow, T)> {
        self.pop_if(|flow, _| is_ready(flow))
    }

    /// The same, where `is_ready` also sees each flow's first item.
    pub(crate) fn pop_if(&mut self, is_ready: impl FnMut(Flow, &T) -> bool) -> Option<(Flow, T)> {
        self.pop_among(|_| true, is_ready)
    }

    /// The same, without a look at the flows of the customers that `is_open` refuses.
    pub(crate) fn pop_among(
        &mut self,
        mut is_open: impl FnMut(Flow) -> bool,
        mut is_ready: impl FnMut(Flow, &T) -> bool,
    ) -> Option<(Flow, T)> {
        let [other, bulk] = &self.rounds;
        let (first, second) = match self.yielded < TURNS_PER_BULK {
            true => (other, bulk),
            false => (bulk, other),
        };
        let customers = first.values().chain(second.values()).copied();
        let mut flows = customers
            .filter(|customer| is_open(*customer))
            .flat_map(|customer| self.senders.range((customer, 0)..=(customer, u64::MAX)))
            .map(|(_, flow)| *flow);
        let head = |flow: &Flow| self.flows.get(flow)?.items.front();
        let flow = flows.find(|flow| head(flow).is_some_and(|item| is_ready(*flow, item)))?;
        if flow.bulk {
            self.yielded = 0;
        } else if !bulk.is_empty() {
            self.yielded = self.yielded.saturating_add(1);
        }
        let item = self.edit(flow, VecDeque::pop_front)?;
        self.move_back(flow);
        Some((flow, item))
    }

    /// Puts a flow behind the others of its customer, and the customer behind the other customers.
    fn move_back(&mut self, flow: Flow) {
        self.last_ticket += 1;
        let (key, ticket) = (flow.of_customer(), self.last_ticket);
        if let Some(line) = self.flows.get_mut(&flow) {
            self.senders.remove(&(key, line.ticket));
            self.senders.insert((key, ticket), flow);
            line.ticket = ticket;
        }
        if let Some(customer) = self.customers.get_mut(&key) {
            let round = &mut self.rounds[usize::from(flow.bulk)];
            round.remove(&customer.ticket);
            round.insert(ticket, key);
            customer.ticket = ticket;
        }
    }

    /// Keeps the items that `keep` accepts, in their order. Visits every item.
    pub fn retain(&mut self, mut keep: impl FnMut(Flow, &mut T) -> bool) {
        let flows: Vec<Flow> = self.flows.keys().copied().collect();
        for flow in flows {
            self.edit(flow, |items| items.retain_mut(|item| keep(flow, item)));
        }
    }

    /// All items, flow by flow. Only the order within a flow is that of their turns.
    pub fn iter(&self) -> impl Iterator<Item = (Flow, &T)> {
        let flows = self.flows.iter();
        flows.flat_map(|(&flow, line)| line.items.iter().map(move |item| (flow, item)))
    }

    /// The number of items.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether no item waits.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The number of items of one flow.
    pub(crate) fn len_of(&self, flow: Flow) -> usize {
        self.flows.get(&flow).map_or(0, |line| line.items.len())
    }

    /// Whether a flow's customer has fewer items than each waiting customer would have of `total`.
    pub(crate) fn is_below_equal_part(&self, flow: Flow, total: usize) -> bool {
        let own = self.customers.get(&flow.of_customer());
        own.is_none_or(|it| it.len < total / self.customers.len())
    }

    /// Changes the items of a flow, updates the indexes, and frees unused memory.
    fn edit<R>(&mut self, flow: Flow, change: impl FnOnce(&mut VecDeque<T>) -> R) -> R {
        self.last_ticket += 1;
        let (key, ticket) = (flow.of_customer(), self.last_ticket);
        let round = &mut self.rounds[usize::from(flow.bulk)];
        let customer = self.customers.entry(key).or_insert_with(|| {
            round.insert(ticket, key);
            Customer { ticket, len: 0 }
        });
        let line = self.flows.entry(flow).or_insert_with(|| {
            self.senders.insert((key, ticket), flow);
            let items = VecDeque::with_capacity(1);
            Line { ticket, items }
        });
        let before = line.items.len();
        let result = change(&mut line.items);
        let after = line.items.len();
        self.len = self.len - before + after;
        customer.len = customer.len - before + after;
        if customer.len == 0 {
            round.remove(&customer.ticket);
            self.customers.remove(&key);
        }
        if after == 0 {
            self.senders.remove(&(key, line.ticket));
            self.flows.remove(&flow);
        } else if after < line.items.capacity() / 4 {
            line.items.shrink_to(2 * after);
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn flow(sender: u64, bulk: bool) -> Flow {
        Flow {
            customer: 0,
            sender,
            bulk,
        }
    }

    const fn account(customer: u64, sender: u64) -> Flow {
        Flow {
            customer,
            ..flow(sender, false)
        }
    }

    const ALICE: Flow = flow(1, false);
    const BOB: Flow = flow(2, false);
    const NEWS: Flow = flow(2, true);

    fn waiting(flows: &[(Flow, &str)]) -> Turns<char> {
        let mut turns = Turns::default();
        for (flow, items) in flows {
            items.chars().for_each(|item| turns.push(*flow, item));
        }
        turns
    }

    fn drained(mut turns: Turns<char>) -> String {
        std::iter::from_fn(|| turns.pop().map(|(_, item)| item)).collect()
    }

    #[test]
    fn senders_alternate_and_bulk_mail_gets_one_turn_in_five() {
        let turns = waiting(&[(NEWS, "WXYZ"), (BOB, "1234567"), (ALICE, "abc")]);
        assert_eq!(drained(turns), "1a2bW3c45X67YZ");
    }

    #[test]
    fn customers_alternate_and_so_do_their_accounts() {
        let turns = waiting(&[
            (account(1, 1), "ab"),
            (account(1, 2), "m"),
            (account(1, 3), "xy"),
            (account(2, 4), "123"),
        ]);
        assert_eq!(drained(turns), "a1m2x3by");
    }

    /// Whether the counts differ by at most one.
    fn is_even<'a>(counts: impl Iterator<Item = &'a u32> + Clone) -> bool {
        counts.clone().max().copied() <= counts.min().map(|least| least + 1)
    }

    #[test]
    fn a_customer_gains_no_turn_by_more_accounts_or_more_mail() {
        for seed in 0..50 {
            let (mut random, mut turns) = (fastrand::Rng::with_seed(seed), Turns::default());
            let mut flows = Vec::new();
            for customer in 1..=random.u64(2..6) {
                flows.extend((0..random.u64(1..12)).map(|sender| account(customer, sender)));
            }
            random.shuffle(&mut flows);
            let mut customers: BTreeMap<u64, u32> = BTreeMap::new();
            let mut accounts: BTreeMap<u64, BTreeMap<u64, u32>> = BTreeMap::new();
            for flow in flows {
                (0..random.u8(1..20)).for_each(|_| turns.push(flow, ()));
                customers.insert(flow.customer, 0);
                accounts
                    .entry(flow.customer)
                    .or_default()
                    .insert(flow.sender, 0);
            }
            for _ in 0..300 {
                let (flow, ()) = turns.pop().expect("each flow sends again");
                for _ in 0..random.u8(1..3) {
                    match random.bool() {
                        true => turns.push(flow, ()),
                        false => turns.push_front(flow, ()),
                    }
                }
                *customers.entry(flow.customer).or_default() += 1;
                let own = accounts.entry(flow.customer).or_default();
                *own.entry(flow.sender).or_default() += 1;
                assert!(is_even(own.values()), "seed {seed}: {own:?}");
                assert!(is_even(customers.values()), "seed {seed}: {customers:?}");
            }
        }
    }

    #[test]
    fn a_turn_looks_at_one_flow_among_50_000_customers() {
        let mut turns = Turns::default();
        (0..1_000).for_each(|sender| turns.push(account(1, sender), ()));
        (2..=50_000).for_each(|customer| turns.push(account(customer, 1), ()));
        let mut looks = 0;
        let mut is_ready = |_: Flow, (): &()| {
            looks += 1;
            true
        };
        while turns
            .pop_among(|it| it.customer != 1, &mut is_ready)
            .is_some()
        {}
        assert_eq!((looks, turns.len()), (49_999, 1_000));
        assert_eq!((turns.customers.len(), turns.senders.len()), (1, 1_000));
    }

    #[test]
    fn a_skipped_flow_keeps_its_position() {
        let mut turns = waiting(&[(ALICE, "ab"), (BOB, "123"), (NEWS, "XY")]);
        assert_eq!(turns.pop_where(|_| false), None);
        assert_eq!(turns.pop_where(|flow| flow != ALICE), Some((BOB, '1')));
        assert_eq!(turns.pop_where(|flow| flow.bulk), Some((NEWS, 'X')));
        assert_eq!(drained(turns), "a2b3Y");
    }

    #[test]
    fn a_flow_that_empties_and_returns_gets_only_its_share() {
        for (returning, backlog, share) in [(ALICE, BOB, 50), (ALICE, NEWS, 80), (NEWS, BOB, 20)] {
            for push in [Turns::<char>::push, Turns::<char>::push_front] {
                let mut turns = waiting(&[(returning, "r"), (backlog, &"b".repeat(100))]);
                let mut served = 0;
                for _ in 0..100 {
                    if turns.pop() == Some((returning, 'r')) {
                        served += 1;
                        push(&mut turns, returning, 'r');
                    }
                }
                assert_eq!(served, share, "{returning:?} beside {backlog:?}");
            }
        }
    }

    #[test]
    fn random_operations_keep_each_flow_in_order() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut turns = Turns::default();
        let mut model: BTreeMap<Flow, VecDeque<u32>> = BTreeMap::new();
        for item in 0..5_000 {
            let chosen = Flow {
                customer: random.u64(..3),
                ..flow(random.u64(..3), random.bool())
            };
            match random.u8(..100) {
                0..45 => {
                    turns.push(chosen, item);
                    model.entry(chosen).or_default().push_back(item);
                }
                45..55 => {
                    turns.push_front(chosen, item);
                    model.entry(chosen).or_default().push_front(item);
                }
                55..99 => match turns.pop_where(|flow| flow != chosen) {
                    Some((flow, item)) => {
                        assert_ne!(flow, chosen);
                        assert_eq!(model.entry(flow).or_default().pop_front(), Some(item));
                    }
                    None => assert_eq!(turns.len(), turns.len_of(chosen)),
                },
                _ => {
                    turns.retain(|_, item| *item < 100 || *item & 1 == 0);
                    for items in model.values_mut() {
                        items.retain(|item| *item < 100 || *item & 1 == 0);
                    }
                }
            }
            model.retain(|_, items| !items.is_empty());
            let items = turns.iter().map(|(_, item)| item);
            assert!(items.eq(model.values().flatten()));
            assert_eq!(
                turns.len(),
                model.values().map(VecDeque::len).sum::<usize>()
            );
            let mut customers: BTreeMap<Flow, usize> = BTreeMap::new();
            for (flow, items) in &model {
                *customers.entry(flow.of_customer()).or_default() += items.len();
            }
            let counted = turns.customers.iter().map(|(key, it)| (key, &it.len));
            assert!(counted.eq(&customers));
            assert_eq!(
                turns.rounds[0].len() + turns.rounds[1].len(),
                customers.len()
            );
            assert_eq!(turns.senders.len(), model.len());
        }
    }

    #[test]
    fn a_backlog_gives_its_memory_back() {
        let mut turns = Turns::default();
        for item in 0..100_000_u64 {
            let sender = if item < 90_000 { 0 } else { item % 5_000 + 1 };
            turns.push(flow(sender, false), item);
        }
        while turns.len() > 10 {
            turns.pop();
        }
        assert_eq!(turns.flows.len(), 1);
        assert!(turns.flows[&flow(0, false)].items.capacity() < 50);
        turns.retain(|_, _| false);
        assert!(turns.is_empty() && turns.flows.is_empty());
    }
}
