//! What a queue is built from.

use postino_client::{DeliveryMetrics, StoreClient};
use postino_config::objective::ObjectiveConfig;
use postino_config::outbound::OutboundConfig;
use postino_telemetry::Registry;
use postino_types::Domain;

use crate::config::QueueConfig;

/// The options of [`DeliveryQueue::build`](crate::DeliveryQueue::build). Start with [`new`](Self::new), and
/// set the fields that differ.
#[derive(Clone)]
pub struct QueueOptions {
    /// Section `[queue]`.
    pub queue: QueueConfig,
    /// Section `[outbound]`: smart hosts, TLS policies and CAs. Default: none.
    pub outbound: OutboundConfig,
    /// The store's limit on the recipients of one message. Default: no limit.
    pub recipients_limit: usize,
    /// This host's name in EHLO and DSNs.
    pub hostname: Domain,
    /// The name in EHLO, if it is not `hostname`. The `helo` of a source overrides it.
    pub helo: Option<Domain>,
    /// The gRPC URL at which other queue processes reach this one. Default: empty, for a single process.
    pub endpoint: String,
    /// The store with the spam filter's samples. If it is set, this process trains the filter while it holds
    /// the lease of their shard.
    pub spam_store: Option<StoreClient>,
    /// The process's metrics of deliveries. Default: metrics that are not exported.
    pub deliveries: DeliveryMetrics,
}

impl QueueOptions {
    /// The defaults, with these settings and this host name.
    pub fn new(queue: QueueConfig, hostname: Domain) -> Self {
        Self {
            queue,
            outbound: OutboundConfig::default(),
            recipients_limit: usize::MAX,
            hostname,
            helo: None,
            endpoint: String::new(),
            spam_store: None,
            deliveries: DeliveryMetrics::new(&Registry::new(), &ObjectiveConfig::default()),
        }
    }
}
