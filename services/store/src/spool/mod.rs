//! The queue: accepted messages, their leases, outcomes and history.

pub(crate) mod dispatch;
pub(crate) mod follow;
pub(crate) mod greylist;
pub(crate) mod lease;
pub(crate) mod letter;
pub(crate) mod letter_filter;
pub(crate) mod outbox;
pub(crate) mod sending;
pub(crate) mod service;
pub(crate) mod suspensions;
pub(crate) mod trace;
pub(crate) mod tracking;
