//! The delivery queue: letters that are accepted go to mailboxes and to other servers, are tried
//! again when that fails, and returned to their sender when it fails for good.
//!
//! What decides is pure and small: [`schedule`] (when to try again), [`outcome`] (what an attempt
//! means), [`state`] (the table of legal states), [`feedback`] (how many connections a site gets),
//! [`rendezvous`] (who works what), [`agenda`] (what comes next), [`lease`] (how long one may work).
//! The rest carries it out: `leases` take shards, `shard` starts what is due, `work` tries a letter's
//! recipients through `local` and `remote`, `untried` says what becomes of those that were left out,
//! `notify` tells senders, `settle` records outcomes. `plans`, `flight` and `lines` decide which message is read
//! next, and which waits for its site.
//!
//! Deliveries into mailboxes happen exactly once; deliveries to other servers at least once: if the
//! process or the connection is lost between the final dot and our commit, the letter is sent again.
//!
//! Eight-bit content never goes as it is to a server that does not offer 8BITMIME (RFC 6152
//! section 3): it is converted. A letter that cannot be, since it is signed, say, goes to the next host,
//! and if none takes it, back to its sender.

pub mod agenda;
pub mod asked;
mod backlog;
mod cancelled;
mod clients;
mod config;
mod derived;
mod dkim;
mod evaluation;
mod fan_out;
pub mod feedback;
mod flight;
mod group;
mod journal;
pub mod lease;
mod leases;
mod lines;
mod listing;
mod local;
mod metrics;
mod notify;
mod options;
pub mod outcome;
mod overdue;
pub mod peers;
mod plans;
pub mod ports;
mod proxy;
mod reclaim;
mod record;
mod released;
mod remote;
pub mod rendezvous;
mod reports;
mod resubmit;
mod run;
pub mod schedule;
mod service;
mod settle;
mod shaping;
mod shard;
mod site_outcomes;
mod sites;
mod smart_hosts;
mod spans;
mod splice;
pub mod state;
mod status;
mod tracking;
mod treatment;
mod turns;
mod untried;
mod webhook;
mod whole;
mod work;

pub use config::{DestinationConfig, QueueSection, SourceConfig, SourcePoolConfig};
pub use config::{QueueConfig, RemoteConfig, Starttls, WebhookConfig};
pub use dkim::rotate_dkim_keys;
pub use options::QueueOptions;
pub use reports::Reporter;
pub use run::{Clients, DeliveryQueue, QueueError};
pub use service::QueueService;
pub use smart_hosts::{check_token_urls, publish_smart_hosts};
#[doc(hidden)]
pub use status::StatusService;
pub use webhook::Webhook;
