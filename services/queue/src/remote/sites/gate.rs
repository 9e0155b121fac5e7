//! Runs a [`Site`] on the real clock: messages wait here, and get their turns as drop guards.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use postino_clock::now_ms;
use postino_proto::Flow;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, sleep_until};

use super::site::{Site, Step, Ticket};
use super::{Configured, FULL, Postponed, SiteSettings};
use crate::asked::Asked;

pub(super) type Waiter = oneshot::Sender<Result<Turn, Postponed>>;

/// The entrance to one site.
pub(super) struct Gate {
    site: Mutex<Site<Waiter>>,
    /// When a timer task calls [`Gate::wake`].
    timer: Mutex<Option<Instant>>,
    /// The connections to all sites.
    all: Arc<Semaphore>,
}

/// A delivery's place among those that run at a site; dropping it lets the next one in.
pub(super) struct Turn {
    pub(super) gate: Arc<Gate>,
    pub(super) ticket: Ticket,
    connection: Option<OwnedSemaphorePermit>,
}

/// Takes a message out of the waiting room if its task is dropped.
struct Waiting<'a> {
    gate: &'a Gate,
    turn: oneshot::Receiver<Result<Turn, Postponed>>,
    is_answered: bool,
}

impl Gate {
    pub(super) fn new(settings: SiteSettings, configured: Configured, all: Arc<Semaphore>) -> Self {
        Self {
            site: Mutex::new(Site::new(settings.limits, configured, Instant::now())),
            timer: Mutex::new(None),
            all,
        }
    }

    pub(super) fn site(&self) -> MutexGuard<'_, Site<Waiter>> {
        self.site.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the flow's turn, and then for one of the process's connections.
    pub(super) async fn enter(
        self: &Arc<Self>,
        flow: Flow,
        asked: Option<Asked>,
        room: usize,
    ) -> Result<Turn, Postponed> {
        let mut waiting = self.join(flow, asked, room)?;
        self.wake();
        let answer = (&mut waiting.turn).await;
        waiting.is_answered = true;
        // The sender is only dropped with the site, which we hold.
        let mut turn = answer.unwrap_or_else(|_| Err(Postponed::briefly(FULL)))?;
        if turn.connection.is_none() {
            let connection = Arc::clone(&self.all).acquire_owned().await;
            turn.connection = Some(connection.map_err(|_| Postponed::briefly(FULL))?);
            self.site().unblock(Instant::now());
            self.wake();
        }
        Ok(turn)
    }

    fn join(
        &self,
        flow: Flow,
        asked: Option<Asked>,
        room: usize,
    ) -> Result<Waiting<'_>, Postponed> {
        let (waiter, turn) = oneshot::channel();
        let mut site = self.site();
        let now = Instant::now();
        if let Some(asked) = asked {
            site.ask(flow, asked.instant(now_ms(), now), now);
        }
        site.enter(flow, waiter, room, now)?;
        Ok(Waiting {
            gate: self,
            turn,
            is_answered: false,
        })
    }

    /// Grants the turns that are due, and sends paused messages away.
    fn wake(self: &Arc<Self>) {
        loop {
            let mut site = self.site();
            let (waiter, answer) = match site.step(Instant::now()) {
                Step::Start(waiter, ticket) => {
                    let connection = Arc::clone(&self.all).try_acquire_owned().ok();
                    if connection.is_none() {
                        site.block(ticket);
                    }
                    let turn = Turn {
                        gate: Arc::clone(self),
                        ticket,
                        connection,
                    };
                    (waiter, Ok(turn))
                }
                Step::SendAway(waiter, postponed) => (waiter, Err(postponed)),
                Step::Wait(until) => {
                    drop(site);
                    if let Some(until) = until {
                        self.wake_at(until);
                    }
                    return;
                }
            };
            drop(site);
            // If the message no longer waits, its turn is dropped here, which takes the lock.
            let _ = waiter.send(answer);
        }
    }

    fn timer(&self) -> MutexGuard<'_, Option<Instant>> {
        self.timer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wake_at(self: &Arc<Self>, at: Instant) {
        let mut timer = self.timer();
        // A turn can be dropped after the runtime.
        if timer.is_some_and(|set| set <= at) || Handle::try_current().is_err() {
            return;
        }
        *timer = Some(at);
        drop(timer);
        let gate = Arc::downgrade(self);
        drop(postino_task::spawn(async move {
            sleep_until(at).await;
            if let Some(gate) = gate.upgrade() {
                gate.timer().take_if(|set| *set == at);
                gate.wake();
            }
        }));
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        drop(self.connection.take());
        self.gate.site().end(self.ticket, Instant::now());
        self.gate.wake();
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if !self.is_answered {
            // A turn that was already sent is dropped with the receiver.
            self.turn.close();
            self.gate.site().leave(Waiter::is_closed);
        }
    }
}
