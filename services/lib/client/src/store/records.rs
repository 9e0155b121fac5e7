//! Shared records: keys, policies and caches in the control group.

use postino_proto::record_shard;
use postino_proto::store::v1::records_client::RecordsClient;
use postino_proto::store::v1::{
    GetRecordRequest, GetRecordResponse, ListStoredRecordsRequest, ListStoredRecordsResponse,
    PutRecordRequest, PutRecordResponse, Record, RecordKind,
};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { RecordsClient, quick:
    /// One record. See [`StoreClient::record`].
    get_record(GetRecordRequest) -> GetRecordResponse,
        Place::Shard(|it: &GetRecordRequest| Ok(record_shard(it.kind(), &it.key)));
    /// A page of records of one kind.
    list_records(ListStoredRecordsRequest) -> ListStoredRecordsResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// Writes or deletes one record, in a synced commit.
    put_record(PutRecordRequest) -> PutRecordResponse,
        Place::Shard(|it: &PutRecordRequest| Ok(record_shard(it.kind(), &it.key)));
}

impl StoreClient {
    /// One record; `None` if there is none, also from a store of a release without records. Not cached.
    pub async fn record(&self, kind: RecordKind, key: &str) -> Result<Option<Record>, CallError> {
        let request = GetRecordRequest {
            kind: kind.into(),
            key: key.to_owned(),
        };
        match self.get_record(request).await {
            Ok(response) => Ok(response.record),
            Err(error) if error.is_unknown_method() => Ok(None),
            Err(error) => Err(error),
        }
    }
}
