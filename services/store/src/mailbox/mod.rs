//! Mailboxes and messages, for IMAP, POP3, JMAP and delivery.

pub(crate) mod append_all;
pub(crate) mod blobs;
pub(crate) mod catalog;
pub(crate) mod change;
pub(crate) mod details;
pub(crate) mod documents;
pub(crate) mod import;
pub(crate) mod keywords;
pub(crate) mod local;
pub(crate) mod mailboxes;
pub(crate) mod mailstore;
pub(crate) mod messages;
pub(crate) mod reads;
pub(crate) mod steps;
pub(crate) mod watch;
