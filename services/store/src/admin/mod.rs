//! The services for operators, and the audit log of their actions.

mod admin_queue;
mod aliases;
mod archive;
mod audit;
mod backup;
mod bulk;
pub(crate) mod checksums;
mod collections;
pub(crate) mod console;
mod deleted_mail;
mod directories;
mod disabling;
mod dkim;
mod expiry;
mod external;
mod forwards;
mod groups;
mod holds;
mod imports;
mod names;
mod nodes;
mod queue_control;
mod queue_survey;
mod removal;
mod removed_accounts;
mod reports;
mod restores;
mod retention;
mod service;
mod shares;
mod spam;
mod suspensions;
mod trace;
mod tracking;
mod usage;
mod web;

use std::sync::Arc;

use postino_client::StoreClient;
use postino_config::AuthConfig;
use postino_proto::admin::v1::CredentialCost;
use postino_proto::admin::v1::account_collections_server::AccountCollectionsServer;
use postino_proto::admin::v1::accounts_server::AccountsServer;
use postino_proto::admin::v1::acme_server::AcmeServer;
use postino_proto::admin::v1::admin_server::AdminServer;
use postino_proto::admin::v1::administrators_server::AdministratorsServer;
use postino_proto::admin::v1::aliases_server::AliasesServer;
use postino_proto::admin::v1::audit_server::AuditServer;
use postino_proto::admin::v1::backup_reader_server::BackupReaderServer;
use postino_proto::admin::v1::backup_server::BackupServer;
use postino_proto::admin::v1::bucket_server::BucketServer;
use postino_proto::admin::v1::bulk_server::BulkServer;
use postino_proto::admin::v1::deleted_mail_server::DeletedMailServer;
use postino_proto::admin::v1::directories_server::DirectoriesServer;
use postino_proto::admin::v1::discovery_server::DiscoveryServer;
use postino_proto::admin::v1::dkim_server::DkimServer;
use postino_proto::admin::v1::formation_server::FormationServer;
use postino_proto::admin::v1::forwards_server::ForwardsServer;
use postino_proto::admin::v1::groups_server::GroupsServer;
use postino_proto::admin::v1::growth_server::GrowthServer;
use postino_proto::admin::v1::imports_server::ImportsServer;
use postino_proto::admin::v1::legal_holds_server::LegalHoldsServer;
use postino_proto::admin::v1::mailboxes_server::MailboxesServer;
use postino_proto::admin::v1::names_server::NamesServer;
use postino_proto::admin::v1::nodes_server::NodesServer;
use postino_proto::admin::v1::queue_control_server::QueueControlServer;
use postino_proto::admin::v1::removed_accounts_server::RemovedAccountsServer;
use postino_proto::admin::v1::reports_server::ReportsServer;
use postino_proto::admin::v1::restores_server::RestoresServer;
use postino_proto::admin::v1::retention_server::RetentionServer;
use postino_proto::admin::v1::shares_server::SharesServer;
use postino_proto::admin::v1::sieve_server::SieveServer;
use postino_proto::admin::v1::spam_server::SpamServer;
use postino_proto::admin::v1::sso_server::SsoServer;
use postino_proto::admin::v1::tracking_server::TrackingServer;
use postino_proto::admin::v1::usage_server::UsageServer;
use postino_proto::admin::v1::web_server::WebServer;
use postino_proto::cluster::v1::balancer_server::BalancerServer;
use postino_proto::cluster::v1::placement_server::PlacementServer;
use postino_proto::console::v1::shard_history_server::ShardHistoryServer;
use postino_proto::store::v1::checksums_server::ChecksumsServer;
use postino_proto::store::v1::domains_server::DomainsServer;
use postino_proto::store::v1::external_identities_server::ExternalIdentitiesServer;
use postino_proto::store::v1::report_intake_server::ReportIntakeServer;
use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::Shards;
use postino_store_directory::accounts::Accounts;
use postino_store_filter::FilterService;
use postino_store_identity::IdentityService;
use postino_store_packs::Packs;
use postino_store_placement::{self as placement, Placement};
use postino_store_request::add_routes;
use postino_store_request::router::Router;
use postino_store_request::work::Work;
use postino_store_spool::SpoolService;

use admin_queue::QueueAdmin;
use archive::MailAdmin;
use audit::{AuditLog, Audited};
use backup::Backups;
use checksums::Comparer;
use dkim::DkimAdmin;
use nodes::NodeAdmin;
use reports::ReportAdmin;
use restores::RestoreAdmin;
use service::DirectoryAdmin;
use tracking::TrackingAdmin;

/// The admin services of a node. Each has its own state; the audit log and the console call them.
#[derive(Clone)]
pub(crate) struct AdminServices {
    shards: Shards,
    audit: AuditLog,
    directory: DirectoryAdmin,
    queue: QueueAdmin,
    mail: MailAdmin,
    dkim: DkimAdmin,
    packs: Packs,
    reports: ReportAdmin,
    tracking: TrackingAdmin,
    restores: RestoreAdmin,
    nodes: NodeAdmin,
    backups: Backups,
    identity: IdentityService,
    filter: FilterService,
    spam: spam::SpamAdmin,
    ldap: directories::LdapAdmin,
    /// Held while the console takes an administrator's access away.
    demotions: Arc<tokio::sync::Mutex<()>>,
}

