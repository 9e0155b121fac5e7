//! One process: what its roles share, put up before any of them starts.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context, Result};
use postino_client::credential::{Authenticator, ExternalLogins};
use postino_client::{
    Channels, DeliveryMetrics, DirectoryCache, ProcessReporter, RoutingClient, StoreClient,
};
use postino_command::ports::{Ports, PortsFile};
use postino_net::{
    HttpService, LetterMemory, Listeners, Readiness, TlsAcceptor, bind_grpc, serve_http,
};
use postino_proto::cluster::v1::ServedCertificates;
use postino_store::Keyring;
use postino_store::cluster::Cluster;
use postino_telemetry::{Guard, Registry, Role};
use postino_tls::{MutualTls, Party};
use postino_types::Domain;
use tokio::sync::oneshot;

use super::directory::DataDirectory;
use super::grpc::Grpc;
use super::tiers::{Place, Tiers};
use super::{
    access, certificate_watch, descriptors, grpc, ingress, own_address, process_metrics, queue,
    removal, routing, store, web,
};
use crate::config::in_force::{InForce, InForceFile};
use crate::config::views::{ProcessSettings, Views};
use crate::config::{Config, certificates};
use crate::listen::Listen;

/// How often is tried to reach the store, and how often at most its nodes are asked for.
const LOOK: Duration = Duration::from_millis(100);

/// What the roles of a process share.
pub(crate) struct Process {
    /// The settings that every role reads.
    pub(crate) config: ProcessSettings,
    /// Each role gets only its own.
    views: Arc<Views>,
    /// `None` if the settings cannot be written as text.
    pub(super) in_force: Option<InForce>,
    /// Dropped before `data`, while this process still has the directory.
    _in_force_file: Option<InForceFile>,
    pub(crate) roles: Vec<Role>,
    pub(crate) hostname: Domain,
    pub(crate) data: DataDirectory,
    /// The master keys; `None` without encryption at rest.
    pub(crate) keyring: Option<Keyring>,
    pub(crate) listeners: Listeners,
    /// Where this process's gRPC answers, a URL.
    pub(crate) endpoint: Option<String>,
    /// This process's certificate towards the others; none where they have no TLS.
    pub(crate) grpc_tls: Option<MutualTls>,
    pub(crate) channels: Channels,
    /// The store of this process, once it has started.
    pub(super) cluster: Option<Cluster>,
    pub(crate) store: StoreClient,
    pub(crate) routing: RoutingClient,
    pub(crate) directory: DirectoryCache,
    pub(crate) registry: Registry,
    pub(crate) readiness: Readiness,
    pub(crate) tiers: Tiers,
    /// From JMAP to the access role's spam training.
    pub(super) copies: tokio::sync::mpsc::Sender<postino_access::Copied>,
    pub(super) copied: Option<tokio::sync::mpsc::Receiver<postino_access::Copied>>,
    /// From ingress to the reports of this process.
    pub(super) clients_hidden: Option<Box<dyn Fn() -> bool + Send + Sync>>,
    authenticator: OnceLock<Authenticator>,
    deliveries: OnceLock<DeliveryMetrics>,
    logins: ExternalLogins,
    tls: OnceLock<TlsAcceptor>,
    pub(super) telemetry: Guard,
}

impl Process {
    /// For `dev`: binds a listener that has no setting on loopback, at `port` or at a free one.
    pub(super) fn bind_unless_set(
        &mut self,
        name: &str,
        setting: Option<Listen>,
        port: u16,
    ) -> Result<()> {
        let mut bind = |port| {
            self.listeners
                .bind(name, SocketAddr::from(([127, 0, 0, 1], port)))
        };
        if setting.is_none() {
            bind(port).or_else(|_| bind(0))?;
        }
        Ok(())
    }

