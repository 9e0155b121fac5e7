//! Migration from other servers: accounts, mail files and live IMAP servers.

mod accounts;
mod advice;
mod cyrus;
pub(crate) mod dovecot;
mod exports;
mod files;
mod from_dovecot;
mod live;
mod mirror;
mod oauth;
mod outlook;
mod roles;
mod split;
mod throttled;
mod uids;
