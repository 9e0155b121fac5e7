//! The shared connections to one endpoint, and whether that endpoint answers.
//!
//! An endpoint is skipped from the moment a connection to it fails or falls silent, until a new connection
//! has received bytes from it. A slow call is no reason: a busy server still answers HTTP/2 pings.
//!
//! Only the connection of [`Lane::Calls`] decides this. The other lanes connect to its address with their first
//! call, have the same timeouts, and are replaced with it.

mod callee;
mod probe;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use postino_telemetry::Role;
use tokio::sync::Notify;
use tonic::transport::{Channel, Endpoint};

use crate::cluster::OwnCluster;
use crate::dial::{Cause, Dialer, Event, Failure, Peer};
use crate::lane::Lane;
use crate::multiplexer::Multiplexer;
pub(crate) use callee::Checked;
use callee::Origin;

/// How long a connection to routing takes calls, until another one is there. One name stands for all routing
/// pods, and each connection leads to one of them: those that come later get calls only by new connections.
const ROUTING: Duration = Duration::from_secs(60);
/// An endpoint that no client has asked for in this time has left the cluster, and is no longer probed.
const UNUSED: Duration = Duration::from_secs(30);
/// How long a failed probe counts as fresh.
const FRESH: Duration = Duration::from_secs(2);

/// Where a link leads, and how it connects.
pub(crate) struct Target {
    pub(crate) role: Role,
    pub(crate) endpoint: String,
    /// The cluster that a probe expects.
    pub(crate) cluster: OwnCluster,
    pub(crate) settings: Endpoint,
    pub(crate) dialer: Dialer,
    /// A connection has been silent if it ends this long after its last bytes.
    pub(crate) silence: Duration,
    /// Whether the configuration names the endpoint. It is then probed even while no client calls it.
    pub(crate) is_configured: bool,
    /// Notified after each failed probe.
    pub(crate) failures: Arc<Notify>,
}

/// One endpoint of one role. Its probes end when it is dropped.
pub(crate) struct Link {
    target: Target,
    state: Mutex<State>,
    /// Held while the first connection is checked.
    checking: tokio::sync::Mutex<()>,
}

struct State {
    connection: Connection,
    /// The shared channels of the other lanes.
    lanes: HashMap<Lane, Connection>,
    /// When the connection was made, or another one was asked for.
    since: Instant,
    /// When a client last asked for the endpoint.
    used: Instant,
    /// When the server's address was last compared with DNS.
    compared: Option<Instant>,
    health: Health,
}

/// A channel that reconnects by itself. Only the events of a link's current one count. The other lanes
/// share its id.
#[derive(Clone)]
struct Connection {
    id: u64,
    channel: Channel,
    peer: Peer,
    /// Only for [`Lane::Calls`].
    multiplexer: Option<Multiplexer>,
}

impl Connection {
    /// A connection of [`Lane::Calls`].
    fn for_calls(id: u64, channel: Channel, peer: Peer) -> Self {
        Self {
            id,
            channel,
            peer,
            multiplexer: Some(Multiplexer::default()),
        }
    }
}

#[derive(Debug, Clone, Copy)]
enum Health {
    Untried,
    Answering,
    Skipped(Outage),
}

#[derive(Debug, Clone, Copy)]
struct Outage {
    began: Instant,
    cause: Cause,
    /// When a probe last failed. The warning has been logged if this is set.
    confirmed: Option<Instant>,
}

fn next_id() -> u64 {
    static LAST: AtomicU64 = AtomicU64::new(0);
    LAST.fetch_add(1, Ordering::Relaxed)
}

