//! Imports samples into the built-in spam filter.
//!
//! `train` takes samples from `files` and from `accounts`. `folders` decides which mail is spam or
//! wanted, and `selection` keeps as much of it as the store does.

mod accounts;
pub mod files;
mod folders;
pub(crate) mod imported;
mod selection;
pub mod status;
pub mod train;
