//! The gRPC services of the store: check the request, find the shard, propose or read, answer.
//! What a call changes is in `apply`.

use std::sync::Arc;

use postino_client::StoreClient;
use postino_config::{AuthConfig, ThrottleConfig};
use postino_proto::admin::v1::CredentialCost;
use postino_proto::admin::v1::accounts_server::AccountsServer;
use postino_proto::admin::v1::admin_server::AdminServer;
use postino_proto::admin::v1::administrators_server::AdministratorsServer;
use postino_proto::admin::v1::audit_server::AuditServer;
use postino_proto::admin::v1::backup_server::BackupServer;
use postino_proto::admin::v1::dkim_server::DkimServer;
use postino_proto::admin::v1::formation_server::FormationServer;
use postino_proto::admin::v1::forwards_server::ForwardsServer;
use postino_proto::admin::v1::imports_server::ImportsServer;
use postino_proto::admin::v1::mailboxes_server::MailboxesServer;
use postino_proto::admin::v1::nodes_server::NodesServer;
use postino_proto::admin::v1::queue_control_server::QueueControlServer;
use postino_proto::admin::v1::reports_server::ReportsServer;
use postino_proto::admin::v1::sieve_server::SieveServer;
use postino_proto::admin::v1::tracking_server::TrackingServer;
use postino_proto::admin::v1::web_server::WebServer;
use postino_proto::cluster::v1::cluster_server::ClusterServer;
use postino_proto::cluster::v1::placement_server::PlacementServer;
use postino_proto::store::v1::blobs_server::BlobsServer;
use postino_proto::store::v1::catalog_server::CatalogServer;
use postino_proto::store::v1::checksums_server::ChecksumsServer;
use postino_proto::store::v1::directory_server::DirectoryServer;
use postino_proto::store::v1::dispatch_server::DispatchServer;
use postino_proto::store::v1::documents_server::DocumentsServer;
use postino_proto::store::v1::domains_server::DomainsServer;
use postino_proto::store::v1::greylist_server::GreylistServer;
use postino_proto::store::v1::login_state_server::LoginStateServer;
use postino_proto::store::v1::logins_server::LoginsServer;
use postino_proto::store::v1::mail_append_server::MailAppendServer;
use postino_proto::store::v1::mail_import_server::MailImportServer;
use postino_proto::store::v1::mail_store_server::MailStoreServer;
use postino_proto::store::v1::mailbox_details_server::MailboxDetailsServer;
use postino_proto::store::v1::mailbox_reads_server::MailboxReadsServer;
use postino_proto::store::v1::marks_server::MarksServer;
use postino_proto::store::v1::outbox_server::OutboxServer;
use postino_proto::store::v1::records_server::RecordsServer;
use postino_proto::store::v1::report_intake_server::ReportIntakeServer;
use postino_proto::store::v1::scripts_server::ScriptsServer;
use postino_proto::store::v1::search_index_server::SearchIndexServer;
use postino_proto::store::v1::sending_server::SendingServer;
use postino_proto::store::v1::shards_server::ShardsServer;
use postino_proto::store::v1::spool_server::SpoolServer;
use postino_proto::store::v1::suspensions_server::SuspensionsServer;
use postino_proto::store::v1::tracking_log_server::TrackingLogServer;
use postino_proto::store::v1::transfer_server::TransferServer;
use postino_store_cluster::Cluster;
use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::Shards;
use postino_store_placement::{self as placement, Placement};
use postino_store_raft::shares::Shares;
use postino_store_state::checksum::Checksummer;
use postino_store_state::notify::Notifier;
use tokio::sync::Semaphore;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;

use crate::admin::audit::{Audited, Noted};
use crate::admin::backup::Backups;
use crate::admin::checksums::Comparer;
use crate::admin::reports;
use crate::census::Census;
use crate::directory::accounts::Accounts;
use crate::directory::announce::Announced;
use crate::identities::throttle::Logins;
use crate::lead::Jobs;
use crate::mailbox::watch::Maildrops;
use crate::request::records;
use crate::request::same_cluster::SameCluster;
use crate::scrub::{Scrubber, Scrubs};
use crate::spool::lease::Leases;
use crate::spool::{greylist, sending};
use crate::{filter, search};

/// What the services share.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) config: Arc<StoreConfig>,
    pub(crate) shards: Shards,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) leases: Arc<Leases>,
    pub(crate) reaper: Arc<tokio::sync::Notify>,
    pub(crate) placement: Arc<Placement>,
    pub(crate) placer: placement::Context,
    pub(crate) comparer: Comparer,
    pub(crate) accounts: Accounts,
    pub(crate) census: Arc<Census>,
    pub(crate) scrubs: Arc<Scrubs>,
    pub(crate) indexer: Arc<search::Indexer>,
    pub(crate) sieve: Arc<filter::Library>,
    /// The store of all nodes, as other services see it.
    pub(crate) everywhere: StoreClient,
    pub(crate) announced: Arc<Announced>,
    pub(crate) backups: Backups,
    pub(crate) maildrops: Arc<Maildrops>,
    /// Of which each stream that follows an account takes one.
    pub(crate) watches: Arc<Semaphore>,
    pub(crate) noted: Arc<Noted>,
    pub(crate) upload_memory: Arc<Semaphore>,
    /// Who does what must not be left half done listens to it, and hears nothing.
    pub(crate) work: Arc<tokio::sync::watch::Sender<()>>,
    /// Of the same memory.
    pub(crate) upload_shares: Arc<Shares>,
    pub(crate) credential_cost: CredentialCost,
    pub(crate) logins: Arc<Logins>,
}

