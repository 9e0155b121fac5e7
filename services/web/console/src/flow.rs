//! Mail flow over time.

use postino_client::ConsoleClient;
use postino_proto::FLOW_BUCKET_MS;
use postino_proto::console::v1::{FlowBucket, GetFlowRequest};
use postino_web_login::{Json, Problem};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::extract::{Admin, Query};
use crate::page::Reply;

const DAY_MS: u64 = 86_400_000;
const BUCKETS: u64 = 1000;
/// The default step is the first of these, in minutes, that gives at most 100 buckets.
const STEPS: [u64; 8] = [5, 15, 30, 60, 120, 360, 720, 1440];

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct FlowQuery {
    /// By default a day before `until`. Counts reach back as far as the tracking history, at most 31 days.
    since: Option<u64>,
    /// By default now.
    until: Option<u64>,
    /// Seconds in a bucket, a multiple of 300.
    step: Option<u32>,
    domain: String,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Flow {
    /// Seconds in a bucket.
    step: u64,
    /// The latest events are not counted yet; repeat the request.
    counting: bool,
    /// Shards that did not answer. Their events are not counted.
    #[serde(rename = "unavailableShards")]
    unavailable_shards: Vec<u32>,
    totals: Counts,
    buckets: Vec<Bucket>,
}

#[derive(Serialize, ToSchema)]
struct Bucket {
    at: u64,
    #[serde(flatten)]
    counts: Counts,
}

#[derive(Default, Serialize, ToSchema)]
struct Counts {
    /// Accepted messages.
    received: u64,
    /// Recipients.
    delivered: u64,
    /// Attempts, for each recipient.
    deferred: u64,
    /// Recipients.
    bounced: u64,
    /// Refused commands and connections.
    refused: u64,
}

/// A [`Flow`] with any kind of counts.
pub(crate) struct Series<C> {
    pub(crate) step: u64,
    pub(crate) counting: bool,
    pub(crate) unavailable_shards: Vec<u32>,
    pub(crate) totals: C,
    /// The start of each step, and its counts.
    pub(crate) buckets: Vec<(u64, C)>,
}

impl Counts {
    fn add(&mut self, bucket: &FlowBucket) {
        self.received += bucket.received;
        self.delivered += bucket.delivered;
        self.deferred += bucket.deferred;
        self.bounced += bucket.bounced;
        self.refused += bucket.refused;
    }
}

impl FlowQuery {
    /// The start of the first bucket, the end, and the step, in milliseconds.
    fn period(&self, now_ms: u64) -> Result<(u64, u64, u64), Problem> {
        let until = self.until.unwrap_or(now_ms + 1);
        let since = self.since.unwrap_or(until.saturating_sub(DAY_MS));
        if since >= until {
            return Err(Problem::bad_request("\"since\" must be before \"until\"."));
        }
        let mut steps = STEPS.into_iter().map(|minutes| minutes * 60_000);
        let step = match self.step {
            Some(seconds) => u64::from(seconds) * 1000,
            None => steps
                .find(|step| (until - since) / step < 100)
                .unwrap_or(DAY_MS),
        };
        if step == 0 || !step.is_multiple_of(FLOW_BUCKET_MS) {
            return Err(Problem::bad_request("\"step\" must be a multiple of 300."));
        }
        if (until - since) / step > BUCKETS {
            let detail = format!("The period must not have more than {BUCKETS} steps.");
            return Err(Problem::bad_request(detail));
        }
        Ok((since - since % step, until, step))
    }

    /// Adds up the store's buckets in the steps of the query.
    pub(crate) async fn count<C: Default>(
        self,
        admin: &ConsoleClient,
        add: fn(&mut C, &FlowBucket),
    ) -> Result<Series<C>, Problem> {
        let (since_ms, until_ms, step) = self.period(postino_clock::now_ms())?;
        let request = GetFlowRequest {
            domain: self.domain,
            since_ms,
            until_ms,
        };
        let found = admin.get_flow(request).await?;
        let mut series = Series {
            step: step / 1000,
            counting: found.counting,
            unavailable_shards: found.unavailable_shards,
            totals: C::default(),
            buckets: (0..(until_ms - since_ms).div_ceil(step))
                .map(|index| (since_ms + index * step, C::default()))
                .collect(),
        };
        for part in &found.buckets {
            let index = part.at_ms.saturating_sub(since_ms) / step;
            if let Some((_, counts)) = series.buckets.get_mut(index as usize) {
                add(counts, part);
                add(&mut series.totals, part);
            }
        }
        Ok(series)
    }
}

/// Count received, delivered, deferred, bounced and refused mail over time.
#[utoipa::path(get, path = "/api/admin/flow", params(FlowQuery),
    responses((status = 200, description = "Every bucket of the period", body = Flow)))]
pub(crate) async fn get_flow(Admin(admin): Admin, Query(query): Query<FlowQuery>) -> Reply<Flow> {
    let series = query.count(&admin, Counts::add).await?;
    let bucket = |(at, counts)| Bucket { at, counts };
    Ok(Json(Flow {
        step: series.step,
        counting: series.counting,
        unavailable_shards: series.unavailable_shards,
        totals: series.totals,
        buckets: series.buckets.into_iter().map(bucket).collect(),
    }))
}
