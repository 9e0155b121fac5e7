//! The directory on shard 0, and the creation, removal and moves of accounts.

pub(crate) mod accounts;
pub(crate) mod announce;
pub(crate) mod mover;
pub(crate) mod saga;
pub(crate) mod service;
pub(crate) mod transfer;

use std::sync::Arc;

use postino_proto::store::v1::directory_server::DirectoryServer;
use postino_proto::store::v1::records_server::RecordsServer;
use postino_proto::store::v1::transfer_server::TransferServer;
use postino_store_cluster::shards::Shards;

use crate::add_routes;
use crate::request::records::SharedRecords;
use crate::request::router::Router;
use accounts::Accounts;
use announce::Announced;

/// The directory services of a node. Clones share their state.
#[derive(Clone)]
pub(crate) struct DirectoryService {
    shards: Shards,
    announced: Arc<Announced>,
    accounts: Accounts,
}

impl DirectoryService {
    /// `accounts` serves the transfers of moving accounts.
    pub(crate) fn new(shards: Shards, accounts: Accounts) -> Self {
        Self {
            shards,
            announced: Arc::default(),
            accounts,
        }
    }

    /// Adds `Directory`, `Records` and `Transfer`.
    pub(crate) fn add_routes(&self, router: &mut Router) {
        add_routes!(router, *self => DirectoryServer);
        add_routes!(router, SharedRecords(self.shards.clone()) => RecordsServer);
        add_routes!(router, self.accounts => TransferServer);
    }
}
