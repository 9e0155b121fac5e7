//! `postino backup salvage` and `postino cluster renew`, which work on the directories of stopped stores.

use std::fs::{File, TryLockError};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use clap::Args;
use postino_command::lock::LOCK;
use postino_command::losses;
use postino_store::backup::{self, Location, SalvageReport, ShardOrigin};
use rustix::process::{Resource, getrlimit, setrlimit};
use serde_json::{Value, json};

use super::{KeyArgs, PROGRESS, TELL, report};
use crate::target::Target;
use crate::{AdminError, output};

const OLD_COPIES: &str =
    "\"complete\" assumes that no directory is an old copy, and covers no objects";
const REPLAYED: &str = "replayed log entries may include mail that was never acknowledged, and \
    that its sender delivers again";
const SALVAGED_OBJECTS: &str = "old message bodies are in object storage, and were not checked: \
    the restore does that. Without a running store, postino backup verify needs --skip-objects";
const RENEWED_OBJECTS: &str = "old message bodies are in object storage, and were not checked: \
    after the start, postino cluster verify lists those that were deleted since the snapshot. Once \
    the original cluster is gone for good, run: postino bucket adopt";

/// The arguments of `postino backup salvage`.
#[derive(Debug, Args)]
// clap would show the destination last, where --data takes it.
#[command(override_usage = "postino backup salvage <DESTINATION> --data <STORE_DIR>... [OPTIONS]")]
pub struct SalvageArgs {
    /// A directory or s3://BUCKET/PREFIX. It must be empty, missing, or hold an unfinished backup.
    destination: PathBuf,
    /// The data directories of stopped stores of one cluster. They are only read.
    #[arg(long, value_name = "STORE_DIR", num_args = 1.., required = true)]
    data: Vec<PathBuf>,
    #[command(flatten)]
    keys: KeyArgs,
}

/// The arguments of `postino cluster renew`.
#[derive(Debug, Args)]
pub struct RenewArgs {
    /// The data directories of the stopped stores. Each becomes a node of the new cluster.
    #[arg(long, value_name = "STORE_DIR", num_args = 1.., required = true)]
    data: Vec<PathBuf>,
    /// The nodes' gRPC addresses, in the order of --data [default: those that they had].
    #[arg(long, value_name = "HOST:PORT", num_args = 1.., value_parser = endpoint)]
    advertise: Vec<String>,
    #[command(flatten)]
    keys: KeyArgs,
}

fn endpoint(address: &str) -> Result<String, &'static str> {
    let address = address.strip_prefix("http://").unwrap_or(address);
    let parts = address.rsplit_once(':');
    match parts.is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok()) {
        true => Ok(format!("http://{address}")),
        false => Err("expected HOST:PORT"),
    }
}

/// Each database keeps up to 1024 files open.
fn raise_file_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    // If the limit is too low, opening a file says so.
    let _ = setrlimit(Resource::Nofile, limit);
}

impl SalvageArgs {
    pub(super) async fn run(self, target: &Target) -> Result<(), AdminError> {
        let (destination, keys) = (Location::parse(&self.destination)?, self.keys.keyring()?);
        raise_file_limit();
        let (source, mut found) = backup::salvage(self.data, &destination, keys, TELL).await?;
        found
            .warnings
            .extend(found.has_packs.then(|| SALVAGED_OBJECTS.to_owned()));
        PROGRESS.end();
        let summary = source.summary();
        let sentence = format!(
            "{} holds a salvaged backup of cluster {}: {} mail shards, {} rows, {} bytes",
            summary.location, summary.cluster, summary.shard_count, summary.rows, summary.bytes
        );
        show(target, &sentence, report::figures(&summary), &found)
    }
}

