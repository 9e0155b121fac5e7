//! `SurveyQueue`: the messages or the counts of every shard that answers.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use postino_clock::now_ms;
use postino_proto::QUEUE_AGE_MINUTES;
use postino_proto::admin::v1::{
    CustomerCount, DestinationCount, SurveyQueueRequest, SurveyQueueResponse,
};
use postino_proto::store::v1::Letter;
use postino_store_admin_base::admin_queue::{self, QueueAdmin};
use postino_store_admin_base::suspensions;
use postino_store_raft::Group;
use postino_store_request::pages::{self, End, Pages, Sender};
use postino_store_spool::letter_filter::LetterFilter;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;

/// How long a shard has for each page. Longer than an election.
const TIMEOUT: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_millis(200);
/// Shards that are read at once. Each has one page in memory.
const CONCURRENCY: usize = 16;

struct Survey {
    context: QueueAdmin,
    filter: LetterFilter,
    count: bool,
    now_ms: u64,
    slots: Semaphore,
}

pub(crate) fn survey(
    context: &QueueAdmin,
    request: SurveyQueueRequest,
) -> Result<Pages<SurveyQueueResponse>, Status> {
    let now_ms = now_ms();
    let survey = Survey {
        context: context.clone(),
        filter: LetterFilter::at(request.filter, now_ms)?,
        count: request.count,
        now_ms,
        slots: Semaphore::new(CONCURRENCY),
    };
    let groups = admin_queue::mail_groups(context)?;
    Ok(pages::stream(move |pages| async move {
        let mut shards = Vec::new();
        for group in &groups {
            shards.push(survey.report(group, &pages));
        }
        try_join_all(shards).await.map(drop)
    }))
}

impl Survey {
    /// Sends a shard's parts, or its error.
    async fn report(&self, group: &Group, pages: &Sender<SurveyQueueResponse>) -> Result<(), End> {
        let _slot = self.slots.acquire().await;
        match self.read(group, pages).await {
            Err(End::Failed(status)) => {
                let error = match status.message() {
                    "" => status.code().to_string(),
                    message => message.to_owned(),
                };
                let failed = SurveyQueueResponse {
                    error,
                    ..part(group)
                };
                Ok(pages.send(failed).await?)
            }
            ended => ended,
        }
    }

    async fn read(&self, group: &Group, pages: &Sender<SurveyQueueResponse>) -> Result<(), End> {
        let context = &self.context;
        let mut next = part(group);
        if self.count {
            let list = retried(|| suspensions::of_shard(context, group)).await?;
            next.suspensions = list.suspensions;
        }
        let mut after = String::new();
        loop {
            let page = retried(|| admin_queue::page(context, group, after.clone())).await?;
            let last = page.letters.last().map(|last| last.queue_id.clone());
            match self.count {
                true => {
                    next.destinations = count(&page.letters, &self.filter, self.now_ms);
                    next.customers = count_customers(&page.letters, &self.filter);
                }
                false => next.letters = admin_queue::listed(page.letters, &self.filter).letters,
            }
            pages.send(next).await?;
            next = part(group);
            match last {
                Some(last) if page.more => after = last,
                _ => return Ok(()),
            }
        }
    }
}

fn part(group: &Group) -> SurveyQueueResponse {
    SurveyQueueResponse {
        shard: group.shard().get(),
        ..SurveyQueueResponse::default()
    }
}

/// Repeats a read until it succeeds or [`TIMEOUT`] has passed.
async fn retried<T, F>(read: impl Fn() -> F) -> Result<T, Status>
where
    F: Future<Output = Result<T, Status>>,
{
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match timeout_at(deadline, read()).await {
            Ok(Err(_)) if Instant::now() + RETRY * 2 < deadline => {}
            Ok(result) => return result,
            Err(_) => return Err(Status::deadline_exceeded("timeout")),
        }
        sleep(RETRY).await;
    }
}

/// Recipients by destination.
pub type Counts = BTreeMap<String, DestinationCount>;

