//! Health by progress: whether a node that answers also works.
//!
//! A node observes its own disk and replicas, and its peers (`monitor`, `stall`). Beats carry these vitals to
//! every other node. One pure function turns them into a verdict on each node (`verdict`), and `demotion`
//! decides which nodes should not lead. `check` runs all of it at each heartbeat.

mod acquaintances;
pub(crate) mod check;
mod demotion;
mod monitor;
mod stall;
mod verdict;

pub(crate) use acquaintances::Acquaintances;
pub(crate) use demotion::Fitness;
pub(crate) use monitor::{Monitor, Observation};
pub(crate) use stall::marks;
pub use verdict::{Sighting, Verdict, judge, label};
