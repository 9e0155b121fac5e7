//! The `Greylist` service. The rules are in [`records`].

mod records;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use postino_proto::store::v1::greylist_server::Greylist;
use postino_proto::store::v1::{RecordAttemptRequest, RecordAttemptResponse};
use postino_store_cluster::shards::Shards;
use tonic::{Request, Response, Status};

use records::{Attempt, Outcome, Records};

/// Answers for the mail shards that this node leads.
#[derive(Clone)]
pub(crate) struct Greylisting {
    shards: Shards,
    records: Arc<Mutex<Records>>,
}

impl Greylisting {
    pub(crate) fn new(shards: Shards) -> Self {
        let records = Arc::new(Mutex::new(Records::new(Instant::now())));
        Self { shards, records }
    }
}

#[tonic::async_trait]
impl Greylist for Greylisting {
    async fn record_attempt(
        &self,
        request: Request<RecordAttemptRequest>,
    ) -> Result<Response<RecordAttemptResponse>, Status> {
        let request = request.into_inner();
        self.shards.mail(request.shard)?;
        let attempt = Attempt {
            client: request.client,
            triplet: request.triplet,
            delay: Duration::from_millis(request.delay_ms),
        };
        let mut records = self.records.lock().unwrap_or_else(PoisonError::into_inner);
        let deferred = records.attempt(attempt, Instant::now()) == Outcome::Defer;
        Ok(Response::new(RecordAttemptResponse { deferred }))
    }
}
