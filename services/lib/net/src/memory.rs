//! Memory for letters that come in: all sessions of a service share it, and no network takes all.
//!
//! In an access process, JMAP and DAV requests share it too. They wait for a [`Reservation`].

mod line;
mod reservation;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ipnet::IpNet;
use postino_config::ByteSize;

use self::line::Line;
pub use self::reservation::{Reservation, Tenure};
use crate::{customer, is_within};

/// Octets up to which a letter is a small one.
const SMALL: usize = 32 << 10;
/// The most memory for small messages: enough for 4096 of them.
const FOR_SMALL: usize = 128 << 20;

/// Memory that the letters of a service share, with a part for small ones that large ones cannot use up;
/// clones share it, too.
#[derive(Debug, Clone)]
pub struct LetterMemory {
    exempt: Arc<[IpNet]>,
    small: Pool,
    common: Pool,
}

/// What one letter has taken. Dropping it gives it back.
#[derive(Debug)]
pub struct LetterShare {
    memory: LetterMemory,
    client: Client,
    small: usize,
    common: usize,
}

impl LetterMemory {
    /// What one letter alone can need, with what IMAP will ask of it. No service should have less.
    pub const LEAST: ByteSize = ByteSize::mib(32);

    /// Each [`customer`] may take half of what the others leave, and those that are exempt, all of it.
    /// Small messages get half of `size` in addition, up to 128 MiB.
    pub fn new(size: ByteSize, exempt: &[IpNet]) -> Self {
        let for_small = size.max(Self::LEAST).as_usize() / 2;
        Self {
            exempt: exempt.into(),
            small: Pool::new(for_small.min(FOR_SMALL)),
            common: Pool::new(size.as_usize()),
        }
    }

    /// The share of a client's letter that keeps nothing yet.
    pub fn share(&self, client: IpAddr) -> LetterShare {
        LetterShare {
            memory: self.clone(),
            client: Client {
                network: customer(client),
                is_exempt: is_within(&self.exempt, client),
            },
            small: 0,
            common: 0,
        }
    }
}

impl LetterShare {
    /// Takes what is missing for a letter that keeps so many octets; false if there is too little. One
    /// that is larger than all that its network may ever take takes all of that.
    pub fn grow_to(&mut self, octets: usize) -> bool {
        let LetterMemory { small, common, .. } = &self.memory;
        let missing = octets.saturating_sub(self.small);
        if octets <= SMALL && self.common == 0 && small.take(self.client, missing) {
            self.small += missing;
            return true;
        }
        // It is a large one, or finds no room among the small ones.
        let wanted = octets.min(self.client.part_of(common.size));
        let missing = wanted.saturating_sub(self.common);
        let is_taken = common.take(self.client, missing);
        if is_taken {
            self.common += missing;
            small.give_back(self.client, self.small);
            self.small = 0;
        }
        is_taken
    }
}

impl Drop for LetterShare {
    fn drop(&mut self) {
        self.memory.small.give_back(self.client, self.small);
        self.memory.common.give_back(self.client, self.common);
    }
}

/// Whose letter it is.
#[derive(Debug, Clone, Copy)]
struct Client {
    network: IpAddr,
    is_exempt: bool,
}

impl Client {
    /// What its network may take at most if there is so much.
    fn part_of(self, octets: usize) -> usize {
        match self.is_exempt {
            true => octets,
            false => octets / 2,
        }
    }
}

/// Memory of which no network takes all.
#[derive(Debug, Clone)]
struct Pool {
    size: usize,
    taken: Arc<Mutex<Taken>>,
}

/// Octets that are taken now.
#[derive(Debug, Default)]
struct Taken {
    all: usize,
    networks: HashMap<IpAddr, usize>,
    line: Line,
    /// Held by requests that wait for the other pool.
    parked: usize,
}

impl Pool {
    fn new(size: usize) -> Self {
        Self {
            size,
            taken: Arc::default(),
        }
    }

    /// Takes so many octets; false if its network may not have them.
    fn take(&self, client: Client, octets: usize) -> bool {
        if octets == 0 {
            return true;
        }
        let mut taken = self.taken();
        let of_network = taken.networks.get(&client.network).copied().unwrap_or(0);
        let others = taken.all - of_network;
        if of_network + octets > client.part_of(self.size.saturating_sub(others)) {
            return false;
        }
        taken.all += octets;
        taken.networks.insert(client.network, of_network + octets);
        true
    }

