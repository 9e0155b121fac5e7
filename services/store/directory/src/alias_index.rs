//! Adds aliases that were stored below feature level 9 to the index, a page at a time.

use std::time::Duration;

use postino_proto::store::v1::IndexAliasesCommand;
use postino_proto::store::v1::command::Kind;
use postino_store_cluster::shards::{Shards, broken};
use postino_store_raft::Group;
use postino_store_state::levels;
use postino_store_state::model::aliases;
use tokio::time::{Instant, sleep};

/// Rows per command.
const PAGE: u32 = 2000;
/// The interval between checks of the feature level, and after a failure.
const RETRY: Duration = Duration::from_secs(1);

/// Returns once the index is complete. This node must lead `control`.
#[postino_boxed::boxed]
pub async fn index_aliases(shards: &Shards, control: &Group) {
    while shards.level(control.shard()) < levels::LARGE_DIRECTORY {
        sleep(RETRY).await;
    }
    loop {
        let is_complete = shards.look(control.shard(), |snapshot, space| {
            aliases::is_complete(snapshot, space).map_err(broken)
        });
        if is_complete.await.unwrap_or(false) {
            return;
        }
        let (began, page) = (Instant::now(), IndexAliasesCommand { limit: PAGE });
        match shards
            .propose(control, Kind::IndexAliases(page), None)
            .await
        {
            // Leaves half of the time to other commands.
            Ok(_) => sleep(began.elapsed()).await,
            Err(status) => {
                tracing::debug!(%status, "the index of aliases is continued later");
                sleep(RETRY).await;
            }
        }
    }
}
