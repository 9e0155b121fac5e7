//! The released API of `postino admin`.

use clap::Subcommand;
use postino_config::Duration;

use crate::AdminError;
use crate::administrator::{Action, lifetime};
use crate::target::Target;

/// The subcommands of `postino admin`.
#[derive(Debug, Subcommand)]
pub enum AdministratorAction {
    /// Let an account use the admin console and its API. Replaces the account's earlier grant.
    Grant {
        /// The account's address.
        address: String,
        /// Grant access to all domains and to the cluster's state.
        #[arg(long, required_unless_present = "domain", conflicts_with = "domain")]
        global: bool,
        /// Grant access to this domain only; can be repeated.
        #[arg(long)]
        domain: Vec<String>,
    },
    /// Remove an account's grant and its admin tokens.
    Revoke {
        /// The account's address.
        address: String,
    },
    /// List the administrators.
    List,
    /// Generate an administrator's API token and print it. It cannot be shown again.
    Token {
        /// The administrator's address.
        address: String,
        /// A name for the token, such as "provisioning".
        name: String,
        /// The token's lifetime, such as 90d [default: no expiry].
        #[arg(long, value_name = "DURATION", value_parser = lifetime)]
        expires_in: Option<Duration>,
    },
}

impl From<AdministratorAction> for Action {
    fn from(released: AdministratorAction) -> Self {
        match released {
            AdministratorAction::Grant {
                address,
                global,
                domain,
            } => Self::Grant {
                address,
                global,
                domain,
                role: None,
            },
            AdministratorAction::Revoke { address } => Self::Revoke { address },
            AdministratorAction::List => Self::List,
            AdministratorAction::Token {
                address,
                name,
                expires_in,
            } => Self::Token {
                address,
                name,
                expires_in,
            },
        }
    }
}

/// Runs `postino admin`.
#[postino_boxed::boxed(local)]
pub async fn run(action: AdministratorAction, target: Target) -> Result<(), AdminError> {
    Action::from(action).run(target).await
}

/// All subcommands of `postino admin`.
#[derive(Debug)]
pub struct AdministratorCommand {
    action: Action,
}

parse_as_action!(AdministratorCommand);

impl AdministratorCommand {
    /// Runs `postino admin`.
    #[postino_boxed::boxed(local)]
    pub async fn run(self, target: Target) -> Result<(), AdminError> {
        self.action.run(target).await
    }
}
