//! Places for connections of strangers. There are only so many, and yet a newcomer always gets one: whoever
//! came first and says nothing must not keep out those who have something to say.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use tokio_util::sync::CancellationToken;

use crate::customer;

/// The places of one port.
#[derive(Debug)]
pub(crate) struct Places {
    count: usize,
    taken: Arc<Mutex<Taken>>,
}

#[derive(Debug, Default)]
struct Taken {
    /// The oldest first.
    holders: BTreeMap<u64, Holder>,
    next: u64,
}

#[derive(Debug)]
struct Holder {
    address: IpAddr,
    /// Cancelled when the place is taken away.
    lost: CancellationToken,
}

impl Places {
    /// So many, at least one.
    pub(crate) fn new(count: usize) -> Self {
        Self {
            count,
            taken: Arc::default(),
        }
    }

    /// Takes a place. If none was left, the address that has most loses its oldest. So whoever wants to
    /// keep others out needs as many addresses as there are places.
    pub(crate) fn take(&self, peer: IpAddr) -> Place {
        let lost = CancellationToken::new();
        let holder = Holder {
            address: customer(peer),
            lost: lost.clone(),
        };
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let number = taken.next;
        taken.next += 1;
        taken.holders.insert(number, holder);
        let surplus = taken.surplus(self.count);
        drop(taken);
        if let Some(holder) = surplus {
            tracing::debug!(client = %holder.address, "closing a connection to admit a newer one");
            holder.lost.cancel();
        }
        Place {
            number,
            lost,
            taken: Arc::clone(&self.taken),
        }
    }
}

impl Taken {
    /// Takes away the oldest place of the address that has most, if there are more than so many.
    fn surplus(&mut self, count: usize) -> Option<Holder> {
        if self.holders.len() <= count {
            return None;
        }
        let mut counts: HashMap<IpAddr, usize> = HashMap::new();
        for holder in self.holders.values() {
            *counts.entry(holder.address).or_default() += 1;
        }
        let most = counts.values().max();
        let mut holders = self.holders.iter();
        let (number, _) = holders.find(|(_, holder)| counts.get(&holder.address) == most)?;
        let number = *number;
        self.holders.remove(&number)
    }
}

/// The place of one connection, until it is dropped.
#[derive(Debug)]
pub(crate) struct Place {
    number: u64,
    lost: CancellationToken,
    taken: Arc<Mutex<Taken>>,
}

impl Place {
    /// Runs the connection's work; `None` if the place was taken away before it ended.
    pub(crate) async fn hold<F: Future>(self, work: F) -> Option<F::Output> {
        self.lost.run_until_cancelled(work).await
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        taken.holders.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(places: &Places, address: &str) -> Place {
        places.take(address.parse().expect("an address"))
    }

    fn is_lost(place: &Place) -> bool {
        place.lost.is_cancelled()
    }

    #[test]
    fn the_address_that_has_most_loses_its_oldest() {
        let places = Places::new(4);
        let first = take(&places, "192.0.2.1");
        let many = [(); 3].map(|()| take(&places, "192.0.2.2"));
        let newcomer = take(&places, "192.0.2.3");
        assert_eq!(many.each_ref().map(is_lost), [true, false, false]);
        let another = take(&places, "192.0.2.2");
        assert_eq!(many.each_ref().map(is_lost), [true, true, false]);
        assert!(![&first, &newcomer, &another].into_iter().any(is_lost));
    }

    #[test]
    fn among_equals_the_oldest_gives_way_and_places_come_back() {
        let places = Places::new(2);
        let addresses = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];
        let [first, second, third] = addresses.map(|address| take(&places, address));
        assert_eq!([&first, &second, &third].map(is_lost), [true, false, false]);
        drop((first, second));
        let fourth = take(&places, "192.0.2.4");
        assert_eq!([&third, &fourth].map(is_lost), [false, false]);
    }

    #[tokio::test]
    async fn work_ends_with_its_place() {
        let places = Places::new(1);
        let old = take(&places, "192.0.2.1");
        let held = old.hold(std::future::pending::<()>());
        let new = take(&places, "192.0.2.2");
        assert_eq!(held.await, None);
        assert_eq!(new.hold(async { 1 }).await, Some(1));
    }
}
