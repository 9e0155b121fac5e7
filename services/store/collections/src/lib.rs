//! The store's services for calendars and address books.
//!
//! `service` serves the calls. `read` and `page` build their answers from a snapshot, and `limits` checks a
//! change before it is proposed. `scheduling` plans outgoing invitations, and hands out incoming ones.

mod limits;
mod page;
mod read;
mod scheduling;
mod service;

use postino_client::StoreClient;
use postino_proto::store::v1::collections_server::CollectionsServer;
use postino_proto::store::v1::departures_server::DeparturesServer;
use postino_proto::store::v1::scheduling_server::SchedulingServer;
use postino_store_cluster::shards::Shards;
use postino_store_request::acls::Acls;
use postino_store_request::add_routes;
use postino_store_request::router::Router;
use postino_store_request::user_changes::UserAudit;
use postino_store_request::work::Work;

pub use scheduling::{RecipientLimits, Scheduler};

/// The calendars and address books of a node. Clones share their state.
#[derive(Clone)]
pub struct CollectionService {
    shards: Shards,
    acls: Acls,
    audit: UserAudit,
    scheduler: Scheduler,
}

impl CollectionService {
    /// `everywhere` reaches the directory.
    pub fn new(shards: Shards, everywhere: StoreClient, work: Work, scheduler: Scheduler) -> Self {
        let audit = UserAudit::new(scheduler.config(), shards.clone(), everywhere.clone());
        let acls = Acls::new(shards.clone(), everywhere, work);
        Self {
            shards,
            acls,
            audit,
            scheduler,
        }
    }

    /// The part that sends and receives invitations.
    pub fn scheduler(&self) -> &Scheduler {
        &self.scheduler
    }

    /// Adds the services `Collections`, `Scheduling` and `Departures`.
    pub fn add_routes(&self, router: &mut Router) {
        add_routes!(router, *self => CollectionsServer);
        add_routes!(router, self.scheduler => SchedulingServer);
        add_routes!(router, self.scheduler => DeparturesServer);
    }
}
