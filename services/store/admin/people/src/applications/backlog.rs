//! The events that wait for an account's webhooks, summed over all shards.

use std::time::Duration;

use futures::future::try_join_all;
use postino_proto::store::v1::{GetBacklogsRequest, WebhookBacklog};

use crate::PeopleAdmin;

/// How long a list waits for the shards.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The sum of a webhook's parts, with the oldest event and the latest error.
pub(super) fn total(parts: &[WebhookBacklog], webhook: u64) -> WebhookBacklog {
    let parts = || parts.iter().filter(|it| it.webhook == webhook);
    let times = parts().map(|it| it.oldest_ms).filter(|at| *at > 0);
    let latest = parts().max_by_key(|it| it.last_error_ms);
    WebhookBacklog {
        webhook,
        events: parts().map(|it| it.events).sum(),
        refused: parts().map(|it| it.refused).sum(),
        oldest_ms: times.min().unwrap_or(0),
        last_error: latest.map(|it| it.last_error.clone()).unwrap_or_default(),
        last_error_ms: latest.map_or(0, |it| it.last_error_ms),
    }
}

impl PeopleAdmin {
    /// Each shard's part of each backlog. `None` unless all shards answer in time.
    pub(super) async fn backlogs(&self, account: u64) -> Option<Vec<WebhookBacklog>> {
        let mut asked = Vec::new();
        for shard in 1..=self.shards.mail_shards().ok()? {
            let request = GetBacklogsRequest { shard, account };
            asked.push(self.everywhere.get_backlogs(request));
        }
        let answers = tokio::time::timeout(TIMEOUT, try_join_all(asked)).await;
        let answers = answers.ok()?.ok()?.into_iter();
        Some(answers.flat_map(|it| it.backlogs).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backlog_has_the_oldest_event_and_the_latest_error_of_all_shards() {
        let part = |webhook, events, oldest_ms, last_error_ms: u64| WebhookBacklog {
            webhook,
            events,
            refused: events / 2,
            oldest_ms,
            last_error: format!("error at {last_error_ms}"),
            last_error_ms,
        };
        let parts = [
            part(1, 4, 30, 50),
            part(2, 8, 10, 90),
            part(1, 0, 0, 70),
            part(1, 2, 20, 60),
        ];
        assert_eq!(total(&parts, 1), part(1, 6, 20, 70));
        let empty = WebhookBacklog {
            webhook: 3,
            ..WebhookBacklog::default()
        };
        assert_eq!(total(&parts, 3), empty);
    }
}
