//! JMAP, web logins and the console's API, against the real server.

mod account;
mod applications;
mod client;
mod console;
mod emails;
mod everyday;
mod late_reports;
mod logins;
mod mailboxes;
mod pages;
pub(crate) mod pods;
mod protocol;
mod safe_inbox;
mod search;
mod sending;
mod settings;
mod sharing;
mod survival;
mod sync;
mod training;
