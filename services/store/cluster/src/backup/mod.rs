//! Backups: all shards as files, and files as the shards of a new cluster.
//!
//! A backup is a directory: a file per shard with all its rows at one log index (`file`), and a
//! manifest, written last, that says what each file must be (`manifest`). [`create`] cuts the shards
//! of a running cluster and reads them; how the cuts fit together is in `apply/hold.rs`. [`verify`]
//! reads everything back, and looks for each body that a row refers to (`references`). [`restore`]
//! streams the files to an empty node, which makes them its shards (`renew` says what changes on the
//! way), becomes the first node of a new cluster, and takes others in as any node does.
//!
//! Bodies never change, and the log entry that brought one names it for ever. So an incremental backup
//! leaves out those of entries that an earlier backup of the cluster includes, and has the earlier
//! files itself, as links where the file system can: each directory stands for itself (`rows`).
//!
//! The number of shards comes from the backup: queue-ids name the shard of their letter, the
//! directory that of an account. The number of nodes is free, since shards move between nodes.

mod create;
mod earlier;
mod error;
mod file;
mod location;
mod manifest;
mod reading;
mod references;
mod renew;
mod restore;
mod rows;
mod source;
mod verify;

pub use create::create;
pub use error::BackupError;
pub use file::Reader;
pub use location::Location;
pub use manifest::{Manifest, ShardFile};
pub(crate) use renew::Renewal;
pub use restore::restore;
pub use rows::Page;
pub use source::{ShardReader, Source};
pub use verify::{read_back, verify};

use std::time::Duration;

use postino_client::{Channel, Channels};
use postino_proto::admin::v1::backup_client::BackupClient;
use postino_proto::raft::v1::SnapshotRows;
use postino_telemetry::Role;
use tonic::{Request, Status};

use crate::status_of;
use postino_store_db::identity::Identity;

/// How long a call may take; a shard that elects its leader is waited for.
const ANSWER: Duration = Duration::from_secs(15);

/// How work goes on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Told<'a> {
    /// A step is done, in words.
    Line(&'a str),
    /// From here on it goes through about so many bytes; 0: nobody knows how many.
    Begin(u64),
    /// So many more of them are done.
    Bytes(u64),
}

/// Whom it is told.
pub type Tell = dyn Fn(Told<'_>) + Send + Sync;

/// The bytes of rows.
fn size(rows: &SnapshotRows) -> u64 {
    let rows = rows.rows.iter();
    rows.map(|row| row.key.len() as u64 + row.value.len() as u64)
        .sum()
}

/// The backup service of the node at `endpoint`.
fn client(channels: &Channels, endpoint: &str) -> Result<BackupClient<Channel>, Status> {
    let channel = channels.get(endpoint, Role::Store);
    let channel = channel.map_err(|error| Status::invalid_argument(error.to_string()))?;
    let max = channels.max_message();
    Ok(BackupClient::new(channel)
        .max_decoding_message_size(max)
        .max_encoding_message_size(max))
}

/// A call that is not waited for without end.
fn asked<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(ANSWER);
    request
}

/// Who the node at `endpoint` is; `None` if it belongs to no cluster.
async fn identity_of(channels: &Channels, endpoint: &str) -> Result<Option<Identity>, BackupError> {
    let status = status_of(channels, endpoint).await;
    let status = status.map_err(BackupError::node(endpoint))?;
    let identity = status.identity.as_ref().map(Identity::try_from);
    identity
        .transpose()
        .map_err(|error| BackupError::Refused(format!("{endpoint}: {error}")))
}

#[cfg(test)]
mod tests;