impl Context {
    pub(crate) fn new(
        config: Arc<StoreConfig>,
        shards: Shards,
        notifier: Arc<Notifier>,
        checksummer: Arc<Checksummer>,
    ) -> Self {
        let memory = config.upload_memory.as_usize().min(Semaphore::MAX_PERMITS);
        let watches = usize::try_from(config.watch_limit).unwrap_or(usize::MAX);
        let watches = watches.min(Semaphore::MAX_PERMITS);
        let (placement, reaper) = (Arc::default(), Arc::default());
        Self {
            everywhere: shards.client(),
            indexer: Arc::new(search::Indexer::new(shards.db().clone())),
            placer: placement::Context::new(
                Arc::clone(&config),
                shards.clone(),
                Arc::clone(&placement),
            ),
            comparer: Comparer {
                shards: shards.clone(),
                checksummer,
            },
            accounts: Accounts::new(Arc::clone(&config), shards.clone(), Arc::clone(&reaper)),
            backups: Backups::new(Arc::clone(&config), shards.clone()),
            shards,
            notifier,
            leases: Arc::default(),
            reaper,
            placement,
            sieve: Arc::default(),
            census: Arc::default(),
            scrubs: Arc::default(),
            announced: Arc::default(),
            maildrops: Arc::default(),
            watches: Arc::new(Semaphore::new(watches)),
            noted: Arc::default(),
            upload_memory: Arc::new(Semaphore::new(memory)),
            work: Arc::default(),
            upload_shares: Arc::new(Shares::new(config.upload_account_memory.as_usize())),
            credential_cost: CredentialCost::default(),
            logins: Arc::new(Logins::new(&ThrottleConfig::default())),
            config,
        }
    }

    /// All services of a store node; `auth` says what new credentials cost, and when wrong passwords
    /// make somebody wait; `limit` is the octets of a message.
    pub(crate) fn routes(&self, cluster: &Cluster, auth: &AuthConfig, limit: usize) -> Routes {
        let scram = auth.scram.then_some(auth.scram_iterations);
        let context = Self {
            credential_cost: CredentialCost {
                argon2_memory: auth.argon2.memory.get(),
                argon2_passes: auth.argon2.passes,
                argon2_lanes: auth.argon2.lanes,
                scram_iterations: scram.unwrap_or(0),
            },
            logins: Arc::new(Logins::new(&auth.throttle)),
            ..self.clone()
        };
        let audited = Audited(context.clone());
        let same_cluster = SameCluster::new(cluster);
        let mut routes = Routes::default();
        macro_rules! add {
            ($services:ident: $($server:ident),*) => {$(
                let server = $server::new($services.clone())
                    .max_decoding_message_size(limit)
                    .max_encoding_message_size(limit);
                routes = routes.add_service(InterceptedService::new(server, same_cluster.clone()));
            )*};
        }
        add!(
            context: SpoolServer,
            MailStoreServer,
            MailboxReadsServer,
            CatalogServer,
            MailImportServer,
            ImportsServer,
            MailboxDetailsServer,
            MailAppendServer,
            DirectoryServer,
            DomainsServer,
            WebServer,
            DispatchServer,
            BlobsServer,
            DocumentsServer,
            OutboxServer,
            SuspensionsServer,
            LoginsServer,
            LoginStateServer,
            ScriptsServer,
            SearchIndexServer,
            ShardsServer,
            MarksServer,
            TrackingLogServer,
            ReportsServer,
            MailboxesServer
        );
        add!(
            audited: AdminServer,
            AccountsServer,
            AdministratorsServer,
            AuditServer,
            BackupServer,
            DkimServer,
            TrackingServer,
            FormationServer,
            ForwardsServer,
            NodesServer,
            QueueControlServer,
            SieveServer,
            PlacementServer
        );
        let (accounts, comparer) = (&self.accounts, &self.comparer);
        let sending = sending::SendingLimits::new(self.shards.clone());
        add!(sending: SendingServer);
        add!(accounts: TransferServer);
        add!(comparer: ChecksumsServer);
        let greylisting = greylist::Greylisting::new(self.shards.clone());
        add!(greylisting: GreylistServer);
        let records = records::SharedRecords(self.shards.clone());
        add!(records: RecordsServer);
        let intake = reports::Intake::new(context.clone());
        add!(intake: ReportIntakeServer);
        add!(cluster: ClusterServer);
        // Its streams begin with the cluster's id.
        routes.add_service(cluster.raft_service().into_server())
    }

    /// The background jobs, which share this state.
    pub(crate) fn jobs(&self) -> Jobs {
        Jobs {
            config: Arc::clone(&self.config),
            shards: self.shards.clone(),
            accounts: self.accounts.clone(),
            census: Arc::clone(&self.census),
            leases: Arc::clone(&self.leases),
            placement: Arc::clone(&self.placement),
            placer: self.placer.clone(),
            reaper: Arc::clone(&self.reaper),
            scrubber: Scrubber {
                comparer: self.comparer.clone(),
                placer: self.placer.clone(),
                scrubs: Arc::clone(&self.scrubs),
            },
        }
    }

    /// Octets of the memory for uploads that are in use.
    pub(crate) fn used_upload_memory(&self) -> usize {
        let all = self.config.upload_memory.as_usize();
        all.min(Semaphore::MAX_PERMITS)
            .saturating_sub(self.upload_memory.available_permits())
    }

    /// A message is coming in, or a change is under way, until this is dropped.
    pub(crate) fn begin_work(&self) -> tokio::sync::watch::Receiver<()> {
        self.work.subscribe()
    }

    /// Returns once no message is coming in, and no change is under way.
    pub(crate) async fn work_ends(&self) {
        self.work.closed().await;
    }
}
