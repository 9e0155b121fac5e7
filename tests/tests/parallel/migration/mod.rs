//! Migration from other servers: accounts, mail files and live IMAP servers.

mod accounts;
pub(crate) mod dovecot;
mod files;
mod from_dovecot;
mod live;
mod uids;
