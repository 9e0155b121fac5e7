//! The gRPC of Postino's services: generated messages, clients and servers, the conversions
//! between them and the domain types, and the faults that calls fail with.
//!
//! The `.proto` files below `proto/postino/` are the documentation of each call.

pub mod acceptance;
pub mod acme;
pub mod application;
pub mod body;
pub mod callee;
pub mod calls;
pub mod child;
pub mod collections;
pub mod convert;
pub mod delay;
mod destination;
pub mod directory;
mod dkim;
mod domain_limits;
mod edited;
mod email;
mod fairness;
pub mod fault;
mod flow;
pub mod gaps;
pub mod groups;
pub mod keywords;
mod late;
pub mod legacy;
pub mod level_hold;
pub mod login;
pub mod multiplex;
mod options;
pub mod outcome;
mod outcome_record;
pub mod packed;
pub mod passage;
mod past_holders;
pub mod probe;
mod quarantine;
mod quota;
mod reason;
mod records;
pub mod removal;
mod resolver;
mod role;
mod route;
mod rules;
mod secret;
pub mod send_delay;
pub mod senders;
pub mod sharing;
pub mod sieve;
pub mod spam;
pub mod split;
pub mod sso;
mod streaming;
mod tracking;
pub mod uid_set;
mod unary;

pub use dkim::DKIM_PENDING;
pub use fault::{Fault, FaultKind};
pub use reason::Reason;
pub use records::record_shard;

macro_rules! generated {
    ($($(#[$doc:meta])* $name:ident = $package:literal;)*) => {
        $(
            $(#[$doc])*
            pub mod $name {
                /// Version 1.
                #[allow(missing_docs, unreachable_pub, clippy::all, reason = "generated code")]
                pub mod v1 {
                    tonic::include_proto!($package);
                }
            }
        )*
    };
}

generated! {
    /// The letter.
    mail = "postino.mail.v1";
    /// The replicated store: spool, directory, mailboxes.
    store = "postino.store.v1";
    /// Routing.
    routing = "postino.routing.v1";
    /// Submission for the access role.
    ingress = "postino.ingress.v1";
    /// The delivery queue.
    queue = "postino.queue.v1";
    /// Administration.
    admin = "postino.admin.v1";
    /// What users do with their own account.
    account = "postino.account.v1";
    /// The admin console.
    console = "postino.console.v1";
    /// Forming and watching a cluster.
    cluster = "postino.cluster.v1";
    /// Raft between store nodes.
    raft = "postino.raft.v1";
}

/// The key of the `RecordKind::Acme` record that has the certificate and its private key.
pub const ACME_CERTIFICATE: &str = "certificate";

/// The same for the RSA certificate. Stores before 0.5.0 do not let ingress read it.
pub const ACME_RSA_CERTIFICATE: &str = "certificate-rsa";

/// The key of the `RecordKind::Acme` record that asks for a renewal. Its value is the version of the
/// certificate's record, in decimal.
pub const ACME_RENEWAL: &str = "renewal";

/// `RecipientState::next_attempt_ms` of a recipient that is held or suspended.
pub const NEVER_MS: u64 = u64::MAX;

/// The reply in the delivery history of a scheduled message that its sender has canceled. Stored rows are
/// recognised by it, so it never changes.
pub const CANCELED_BY_SENDER: &str = "canceled by the sender";

impl queue::v1::SiteStatus {
    /// Lists of sites begin with the highest.
    pub fn activity(&self) -> (u64, usize, usize, u32) {
        let deferred = self.deferred_domains.len();
        (self.waiting, self.reasons.len(), deferred, self.running)
    }
}

/// The upper bounds of the age classes in `DestinationCount::by_age`, in minutes. The last class has none.
pub const QUEUE_AGE_MINUTES: [u64; 9] = [5, 10, 20, 40, 80, 160, 320, 640, 1280];

/// The most needles in a `FindTextRequest`. A store refuses more.
pub const MAX_NEEDLES: usize = 256;

/// The length of a `FlowBucket`.
pub const FLOW_BUCKET_MS: u64 = 300_000;

/// The state of a `LostMessage` whose body is neither on its shard's leader nor in the bucket.
pub const ABSENT_BODY: &str = "absent";

/// The key of the `RecordKind::Web` record that describes the web listeners.
pub const WEB_SITE: &str = "site";

/// The key of the `RecordKind::Web` record that exists while a process serves the admin console.
pub const WEB_CONSOLE: &str = "console";

/// The key of the `RecordKind::Web` record that has `web.jaeger_url`.
pub const JAEGER_URL: &str = "jaeger-url";

/// The key of the `RecordKind::Web` record that lists the smart hosts.
pub const SMART_HOSTS: &str = "smart-hosts";

/// The key of the `RecordKind::Cluster` record that has the cluster's first feature level.
pub const CREATED_AT_LEVEL: &str = "created-at-level";

/// The key of the `RecordKind::Cluster` record that has the control group's current feature level.
pub const FEATURE_LEVEL: &str = "feature-level";
