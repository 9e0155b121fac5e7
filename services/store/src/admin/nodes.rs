//! Nodes, replicas, backups and restores.

pub(super) mod backup;
pub(crate) mod checksums;
mod console;
pub(super) mod placement;
pub(super) mod restores;
mod standby;
pub(super) mod switchover;
