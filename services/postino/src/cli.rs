//! The command line.

pub(crate) mod completion;
mod examples;
mod help;
pub(crate) mod man;

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use postino_admin::acme::AcmeAction;
use postino_admin::address::AddressAction;
use postino_admin::backup::BackupCommand;
use postino_admin::bucket::BucketAction;
use postino_admin::certificates::CertificatesArgs;
use postino_admin::directory::DirectoryAction;
use postino_admin::discovery::DiscoveryAction;
use postino_admin::events::EventsArgs;
use postino_admin::group::GroupAction;
use postino_admin::hold::HoldAction;
use postino_admin::log_archive::ArchiveAction;
use postino_admin::organisation::OrganisationAction;
use postino_admin::probe::ProbeArgs;
use postino_admin::provision::ApplyArgs;
use postino_admin::quarantine::QuarantineAction;
use postino_admin::reports::ReportsArgs;
use postino_admin::retention::RetentionAction;
use postino_admin::rule::RuleAction;
use postino_admin::setup::SetupArgs;
use postino_admin::share::ShareAction;
use postino_admin::spam::SpamAction;
use postino_admin::sso::SsoAction;
use postino_admin::telemetry::TelemetryAction;
use postino_admin::trace::TraceArgs;
use postino_admin::workloads_hook::WorkloadsHookArgs;
use postino_admin::{account, administrator, alias, audit, cluster, domain, queue, sieve, upgrade};
use postino_command::target::Target;
use postino_telemetry::Role;
use postino_transfer::archive::{ExportArgs, ImportArgs};
use postino_transfer::collections::CollectionCommand;
use postino_transfer::migrate::MigrateCommand;
use postino_transfer::restore::RestoreCommand;

