//! The delivery queue: letters that are accepted go to mailboxes and to other servers, are tried
//! again when that fails, and returned to their sender when it fails for good.
//!
//! The crate `postino-scheduler` decides when a message is tried. This one carries that out:
//!
//! | Module | Subject |
//! |---|---|
//! | `process` | start, stop and gRPC |
//! | `shard` | leases, due messages, and the commit of results |
//! | `work` | one message: its groups of recipients, local delivery, outcomes |
//! | `remote` | delivery by SMTP |
//! | `derived` | DSNs, group pages, redirects and copies for rules |
//! | `delay` | where each recipient's time went |
//! | `telemetry` | metrics, spans and tracking events |
//!
//! Deliveries into mailboxes happen exactly once; deliveries to other servers at least once: if the
//! process or the connection is lost between the final dot and our commit, the letter is sent again.
//!
//! Eight-bit content never goes as it is to a server that does not offer 8BITMIME (RFC 6152
//! section 3): it is converted. A letter that cannot be, since it is signed, say, goes to the next host,
//! and if none takes it, back to its sender.

// A remote attempt is a deep chain of futures.
#![recursion_limit = "256"]

mod config;
mod delay;
mod derived;
mod dkim;
mod process;
mod remote;
mod reports;
mod shard;
mod telemetry;
mod webhook;
mod work;

pub use config::{DestinationConfig, SourceConfig, SourcePoolConfig};
pub use config::{QueueConfig, RemoteConfig, Starttls, WebhookConfig};
pub use dkim::rotate_dkim_keys;
pub use process::options::QueueOptions;
pub use process::ports;
pub use process::run::{Clients, DeliveryQueue, QueueError};
pub use process::service::QueueService;
pub use process::status::StatusService;
pub use process::way_out::WayOutService;
pub use remote::smart_hosts::{check_token_urls, publish_smart_hosts};
pub use reports::Reporter;
pub use shard::peers;
pub(crate) use shard::{asked, lease};
pub use webhook::Webhook;
pub(crate) use work::{outcome, state};
