//! Reading the whole queue: `postino queue stats`, and the stream behind `postino queue list`.

use std::collections::BTreeMap;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures::StreamExt;
use futures::stream::LocalBoxStream;
use postino_client::{AdminClient, CallError};
use postino_config::Duration;
use postino_proto::QUEUE_AGE_MINUTES;
use postino_proto::admin::v1::{
    CustomerCount, DestinationCount, QueueFilter, SurveyQueueRequest, SurveyQueueResponse,
};
use postino_proto::store::v1::Suspension;
use serde::Serialize;
use serde_json::{Value, json};

use crate::{AdminError, output};

/// The customers that the table of `queue stats` names. JSON has all.
const BUSIEST: usize = 10;

/// Selects the waiting recipients that match every condition.
#[derive(Debug, Args)]
pub struct Conditions {
    /// Only messages from this envelope sender or authenticated user, or from this domain or
    /// organisation; '<>' for bounces.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    sender: Option<String>,
    /// Only recipients at this domain.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    domain: Option<String>,
    /// Only messages that were accepted at least this long ago, such as 30m or 2d.
    #[arg(long, value_name = "DURATION")]
    older_than: Option<Duration>,
    /// Only recipients whose last reply contains this text, ignoring case.
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    reply: Option<String>,
}

impl Conditions {
    pub(super) fn filter(&self) -> QueueFilter {
        QueueFilter {
            sender: self.sender.clone().unwrap_or_default(),
            domain: self.domain.clone().unwrap_or_default(),
            // 0 would be no condition.
            older_than_ms: self.older_than.map_or(0, |age| age.as_millis().max(1)),
            reply: self.reply.clone().unwrap_or_default(),
        }
    }
}

/// The answers of all shards.
pub(crate) struct Survey {
    parts: LocalBoxStream<'static, Result<SurveyQueueResponse, CallError>>,
    /// The error of each shard that did not answer.
    failed: BTreeMap<u32, String>,
}

impl Survey {
    /// Starts listing messages.
    pub(super) async fn messages(
        admin: &AdminClient,
        conditions: Conditions,
    ) -> Result<Self, CallError> {
        Self::start(admin, conditions.filter(), false).await
    }

    pub(crate) async fn start(
        admin: &AdminClient,
        filter: QueueFilter,
        count: bool,
    ) -> Result<Self, CallError> {
        let filter = Some(filter);
        let parts = admin
            .survey_queue(SurveyQueueRequest { filter, count })
            .await?;
        Ok(Self {
            parts: parts.boxed_local(),
            failed: BTreeMap::new(),
        })
    }

    pub(crate) async fn next(&mut self) -> Result<Option<SurveyQueueResponse>, CallError> {
        let part = self.parts.next().await.transpose()?;
        if let Some(part) = part.as_ref().filter(|part| !part.error.is_empty()) {
            output::bad_news();
            self.failed.insert(part.shard, part.error.clone());
        }
        Ok(part)
    }

    /// Names the shards that did not answer, and fails if there are any.
    pub(super) fn end(self) -> Result<(), AdminError> {
        if self.failed.is_empty() {
            return Ok(());
        }
        for (shard, error) in &self.failed {
            let error = output::harmless(error);
            output::aside(&format_args!(
                "postino: shard {shard} does not answer: {error}"
            ));
        }
        output::aside(&"      -> the output is incomplete; see postino cluster status");
        Err(AdminError::Shown)
    }
}

/// The waiting recipients at one domain.
#[derive(Debug, Default, Serialize)]
struct Destination {
    domain: String,
    total: u64,
    held: u64,
    suspended: u64,
    by_age: [u64; QUEUE_AGE_MINUTES.len() + 1],
}

impl Destination {
    fn add(&mut self, count: &DestinationCount) {
        self.held += count.held;
        self.suspended += count.suspended;
        for (sum, more) in self.by_age.iter_mut().zip(&count.by_age) {
            *sum += more;
            self.total += more;
        }
    }
}

/// The waiting messages and recipients of each sending customer.
#[derive(Default)]
struct Customers(BTreeMap<String, (u64, u64)>);

impl Customers {
    fn add(&mut self, count: CustomerCount) {
        let (messages, recipients) = self.0.entry(count.customer).or_default();
        *messages += count.messages;
        *recipients += count.recipients;
    }

    /// One row for each, those with the most recipients first.
    fn ranked(self) -> Vec<Value> {
        let mut all = Vec::from_iter(self.0);
        all.sort_by_key(|(_, (_, recipients))| std::cmp::Reverse(*recipients));
        let rows = all.into_iter().map(|(customer, (messages, recipients))| {
            json!({ "customer": customer, "messages": messages, "recipients": recipients })
        });
        rows.collect()
    }
}

/// Runs `postino queue stats`.
pub(super) async fn stats(
    admin: &AdminClient,
    conditions: Conditions,
    json: bool,
) -> Result<(), AdminError> {
    let mut survey = Survey::start(admin, conditions.filter(), true).await?;
    let mut total = Destination::default();
    let mut domains: BTreeMap<String, Destination> = BTreeMap::new();
    let mut customers = Customers::default();
    let mut suspensions = BTreeMap::new();
    while let Some(part) = survey.next().await? {
        for count in part.destinations {
            total.add(&count);
            domains.entry(count.domain.clone()).or_default().add(&count);
        }
        for count in part.customers {
            customers.add(count);
        }
        for one in part.suspensions {
            let key = (one.domain.clone(), one.sender.clone(), one.resuming);
            suspensions.entry(key).or_insert_with(|| suspension(&one));
        }
    }
    let named = |(domain, counts)| Destination { domain, ..counts };
    let mut destinations: Vec<Destination> = domains.into_iter().map(named).collect();
    destinations.sort_by_key(|one| std::cmp::Reverse(one.total));
    let suspensions: Vec<Value> = suspensions.into_values().collect();
    let mut customers = customers.ranked();
    if json {
        let result = json!({
            "total": total.total,
            "age_minutes": QUEUE_AGE_MINUTES,
            "destinations": destinations,
            "customers": customers,
            "suspensions": suspensions,
            "missing_shards": survey.failed.keys().collect::<Vec<_>>(),
        });
        output::done(true, "", &result);
    } else {
        destinations.insert(0, named(("TOTAL".to_owned(), total)));
        print_table(&destinations);
        customers.truncate(BUSIEST);
        if !customers.is_empty() {
            output::line(&"");
            output::rows(false, &["customer", "messages", "recipients"], &customers);
        }
        if !suspensions.is_empty() {
            output::line(&"");
            output::rows(
                false,
                &["status", "domain", "sender", "since"],
                &suspensions,
            );
        }
    }
    survey.end()
}

fn suspension(one: &Suspension) -> Value {
    json!({
        "status": if one.resuming { "resuming" } else { "suspended" },
        "domain": one.domain,
        "sender": one.sender,
        "since": output::time(one.since_ms),
    })
}

fn print_table(destinations: &[Destination]) {
    let mut ages = QUEUE_AGE_MINUTES
        .map(|minutes| minutes.to_string())
        .to_vec();
    ages.extend(QUEUE_AGE_MINUTES.last().map(|last| format!("{last}+")));
    let row = |destination: &Destination| {
        let mut row = json!(destination);
        for (age, count) in ages.iter().zip(destination.by_age) {
            row[age.as_str()] = count.into();
        }
        row
    };
    let mut columns = vec!["domain", "total", "held", "suspended"];
    columns.extend(ages.iter().map(String::as_str));
    output::rows(
        false,
        &columns,
        &destinations.iter().map(row).collect::<Vec<_>>(),
    );
}
