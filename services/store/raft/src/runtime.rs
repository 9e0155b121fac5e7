//! Tasks, time and chance. They are tokio's and the system's, except in a simulation, which only tests contain.

use std::sync::{Arc, LazyLock};

pub(crate) use tokio::time::Instant;
#[cfg(not(test))]
pub(crate) use tokio::{
    spawn,
    task::{JoinHandle as Blocking, spawn_blocking},
    time::{sleep, sleep_until, timeout, timeout_at},
};

use crate::lease::Clock;
#[cfg(test)]
use crate::simulation::shims;
#[cfg(test)]
pub(crate) use crate::simulation::shims::{
    Blocking, sleep, sleep_until, spawn, spawn_blocking, timeout, timeout_at,
};

pub(crate) fn now() -> Instant {
    #[cfg(test)]
    if let Some(now) = shims::now() {
        return now;
    }
    Instant::now()
}

/// A fixed moment in the past.
pub(crate) fn origin() -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    *ORIGIN
}

/// The clock of this node, which goes on while the machine is suspended.
pub(crate) fn uptime() -> Clock {
    #[cfg(test)]
    if let Some(clock) = shims::uptime() {
        return clock;
    }
    Arc::new(postino_clock::uptime)
}

/// A number between 0 and 1.
pub(crate) fn random() -> f64 {
    #[cfg(test)]
    if let Some(random) = shims::random() {
        return random;
    }
    fastrand::f64()
}
