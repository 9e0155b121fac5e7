//! Decides which message is tried next, and when. The caller passes the time in, and does all I/O.

pub mod agenda;
pub mod feedback;
#[doc(hidden)]
pub mod flight;
#[doc(hidden)]
pub mod lines;
mod permits;
#[doc(hidden)]
pub mod plans;
pub mod rendezvous;
pub mod schedule;
mod shares;
#[doc(hidden)]
pub mod site;
mod turns;

#[doc(hidden)]
pub use permits::{Permit, Permits};
#[doc(hidden)]
pub use turns::Turns;
