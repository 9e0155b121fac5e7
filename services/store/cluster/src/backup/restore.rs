//! Restoring: an empty node becomes the first one of a new cluster that has the backup's state.

use std::path::Path;

use postino_client::Channels;
use postino_store_db::identity::ClusterId;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::verify::verify;
use super::{BackupError, Location, Source, Tell, Told, client, identity_of, reading};
use crate::form;

/// Steps read ahead.
const AHEAD: usize = 2;

/// Verifies the backup in `directory`, and makes a new cluster of the nodes at `members` that begins
/// with it; the first one, which must belong to no cluster, takes the state in, and the others get
/// it as any node does. Returns the new cluster's id, in hexadecimal digits.
#[postino_boxed::boxed(local)]
pub async fn restore(
    channels: &Channels,
    directory: &Path,
    members: &[String],
    tell: &'static Tell,
) -> Result<String, BackupError> {
    let Some((first, others)) = members.split_first() else {
        return Err(BackupError::Refused("no node was given".to_owned()));
    };
    // Before anything is read: this is known at once.
    check_empty(channels, first).await?;
    verify(directory, tell).await?;
    let id = send(channels, directory, first, tell).await?;
    tell(Told::Line(&format!(
        "{first} is the first node of cluster {id}"
    )));
    if !others.is_empty() {
        let formed = form(channels, members, 0).await;
        // To try the restore again would be refused.
        formed.map_err(|status| {
            BackupError::Refused(format!(
                "the first node is restored, but another node could not be added ({}); add it with \
                 postino cluster init",
                status.message()
            ))
        })?;
    } else {
        // A backup of an earlier release has a lower feature level.
        crate::form::await_levels(channels, first).await;
    }
    Ok(id)
}

async fn check_empty(channels: &Channels, endpoint: &str) -> Result<(), BackupError> {
    match identity_of(channels, endpoint).await? {
        None => Ok(()),
        Some(identity) => Err(BackupError::Refused(format!(
            "{endpoint} belongs to cluster {} already; restore into a store that was started on an \
             empty data directory and is in no cluster (postino serve --roles store …)",
            identity.cluster
        ))),
    }
}

async fn send(
    channels: &Channels,
    directory: &Path,
    endpoint: &str,
    tell: &'static Tell,
) -> Result<String, BackupError> {
    let node = client(channels, endpoint);
    let mut node = node.map_err(BackupError::node(endpoint))?;
    let (steps, sent) = mpsc::channel(AHEAD);
    let source = Source::open(&Location::Directory(directory.to_owned()), None).await?;
    let reading = move || reading::send_all(&source, &steps, tell);
    let reading = tokio::task::spawn_blocking(reading);
    let answer = node.restore(ReceiverStream::new(sent)).await;
    // If the files could not be read, the node only knows that the stream ended.
    reading.await.map_err(BackupError::broken)??;
    let answer = answer.map_err(BackupError::node(endpoint))?;
    let id = ClusterId::from_bytes(&answer.into_inner().cluster_id);
    let id = id.map_err(|error| BackupError::Refused(format!("{endpoint}: {error}")))?;
    Ok(id.to_string())
}
