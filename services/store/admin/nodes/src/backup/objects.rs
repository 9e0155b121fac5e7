//! `BackupObjects`: a backup's access to this node's bucket.

use bytes::BytesMut;
use postino_proto::admin::v1::backup_objects_server::BackupObjects;
use postino_proto::admin::v1::{
    CheckObjectsRequest, CheckObjectsResponse, ObjectPart, ReadObjectRequest, WriteObjectResponse,
};
use postino_store_request::pages::{self, Pages};
use tokio::time::timeout;
use tonic::{Request, Response, Status, Streaming};

use super::{Backups, SILENCE};

/// The size of a part.
const PART: usize = 512 << 10;
/// No pack is larger: a body has less than 4 GiB.
const LARGEST: u64 = 5 << 30;

#[tonic::async_trait]
impl BackupObjects for Backups {
    async fn check_objects(
        &self,
        request: Request<CheckObjectsRequest>,
    ) -> Result<Response<CheckObjectsResponse>, Status> {
        let packs = request.into_inner().packs;
        self.packs.check_objects(packs).await.map(Response::new)
    }

    type ReadObjectStream = Pages<ObjectPart>;

    async fn read_object(
        &self,
        request: Request<ReadObjectRequest>,
    ) -> Result<Response<Self::ReadObjectStream>, Status> {
        let pack = request.into_inner().pack.ok_or_else(no_pack)?;
        // Read at once: the bucket would not wait for a slow client.
        let mut rest = self.packs.read_object(&pack).await?;
        let context = self.clone();
        Ok(Response::new(pages::stream(move |pages| async move {
            while !rest.is_empty() {
                let content = rest.split_to(PART.min(rest.len()));
                context.pacer.pass(content.len()).await;
                let pack = None;
                pages.send(ObjectPart { pack, content }).await?;
            }
            Ok(())
        })))
    }

    async fn write_object(
        &self,
        request: Request<Streaming<ObjectPart>>,
    ) -> Result<Response<WriteObjectResponse>, Status> {
        let mut parts = request.into_inner();
        let first = next(&mut parts).await?.ok_or_else(no_pack)?;
        let pack = first.pack.ok_or_else(no_pack)?;
        let mut content = BytesMut::from(&first.content[..]);
        while content.len() as u64 <= pack.size.min(LARGEST)
            && let Some(part) = next(&mut parts).await?
        {
            content.extend_from_slice(&part.content);
        }
        self.packs.write_object(&pack, content.freeze()).await?;
        Ok(Response::new(WriteObjectResponse {}))
    }
}

async fn next(parts: &mut Streaming<ObjectPart>) -> Result<Option<ObjectPart>, Status> {
    let part = timeout(SILENCE, parts.message()).await;
    part.map_err(|_| Status::deadline_exceeded("the object's transfer stalled"))?
}

fn no_pack() -> Status {
    Status::invalid_argument("the pack is missing")
}
