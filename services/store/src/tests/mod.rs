//! Tests of the lower crates that need a whole store.

mod backup;
mod checksum;
mod shards;
