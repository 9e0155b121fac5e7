//! `Sending`: how many remote recipients each account has had in the last hour and day.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use postino_proto::store::v1::sending_server::Sending;
use postino_proto::store::v1::{CountRecipientsRequest, CountRecipientsResponse};
use postino_store_cluster::shards::Shards;
use tonic::{Request, Response, Status};

const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);
/// Messages this close together share an entry, so an account has at most 288.
const BUCKET: Duration = Duration::from_secs(300);

/// Recipients by account: when each bucket began, and its count.
#[derive(Default)]
struct Counts {
    accounts: HashMap<u64, VecDeque<(Instant, u64)>>,
    swept: Option<Instant>,
}

impl Counts {
    /// Counts the recipients, unless they exceed a limit.
    fn admit(&mut self, request: &CountRecipientsRequest, now: Instant) -> bool {
        // A bucket counts until its last message is old enough.
        let within =
            |began: Instant, window| now.saturating_duration_since(began) < window + BUCKET;
        if self.swept.is_none_or(|swept| !within(swept, HOUR)) {
            self.swept = Some(now);
            self.accounts.retain(|_, buckets| {
                buckets.retain(|(began, _)| within(*began, DAY));
                !buckets.is_empty()
            });
        }
        let buckets = self.accounts.entry(request.account).or_default();
        let recipients = u64::from(request.recipients);
        if request.refund {
            let mut left = recipients;
            for (_, count) in buckets.iter_mut().rev() {
                let taken = left.min(*count);
                (*count, left) = (*count - taken, left - taken);
            }
            return true;
        }
        let fits = |window, limit: u32| {
            let recent = buckets.iter().filter(|(began, _)| within(*began, window));
            limit == 0 || recent.map(|(_, count)| count).sum::<u64>() + recipients <= limit.into()
        };
        if !fits(HOUR, request.per_hour) || !fits(DAY, request.per_day) {
            return false;
        }
        match buckets.back_mut() {
            Some((began, count)) if within(*began, Duration::ZERO) => *count += recipients,
            _ => buckets.push_back((now, recipients)),
        }
        true
    }
}

/// Counts for the accounts of the shards that this node leads.
#[derive(Clone)]
pub(crate) struct SendingLimits {
    shards: Shards,
    counts: Arc<Mutex<Counts>>,
}

impl SendingLimits {
    pub(crate) fn new(shards: Shards) -> Self {
        let counts = Arc::default();
        Self { shards, counts }
    }
}

#[tonic::async_trait]
impl Sending for SendingLimits {
    async fn count_recipients(
        &self,
        request: Request<CountRecipientsRequest>,
    ) -> Result<Response<CountRecipientsResponse>, Status> {
        let request = request.into_inner();
        self.shards.mail(request.shard)?;
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        let allowed = counts.admit(&request, Instant::now());
        Ok(Response::new(CountRecipientsResponse { allowed }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_hold_for_an_hour_and_a_day_and_refusals_do_not_count() {
        let (mut counts, start) = (Counts::default(), Instant::now());
        let mut admit = |account, recipients, minutes: u64| {
            let request = CountRecipientsRequest {
                account,
                shard: 1,
                recipients,
                per_hour: 10,
                per_day: 15,
                refund: false,
            };
            counts.admit(&request, start + Duration::from_secs(minutes * 60))
        };
        assert!(admit(1, 7, 0));
        assert!(!admit(1, 4, 1));
        assert!(admit(1, 3, 4));
        assert!(admit(2, 10, 4), "another account");
        assert!(!admit(1, 1, 63), "three were sent 59 minutes ago");
        assert!(admit(1, 5, 66));
        assert!(!admit(1, 1, 600), "the day's limit");
        assert!(admit(1, 10, 24 * 60 + 6));
        assert!(admit(3, 1, 72 * 60));
        assert_eq!(counts.accounts.len(), 1, "idle accounts are forgotten");
    }
}