/// Adds `part` to the totals of its destination domain.
pub fn add(counts: &mut Counts, part: DestinationCount) {
    let sum = counts.entry(part.domain.clone()).or_default();
    sum.domain = part.domain;
    sum.by_age.resize(part.by_age.len(), 0);
    for (sum, part) in sum.by_age.iter_mut().zip(part.by_age) {
        *sum += part;
    }
    sum.held += part.held;
    sum.suspended += part.suspended;
    sum.deferred += part.deferred;
}

/// The selected recipients by domain and age.
pub fn count(letters: &[Letter], filter: &LetterFilter, now_ms: u64) -> Vec<DestinationCount> {
    let mut counts: BTreeMap<String, DestinationCount> = BTreeMap::new();
    for letter in letters {
        let Some(envelope) = &letter.envelope else {
            continue;
        };
        let minutes = now_ms.saturating_sub(envelope.accepted_ms) / 60_000;
        let class = QUEUE_AGE_MINUTES.partition_point(|bound| *bound <= minutes);
        let selected = filter.recipients(letter);
        let states = letter.recipients.iter();
        for state in states.filter(|state| selected.binary_search(&state.recipient).is_ok()) {
            let recipient = envelope.recipient(state.recipient);
            let address = recipient.and_then(|recipient| recipient.parsed_address().ok());
            let domain = address.map_or_else(String::new, |it| it.domain().to_string());
            let count = counts.entry(domain).or_default();
            count.by_age.resize(QUEUE_AGE_MINUTES.len() + 1, 0);
            count.by_age[class] += 1;
            count.held += u64::from(state.held);
            count.suspended += u64::from(state.suspended && !state.held);
            count.deferred += u64::from(state.attempts > 0 && !state.suspended && !state.held);
        }
    }
    let named = counts.into_iter();
    let named = named.map(|(domain, count)| DestinationCount { domain, ..count });
    named.collect()
}

/// The selected messages and recipients by sending customer.
fn count_customers(letters: &[Letter], filter: &LetterFilter) -> Vec<CustomerCount> {
    let mut counts: BTreeMap<Cow<'_, str>, CustomerCount> = BTreeMap::new();
    for letter in letters {
        let recipients = filter.recipients(letter).len() as u64;
        let customer = letter.envelope.as_ref().and_then(|it| it.customer());
        if let Some(customer) = customer.filter(|_| recipients > 0) {
            let count = counts
                .entry(customer)
                .or_insert_with_key(|name| CustomerCount {
                    customer: name.to_string(),
                    ..CustomerCount::default()
                });
            count.messages += 1;
            count.recipients += recipients;
        }
    }
    counts.into_values().collect()
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{Envelope, Recipient};
    use postino_proto::store::v1::{RecipientState, RecipientStatus};

    use super::*;

    #[test]
    fn pending_recipients_are_counted_by_domain_and_age() {
        const NOW_MS: u64 = 100_000_000;
        let letter = |address: &str, age_ms: u64, status: RecipientStatus, held| Letter {
            envelope: Some(Envelope {
                accepted_ms: NOW_MS - age_ms,
                recipients: vec![Recipient {
                    address: address.into(),
                    ..Recipient::default()
                }],
                ..Envelope::default()
            }),
            recipients: vec![RecipientState {
                status: status.into(),
                held,
                attempts: u32::from(age_ms >= 300_000),
                ..RecipientState::default()
            }],
            ..Letter::default()
        };
        let letters = [
            letter("x@b.test", 299_999, RecipientStatus::Pending, false),
            letter("y@B.TEST", 300_000, RecipientStatus::Pending, true),
            letter("z@b.test", 1280 * 60_000, RecipientStatus::Pending, false),
            letter("x@c.test", 0, RecipientStatus::Delivered, false),
        ];
        let expected = DestinationCount {
            domain: "b.test".into(),
            by_age: vec![1, 1, 0, 0, 0, 0, 0, 0, 0, 1],
            held: 1,
            suspended: 0,
            deferred: 1,
        };
        assert_eq!(
            count(&letters, &LetterFilter::default(), NOW_MS),
            [expected]
        );
    }
}
