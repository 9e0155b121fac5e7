//! Typed clients of our own services.
//!
//! [`Channels`] connects to endpoints over TCP, with TLS or without, or, in the all-in-one, within the
//! process; the stubs are the same. [`StoreClient`] knows the shards and their leaders, follows them, and repeats
//! exactly those calls that may be repeated. [`RoutingClient`], [`QueueClient`] and [`AdminClient`]
//! are the other services; [`DirectoryCache`] remembers what the directory said for a moment, and
//! [`credential`] checks logins against the store.

mod admin;
mod attempts;
mod channel;
mod cluster;
pub mod credential;
mod delivery_metrics;
mod dial;
mod directory;
mod download;
mod error;
mod failover;
mod ingress;
mod items;
mod lane;
mod link;
mod local;
mod multiplexer;
mod names;
mod outages;
pub mod outcome_spans;
mod overrides;
mod queue;
mod queue_status;
mod retry;
mod routing;
mod stopwatch;
mod store;
mod subscriptions;
mod topology;
mod tracker;
mod upload;
mod within;

pub use admin::{AdminClient, NAMED_LETTERS};
pub use channel::{Channel, Channels, EndpointError, Line};
pub use cluster::{CLUSTER, Marks};
pub use delivery_metrics::DeliveryMetrics;
pub use directory::{ABSENCE_MEMORY, DIRECTORY_MEMORY, DirectoryCache};
pub use error::CallError;
pub use ingress::{IngressClient, IngressClientConfig, Submitter};
pub use items::Items;
pub use local::{LocalPages, LocalReads, LocalStore};
pub use overrides::follow_overrides;
pub use queue::QueueClient;
pub use queue_status::{queue_status, test_way_out};
pub use retry::is_broken_stream;
pub use routing::{RoutingClient, RoutingClientConfig};
pub use stopwatch::Stopwatch;
pub use store::console::{AdminToken, ConsoleClient};
pub use store::reports::REPORT_COUNTS_LIFETIME;
pub use store::{
    AccountLimits, BodyStream, CachedRules, Colleagues, DirectoryConfig, FetchPages,
    ProcessReporter, StoreClient, StoreClientConfig,
};
pub use subscriptions::{Subscriber, Subscriptions};
pub use tracker::{DelayJson, EventJson, TRACKING_DELAY, Tracker};
pub use upload::{AcceptUpload, AppendAllUpload, AppendUpload, UploadError};
pub use within::InProcessListener;