/// A mail platform on a replicated store: SMTP, IMAP, POP3, JMAP, web mail, calendars and contacts.
#[derive(Debug, Parser)]
#[command(name = "postino", version = crate::quick::version(), arg_required_else_help = true, next_display_order = None)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl Cli {
    /// Parses a command line. Prints the help or the mistake, and exits, if there is nothing to run.
    pub(crate) fn read(line: Vec<OsString>) -> Self {
        let mut command = help::grouped(examples::added(Self::command()));
        let matches = command.try_get_matches_from_mut(line);
        let matches = matches.unwrap_or_else(|error| error.exit());
        Self::from_arg_matches(&matches).unwrap_or_else(|error| error.format(&mut command).exit())
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run everything in one process on loopback, with two demo accounts.
    Dev(RunArgs),
    /// Run one or more roles.
    Serve(ServeArgs),
    /// Create mutual TLS certificates for the processes of a system and for the admin. Reuses the
    /// CA in the directory, or creates one.
    Certificates(CertificatesArgs),
    /// Manage the certificate that the system obtains by ACME.
    Acme {
        #[command(subcommand)]
        action: AcmeAction,
        #[command(flatten)]
        target: Target,
    },
    /// Show or check settings.
    Config {
        #[command(subcommand)]
        action: ConfigAction,
        /// Print JSON.
        #[arg(long, global = true)]
        json: bool,
    },
    /// Print a shell completion script: source <(postino completion bash).
    Completion {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Write a man page for each command to a directory.
    Man {
        /// The directory, such as /usr/local/share/man/man1.
        #[arg(value_name = "DIR")]
        directory: PathBuf,
    },
    /// Set up a first domain: create it and an account, check its DNS and connectivity, and print
    /// its DNS records and mail client settings. Can be repeated until all checks pass.
    #[command(after_help = postino_admin::setup::CONNECTIONS)]
    Setup(Box<SetupArgs>),
    /// Manage hosted domains.
    Domain {
        #[command(subcommand)]
        action: domain::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Manage accounts, their passwords and quotas, and recover deleted mail.
    Account {
        #[command(subcommand)]
        action: account::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Manage the administrators of the admin console, and their API tokens.
    Admin {
        #[command(subcommand)]
        action: administrator::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Show where mail for an address goes, and what refers to the address.
    Address {
        #[command(subcommand)]
        action: AddressAction,
        #[command(flatten)]
        target: Target,
    },
    /// Manage aliases.
    Alias {
        #[command(subcommand)]
        action: alias::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Manage and test Sieve scripts: the filters of accounts and domains.
    Sieve {
        #[command(subcommand)]
        action: sieve::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Manage, train and test the built-in spam filter.
    Spam {
        #[command(subcommand)]
        action: SpamAction,
        #[command(flatten)]
        target: Target,
    },
    /// Manage the rules that delete old mail, such as Trash after 30 days.
    Retention {
        #[command(subcommand)]
        action: RetentionAction,
        #[command(flatten)]
        target: Target,
    },
    /// Manage groups: their members, and who may send to them.
    Group {
        #[command(subcommand)]
        action: GroupAction,
        #[command(flatten)]
        target: Target,
    },
    /// Group domains into organisations, between which only mail crosses.
    #[command(alias = "organization")]
    Organisation {
        #[command(subcommand)]
        action: OrganisationAction,
        #[command(flatten)]
        target: Target,
    },
    /// Manage mail flow rules: journal, footers, tags, rejection and quarantine.
    Rule {
        #[command(subcommand)]
        action: RuleAction,
        #[command(flatten)]
        target: Target,
    },
    /// Manage single sign-on with OpenID Connect.
    Sso {
        #[command(subcommand)]
        action: SsoAction,
        #[command(flatten)]
        target: Target,
    },
    /// Manage, import and export an account's calendars.
    Calendar(CollectionCommand),
    /// Manage, import and export an account's address books.
    Contacts(CollectionCommand),
    /// Share mailboxes, calendars and address books, and grant send-as or send-on-behalf.
    Share {
        #[command(subcommand)]
        action: ShareAction,
        #[command(flatten)]
        target: Target,
    },
    /// Take a domain's users, groups and passwords from LDAP or Active Directory.
    Directory {
        #[command(subcommand)]
        action: DirectoryAction,
        #[command(flatten)]
        target: Target,
    },
    /// Manage legal holds, which keep all mail of an account.
    Hold {
        #[command(subcommand)]
        action: HoldAction,
        #[command(flatten)]
        target: Target,
    },
    /// Search, export or remove mail across accounts, including deleted and held mail. Each query is audited.
    Discovery {
        #[command(subcommand)]
        action: DiscoveryAction,
        #[command(flatten)]
        target: Target,
    },
    /// Create or update the domains, accounts, aliases and rules that a TOML file declares; deletes nothing.
    Apply(ApplyArgs),
    /// Submit the message on standard input, as the sendmail command does for cron and PHP.
    #[command(after_help = postino_sendmail::FLAGS)]
    Sendmail {
        /// The flags below, then the recipients.
        #[arg(allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// List, preview, release and delete the messages that rules have quarantined.
    Quarantine {
        #[command(subcommand)]
        action: QuarantineAction,
        #[command(flatten)]
        target: Target,
    },
    /// Inspect and control the delivery queue.
    Queue {
        #[command(subcommand)]
        action: queue::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Show the delivery history of a message, or search for messages and refusals.
    Trace(TraceArgs),
    /// Print tracking events as they happen: acceptances, refusals, deliveries, deferrals and bounces.
    Events(EventsArgs),
    /// Send a test message through ingress, the queue and IMAP, and print the time of each step.
    Probe(ProbeArgs),
    /// Show the DMARC and TLS reports that other mail systems have sent about the hosted domains.
    Reports(ReportsArgs),
    /// Export an account's mail to files that other programs can read.
    Export(ExportArgs),
    /// Import mail from Maildir, mbox, Thunderbird, Google Takeout, Apple Mail or .eml files, also in a
    /// zip or tar archive. Repeating an import stores nothing twice.
    Import(ImportArgs),
    /// Copy accounts from another mail server, or check its settings.
    Migrate(MigrateCommand),
    /// Create, verify, list, prune or salvage backups of all accounts, mail and queued messages.
    Backup {
        #[command(subcommand)]
        action: BackupCommand,
        #[command(flatten)]
        target: Target,
    },
    /// Create a new cluster from a backup or a log archive, or restore one account into the running
    /// cluster. A new cluster holds messages for other servers until "queue release".
    Restore(RestoreCommand),
    /// Show the audit log of admin actions.
    Audit {
        #[command(subcommand)]
        action: audit::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Change the log filter or trace sampling for a while, without a restart.
    Telemetry {
        #[command(subcommand)]
        action: TelemetryAction,
        #[command(flatten)]
        target: Target,
    },
    /// Prepare a rolling upgrade.
    Upgrade {
        #[command(subcommand)]
        action: upgrade::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Manage the store nodes.
    Cluster {
        #[command(subcommand)]
        action: cluster::Action,
        #[command(flatten)]
        target: Target,
    },
    /// Show, verify and adopt the log archive, from which the cluster can be restored to any second.
    Archive {
        #[command(subcommand)]
        action: ArchiveAction,
        #[command(flatten)]
        target: Target,
    },
    /// Show and manage the message bodies in object storage.
    Bucket {
        #[command(subcommand)]
        action: BucketAction,
        #[command(flatten)]
        target: Target,
    },
    /// The chart's hook that uses the Kubernetes API server.
    #[command(hide = true)]
    WorkloadsHook(WorkloadsHookArgs),
}

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// Data directory [default: postino-data].
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// SMTP for mail from other servers.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) smtp: Option<SocketAddr>,
    /// SMTP for users, with STARTTLS.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) submission: Option<SocketAddr>,
    /// SMTP for users, with implicit TLS.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) submissions: Option<SocketAddr>,
    /// SMTP without AUTH, for applications in ingress.relay.networks.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) relay: Option<SocketAddr>,
    /// LMTP, for mail servers in ingress.lmtp.networks.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) lmtp: Option<SocketAddr>,
    /// IMAP with STARTTLS.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) imap: Option<SocketAddr>,
    /// IMAP with implicit TLS.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) imaps: Option<SocketAddr>,
    /// POP3 with STLS.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) pop3: Option<SocketAddr>,
    /// POP3 with implicit TLS.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) pop3s: Option<SocketAddr>,
    /// ManageSieve with STARTTLS.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) managesieve: Option<SocketAddr>,
    /// HTTPS: the account page, where users change their password.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) account: Option<SocketAddr>,
    /// Web mail, JMAP, MTA-STS and autoconfig: HTTPS, or HTTP on loopback and behind a proxy.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) web: Option<SocketAddr>,
    /// HTTP: /healthz, /readyz, /metrics; also gRPC health probes.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) http: Option<SocketAddr>,
    /// gRPC: admin commands and calls from other Postino processes.
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) admin: Option<SocketAddr>,
    /// This host's name in greetings and trace headers.
    #[arg(long, value_name = "NAME")]
    pub(crate) hostname: Option<String>,
    /// The name server to query instead of the system's.
    #[arg(long, value_name = "ADDR[:PORT]", value_parser = postino_config::name_server::parse)]
    pub(crate) dns: Option<SocketAddr>,
    /// Route a domain's mail to a fixed host, overriding DNS; can be repeated.
    #[arg(long, value_name = "DOMAIN=HOST:PORT")]
    pub(crate) route: Vec<String>,
    /// Any setting, as in the configuration file; can be repeated.
    #[arg(long, value_name = "SECTION.KEY=VALUE")]
    pub(crate) set: Vec<String>,
    /// Configuration file (TOML).
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct ServeArgs {
    /// The roles of this process: store, routing, queue, ingress, access.
    #[arg(long, value_name = "ROLE,…", value_delimiter = ',', required = true)]
    pub(crate) roles: Vec<Role>,
    #[command(flatten)]
    pub(crate) run: RunArgs,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigAction {
    /// Print every setting with its default.
    Default,
    /// Print the settings reference in Markdown (deploy/docs/settings.md).
    Reference,
    /// Print the sections and single settings that each role reads.
    Readers,
    /// Print the settings in force of a process on this machine: those that its roles read, without
    /// secrets.
    Show {
        /// The data directory of the process [default: postino-data].
        #[arg(long, value_name = "DIR", env = "POSTINO_DATA")]
        data: Option<OsString>,
        /// Omit the settings that have their default.
        #[arg(long)]
        changed: bool,
    },
    /// Check a configuration. Exits with 1 if it is invalid.
    Check {
        /// Configuration file (TOML).
        #[arg(value_name = "FILE", conflicts_with = "config")]
        file: Option<PathBuf>,
        /// The configuration file, as for "postino serve".
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
        /// Any setting; can be repeated.
        #[arg(long, value_name = "SECTION.KEY=VALUE")]
        set: Vec<String>,
        /// Do not open the certificates, keys and password files that the settings name.
        #[arg(long)]
        no_files: bool,
        /// Also exit with 1 after a warning, such as one about an expired certificate or an unlikely unit.
        #[arg(long)]
        strict: bool,
        /// Also check what a process with these roles needs to start.
        #[arg(
            long,
            value_name = "ROLE,…",
            value_delimiter = ',',
            env = "POSTINO_CHECK_ROLES"
        )]
        roles: Vec<Role>,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn a_target_may_stand_at_the_end() {
        let cli = Cli::try_parse_from(["postino", "domain", "add", "a.test", "--data", "d"]);
        let Ok(Cli {
            command: Command::Domain { target, .. },
        }) = cli
        else {
            panic!("{cli:?}")
        };
        assert_eq!(target.data, Some("d".into()));
    }

    /// A variable of a script that was not set had every letter tried again.
    #[test]
    fn an_empty_word_does_not_stand_for_all() {
        let is_taken = |line: &[&str]| Cli::try_parse_from(line).is_ok();
        assert!(is_taken(&["postino", "queue", "retry"]));
        assert!(!is_taken(&["postino", "queue", "retry", ""]));
        assert!(!is_taken(&["postino", "account", "list", "--domain", ""]));
    }

    /// More than gRPC can say ended in a panic.
    #[test]
    fn nobody_waits_for_checksums_for_ever() {
        let verify = |seconds| {
            let line = ["postino", "cluster", "verify", "--patience", seconds];
            Cli::try_parse_from(line).is_ok()
        };
        assert!(verify("86400"));
        assert!(!verify("18446744073709551615"));
    }

    #[test]
    fn a_timeout_is_seconds_or_has_units() {
        let parsed = |flag, time| {
            let cli = Cli::try_parse_from(["postino", "cluster", "verify", flag, time]);
            cli.map(|cli| format!("{cli:?}")).ok()
        };
        let expected = parsed("--patience", "120");
        assert!(
            expected
                .as_ref()
                .is_some_and(|it| it.contains("patience: 120"))
        );
        assert_eq!(parsed("--patience", "2m"), expected);
        assert_eq!(parsed("--timeout", "2m"), expected);
        for bad in ["0", "2d", "soon"] {
            assert_eq!(parsed("--patience", bad), None);
        }
    }

    #[test]
    fn letters_to_remove_are_named_or_described() {
        let is_taken = |words: &str| {
            let line = ["postino", "queue", "remove"].into_iter();
            Cli::try_parse_from(line.chain(words.split(' '))).is_ok()
        };
        assert!(is_taken("A"));
        assert!(is_taken("A B --bounce"));
        assert!(is_taken("--sender a@b.test"));
        assert!(is_taken("--sender <> --domain b.test --yes"));
        assert!(!is_taken("--yes"));
        assert!(!is_taken("A --domain b.test"));
        // A script's variable was not set.
        assert!(!is_taken(""));
        assert!(!is_taken("--sender "));
    }

    #[test]
    fn roles_are_a_list() {
        let cli = Cli::try_parse_from(["postino", "serve", "--roles", "store,queue"]);
        let Ok(Cli {
            command: Command::Serve(serve),
        }) = cli
        else {
            panic!("{cli:?}")
        };
        assert_eq!(serve.roles, [Role::Store, Role::Queue]);
        assert!(Cli::try_parse_from(["postino", "serve", "--roles", "cook"]).is_err());
    }
}
