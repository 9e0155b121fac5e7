//! The services for operators, and the audit log of their actions.

pub(crate) mod admin_queue;
pub(crate) mod archive;
pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod checksums;
pub(crate) mod console;
pub(crate) mod disabling;
pub(crate) mod dkim;
pub(crate) mod forwards;
pub(crate) mod imports;
pub(crate) mod nodes;
pub(crate) mod queue_control;
pub(crate) mod queue_survey;
pub(crate) mod removal;
pub(crate) mod reports;
pub(crate) mod service;
pub(crate) mod suspensions;
pub(crate) mod trace;
pub(crate) mod tracking;
pub(crate) mod web;
