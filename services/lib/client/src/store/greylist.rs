//! Greylisting records.

use postino_proto::store::v1::greylist_client::GreylistClient;
use postino_proto::store::v1::{RecordAttemptRequest, RecordAttemptResponse};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { GreylistClient, quick:
    /// Records a delivery attempt, and says whether greylisting defers it.
    record_attempt(RecordAttemptRequest) -> RecordAttemptResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
}
