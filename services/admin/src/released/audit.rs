//! The released API of `postino audit`.

use clap::Subcommand;
use jiff::Timestamp;

use crate::AdminError;
use crate::audit::Action;
use crate::target::Target;
use crate::time::since;

/// The subcommands of `postino audit`.
#[derive(Debug, Subcommand)]
pub enum AuditAction {
    /// List admin actions with their time, caller, source address and outcome.
    List {
        /// Omit older records: a duration such as 2h or 7d, a date, or a time such as
        /// 2026-01-31T08:00:00Z.
        #[arg(long, value_name = "TIME", default_value = "7d", value_parser = since)]
        since: Timestamp,
    },
}

impl From<AuditAction> for Action {
    fn from(released: AuditAction) -> Self {
        match released {
            AuditAction::List { since } => Self::List { since },
        }
    }
}

/// Runs `postino audit`.
#[postino_boxed::boxed(local)]
pub async fn run(action: AuditAction, target: Target) -> Result<(), AdminError> {
    Action::from(action).run(target).await
}
