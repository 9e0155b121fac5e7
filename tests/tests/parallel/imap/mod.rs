//! IMAP beside a real Dovecot, and with real clients.

mod acl;
mod capabilities;
mod clients;
mod differential;
mod normal_form;
mod search;
mod servers;
mod session;
mod sharing;
