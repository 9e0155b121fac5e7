//! Nodes, replicas, backups and restores.

#![doc(hidden)]

pub mod backup;
pub mod checksums;
pub mod placement;
pub mod restores;
mod standby;
pub mod switchover;
