//! `postino backup` and `postino restore`.

mod keys;

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use clap::{Args, Subcommand};
use postino_store::backup::{self, BackupError, Manifest, Tell, Told};
use serde_json::{Value, json};

use super::progress::{Progress, Unit};
use super::target::Target;
use super::{AdminError, output};

pub use keys::KeyArgs;

/// The subcommands of `postino backup`.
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
    let done = backup(action, target).await;
    PROGRESS.end();
    done
}

async fn backup(action: BackupAction, target: Target) -> Result<(), AdminError> {
    match action {
        BackupAction::Create {
            directory,
            incremental,
        } => {
            let endpoint = target.endpoint()?;
            let (channels, earlier) = (target.channels()?, incremental.as_deref());
            let manifest = backup::create(&channels, &endpoint, &directory, earlier, TELL).await?;
            report(&target, "holds a backup", &directory, &manifest);
        }
        BackupAction::Verify { directory } => {
            let manifest = backup::verify(&directory, TELL).await?;
            report(&target, "holds a complete backup", &directory, &manifest);
        }
    }
    Ok(())
}

fn report(target: &Target, what: &str, directory: &Path, manifest: &Manifest) {
    PROGRESS.end();
    let (rows, bytes) = manifest.total();
    let earlier = manifest.earlier_bytes();
    let and_earlier = match earlier {
        0 => String::new(),
        earlier => format!(", and {earlier} bytes of earlier backups"),
    };
    let sentence = format!(
        "{} {what} of cluster {}: {} mail shards, {rows} rows, {bytes} bytes{and_earlier}",
        directory.display(),
        manifest.cluster,
        manifest.shard_count
    );
    output::done(target.json, &sentence, &result(directory, manifest));
}

/// The same for programs.
fn result(directory: &Path, manifest: &Manifest) -> Value {
    let (rows, bytes) = manifest.total();
    json!({
        // As text: a path need not be UTF-8.
        "directory": directory.display().to_string(),
        "cluster": manifest.cluster,
        "taken_ms": manifest.taken_ms,
        "mail_shards": manifest.shard_count,
        "rows": rows,
        "bytes": bytes,
        "earlier_bytes": manifest.earlier_bytes(),
    })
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
        "cluster {cluster} is restored, with {} nodes; outbound mail is held until: postino queue \
         release",
        members.len()
    );
    let result = json!({ "cluster": cluster, "nodes": members, "remote_held": true });
    output::done(target.json, &sentence, &result);
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt as _;

    use super::*;

    /// The command panicked once the backup was taken, and scripts took it for a failure.
    #[test]
    fn a_backup_may_lie_where_the_path_is_no_utf8() {
        let manifest = Manifest {
            format: 1,
            version: String::new(),
            cluster: String::new(),
            taken_ms: 0,
            shard_count: 1,
            shards: Vec::new(),
        };
        let told = result(Path::new(OsStr::from_bytes(b"/backup/M\xe4rz")), &manifest);
        assert_eq!(told["directory"], "/backup/M\u{fffd}rz");
    }
}
