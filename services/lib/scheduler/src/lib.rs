//! Decides which message is tried next, and when. The caller passes the time in, and does all I/O.

pub mod agenda;
pub mod feedback;
pub mod rendezvous;
pub mod schedule;
#[doc(hidden)]
pub mod site;
mod turns;

#[doc(hidden)]
pub use turns::Turns;
