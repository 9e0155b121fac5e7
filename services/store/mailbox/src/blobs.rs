//! `Blobs`: files that a JMAP client has uploaded.

use postino_proto::store::v1::blobs_server::Blobs;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    ReadBlobRequest, ReadBlobResponse, WriteBlobCommand, WriteBlobRequest, WriteBlobResponse,
};
use postino_store_cluster::shards::{broken, unexpected};
use postino_store_request::accounts::{self, read_account};
use postino_store_request::intake::charge_inline;
use postino_store_state::model::blobs;
use tonic::{Request, Response, Status};

use super::MailboxService;

/// Bytes of one chunk.
const MAX_CHUNK: usize = 256 << 10;

#[tonic::async_trait]
impl Blobs for MailboxService {
    async fn write_blob(
        &self,
        request: Request<WriteBlobRequest>,
    ) -> Result<Response<WriteBlobResponse>, Status> {
        let WriteBlobRequest {
            account,
            chunk,
            discard,
        } = request.into_inner();
        let (group, account) = accounts::of(&self.shards, account)?;
        if chunk
            .as_ref()
            .map_or(discard == 0, |chunk| chunk.data.len() > MAX_CHUNK)
        {
            return Err(Status::invalid_argument(
                "a write needs a chunk of at most 256 KiB",
            ));
        }
        let size = chunk.as_ref().map_or(0, |chunk| chunk.data.len());
        let _charge = charge_inline(&self.uploads, Some(account), size).await?;
        let command = Kind::WriteBlob(WriteBlobCommand {
            account,
            chunk,
            discard,
        });
        match self.shards.propose(&group, command, None).await?.answer {
            Answer::Blob(response) => Ok(Response::new(response)),
            answer => unexpected(&answer),
        }
    }

    async fn read_blob(
        &self,
        request: Request<ReadBlobRequest>,
    ) -> Result<Response<ReadBlobResponse>, Status> {
        let ReadBlobRequest {
            account,
            blob,
            number,
        } = request.into_inner();
        let (group, account) = accounts::readable(&self.shards, account)?;
        let read = read_account(&self.shards, &group, account, move |snapshot, space| {
            let found = blobs::read(snapshot, space, account, blob, number).map_err(broken)?;
            let (row, data) = found.ok_or_else(|| Status::not_found("there is no such blob"))?;
            Ok(ReadBlobResponse {
                data,
                size: row.size,
            })
        });
        read.await.map(Response::new)
    }
}
