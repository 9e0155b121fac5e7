//! `postino backup` and `postino restore`.

mod command;
mod report;
mod salvage;
mod verify;
mod window;

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use clap::{Args, Subcommand};
use postino_store::backup::{self, BackupError, Tell, Told};
use serde_json::json;

use super::progress::{Progress, Unit};
use super::target::Target;
use super::{AdminError, output};

pub use command::{BackupCommand, CreateArgs, KeepArgs};
pub use postino_command::KeyArgs;
pub use salvage::{RenewArgs, SalvageArgs};

/// The first subcommands of `postino backup`. [`BackupCommand`] has all.
#[derive(Debug, Subcommand)]
pub enum BackupAction {
    /// Take a backup of a running cluster.
    Create {
        /// The destination. It must be empty, and is created if it is missing.
        directory: PathBuf,
        /// An earlier backup of the same cluster. Only newer message bodies are read. The earlier
        /// files are linked, or copied if linking fails, so the earlier backup can be deleted
        /// afterwards.
        #[arg(long, value_name = "DIRECTORY")]
        incremental: Option<PathBuf>,
    },
    /// Check that a backup is complete and unmodified. Needs no running system.
    Verify {
        /// The directory of the backup.
        directory: PathBuf,
    },
}

/// The arguments of `postino restore`.
#[derive(Debug, Args)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub struct RestoreArgs {
    /// The directory of the backup.
    pub directory: PathBuf,
    /// The gRPC endpoints of more nodes for the new cluster, http://HOST:PORT. Nodes can also join
    /// later.
    pub nodes: Vec<String>,
    #[command(flatten)]
    pub target: Target,
}

/// Of the one thing that this process does.
static PROGRESS: LazyLock<Progress> = LazyLock::new(|| Progress::new(Unit::Octets, 0));

static TELL: &Tell = &|told: Told<'_>| match told {
    Told::Line(line) => PROGRESS.line(line),
    Told::Begin(total) => PROGRESS.begin(total),
    Told::Bytes(bytes) => PROGRESS.add(bytes),
};

/// Runs `postino backup`.
#[postino_boxed::boxed]
pub async fn run(action: BackupAction, target: Target) -> Result<(), AdminError> {
    BackupCommand::from(action).run(target).await
}

/// Runs `postino restore`.
#[postino_boxed::boxed(local)]
pub async fn restore(
    directory: &Path,
    nodes: Vec<String>,
    target: Target,
) -> Result<(), AdminError> {
    let mut members = vec![target.endpoint()?];
    members.extend(nodes);
    let channels = target.channels()?;
    let restored = backup::restore(&channels, directory, &members, TELL);
    let cluster: Result<String, BackupError> = restored.await;
    PROGRESS.end();
    let cluster = cluster?;
    let sentence = format!(
        "cluster {cluster} is restored, with {} nodes; its queued mail is held until: postino queue \
         release",
        members.len()
    );
    let result = json!({ "cluster": cluster, "nodes": members, "remote_held": true });
    output::done(target.json, &sentence, &result);
    output::aside(&postino_transfer::restore::ERASURE_PAUSED);
    Ok(())
}
