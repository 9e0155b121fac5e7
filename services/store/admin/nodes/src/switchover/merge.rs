//! Passes the steps of a merge to the shards.

use std::time::Duration;

use postino_proto::Fault;
use postino_proto::admin::v1::MergeMailRequest;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    MergeAnswer, MergePoint, PutRecordRequest, RecordKind, UploadChunkCommand,
};
use postino_store_cluster::shards::{broken, unexpected};
use postino_store_state::model::decode;
use postino_store_state::model::merge::POINT;
use postino_types::ShardId;
use tonic::Status;

use super::SwitchoverAdmin;

/// The timeout of one step.
const STEP: Duration = Duration::from_secs(10);
/// The shards that are tried for an account that has moved since the client listed it.
const HOPS: usize = 4;

impl SwitchoverAdmin {
    pub(super) async fn merge_point(&self) -> Result<Option<MergePoint>, Status> {
        let record = self.everywhere.record(RecordKind::Cluster, POINT).await?;
        let point = record.map(|record| decode(record.value));
        point.transpose().map_err(broken)
    }

    /// Returns the point that there was.
    pub(super) async fn forget_merge_point(&self) -> Result<Option<MergePoint>, Status> {
        let point = self.merge_point().await?;
        if point.is_some() {
            let delete = Kind::PutRecord(PutRecordRequest {
                kind: RecordKind::Cluster.into(),
                key: POINT.to_owned(),
                ..PutRecordRequest::default()
            });
            self.shards
                .propose_anywhere(ShardId::CONTROL, delete)
                .await?;
        }
        Ok(point)
    }

    pub(super) async fn merge(&self, request: MergeMailRequest) -> Result<MergeAnswer, Status> {
        let point = self.merge_point().await?;
        if point.is_none_or(|point| point.cluster != request.cluster) {
            let why = "this cluster awaits no mail from the backup's cluster";
            return Err(Status::failed_precondition(why));
        }
        let mut shard = ShardId::new(request.shard);
        if shard.is_control() {
            return Err(Status::invalid_argument("shard 0 holds no mail"));
        }
        let Some(command) = request.command else {
            if request.upload_id.is_empty() || request.chunk.is_empty() {
                return Err(Status::invalid_argument("the request has no content"));
            }
            let chunk = Kind::UploadChunk(UploadChunkCommand {
                upload_id: request.upload_id,
                number: request.number,
            });
            let (shards, body) = (&self.shards, Some(request.chunk));
            shards.propose_until_done(shard, chunk, body, STEP).await?;
            return Ok(MergeAnswer::default());
        };
        for _ in 0..HOPS {
            let kind = Kind::Merge(command.clone());
            let committed = self.shards.propose_until_done(shard, kind, None, STEP);
            match committed.await.map(|committed| committed.answer) {
                Ok(Answer::Merged(answer)) => return Ok(answer),
                Ok(answer) => return unexpected(&answer),
                Err(status) => shard = Fault::of(&status).and_then(|it| it.shard).ok_or(status)?,
            }
        }
        Err(Status::unavailable("the account is moving; try again"))
    }
}
