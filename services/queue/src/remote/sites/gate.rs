//! Runs a [`Site`] on the real clock: messages wait here, and get their turns as drop guards.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use postino_client::Stopwatch;
use postino_clock::now_ms;
use postino_proto::mail::v1::DelayStep;
use postino_scheduler::site::{Bottleneck, Configured, FULL, Mail, Postponed, Site, Step, Ticket};
use postino_scheduler::{Permit, Permits};
use postino_types::Flow;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

use super::SiteSettings;
use crate::asked::Asked;
use crate::delay::{USUAL_LIMIT, recount};

pub(super) type Waiter = (Flow, oneshot::Sender<Result<Turn, Postponed>>);

/// The entrance to one site.
pub(super) struct Gate {
    site: Mutex<Site<Waiter>>,
    /// When a timer task calls [`Gate::wake`].
    timer: Mutex<Option<Instant>>,
    /// The connections to all sites.
    all: Arc<Permits>,
}

/// A delivery's place among those that run at a site; dropping it lets the next one in.
pub(super) struct Turn {
    pub(super) gate: Arc<Gate>,
    pub(super) ticket: Ticket,
    connection: Option<Permit>,
    /// What it has waited for.
    bottleneck: Option<Bottleneck>,
}

/// Takes a message out of the waiting room if its task is dropped.
struct Waiting<'a> {
    gate: &'a Arc<Gate>,
    turn: oneshot::Receiver<Result<Turn, Postponed>>,
    is_answered: bool,
}

impl Gate {
    pub(super) fn new(settings: SiteSettings, configured: Configured, all: Arc<Permits>) -> Self {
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
        mail: Mail,
        asked: Option<Asked>,
        room: usize,
    ) -> Result<Turn, Postponed> {
        let flow = mail.flow;
        let mut waiting = self.join(mail, asked, room)?;
        self.wake();
        if let Some(stopwatch) = Stopwatch::current() {
            stopwatch.enter_for(DelayStep::SiteLimit, USUAL_LIMIT);
        }
        let answer = (&mut waiting.turn).await;
        waiting.is_answered = true;
        // The sender is only dropped with the site, which we hold.
        let mut turn = answer.unwrap_or_else(|_| Err(Postponed::briefly(FULL)))?;
        match turn.bottleneck {
            Some(Bottleneck::Connections) => {}
            Some(Bottleneck::Rate) => recount(DelayStep::SiteLimit, "rate"),
            Some(Bottleneck::Pause) => recount(DelayStep::SiteLimit, "pause"),
            Some(Bottleneck::Sender) => recount(DelayStep::SiteLimit, "sender"),
            Some(Bottleneck::Process) | None => recount(DelayStep::Turn, ""),
        }
        Stopwatch::step(DelayStep::Turn);
        if turn.connection.is_none() {
            turn.connection = Some(self.all.acquire(flow).await);
            self.site().unblock(turn.ticket, Instant::now());
            self.wake();
        }
        Ok(turn)
    }

    fn join(
        self: &Arc<Self>,
        mail: Mail,
        asked: Option<Asked>,
        room: usize,
    ) -> Result<Waiting<'_>, Postponed> {
        let (waiter, turn) = oneshot::channel();
        let mut site = self.site();
        let now = Instant::now();
        if let Some(asked) = asked {
            site.ask(&mail, asked.instant(now_ms(), now), now);
        }
        let waiter = (mail.flow, waiter);
        site.enter(mail, waiter, room, now)?;
        Ok(Waiting {
            gate: self,
            turn,
            is_answered: false,
        })
    }

    /// Grants the turns that are due, and sends paused messages away.
    pub(super) fn wake(self: &Arc<Self>) {
        loop {
            let mut site = self.site();
            let (waiter, answer) = match site.step(Instant::now()) {
                Step::Start((flow, waiter), ticket) => {
                    let connection = self.all.try_acquire(flow);
                    if connection.is_none() {
                        site.block(ticket);
                    }
                    let turn = Turn {
                        gate: Arc::clone(self),
                        ticket,
                        connection,
                        bottleneck: site.bottleneck(),
                    };
                    (waiter, Ok(turn))
                }
                Step::SendAway((_, waiter), postponed) => (waiter, Err(postponed)),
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
            self.gate.site().leave(|(_, waiter)| waiter.is_closed());
            // The next message of its flow may be free to start.
            self.gate.wake();
        }
    }
}
