//! `postino domain`.

pub(crate) mod alias;
pub(crate) mod dkim;
mod limits;
mod rename;
mod show;

use clap::Subcommand;
use postino_client::AdminClient;
use postino_proto::admin::v1::{AddDomainRequest, RemoveDomainRequest};
use serde::Serialize;

use crate::next_step::{DOMAINS, HOSTED};
use crate::setup::records::{self, CheckArgs, DnsArgs};
pub use crate::split::SplitArgs;
use crate::target::Target;
use crate::{AdminError, confirmation, output, pages};
use alias::{DOMAIN_ALIASES, DomainAliasAction};
pub use limits::LimitsArgs;

/// All subcommands of `postino domain`.
#[derive(Debug, Subcommand)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
#[non_exhaustive]
pub enum DomainCommand {
    #[command(flatten)]
    Directory(DomainAction),
    /// Print the DNS records that a domain needs.
    Dns(Box<DnsArgs>),
    /// Compare those records with DNS and show what to change. Exits with 1 unless all are correct.
    Check(Box<CheckArgs>),
    /// Manage domain aliases: domains that share the addresses of another domain.
    Alias {
        #[command(subcommand)]
        action: DomainAliasAction,
    },
    /// Manage the DKIM keys that sign a domain's mail.
    Dkim {
        #[command(subcommand)]
        action: dkim::DkimAction,
    },
    /// Show or change the limits of a domain: accounts, quota, storage and daily recipients.
    Limits(Box<LimitsArgs>),
    /// Pass the mail of unknown recipients and waiting accounts to the old server, for a move in stages.
    Split(Box<SplitArgs>),
    /// Move all accounts, aliases and groups to another domain. The old one becomes a domain alias.
    Rename {
        /// The hosted domain.
        old: String,
        /// A new domain, or a hosted one without addresses.
        new: String,
    },
    /// Show a domain: its domain aliases, numbers of addresses, administrators and DKIM keys.
    #[non_exhaustive]
    Show {
        /// The hosted domain.
        domain: postino_types::Domain,
    },
}

/// The subcommands of `postino domain` that add, list and remove domains.
#[derive(Debug, Subcommand)]
pub enum DomainAction {
    /// Add a hosted domain and create its DKIM key.
    Add {
        /// The domain, such as example.org.
        domain: String,
    },
    /// List the domains.
    List,
    /// Remove a hosted domain. Fails while it has accounts or aliases.
    Remove {
        /// The domain to remove.
        domain: String,
        /// Do not ask for confirmation. The command asks only on a terminal.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Serialize)]
struct Row {
    domain: String,
}

/// Runs `postino domain`.
#[postino_boxed::boxed(local)]
pub async fn run_command(command: DomainCommand, target: Target) -> Result<(), AdminError> {
    let done = match command {
        DomainCommand::Directory(action) => return run(action, target).await,
        DomainCommand::Dkim { action } => return dkim::run(action, &target).await,
        DomainCommand::Alias { action } => {
            let done = alias::run(action, &target).await;
            return done.map_err(|error| error.or_see(DOMAIN_ALIASES, DOMAIN_ALIASES));
        }
        DomainCommand::Limits(arguments) => limits::run(&arguments, &target).await,
        DomainCommand::Split(arguments) => super::split::run(&arguments, &target).await,
        DomainCommand::Rename { old, new } => rename::run(&target, &old, &new).await,
        DomainCommand::Show { domain } => show::show(&target, &domain).await,
        DomainCommand::Dns(arguments) => records::print(*arguments, &target).await,
        DomainCommand::Check(arguments) => records::check(*arguments, &target).await,
    };
    done.map_err(|error| error.or_see(DOMAINS, DOMAINS))
}

/// Runs `postino domain add`, `list` or `remove`.
pub async fn run(action: DomainAction, target: Target) -> Result<(), AdminError> {
    let done = act(action, &target).await;
    done.map_err(|error| error.or_see(DOMAINS, HOSTED))
}

async fn act(action: DomainAction, target: &Target) -> Result<(), AdminError> {
    let admin = target.admin()?;
    match action {
        DomainAction::Add { domain } => {
            admin
                .add_domain(AddDomainRequest {
                    domain: domain.clone(),
                })
                .await?;
            dkim::provide(&admin, &domain).await;
            output::done(target.json, &format!("added {domain}"), &Row { domain });
        }
        DomainAction::List => {
            let rows = list(&admin).await?;
            output::rows(target.json, &["domain"], &rows);
        }
        DomainAction::Remove { domain, yes } => {
            if !yes && confirmation::is_interactive(target) {
                confirmation::domain(&admin, &domain).await?;
            }
            admin
                .remove_domain(RemoveDomainRequest {
                    domain: domain.clone(),
                })
                .await?;
            output::done(target.json, &format!("removed {domain}"), &Row { domain });
        }
    }
    Ok(())
}

async fn list(admin: &AdminClient) -> Result<Vec<Row>, AdminError> {
    let domains = pages::domains(admin).await?.into_iter();
    Ok(domains.map(|domain| Row { domain }).collect())
}
