//! The queue: accepted messages, their leases, outcomes and history.

pub(crate) mod dispatch;
pub(crate) mod follow;
pub(crate) mod greylist;
pub(crate) mod lease;
pub(crate) mod letter;
pub(crate) mod letter_filter;
pub(crate) mod outbox;
pub(crate) mod sending;
pub(crate) mod service;
pub(crate) mod suspensions;
pub(crate) mod trace;
pub(crate) mod tracking;

use std::sync::Arc;

use postino_proto::store::v1::dispatch_server::DispatchServer;
use postino_proto::store::v1::greylist_server::GreylistServer;
use postino_proto::store::v1::marks_server::MarksServer;
use postino_proto::store::v1::outbox_server::OutboxServer;
use postino_proto::store::v1::sending_server::SendingServer;
use postino_proto::store::v1::spool_server::SpoolServer;
use postino_proto::store::v1::suspensions_server::SuspensionsServer;
use postino_proto::store::v1::tracking_log_server::TrackingLogServer;
use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::Shards;
use postino_store_state::notify::Notifier;

use crate::add_routes;
use crate::filter::FilterService;
use crate::request::router::Router;
use crate::request::uploads::Uploads;
use crate::request::work::Work;
use greylist::Greylisting;
use lease::Leases;
use sending::SendingLimits;

/// The queue services of a node. Clones share their state.
#[derive(Clone)]
pub(crate) struct SpoolService {
    config: Arc<StoreConfig>,
    shards: Shards,
    notifier: Arc<Notifier>,
    leases: Arc<Leases>,
    uploads: Uploads,
    work: Work,
    filter: FilterService,
}

impl SpoolService {
    /// `filter` runs the scripts of recipients that are delivered on acceptance.
    pub(crate) fn new(
        config: Arc<StoreConfig>,
        shards: Shards,
        notifier: Arc<Notifier>,
        uploads: Uploads,
        work: Work,
        filter: FilterService,
    ) -> Self {
        Self {
            config,
            shards,
            notifier,
            leases: Arc::default(),
            uploads,
            work,
            filter,
        }
    }

    /// The expiry times of the queue's leases.
    pub(crate) fn leases(&self) -> Arc<Leases> {
        Arc::clone(&self.leases)
    }

    /// Adds the services that ingress, the queue and JMAP submission call.
    pub(crate) fn add_routes(&self, router: &mut Router) {
        add_routes!(router, *self => SpoolServer, DispatchServer, OutboxServer, SuspensionsServer);
        add_routes!(router, *self => MarksServer, TrackingLogServer);
        add_routes!(router, SendingLimits::new(self.shards.clone()) => SendingServer);
        add_routes!(router, Greylisting::new(self.shards.clone()) => GreylistServer);
    }
}
