//! The released API of `postino sieve`.

use std::path::PathBuf;

use clap::Subcommand;
use postino_types::Domain;

use crate::AdminError;
use crate::sieve::{Action, OwnerArgs, TestArgs};
use crate::target::Target;

/// The subcommands of `postino sieve`.
#[derive(Debug, Subcommand)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub enum SieveAction {
    /// Check a script and store it, in place of one with the same name.
    #[command(allow_missing_positional = true)]
    Put {
        #[command(flatten)]
        owner: OwnerArgs,
        /// The script; "-" reads standard input.
        file: PathBuf,
        /// The script's name [default: the file name without .sieve].
        #[arg(long, conflicts_with_all = ["domain", "global"])]
        name: Option<String>,
        /// Also make it the account's active script.
        #[arg(long, conflicts_with_all = ["domain", "global"])]
        activate: bool,
    },
    /// Print a script.
    Get {
        #[command(flatten)]
        owner: OwnerArgs,
        /// The script's name [default: the active script].
        name: Option<String>,
    },
    /// List the scripts of an account or a domain.
    List {
        /// The account.
        #[arg(required_unless_present = "domain", conflicts_with = "domain")]
        address: Option<String>,
        /// A domain, instead of an account. The list also has the global scripts.
        #[arg(long)]
        domain: Option<Domain>,
    },
    /// Make a script the one that filters an account's mail.
    Activate { address: String, name: String },
    /// Leave an account without an active script.
    Deactivate { address: String },
    /// Remove a script. An account's active script must be deactivated first.
    Remove {
        #[command(flatten)]
        owner: OwnerArgs,
        /// The script's name.
        #[arg(required_unless_present_any = ["domain", "global"])]
        name: Option<String>,
    },
    /// Show what scripts would do to a message. Changes and sends nothing. Exits with 1 if a script fails.
    Test(TestArgs),
    /// Import an account's scripts from Dovecot. Repeating it changes nothing.
    Import {
        address: String,
        /// The user's home directory, with sieve/*.sieve and .dovecot.sieve.
        directory: PathBuf,
    },
}

impl From<SieveAction> for Action {
    fn from(released: SieveAction) -> Self {
        match released {
            SieveAction::Put {
                owner,
                file,
                name,
                activate,
            } => Self::Put {
                owner,
                file,
                name,
                activate,
            },
            SieveAction::Get { owner, name } => Self::Get { owner, name },
            SieveAction::List { address, domain } => Self::List { address, domain },
            SieveAction::Activate { address, name } => Self::Activate { address, name },
            SieveAction::Deactivate { address } => Self::Deactivate { address },
            SieveAction::Remove { owner, name } => Self::Remove { owner, name },
            SieveAction::Test(arguments) => Self::Test(arguments),
            SieveAction::Import { address, directory } => Self::Import { address, directory },
        }
    }
}

/// Runs `postino sieve`.
#[postino_boxed::boxed(local)]
pub async fn run(action: SieveAction, target: Target) -> Result<(), AdminError> {
    Action::from(action).run(target).await
}
