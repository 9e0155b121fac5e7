//! Which role reads which setting.
//!
//! A running process has no [`Config`], only the views of its roles. So the compiler refuses a read that is
//! not declared here, and warns of a declaration that is not read. The Helm chart restarts the declared
//! readers of a changed setting: run `tests/chart.sh --update` after an edit.

use std::path::PathBuf;

use postino_telemetry::Role;

use super::Config;
use crate::listen::Listen;

/// Declares each view with its roles, and each of its fields with its section or single setting.
macro_rules! views {
    ($(
        $(#[$doc:meta])*
        $name:ident: $view:ident for $($role:ident),+ {
            $($field:ident: $kind:ty = $section:ident $(.$key:ident)*,)+
        }
    )+) => {
        $(
            $(#[$doc])*
            pub(crate) struct $view {
                $(pub(crate) $field: $kind,)+
            }
        )+

        /// The views of a process. Those of other roles are `None`.
        pub(crate) struct Views {
            $(pub(crate) $name: Option<$view>,)+
        }

        impl Views {
            /// Consumes `config`, so that the caller cannot read past the views.
            pub(crate) fn new(config: Config, roles: &[Role]) -> Self {
                Self {$(
                    $name: [$(Role::$role),+].iter().any(|it| roles.contains(it)).then(|| $view {
                        $($field: Clone::clone(&config.$section $(.$key)*),)+
                    }),
                )+}
            }
        }

        /// The roles and the dotted paths of each view.
        pub(super) const DECLARED: &[(&[Role], &[&str])] = &[$((
            &[$(Role::$role),+],
            &[$(concat!(stringify!($section) $(, ".", stringify!($key))*)),+],
        )),+];
    };
}

views! {
    /// For every process. A change restarts the stores, too.
    process: ProcessSettings for Store, Routing, Queue, Ingress, Access {
        hostname: String = hostname,
        data: PathBuf = data,
        listen_http: Listen = listen.http,
        listen_admin: Listen = listen.admin,
        grpc: postino_config::GrpcConfig = grpc,
        store_client: postino_client::StoreClientConfig = store_client,
        routing_client: postino_client::RoutingClientConfig = routing_client,
        directory: postino_client::DirectoryConfig = directory,
        drain: postino_config::Duration = net.drain,
        telemetry: postino_telemetry::TelemetryConfig = telemetry,
    }

    /// For the roles that check passwords and keep keys on disk.
    credentials: CredentialSettings for Store, Ingress, Access {
        auth: postino_config::AuthConfig = auth,
        encryption: postino_store::EncryptionConfig = encryption,
    }

    /// For the certificates of the mail and web ports.
    certificates: CertificateSettings for Ingress, Access {
        tls: postino_config::TlsConfig = tls,
        public: super::PublicConfig = public,
        uses_acme: bool = acme.enabled,
        acme_rsa: bool = acme.rsa,
        handshake_timeout: postino_config::Duration = net.handshake_timeout,
    }

    /// For the roles that deliver.
    deliveries: DeliverySettings for Queue, Ingress {
        objective: postino_config::objective::ObjectiveConfig = objective,
    }

    /// Loading has copied these into `public`.
    _web_hosts: WebHosts for Routing, Ingress {
        _web: Option<String> = web.hostname,
        _imap: Option<String> = web.imap_hostname,
        _pop3: Option<String> = web.pop3_hostname,
        _submission: Option<String> = web.submission_hostname,
    }

    store: StoreSettings for Store {
        store: postino_store::StoreConfig = store,
        upgrade: postino_store::UpgradeConfig = upgrade,
        object_storage: postino_store::ObjectStorageConfig = object_storage,
        archive: postino_store::ArchiveConfig = archive,
        quota: postino_store::QuotaConfig = quota,
        recovery: postino_store::RecoveryConfig = recovery,
        balancer: postino_store::BalancerConfig = balancer,
        webhook_hosts: Vec<postino_net::WebhookHost> = web.egress.webhook_hosts,
        auth: postino_config::AuthConfig = auth,
        recipient_limits: postino_ingress::RecipientLimits = ingress.rates.recipient_limits,
        user_recipients_per_hour: u32 = ingress.rates.user_recipients_per_hour,
        user_recipients_per_day: u32 = ingress.rates.user_recipients_per_day,
    }

    routing: RoutingSettings for Routing {
        public: super::PublicConfig = public,
        source_pools: std::collections::BTreeMap<String, postino_queue::SourcePoolConfig> = queue.remote.source_pools,
        routing: postino_routing::RoutingConfig = routing,
        outbound: postino_config::outbound::OutboundConfig = outbound,
        gateways: Vec<ipnet::IpNet> = inbound.gateways,
        internal_servers: Vec<ipnet::IpNet> = inbound.internal_servers,
    }

    queue: QueueSettings for Queue {
        queue: postino_queue::QueueConfig = queue,
        outbound: postino_config::outbound::OutboundConfig = outbound,
        reports: postino_config::reports::ReportsConfig = reports,
        recipients_limit: u32 = store.recipients_limit,
        helo: Option<String> = public.helo,
        // Loading has fitted the default of `queue.lease_ttl` to it.
        _lease_limit: postino_config::Duration = store.lease_limit,
    }

    ingress: IngressSettings for Ingress {
        ingress: postino_ingress::IngressConfig = ingress,
        inbound: postino_ingress::InboundConfig = inbound,
        reports: postino_config::reports::ReportsConfig = reports,
        net: postino_net::NetConfig = net,
        plaintext: postino_config::PlaintextPolicy = auth.plaintext,
        listen_smtp: Listen = listen.smtp,
        listen_submission: Listen = listen.submission,
        listen_submissions: Listen = listen.submissions,
        listen_relay: Option<Listen> = listen.relay,
        listen_lmtp: Option<Listen> = listen.lmtp,
    }

    access: AccessSettings for Access {
        public: super::PublicConfig = public,
        access: postino_access::AccessConfig = access,
        web: postino_web::WebConfig = web,
        jmap: postino_web::JmapConfig = jmap,
        dav: postino_web::DavConfig = dav,
        acme: postino_web::acme::AcmeConfig = acme,
        ingress_client: postino_client::IngressClientConfig = ingress_client,
        net: postino_net::NetConfig = net,
        plaintext: postino_config::PlaintextPolicy = auth.plaintext,
        message_size: postino_config::ByteSize = ingress.max_size,
        sieve_redirects: u32 = store.sieve_max_redirects,
        listen_imap: Listen = listen.imap,
        listen_imaps: Listen = listen.imaps,
        listen_pop3: Listen = listen.pop3,
        listen_pop3s: Listen = listen.pop3s,
        listen_managesieve: Option<Listen> = listen.managesieve,
        listen_account: Listen = listen.account,
        listen_web: Option<Listen> = listen.web,
        listen_console: Listen = listen.console,
    }
}
