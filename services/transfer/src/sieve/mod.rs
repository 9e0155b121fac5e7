//! Reads, copies and exports the Sieve scripts of an account.

pub mod copy;
pub mod files;
pub mod global;
pub mod remote;

pub use remote::AccountScripts;
