//! A shard leader's periodic pass over the accounts. It deletes expired blobs, and adds mail that was
//! stored below feature level 8 to the catalog, a page at a time. The backfill's position is in each
//! account's row, so a new leader continues there.

use std::time::Duration;

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{BackfillCatalogCommand, WriteBlobCommand};
use postino_store_cluster::shards::{Shards, broken};
use postino_store_db::{DbError, Space};
use postino_store_raft::Group;
use postino_store_state::levels;
use postino_store_state::model::account::{self, Standing};
use postino_store_state::model::{Rows, blobs};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

/// Messages per command.
const PAGE: u32 = 256;
/// Accounts that one read examines.
const ACCOUNTS: usize = 1000;
/// After each command the job pauses for this many times the step's duration.
const PAUSE: u32 = 3;
/// The same after a read that found no work. All shards of a node make their passes at the same time.
const SEARCH_PAUSE: u32 = 50;
/// The interval between checks of the feature level, and before a failed pass is repeated.
const RETRY: Duration = Duration::from_secs(1);
/// The interval between passes. An account that moves here may bring an incomplete catalog.
const AGAIN: Duration = Duration::from_secs(600);

/// Runs for as long as this node leads the shard.
pub(crate) async fn run(shards: &Shards, group: &Group) {
    while shards.level(group.shard()) < levels::CATALOG {
        sleep(RETRY).await;
    }
    loop {
        match pass(shards, group).await {
            Ok(()) => sleep(AGAIN).await,
            Err(status) => {
                tracing::debug!(shard = %group.shard(), %status, "the pass over the accounts is repeated later");
                sleep(RETRY).await;
            }
        }
    }
}

async fn pass(shards: &Shards, group: &Group) -> Result<(), Status> {
    let mut from = 0;
    loop {
        let began = Instant::now();
        let next = shards.read(group, move |snapshot, space| {
            next_step(snapshot, space, from).map_err(broken)
        });
        let pause = match next.await? {
            Step::End => return Ok(()),
            Step::Search(next) => {
                from = next;
                SEARCH_PAUSE
            }
            Step::Propose { command, next } => {
                from = next;
                match shards.propose(group, *command, None).await {
                    // The account was removed since it was read.
                    Err(status) if status.code() == Code::NotFound => {}
                    outcome => drop(outcome?),
                }
                PAUSE
            }
        };
        sleep(began.elapsed() * pause).await;
    }
}

enum Step {
    /// The pass continues at the account `next`.
    Propose {
        command: Box<Kind>,
        next: u64,
    },
    /// No account below this one needs a command.
    Search(u64),
    End,
}

fn next_step(rows: &impl Rows, space: Space, mut from: u64) -> Result<Step, DbError> {
    for _ in 0..ACCOUNTS {
        let Some(id) = account::next_id(rows, space, from)? else {
            return Ok(Step::End);
        };
        let Some(next) = id.checked_add(1) else {
            return Ok(Step::End);
        };
        if let Standing::Here(row) = account::standing(rows, space, id)? {
            if !row.is_cataloged() {
                let backfill = BackfillCatalogCommand {
                    account: id,
                    limit: PAGE,
                };
                let command = Box::new(Kind::BackfillCatalog(backfill));
                return Ok(Step::Propose { command, next: id });
            }
            let (all, now_ms) = (blobs::list(rows, space, id)?, postino_clock::now_ms());
            if all.iter().any(|(_, blob)| blob.expires_ms <= now_ms) {
                let sweep = WriteBlobCommand {
                    account: id,
                    chunk: None,
                };
                let command = Box::new(Kind::WriteBlob(sweep));
                return Ok(Step::Propose { command, next });
            }
        }
        from = next;
    }
    Ok(Step::Search(from))
}