impl RenewArgs {
    pub(crate) async fn run(self, target: &Target) -> Result<(), AdminError> {
        if !self.advertise.is_empty() && self.advertise.len() != self.data.len() {
            let why = "--advertise needs one address for each directory of --data";
            return Err(AdminError::Input(why.to_owned()));
        }
        let keys = self.keys.keyring()?;
        let locks = self.data.iter().map(|data| lock(data));
        let _locks: Vec<File> = locks.collect::<Result<_, _>>()?;
        raise_file_limit();
        // As a store does: the new files hold all mail.
        rustix::process::umask(rustix::fs::Mode::RWXG | rustix::fs::Mode::RWXO);
        let renewed = backup::renew(&self.data, &self.advertise, keys, TELL).await;
        PROGRESS.end();
        let mut renewed = renewed?;
        if renewed.report.has_packs {
            renewed.report.warnings.push(RENEWED_OBJECTS.to_owned());
        }
        let old: Vec<String> = renewed
            .old
            .iter()
            .map(|it| it.display().to_string())
            .collect();
        let sentence = format!(
            "the stores are now cluster {}. Start them, and restart the other roles. Then, as after \
             a restore: postino queue release, postino retention resume. The old data stays until \
             you delete it: {}",
            renewed.cluster,
            output::harmless(&old.join(" "))
        );
        let result = json!({ "cluster": renewed.cluster, "nodes": renewed.endpoints, "old": old });
        show(target, &sentence, result, &renewed.report)
    }
}

/// Takes the lock of a data directory, as a process that serves does.
fn lock(data: &Path) -> Result<File, AdminError> {
    let refused =
        |why: &dyn std::fmt::Display| AdminError::Input(format!("{}: {why}", data.display()));
    let is_store = |name: &&str| data.join(name).exists();
    let Some(store) = ["store", backup::RENEWING].into_iter().find(is_store) else {
        return Err(refused(&"it is not the data directory of a store"));
    };
    let owner = data
        .join(store)
        .metadata()
        .map_err(|it| refused(&it))?
        .uid();
    if owner != rustix::process::geteuid().as_raw() {
        let why =
            format!("run the command as user {owner}, or the store cannot read the new files");
        return Err(refused(&why));
    }
    let mut options = File::options();
    let file = options.create(true).truncate(false).write(true);
    let file = file.open(data.join(LOCK)).map_err(|it| refused(&it))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(refused(
            &"its store is running, or it is named twice; stop the store first",
        )),
        Err(TryLockError::Error(error)) => Err(refused(&error)),
    }
}

fn shard(shard: &ShardOrigin) -> Value {
    json!({
        "shard": shard.shard,
        "directory": shard.directory.as_ref().map(|path| path.display().to_string()),
        "index": shard.index,
        "replayed": shard.replayed,
        "until": output::time(shard.until_ms),
        "until_ms": shard.until_ms,
        "complete": shard.is_complete,
        "accounts": shard.accounts,
    })
}

fn show(
    target: &Target,
    sentence: &str,
    mut result: Value,
    found: &SalvageReport,
) -> Result<(), AdminError> {
    losses::add(&mut result, &found.findings);
    result["shards"] = found.shards.iter().map(shard).collect();
    result["warnings"] = json!(found.warnings);
    output::done(target.json, sentence, &result);
    if !target.json && !found.shards.is_empty() {
        let line = |origin: &ShardOrigin| {
            let mut row = shard(origin);
            row["affected_accounts"] = json!(origin.accounts.len());
            row
        };
        let columns = [
            "shard",
            "directory",
            "index",
            "replayed",
            "until",
            "complete",
            "affected_accounts",
        ];
        output::rows(
            false,
            &columns,
            &Vec::from_iter(found.shards.iter().map(line)),
        );
        output::line(&match found.shards.iter().all(|it| it.is_complete) {
            true => OLD_COPIES,
            false => {
                "a shard that is not complete may lack changes after its time, which the missing \
                 stores could have acknowledged; --json names its accounts"
            }
        });
    }
    if !target.json && found.shards.iter().any(|it| it.replayed > 0) {
        output::line(&REPLAYED);
    }
    output::warnings(&found.warnings);
    losses::show(target.json, &found.findings)
}