    fn give_back(&self, client: Client, octets: usize) {
        if octets == 0 {
            return;
        }
        let mut taken = self.taken();
        taken.all -= octets;
        if let Some(of_network) = taken.networks.get_mut(&client.network) {
            *of_network -= octets;
            if *of_network == 0 {
                taken.networks.remove(&client.network);
            }
        }
        taken.serve_waiting(self.size);
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::iter;

    use super::*;

    fn share(memory: &LetterMemory, client: &str) -> LetterShare {
        memory.share(client.parse().expect("an address"))
    }

    #[test]
    fn large_letters_leave_room_for_small_ones() {
        let memory = LetterMemory::new(
            ByteSize::kib(128),
            &["192.0.2.0/24".parse().expect("a network")],
        );
        let large = 2 * SMALL;
        let [mut one, mut other, mut third] = [(); 3].map(|()| share(&memory, "192.0.2.1"));
        assert!(one.grow_to(SMALL + 1) && one.grow_to(large) && other.grow_to(large));
        assert!(!third.grow_to(SMALL + 1));
        assert!(third.grow_to(SMALL));
        drop(one);
        assert!(third.grow_to(large));
        assert!(!other.grow_to(large + 1));
        drop((other, third));
        let mut huge = share(&memory, "192.0.2.1");
        assert!(huge.grow_to(usize::MAX), "it takes all");
        assert!(!share(&memory, "192.0.2.2").grow_to(SMALL + 1));
    }

    #[test]
    fn one_network_leaves_room_for_the_others() {
        let exempt: [IpNet; 1] = ["198.51.100.0/24".parse().expect("a network")];
        let memory = LetterMemory::new(ByteSize::mib(512), &exempt);
        let half = 256 << 20;
        let mut stalled = share(&memory, "2001:db8::1");
        assert!(stalled.grow_to(half));
        let mut neighbour = share(&memory, "2001:db8::2");
        assert!(!neighbour.grow_to(SMALL + 1), "the same customer");
        assert!(neighbour.grow_to(SMALL));
        let mut other = share(&memory, "2001:db8:0:1::1");
        assert!(
            !other.grow_to(half) && other.grow_to(half / 2),
            "half of what is left"
        );
        drop(other);
        let mut relay = share(&memory, "198.51.100.7");
        assert!(relay.grow_to(half));
        assert!(!share(&memory, "192.0.2.1").grow_to(SMALL + 1));
        drop(stalled);
        assert!(relay.grow_to(2 * half), "exempt");
        drop(relay);
        assert!(neighbour.grow_to(half));
        drop(neighbour);
        for pool in [&memory.small, &memory.common] {
            let taken = pool.taken();
            assert!(taken.all == 0 && taken.networks.is_empty());
        }
    }

    /// The chart's memory budgets count on these sizes.
    #[test]
    fn small_messages_get_half_as_much_again_up_to_a_bound() {
        for (size, small) in [(32, 16), (100, 50), (256, 128), (1024, 128)] {
            let memory = LetterMemory::new(ByteSize::mib(size), &[]);
            assert_eq!(memory.small.size, small << 20, "{size} MiB");
        }
    }

    /// Some thousand letters of 64 KiB had taken the part of the small ones, too.
    #[test]
    fn letters_that_grow_large_give_back_the_part_for_small_ones() {
        let exempt: [IpNet; 1] = ["192.0.2.0/24".parse().expect("a network")];
        let memory = LetterMemory::new(ByteSize::mib(256), &exempt);
        let large = || {
            let mut letter = share(&memory, "192.0.2.1");
            let is_taken = letter.grow_to(SMALL) && letter.grow_to(2 * SMALL);
            is_taken.then_some(letter)
        };
        let stalled: Vec<_> = iter::from_fn(large).collect();
        assert_eq!(stalled.len(), (256 << 20) / (2 * SMALL));
        assert_eq!(memory.small.taken().all, 0);
        assert!(share(&memory, "192.0.2.1").grow_to(SMALL));
    }

    /// Each connection could keep 32 KiB that nobody counted: 20,000 of them, more than a pod has.
    #[test]
    fn small_letters_have_a_bound_and_one_network_leaves_room_for_those_of_others() {
        let memory = LetterMemory::new(LetterMemory::LEAST, &[]);
        let stall = |client: &str| {
            let small = || {
                let mut letter = share(&memory, client);
                letter.grow_to(SMALL).then_some(letter)
            };
            iter::from_fn(small).take(20_000).collect::<Vec<_>>()
        };
        let all = (48 << 20) / SMALL;
        let stalled = stall("192.0.2.1");
        assert_eq!(stalled.len(), all / 2);
        assert_eq!(stall("192.0.2.2").len(), all / 4);
        drop(stalled);
        assert_eq!(stall("192.0.2.1").len(), all / 2);
    }
}
