//! The store's identity services: passwords, app passwords, web logins and administrators.
//!
//! [`account`] and [`web_login`] serve users, and [`administrators`] operators. `logins` throttles
//! wrong passwords by the rules in `throttle`.

pub mod account;
pub mod administrators;
mod api_keys;
pub mod app_passwords;
mod imported;
mod known_sources;
mod last_login;
mod logins;
mod offer;
mod providers;
mod recent_logins;
pub mod rehash;
mod throttle;
pub mod web_login;

pub use last_login::last_login_ms;

use std::sync::{Arc, OnceLock};

use postino_client::{RoutingClient, StoreClient};
use postino_config::ThrottleConfig;
use postino_proto::account::v1::sign_on_server::SignOnServer;
use postino_proto::store::v1::binds_server::BindsServer;
use postino_proto::store::v1::known_sources_server::KnownSourcesServer;
use postino_proto::store::v1::last_logins_server::LastLoginsServer;
use postino_proto::store::v1::login_state_server::LoginStateServer;
use postino_proto::store::v1::logins_server::LoginsServer;
use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::Shards;
use postino_store_request::add_routes;
use postino_store_request::router::Router;
use tonic::Status;

use logins::Throttle;

/// The credentials of accounts, from any node.
#[derive(Clone)]
pub struct IdentityService {
    config: Arc<StoreConfig>,
    shards: Shards,
    /// Reaches the shards that other nodes lead.
    everywhere: StoreClient,
    routing: Arc<OnceLock<RoutingClient>>,
}

impl IdentityService {
    /// Reads and changes credentials through `shards` and `everywhere`.
    pub fn new(config: Arc<StoreConfig>, shards: Shards, everywhere: StoreClient) -> Self {
        Self {
            config,
            shards,
            everywhere,
            routing: Arc::default(),
        }
    }

    /// Sets the client for directories and OpenID Connect providers. Only the first call counts.
    pub fn use_routing(&self, routing: RoutingClient) {
        self.routing.get_or_init(|| routing);
    }

    /// The client from [`Self::use_routing`].
    pub fn routing(&self) -> Result<&RoutingClient, Status> {
        let missing = || Status::failed_precondition("this store has no routing client");
        self.routing.get().ok_or_else(missing)
    }

    /// Adds `LoginState`, `LastLogins`, `KnownSources`, `SignOn`, `Logins` and `Binds`. The admin services
    /// add `Administrators`, behind the audit log.
    pub fn add_routes(&self, router: &mut Router, throttle: &ThrottleConfig) {
        add_routes!(router, *self => LoginStateServer, SignOnServer);
        let throttle = Throttle::new(self, throttle);
        add_routes!(router, throttle.records => LastLoginsServer, KnownSourcesServer);
        add_routes!(router, throttle => LoginsServer, BindsServer);
    }
}
