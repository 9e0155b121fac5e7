//! The scheduled messages of an API key. An account that has moved can have some on any shard.

use std::time::Duration;

use futures::future::{join_all, try_join_all};
use postino_proto::admin::v1::ApplicationChanged;
use postino_proto::store::v1::ScheduledByKeyRequest;
use postino_store_admin_queue::scheduled::cancel;
use tokio::time::{Instant, timeout};
use tonic::Status;

use crate::PeopleAdmin;

/// How long a call counts messages, waits for a page of them, or cancels them.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Messages that are cancelled concurrently.
const AT_ONCE: usize = 64;
/// Messages that one call cancels at most. It lists only a few more, so that many calls cost no more than one.
const PER_CALL: usize = 2_048;

impl PeopleAdmin {
    /// The queue ids on each shard, or why the shard has not listed them. A list ends soon after `limit`.
    async fn scheduled(
        &self,
        account: u64,
        key: u64,
        limit: usize,
    ) -> Vec<Result<Vec<String>, Status>> {
        let count = match self.shards.mail_shards() {
            Ok(count) => count,
            Err(status) => return vec![Err(status)],
        };
        let mut lists = Vec::new();
        for shard in 1..=count {
            lists.push(self.scheduled_on(
                limit,
                ScheduledByKeyRequest {
                    shard,
                    account,
                    api_key_id: key,
                    ..ScheduledByKeyRequest::default()
                },
            ));
        }
        join_all(lists).await
    }

    async fn scheduled_on(
        &self,
        limit: usize,
        mut request: ScheduledByKeyRequest,
    ) -> Result<Vec<String>, Status> {
        let (mut ids, shard) = (Vec::new(), request.shard);
        let silent = |_| Status::unavailable(format!("shard {shard} does not answer"));
        loop {
            let page = self.everywhere.list_scheduled_by_key(request.clone());
            let page = timeout(TIMEOUT, page).await.map_err(silent)??;
            ids.extend(page.queue_ids);
            if page.next.is_empty() || ids.len() > limit {
                return Ok(ids);
            }
            request.after = page.next;
        }
    }

    /// `None` unless all shards answer in time.
    pub(super) async fn count_scheduled(&self, account: u64, key: u64) -> Option<u64> {
        let lists = timeout(TIMEOUT, self.scheduled(account, key, usize::MAX))
            .await
            .ok()?;
        let counts = lists.into_iter().map(|ids| Some(ids.ok()?.len() as u64));
        counts.sum()
    }

    /// Cancels for a limited time, and counts at least one of the rest. Fails for a silent shard once the others are done.
    pub(super) async fn cancel_some(
        &self,
        account: u64,
        key: u64,
    ) -> Result<ApplicationChanged, Status> {
        let (mut ids, mut failure) = (Vec::new(), None);
        for list in self.scheduled(account, key, PER_CALL).await {
            match list {
                Ok(list) => ids.extend(list),
                Err(status) => failure = Some(status),
            }
        }
        let (mut cancelled, mut left) = (0, ids.len());
        let deadline = Instant::now() + TIMEOUT;
        for batch in ids.chunks(AT_ONCE).take(PER_CALL / AT_ONCE) {
            let mut cancels = Vec::new();
            for id in batch {
                cancels.push(cancel(&self.queue, id.clone()));
            }
            let outcomes = try_join_all(cancels).await?;
            cancelled += outcomes.into_iter().map(u64::from).sum::<u64>();
            left -= batch.len();
            if Instant::now() >= deadline {
                break;
            }
        }
        match failure {
            Some(status) if left == 0 => Err(status),
            _ => Ok(ApplicationChanged {
                scheduled: Some(left as u64),
                cancelled,
                ..ApplicationChanged::default()
            }),
        }
    }
}
