//! Passwords, app passwords, web logins, administrators and login throttling.

pub(crate) mod account;
pub(crate) mod administrators;
pub(crate) mod app_passwords;
pub(crate) mod logins;
pub(crate) mod rehash;
pub(crate) mod throttle;
pub(crate) mod web_login;

use std::sync::Arc;

use postino_client::StoreClient;
use postino_config::ThrottleConfig;
use postino_proto::store::v1::login_state_server::LoginStateServer;
use postino_proto::store::v1::logins_server::LoginsServer;
use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::Shards;

use crate::add_routes;
use crate::request::router::Router;
use logins::Throttle;

/// The credentials of accounts, from any node.
#[derive(Clone)]
pub(crate) struct IdentityService {
    config: Arc<StoreConfig>,
    shards: Shards,
    /// Reaches the shards that other nodes lead.
    everywhere: StoreClient,
}

impl IdentityService {
    /// Reads and changes credentials through `shards` and `everywhere`.
    pub(crate) fn new(config: Arc<StoreConfig>, shards: Shards, everywhere: StoreClient) -> Self {
        Self {
            config,
            shards,
            everywhere,
        }
    }

    /// Adds `LoginState` and `Logins`. The admin services add `Administrators`, behind the audit log.
    pub(crate) fn add_routes(&self, router: &mut Router, throttle: &ThrottleConfig) {
        add_routes!(router, *self => LoginStateServer);
        add_routes!(router, Throttle::new(self.shards.clone(), throttle) => LoginsServer);
    }
}
