//! Tests of the admin crates.

mod audit;
mod reports;
mod tracking;