    /// Starts logs, binds every port, and makes the clients; nothing is served yet.
    pub(crate) async fn prepare(config: Config, roles: Vec<Role>) -> Result<Self> {
        let in_force = InForce::new(&config, &roles);
        let slips = config.slips.warnings.clone();
        let mut views = Views::new(config, &roles);
        let mut config = views.process.take().context("a process needs a role")?;
        let mut telemetry = config.telemetry.clone();
        telemetry.log = super::telemetry::without_noise(&telemetry.log);
        let telemetry = postino_telemetry::init(&roles, &telemetry)?;
        for slip in slips {
            tracing::warn!("{slip}");
        }
        descriptors::raise_limit();
        let hostname = crate::config::host_name(&config.hostname)?;
        let grpc_tls = MutualTls::load(&config.grpc.tls)?;
        if let Some(tls) = &grpc_tls {
            tls.check(roles.iter().copied().map(Party::from).collect())?;
        }
        // Roles without a store may share its settings, and lack its key.
        let keyring = match views.credentials.as_ref().map(|it| &it.encryption) {
            Some(keys) if roles.contains(&Role::Store) || keys.key_file.exists() => {
                keys.keyring().context("encryption")?
            }
            _ => None,
        };
        let directory = crate::config::data_directory(&config.data);
        let data =
            DataDirectory::open(directory).with_context(|| format!("{}", directory.display()))?;
        PortsFile::forget(data.path())?;
        // A full disk, or a path that is not UTF-8, must not prevent the start.
        let warn =
            |error: &anyhow::Error| tracing::warn!(%error, "postino config show will not work");
        let in_force = in_force.inspect_err(warn).ok();
        let file = in_force
            .as_ref()
            .and_then(|it| it.write(data.path()).inspect_err(warn).ok());
        let mut listeners = Listeners::new();
        let mut endpoint = None;
        if let Listen::At(address) = config.listen_admin {
            let bound = bind_grpc(&mut listeners, "admin", address, &config.grpc)?;
            endpoint = Some(match config.grpc.advertise.as_str() {
                "" => format!("http://{bound}"),
                name => format!("http://{name}"),
            });
        }
        for (name, address) in crate::listen::wanted(&config, &views) {
            listeners.bind(name, address)?;
        }
        let mut channels = Channels::with_tls(config.grpc.clone(), grpc_tls.clone());
        // The settings may be a copy of another cluster's, so only the disk tells which cluster to serve.
        if roles.contains(&Role::Store) {
            channels = channels.following_local_store();
            let stores = &mut config.store_client.endpoints;
            let own = endpoint.clone().filter(|own| !stores.contains(own));
            stores.extend(own);
        }
        // Routing that is here is asked here, unless the configuration names others.
        if roles.contains(&Role::Routing) && config.routing_client.endpoints.is_empty() {
            config.routing_client.endpoints.extend(endpoint.clone());
        }
        let store = StoreClient::with_directory(
            config.store_client.clone(),
            &config.directory,
            channels.clone(),
        );
        // From here on, calls to the other roles also name the cluster of these stores.
        let channels = store.channels().clone();
        let routing = RoutingClient::new(config.routing_client.clone(), channels.clone());
        let handover = views.queue.as_ref().map(|it| it.queue.handover.get());
        let tiers = Tiers::new(config.drain.get(), handover.unwrap_or_default());
        let registry = Registry::new();
        telemetry.register(&registry);
        channels.register(&registry);
        let (copies, copied) = tokio::sync::mpsc::channel(1000);
        Ok(Self {
            views: Arc::new(views),
            in_force,
            _in_force_file: file,
            copies,
            copied: Some(copied),
            directory: DirectoryCache::new(store.clone()),
            logins: ExternalLogins::new(DirectoryCache::new(store.clone())),
            registry,
            readiness: Readiness::new(tiers.stopping()),
            tiers,
            config,
            roles,
            hostname,
            data,
            keyring,
            listeners,
            endpoint,
            grpc_tls,
            channels,
            cluster: None,
            store,
            routing,
            clients_hidden: None,
            authenticator: OnceLock::new(),
            deliveries: OnceLock::new(),
            tls: OnceLock::new(),
            telemetry,
        })
    }

