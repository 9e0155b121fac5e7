//! A semaphore that is fair between customers, and between their flows.
//!
//! [`Shares`] decides whether a flow may hold another permit, and [`Turns`] orders the flows that wait. A free
//! permit goes to a waiter as soon as its flow may hold it, so a new request never overtakes one.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use postino_types::Flow;
use tokio::sync::oneshot;

use crate::Turns;
use crate::shares::Shares;

/// A limited number of permits. One flow holds at most three quarters, and all bulk mail seven eighths.
#[derive(Debug)]
pub struct Permits(Mutex<State>);

#[derive(Debug)]
struct State {
    shares: Shares,
    /// May still hold cancelled requests.
    waiters: Turns<oneshot::Sender<()>>,
    cancelled: usize,
}

/// One of the [`Permits`]. Dropping it passes it on.
#[derive(Debug)]
#[must_use]
pub struct Permit {
    permits: Arc<Permits>,
    flow: Flow,
}

/// Cancels a request if its future is dropped.
struct Request<'a> {
    permits: &'a Permits,
    flow: Flow,
    grant: oneshot::Receiver<()>,
    is_served: bool,
}

impl Permits {
    /// A limit of 0 counts as 1. Below 4, one flow may hold all permits.
    pub fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self(Mutex::new(State {
            shares: Shares::new(limit),
            waiters: Turns::default(),
            cancelled: 0,
        })))
    }

    /// A permit, unless the flow would have to wait for it.
    pub fn try_acquire(self: &Arc<Self>, flow: Flow) -> Option<Permit> {
        let is_taken = self.lock().shares.try_take(flow);
        is_taken.then(|| self.permit(flow))
    }

    /// Waits for a permit. Dropping the future loses none.
    pub async fn acquire(self: &Arc<Self>, flow: Flow) -> Permit {
        if let Some(mut request) = self.take_or_request(flow) {
            // The sender of an open request is only consumed by a grant.
            let _ = (&mut request.grant).await;
            request.is_served = true;
        }
        self.permit(flow)
    }

    /// The number of permits that are held.
    pub fn in_use(&self) -> usize {
        self.lock().shares.in_use()
    }

    fn take_or_request(&self, flow: Flow) -> Option<Request<'_>> {
        let mut state = self.lock();
        if state.shares.try_take(flow) {
            return None;
        }
        let (waiter, grant) = oneshot::channel();
        state.waiters.push(flow, waiter);
        Some(Request {
            permits: self,
            flow,
            grant,
            is_served: false,
        })
    }

    fn permit(self: &Arc<Self>, flow: Flow) -> Permit {
        let permits = Arc::clone(self);
        Permit { permits, flow }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn release(&mut self, flow: Flow) {
        self.shares.release(flow);
        while let Some((next, waiter)) = self.shares.next_of(&mut self.waiters) {
            match waiter.send(()) {
                Ok(()) => self.shares.take(next),
                Err(()) => self.cancelled -= 1,
            }
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.permits.lock().release(self.flow);
    }
}

impl Drop for Request<'_> {
    fn drop(&mut self) {
        if self.is_served {
            return;
        }
        let mut state = self.permits.lock();
        self.grant.close();
        if self.grant.try_recv().is_ok() {
            state.release(self.flow);
            return;
        }
        state.cancelled += 1;
        if state.cancelled > state.waiters.len() / 2 {
            state.waiters.retain(|_, waiter| !waiter.is_closed());
            state.cancelled = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    type Waiting<'a> = Pin<Box<dyn Future<Output = Permit> + Send + 'a>>;

    fn flow(sender: u64, bulk: bool) -> Flow {
        Flow {
            customer: 0,
            sender,
            bulk,
        }
    }

    fn take_all(permits: &Arc<Permits>, flow: Flow) -> Vec<Permit> {
        std::iter::from_fn(|| permits.try_acquire(flow)).collect()
    }

    fn poll(waiting: &mut Waiting<'_>) -> Option<Permit> {
        match waiting
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
        {
            Poll::Ready(permit) => Some(permit),
            Poll::Pending => None,
        }
    }

    fn wait(permits: &Arc<Permits>, sender: u64) -> Waiting<'_> {
        let mut waiting: Waiting<'_> = Box::pin(permits.acquire(flow(sender, false)));
        assert!(poll(&mut waiting).is_none());
        waiting
    }

    #[test]
    fn a_lone_flow_gets_most_permits() {
        for (limit, most) in [(0, 1), (1, 1), (2, 2), (4, 3), (256, 192), (500, 375)] {
            for bulk in [false, true] {
                assert_eq!(take_all(&Permits::new(limit), flow(1, bulk)).len(), most);
            }
        }
        assert!(
            Permits::new(usize::MAX)
                .try_acquire(flow(1, true))
                .is_some()
        );
    }

    #[test]
    fn neither_ten_flows_nor_all_bulk_mail_hold_all_permits() {
        for (flows, bulk, least) in [(1, false, 70), (10, false, 1), (1_000, true, 25)] {
            let permits = Permits::new(500);
            let greedy = (1..=flows).map(|sender| take_all(&permits, flow(sender, bulk)));
            let _held: Vec<_> = greedy.collect();
            assert!(take_all(&permits, flow(0, false)).len() >= least);
        }
    }

    #[test]
    fn a_flow_that_keeps_its_permits_for_long_ends_with_an_equal_share() {
        let permits = Permits::new(500);
        let (mut slow, mut quick) = (take_all(&permits, flow(1, false)), Vec::new());
        for _ in 0..500 {
            drop(slow.pop());
            slow.extend(take_all(&permits, flow(1, false)));
            quick.extend(take_all(&permits, flow(2, false)));
        }
        assert!(quick.len() >= 190, "{} beside {}", quick.len(), slow.len());
    }

    #[test]
    fn waiting_flows_take_turns() {
        let permits = Permits::new(1);
        let mut held = permits.try_acquire(flow(1, false));
        let mut waiting = [1, 1, 1, 2, 2].map(|sender| wait(&permits, sender));
        for next in [0, 3, 1, 4, 2] {
            drop(held);
            assert!(permits.try_acquire(flow(3, false)).is_none());
            held = poll(&mut waiting[next]);
            assert!(held.is_some());
        }
    }

    #[test]
    fn cancelled_requests_keep_no_permit_and_no_memory() {
        let permits = Permits::new(1);
        let held = permits.try_acquire(flow(1, false));
        let [early, granted, mut last] = [2, 3, 4].map(|sender| wait(&permits, sender));
        (0..1_000).for_each(|sender| drop(wait(&permits, sender)));
        assert!(permits.lock().waiters.len() <= 6);
        drop((early, held, granted));
        assert!(poll(&mut last).is_some());
        assert_eq!(permits.in_use(), 0);
    }
}
