//! End-to-end tests that mostly wait. Many of them run at a time.

mod audit;
mod authentication;
mod bucket;
mod certificates;
mod directory;
mod dkim;
mod extensions;
mod forwarding;
mod imap;
mod inbound;
mod internet;
mod interop;
mod jmap;
mod logins;
mod mail_clients;
mod migration;
mod outbound;
mod queue_control;
mod releases;
mod remote;
mod reports;
mod routes;
mod sieve;
mod spam;
mod tracking;
mod web;
