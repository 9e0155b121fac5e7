//! `postino calendar` and `postino contacts`, and the parts that `migrate dav` and `restore` share with them.

mod export;
mod files;
mod import;
pub(crate) mod item;
pub(crate) mod kind;
pub(crate) mod loader;
mod manage;
mod occurrences;
pub(crate) mod owner;
pub(crate) mod recover;
mod rooms;
pub(crate) mod tally;

use clap::{Args, Subcommand};

use crate::AdminError;
use crate::target::Target;
pub(crate) use files::other_command;
use kind::Kind;

/// The arguments of `postino calendar` and of `postino contacts`.
#[derive(Debug, Args)]
pub struct CollectionCommand {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List an account's calendars or address books.
    List {
        /// The account's address.
        address: String,
    },
    /// Add a calendar or an address book.
    Add(manage::AddArgs),
    /// Remove a calendar or an address book with its contents. Sends no cancellations.
    Remove(manage::RemoveArgs),
    /// Import files. Sends no invitations, and stores nothing twice. Exits with 1 if an item was left out.
    Import(import::ImportArgs),
    /// Export to files that other programs can read.
    Export(export::ExportArgs),
    /// Bring back deleted events or contacts. Sends no invitations.
    Recover(recover::RecoverArgs),
}

impl CollectionCommand {
    /// Whether the command prints JSON.
    pub fn is_json(&self) -> bool {
        self.target.json
    }

    /// Runs `postino calendar`.
    #[postino_boxed::boxed(local)]
    pub async fn calendar(self) -> Result<(), AdminError> {
        self.run(Kind::Calendar).await
    }

    /// Runs `postino contacts`.
    #[postino_boxed::boxed(local)]
    pub async fn contacts(self) -> Result<(), AdminError> {
        self.run(Kind::AddressBook).await
    }

    async fn run(self, kind: Kind) -> Result<(), AdminError> {
        let target = &self.target;
        match self.action {
            Action::List { address } => manage::list(target, kind, &address).await,
            Action::Add(arguments) => manage::add(target, kind, arguments).await,
            Action::Remove(arguments) => manage::remove(target, kind, arguments).await,
            Action::Import(arguments) => import::run(target, kind, arguments).await,
            Action::Export(arguments) => export::run(target, kind, arguments).await,
            Action::Recover(arguments) => recover::run(target, kind, arguments).await,
        }
    }
}
