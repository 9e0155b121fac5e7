//! The directory on shard 0, and the creation, removal and moves of accounts.

pub(crate) mod accounts;
pub(crate) mod announce;
pub(crate) mod mover;
pub(crate) mod saga;
pub(crate) mod service;
pub(crate) mod transfer;