    pub(super) fn has(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    fn roles_except_store(&self) -> Vec<Role> {
        let mut roles = self.roles.clone();
        roles.retain(|role| *role != Role::Store);
        roles
    }

    /// Starts every role.
    pub(crate) async fn start(&mut self) -> Result<()> {
        let (views, mut grpc) = (Arc::clone(&self.views), Grpc::default());
        if let Some(config) = &views.store {
            store::start(self, config, &mut grpc)
                .await
                .context("store")?;
            let names_others = self.config.store_client.endpoints.len() > 1;
            if names_others && self.roles.len() > 1 && self.channels.cluster_id().is_none() {
                tracing::info!(
                    "this process serves no clients until its store belongs to a cluster"
                );
            }
        }
        // Before any client is served. While the store opens, which can take long, a signal kills.
        self.tiers.catch_signals().context("signals")?;
        if removal::is_removed(self.cluster.as_ref()) {
            return self.serve_only_store(grpc);
        }
        if let Some(config) = &views.routing {
            routing::start(self, config, &mut grpc).context("routing")?;
        }
        if let Some(config) = &views.queue {
            queue::start(self, config, &mut grpc).context("queue")?;
        }
        if let Some(config) = &views.ingress {
            ingress::start(self, config, &mut grpc).context("ingress")?;
        }
        grpc::serve(self, grpc)?;
        let certificates = views.certificates.as_ref();
        if let Some(config) = certificates.filter(|it| it.uses_acme) {
            web::follow(self, config).context("web")?;
        }
        if let Some((config, certificates)) = views.access.as_ref().zip(certificates) {
            // IMAP, JMAP and DAV share it.
            let memory =
                LetterMemory::new(config.access.message_memory, &config.access.rates.exempt);
            web::start(self, config, certificates, memory.clone()).context("web")?;
            access::start(self, config, memory).context("access")?;
        }
        if self.has(Role::Access) || self.has(Role::Ingress) {
            self.follow_providers();
        }
        let store_reached = self.watch_store();
        self.report_process(store_reached);
        self.report_unreachable_stores();
        self.end_with_cluster();
        certificate_watch::start(self, certificates);
        process_metrics::register(self);
        self.serve_http();
        Ok(())
    }

    /// For a removed store: it still answers admin commands and probes. The other ports are closed.
    fn serve_only_store(&mut self, grpc: Grpc) -> Result<()> {
        grpc::serve(self, grpc)?;
        process_metrics::register(self);
        self.serve_http();
        for name in self.ports().keys() {
            drop(self.listeners.take(name));
        }
        Ok(())
    }

    /// Where every listener got its port.
    pub(crate) fn ports(&self) -> Ports {
        self.listeners.addresses().clone()
    }

    /// The certificate of the mail ports; all roles share it, so that it is looked at once.
    pub(crate) fn tls(&self) -> Result<TlsAcceptor> {
        if let Some(tls) = self.tls.get() {
            return Ok(tls.clone());
        }
        let config = self.views.certificates.as_ref();
        let config = config.context("no role of this process reads [tls]")?;
        let timeout = config.handshake_timeout.get();
        let hostname = self.hostname.to_string();
        let (data, keyring) = (self.data.path(), self.keyring.as_ref());
        let made = TlsAcceptor::load(&config.tls, data, &hostname, timeout, keyring)?;
        Ok(self.tls.get_or_init(|| made).clone())
    }

    /// The same, if a role has loaded it.
    pub(super) fn loaded_tls(&self) -> Option<TlsAcceptor> {
        self.tls.get().cloned()
    }

    /// A function that describes the certificates in use at the time of its call.
    pub(super) fn served_certificates(&self) -> impl Fn() -> Option<ServedCertificates> + use<> {
        let required =
            certificates::requirements(&self.config.hostname, &self.views, &self.ports());
        let tls = self.loaded_tls();
        move || {
            Some(ServedCertificates {
                certificates: tls.as_ref()?.served(),
                ..required.clone()?
            })
        }
    }

    /// Checks log-ins; all roles share its caches and limits.
    pub(crate) fn authenticator(&self) -> Result<Authenticator> {
        if let Some(authenticator) = self.authenticator.get() {
            return Ok(authenticator.clone());
        }
        let config = self.views.credentials.as_ref();
        let config = config.context("no role of this process reads [auth]")?;
        let made = Authenticator::new(self.logins.clone(), &config.auth)?;
        let shared = self.authenticator.get_or_init(|| {
            process_metrics::watch_passwords(&self.registry, made.clone());
            made
        });
        Ok(shared.clone())
    }

    /// The metrics of deliveries, which ingress and the queue share.
    pub(super) fn deliveries(&self) -> Result<DeliveryMetrics> {
        let config = self.views.deliveries.as_ref();
        let config = config.context("no role of this process reads [objective]")?;
        let new = || DeliveryMetrics::new(&self.registry, &config.objective);
        Ok(self.deliveries.get_or_init(new).clone())
    }

    /// Ready is who has reached the store once. From then on the process keeps up with the nodes
    /// that there are, also while it has nothing to ask: those it started with may all be gone
    /// when it does. The result resolves once the store is reached.
    fn watch_store(&mut self) -> oneshot::Receiver<()> {
        let (has_reached, store_reached) = oneshot::channel();
        let (store, readiness) = (self.store.clone(), self.readiness.clone());
        let refresh = self.config.store_client.topology_refresh.get().max(LOOK);
        let shutdown = self.tiers.shutdown(Place::Base);
        // A standby has no topology. Without another role, the store's own readiness decides.
        let is_standby = self.views.store.iter().any(|it| it.archive.standby);
        if !(is_standby && self.roles == [Role::Store]) {
            readiness.wait_for("the store");
        }
        let has_store = self.has(Role::Store);
        self.tiers.spawn(Place::Base, "readiness", async move {
            let reached = async {
                while store.topology().await.is_err() {
                    tokio::time::sleep(LOOK).await;
                }
                readiness.ready("the store");
                let _ = has_reached.send(());
                if has_store {
                    store.drop_foreign_stores().await;
                }
                loop {
                    tokio::time::sleep(refresh).await;
                    // Looks at what is known, which is asked for anew when it is old.
                    let _ = store.mail_shards().await;
                }
            };
            shutdown.until_begun(reached).await;
            anyhow::Ok(())
        });
        store_reached
    }

    /// Lists this process in `postino cluster status` until its mail roles have stopped. Stores report
    /// as nodes.
    fn report_process(&mut self, store_reached: oneshot::Receiver<()>) {
        let roles = self.roles_except_store();
        if roles.is_empty() {
            return;
        }
        let reporter = ProcessReporter::new(self.store.clone(), &roles);
        let reporter = reporter.with_certificates(self.served_certificates());
        let (ports, stores) = (self.ports(), self.config.store_client.endpoints.clone());
        let reporter = reporter.with_clients_hidden(self.clients_hidden.take());
        let digests = self.in_force.as_ref().map(|it| it.digests(&roles));
        let reporter = reporter.with_settings(digests.unwrap_or_default());
        let shutdown = self.tiers.shutdown(Place::Leads);
        self.tiers.spawn(Place::Leads, "reports", async move {
            if shutdown.until_begun(store_reached).await.is_some() {
                let listeners = shutdown
                    .until_begun(own_address::listeners(&ports, &stores))
                    .await;
                let reporter = reporter.with_listeners(listeners.unwrap_or_default());
                shutdown.until_begun(reporter.run()).await;
                shutdown.drain(reporter.leave()).await;
            }
            anyhow::Ok(())
        });
    }

    /// Stores tell each other of their own links, so a process with no other role reports nothing.
    fn report_unreachable_stores(&mut self) {
        let roles = self.roles_except_store();
        if roles.is_empty() {
            return;
        }
        let (store, shutdown) = (self.store.clone(), self.tiers.shutdown(Place::Base));
        self.tiers
            .spawn(Place::Base, "unreachable stores", async move {
                shutdown
                    .until_begun(store.report_unreachable_stores(&roles))
                    .await;
                anyhow::Ok(())
            });
    }

    /// Fails the process once another cluster has replaced its own, so that its supervisor restarts it. A store
    /// has its cluster on its disk, so a restart would change nothing.
    fn end_with_cluster(&mut self) {
        if self.has(Role::Store) {
            return;
        }
        let (store, shutdown) = (self.store.clone(), self.tiers.shutdown(Place::Base));
        self.tiers.spawn(Place::Base, "cluster id", async move {
            let Some(other) = shutdown.until_begun(store.replaced_by()).await else {
                return anyhow::Ok(());
            };
            let own = store.channels().cluster_id().unwrap_or_default();
            Err(anyhow::anyhow!(
                "all stores now belong to cluster {other} instead of {own}: start this process again"
            ))
        });
    }

    fn follow_providers(&mut self) {
        let (logins, shutdown) = (self.logins.clone(), self.tiers.shutdown(Place::Base));
        self.tiers.spawn(Place::Base, "providers", async move {
            shutdown.until_begun(logins.follow_providers()).await;
            anyhow::Ok(())
        });
    }

    fn serve_http(&mut self) {
        let Some(listener) = self.listeners.take("http") else {
            return;
        };
        let service = HttpService {
            readiness: self.readiness.clone(),
            metrics: self.registry.clone(),
        };
        let shutdown = self.tiers.shutdown(Place::Base);
        self.tiers.spawn(Place::Base, "http", async move {
            serve_http(listener, service, shutdown).await;
            anyhow::Ok(())
        });
    }

    /// Runs until it is told to stop, and stops in order.
    pub(crate) async fn until_stopped(self, file: Option<PortsFile>) -> Result<()> {
        let removed = removal::report(self.cluster.as_ref(), &self.readiness, &self.roles);
        let outcome = self.tiers.until_stopped(removed).await;
        drop(self.cluster);
        drop(file);
        self.telemetry.shutdown().await;
        outcome
    }
}
