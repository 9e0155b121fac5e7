//! What a node does about its disk: it looks how much room there is, gives leads up while there is too
//! little, and gets back the room of deleted mail.

use std::time::Duration;

use postino_store_db::{Db, DbError, Room, RoomWatch};
use postino_store_raft::RaftNode;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// How often the disk is looked at.
const LOOK: Duration = Duration::from_secs(1);

/// How often it is looked whether there is much deleted mail in the files.
const RECLAIM: Duration = Duration::from_secs(30);

/// How often a full node tries to give its leads up, and how long that may take.
const GIVE_UP: Duration = Duration::from_secs(5);

/// Watches the disk until the node stops.
pub async fn watch(
    mut disk: RoomWatch,
    nodes: watch::Receiver<Option<RaftNode>>,
    stop: CancellationToken,
) {
    let giving_up = tokio::spawn(give_up_leads(disk.room(), nodes));
    while !stop.is_cancelled() {
        let looked = postino_task::blocking(move || {
            let room = disk.look();
            (disk, room)
        });
        let Ok((back, room)) = looked.await else {
            break;
        };
        disk = back;
        if let Err(error) = room {
            tracing::error!(%error, "the free disk space cannot be determined");
        }
        tokio::select! {
            () = stop.cancelled() => {}
            () = tokio::time::sleep(LOOK) => {}
        }
    }
    giving_up.abort();
}

/// Gets the room of deleted mail back from time to time, until the node stops.
#[postino_boxed::boxed]
pub async fn reclaim(db: Db, least: u64, stop: CancellationToken) {
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(RECLAIM) => {}
        }
        let merging = db.clone();
        let merge = move || -> Result<Option<u64>, DbError> {
            let bodies = merging.merge_deleted(least)?;
            let rows = merging.merge_deleted_rows(least)?;
            Ok(bodies.into_iter().chain(rows).reduce(u64::saturating_add))
        };
        match postino_task::blocking(merge).await {
            Ok(Ok(None)) => {}
            Ok(Ok(Some(back))) => {
                tracing::info!(
                    back_mib = back >> 20,
                    "the space of deleted mail was reclaimed"
                );
            }
            Ok(Err(error)) => {
                tracing::error!(%error, "the space of deleted mail could not be reclaimed")
            }
            Err(error) => tracing::error!(%error, "compaction failed"),
        }
    }
}

/// While there is too little room, others should lead: only they can take anything new.
async fn give_up_leads(mut room: watch::Receiver<Room>, nodes: watch::Receiver<Option<RaftNode>>) {
    while room.wait_for(|room| !room.is_ample()).await.is_ok() {
        let node = nodes.borrow().clone();
        if let Some(node) = node {
            node.transfer_leaderships(GIVE_UP).await;
        }
        tokio::time::sleep(GIVE_UP).await;
    }
}