impl Link {
    /// Connects with the first call.
    pub(crate) fn new(target: Target, now: Instant) -> Arc<Self> {
        Arc::new_cyclic(|link: &Weak<Self>| {
            let (id, link) = (next_id(), link.clone());
            let observer = move |event| Self::observe(&link, id, event);
            let dialer = target.dialer.observed(target.silence, observer);
            let peer = dialer.peer();
            let channel = target.settings.connect_with_connector_lazy(dialer);
            Self {
                target,
                state: Mutex::new(State {
                    connection: Connection::for_calls(id, channel, peer),
                    lanes: HashMap::new(),
                    since: now,
                    used: now,
                    compared: None,
                    health: Health::Untried,
                }),
                checking: tokio::sync::Mutex::default(),
            }
        })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The channel for a call, also while the endpoint is skipped.
    pub(crate) fn channel(self: &Arc<Self>, lane: Lane, now: Instant) -> Checked {
        let mut state = self.lock();
        state.used = now;
        let Connection {
            id,
            channel,
            peer,
            multiplexer,
        } = self.connection_for(&mut state, lane);
        drop(state);
        if self.target.role == Role::Routing {
            Arc::clone(self).renew_after(ROUTING, now);
        }
        let link: Arc<Self> = Arc::clone(self);
        let origin = Origin {
            link,
            lane,
            id,
            peer,
        };
        Checked {
            channel,
            multiplexer,
            role: self.target.role,
            origin: Some(origin),
        }
    }

    fn connection_for(&self, state: &mut State, lane: Lane) -> Connection {
        let State {
            connection, lanes, ..
        } = state;
        match lane {
            Lane::Calls => connection.clone(),
            Lane::Uploads | Lane::Pages => {
                let shared = lanes.entry(lane);
                shared.or_insert_with(|| self.beside(connection)).clone()
            }
            Lane::Dedicated => self.beside(connection),
        }
    }

    /// Another channel to the server of `connection`. It connects with its first call, and its failures reach
    /// only its calls.
    fn beside(&self, connection: &Connection) -> Connection {
        let dialer = self.target.dialer.beside(connection.peer.clone());
        let peer = dialer.peer();
        Connection {
            id: connection.id,
            channel: self.target.settings.connect_with_connector_lazy(dialer),
            peer,
            multiplexer: None,
        }
    }

    /// Starts to replace the connection, if it has this age.
    pub(crate) fn renew_after(self: Arc<Self>, age: Duration, now: Instant) {
        let mut state = self.lock();
        if now >= state.since + age {
            state.since = now;
            drop(state);
            postino_task::spawn(self.renew());
        }
    }

    /// Replaces the connection once a new one answers. Running calls end on the old one.
    async fn renew(self: Arc<Self>) {
        if let Ok(connection) = self.probe().await {
            self.adopt(connection);
        }
    }

    /// When the connection was made, or another one was asked for.
    #[cfg(test)]
    pub(crate) fn since(&self) -> Instant {
        self.lock().since
    }

    /// The server's address, while the connection is open.
    pub(crate) fn address(&self) -> Option<IpAddr> {
        self.lock().connection.peer.get().map(|it| it.ip())
    }

    /// The outage, if the endpoint is skipped. Asking keeps the probes going.
    fn outage(&self) -> Option<Outage> {
        let mut state = self.lock();
        let Health::Skipped(outage) = state.health else {
            return None;
        };
        state.used = Instant::now();
        Some(outage)
    }

    pub(crate) fn is_skipped(&self) -> bool {
        self.outage().is_some()
    }

    /// Whether it is skipped, and a call would wait for a timeout rather than fail at once.
    pub(crate) fn is_silent(&self) -> bool {
        self.outage().is_some_and(|it| it.cause == Cause::Silent)
    }

    fn is_misdirected(&self) -> bool {
        matches!(self.lock().health, Health::Skipped(outage) if outage.cause == Cause::Misdirected)
    }

    /// Whether it is skipped, and a probe has just failed.
    pub(crate) fn has_failed_probe(&self) -> bool {
        let confirmed = self.outage().and_then(|it| it.confirmed);
        confirmed.is_some_and(|at| at.elapsed() < FRESH)
    }

    /// Whether it is skipped; `None` if it is no longer in use.
    pub(crate) fn gauge(&self) -> Option<bool> {
        let state = self.lock();
        self.is_in_use(&state)
            .then_some(matches!(state.health, Health::Skipped(_)))
    }

    fn is_in_use(&self, state: &State) -> bool {
        self.target.is_configured || state.used.elapsed() < UNUSED
    }

    /// Whether the endpoint answers. One that was never tried is probed first, because the kernel of a frozen
    /// process accepts connections, and a call on such a connection has an unknown outcome.
    pub(crate) async fn answers(self: &Arc<Self>) -> bool {
        let _checking = self.checking.lock().await;
        if matches!(self.lock().health, Health::Untried) {
            match self.probe().await {
                Ok(connection) => self.adopt(connection),
                Err(failure) => self.failed(&failure),
            }
        }
        self.outage().is_none() && matches!(self.lock().health, Health::Answering)
    }

    fn observe(link: &Weak<Self>, id: u64, event: Event) {
        let Some(link) = link.upgrade().filter(|it| it.lock().connection.id == id) else {
            return;
        };
        match event {
            Event::Answered => link.answered(),
            Event::Failed(failure) => link.failed(&failure),
        }
    }

    /// Uses a connection that has answered. Behind a name of several pods, the next one might not.
    fn adopt(&self, connection: Connection) {
        let mut state = self.lock();
        (state.connection, state.since) = (connection, Instant::now());
        state.lanes.clear();
        drop(state);
        self.answered();
    }

    fn answered(&self) {
        let before = std::mem::replace(&mut self.lock().health, Health::Answering);
        if matches!(before, Health::Skipped(outage) if outage.confirmed.is_some()) {
            let Target { role, endpoint, .. } = &self.target;
            tracing::info!(%role, %endpoint, "an endpoint answers again");
        }
    }

    fn failed(self: &Arc<Self>, failure: &Failure) {
        let mut state = self.lock();
        if matches!(state.health, Health::Skipped(_)) || self.has_left_dns(failure) {
            return;
        }
        // A connection also ends with its runtime.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else {
            return;
        };
        let began = Instant::now();
        state.health = Health::Skipped(Outage {
            began,
            cause: failure.cause,
            confirmed: None,
        });
        drop(state);
        runtime.spawn(probe::until_answer(Arc::downgrade(self), began));
    }

    /// Calls to such a name fail at once. A store counts as a member until it leaves the topology.
    fn has_left_dns(&self, failure: &Failure) -> bool {
        failure.cause == Cause::NoSuchName && self.target.role != Role::Store
    }
}
