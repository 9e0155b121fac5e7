//! The `Ldap` gRPC service: password checks by bind, and the sync of a domain's directory.
//!
//! No mail waits for an LDAP server. `snapshot` reads the directory, and `sync` copies it to the store.

mod bind;
mod connection;
mod entry;
mod lockout;
mod metrics;
mod settings;
mod snapshot;
mod sync;
mod user;

use std::sync::Arc;

use postino_cache::Cache;
use postino_client::{CallError, StoreClient};
use postino_proto::admin::v1::{LdapDirectory, LdapSettings, SyncDirectoryRequest, SyncReport};
use postino_proto::routing::v1::ldap_server::{Ldap, LdapServer};
use postino_proto::routing::v1::{BindRequest, BindResponse, BindResult};
use postino_proto::store::v1::{ExternalKind, ExternalScope, ExternalSource, Record};
use postino_telemetry::Registry;
use prost::Message;
use tonic::{Request, Response, Status};

use connection::Servers;
use metrics::Metrics;

/// Why a call to a directory failed, in words for the operator.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("{0}")]
    Settings(String),
    #[error("{0}")]
    Server(String),
    #[error("the store: {0}")]
    Store(#[from] CallError),
}

impl Failure {
    fn timeout() -> Self {
        Self::Server("the server did not answer in time".to_owned())
    }
}

fn decode(record: &Record) -> Result<LdapDirectory, Failure> {
    let decoded = LdapDirectory::decode(record.value.clone());
    decoded.map_err(|_| Failure::Settings("the directory's record is damaged".to_owned()))
}

fn scope(domain: &str, kind: ExternalKind) -> ExternalScope {
    ExternalScope {
        domain: domain.to_owned(),
        source: ExternalSource::Ldap.into(),
        kind: kind.into(),
    }
}

/// Talks to the LDAP servers of all domains.
pub struct LdapService {
    store: StoreClient,
    /// By domain and record version.
    servers: Cache<(String, u64), Arc<Servers>>,
    /// The external ids of accounts, by account and record version.
    ids: Cache<(u64, u64), String>,
    metrics: Metrics,
}

impl LdapService {
    /// A service that reads the directories' settings from the store.
    pub fn new(store: StoreClient, registry: &Registry) -> Self {
        Self {
            store,
            servers: Cache::new(1000),
            ids: Cache::new(100_000),
            metrics: Metrics::new(registry),
        }
    }

    /// The server to mount.
    pub fn server(self) -> LdapServer<Self> {
        LdapServer::new(self)
    }
}

#[tonic::async_trait]
impl Ldap for LdapService {
    async fn bind(&self, request: Request<BindRequest>) -> Result<Response<BindResponse>, Status> {
        let progress = bind::Progress::default();
        let checked = connection::in_time(self.check_password(request.get_ref(), &progress)).await;
        let result = checked.unwrap_or_else(|error| {
            let (account, error) = (request.get_ref().account, error.to_string());
            tracing::info!(account, error, "the directory cannot check a password");
            BindResult::Unavailable
        });
        if !request.get_ref().inspect {
            self.metrics.bound(result);
        }
        Ok(Response::new(progress.finish(result)))
    }

    async fn probe_directory(
        &self,
        request: Request<LdapDirectory>,
    ) -> Result<Response<LdapSettings>, Status> {
        match connection::in_time(settings::probe(request.into_inner())).await {
            Ok(settings) => Ok(Response::new(settings)),
            Err(Failure::Settings(why)) => Err(Status::invalid_argument(why)),
            Err(error) => Err(Status::failed_precondition(error.to_string())),
        }
    }

    async fn run_sync(
        &self,
        request: Request<SyncDirectoryRequest>,
    ) -> Result<Response<SyncReport>, Status> {
        let request = request.into_inner();
        let report = sync::run(&self.store, &request).await;
        if !request.dry_run {
            self.metrics.synced(&request.domain, &report);
        }
        Ok(Response::new(report))
    }
}
