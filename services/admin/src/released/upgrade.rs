//! The released API of `postino upgrade`.

use clap::Subcommand;

use crate::AdminError;
use crate::target::Target;
use crate::upgrade::Action;

/// The subcommands of `postino upgrade`.
#[derive(Debug, Subcommand)]
pub enum UpgradeAction {
    /// Check whether the running cluster can be upgraded to this build, and show the order of the
    /// nodes. Exits with 1 if it cannot. Changes nothing.
    Check,
}

impl From<UpgradeAction> for Action {
    fn from(released: UpgradeAction) -> Self {
        match released {
            UpgradeAction::Check => Self::Check,
        }
    }
}

/// Runs `postino upgrade`.
#[postino_boxed::boxed(local)]
pub async fn run(action: UpgradeAction, target: Target) -> Result<(), AdminError> {
    Action::from(action).run(target).await
}
