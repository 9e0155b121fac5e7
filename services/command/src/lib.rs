//! The parts that every admin command needs: its target, its output and its error.
//!
//! `postino-admin` re-exports the public items. Hidden items are for Postino's own crates.

#[doc(hidden)]
pub mod addresses;
mod backup_keys;
mod error;
#[doc(hidden)]
pub mod input;
mod knock;
pub mod lock;
#[doc(hidden)]
pub mod losses;
#[doc(hidden)]
pub mod next_step;
pub mod output;
#[doc(hidden)]
pub mod pages;
mod place;
pub mod ports;
#[doc(hidden)]
pub mod progress;
#[doc(hidden)]
pub mod prompt;
pub mod target;
#[doc(hidden)]
pub mod time;

pub use backup_keys::KeyArgs;
pub use error::{AdminError, is_new};