/// The parts of a node that operators act on.
pub(crate) struct AdminParts {
    pub(crate) config: Arc<StoreConfig>,
    pub(crate) shards: Shards,
    pub(crate) everywhere: StoreClient,
    pub(crate) work: Work,
    pub(crate) placement: Arc<Placement>,
    pub(crate) placer: placement::Context,
    pub(crate) comparer: Comparer,
    pub(crate) packs: Packs,
    pub(crate) accounts: Accounts,
    pub(crate) spool: SpoolService,
    pub(crate) identity: IdentityService,
    pub(crate) filter: FilterService,
}

impl AdminServices {
    pub(crate) fn new(parts: AdminParts) -> Self {
        let AdminParts { config, shards, .. } = parts;
        let audit = AuditLog::new(Arc::clone(&config), shards.clone());
        let history = parts.spool.history();
        let queue = QueueAdmin {
            shards: shards.clone(),
            spool: parts.spool,
        };
        let directory = DirectoryAdmin {
            config: Arc::clone(&config),
            shards: shards.clone(),
            accounts: parts.accounts,
            identity: parts.identity.clone(),
            queue: queue.clone(),
            credential_cost: CredentialCost::default(),
            everywhere: parts.everywhere.clone(),
            clock_ms: Arc::default(),
        };
        let external = external::ExternalService::new(directory.clone());
        Self {
            directory,
            mail: MailAdmin {
                everywhere: parts.everywhere.clone(),
                audit: audit.clone(),
                work: parts.work,
            },
            spam: spam::SpamAdmin {
                shards: shards.clone(),
                everywhere: parts.everywhere.clone(),
            },
            ldap: directories::LdapAdmin::new(shards.clone(), parts.identity.clone(), external),
            demotions: Arc::default(),
            restores: RestoreAdmin {
                config: Arc::clone(&config),
                cluster: shards.cluster().clone(),
            },
            dkim: DkimAdmin {
                shards: shards.clone(),
            },
            packs: parts.packs,
            reports: ReportAdmin {
                shards: shards.clone(),
            },
            tracking: TrackingAdmin {
                shards: shards.clone(),
                everywhere: parts.everywhere,
                placement: parts.placement,
                history,
                flows: Arc::default(),
            },
            nodes: NodeAdmin {
                placer: parts.placer.clone(),
                comparer: parts.comparer,
            },
            backups: Backups::new(config, shards.clone(), parts.placer),
            identity: parts.identity,
            filter: parts.filter,
            shards,
            audit,
            queue,
        }
    }

    /// Purges removed accounts and applies retention rules, until the future is dropped.
    pub(crate) async fn expire(self) {
        let admin = &self.directory;
        tokio::join!(expiry::run(admin), retention::job::run(admin));
    }

    /// Starts the directory syncs that are due, until the future is dropped.
    pub(crate) async fn sync_directories(self) {
        self.ldap.schedule().await;
    }

    /// Adds the admin services. `auth` sets the credential cost that they report to clients.
    pub(crate) fn add_routes(&self, router: &mut Router, auth: &AuthConfig) {
        let scram = auth.scram.then_some(auth.scram_iterations);
        let mut audited = Audited(self.clone());
        audited.0.directory.credential_cost = CredentialCost {
            argon2_memory: auth.argon2.memory.get(),
            argon2_passes: auth.argon2.passes,
            argon2_lanes: auth.argon2.lanes,
            scram_iterations: scram.unwrap_or(0),
        };
        add_routes!(router, audited => AdminServer, AccountsServer, AdministratorsServer);
        add_routes!(router, audited => AliasesServer, DkimServer, ForwardsServer, SieveServer);
        add_routes!(router, audited => AcmeServer, SharesServer, BucketServer, BulkServer);
        add_routes!(router, audited => QueueControlServer, TrackingServer, AuditServer);
        add_routes!(router, audited => FormationServer, NodesServer, PlacementServer, BackupServer);
        add_routes!(router, audited => BackupReaderServer, GrowthServer, RestoresServer);
        add_routes!(router, audited => DeletedMailServer, RemovedAccountsServer, RetentionServer);
        add_routes!(router, audited => DiscoveryServer, LegalHoldsServer, SpamServer);
        add_routes!(router, audited => GroupsServer, AccountCollectionsServer);
        add_routes!(router, audited => NamesServer);
        add_routes!(router, audited => DirectoriesServer);
        add_routes!(router, self.ldap.external => ExternalIdentitiesServer);
        add_routes!(router, audited => SsoServer);
        add_routes!(router, self.nodes.placer => BalancerServer);
        add_routes!(router, self.mail => MailboxesServer, ImportsServer);
        add_routes!(router, self.directory => DomainsServer, UsageServer, WebServer);
        add_routes!(router, self.reports => ReportsServer);
        add_routes!(router, self.tracking => ShardHistoryServer);
        add_routes!(router, reports::Intake::new(self.reports.clone()) => ReportIntakeServer);
        add_routes!(router, self.nodes.comparer => ChecksumsServer);
    }
}
