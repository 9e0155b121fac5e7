//! The calls of `BackupObjects`.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::stream;
use postino_client::{Channel, Channels};
use postino_proto::admin::v1::backup_objects_client::BackupObjectsClient;
use postino_proto::admin::v1::{CheckObjectsRequest, ObjectPart, ReadObjectRequest};
use postino_proto::store::v1::Pack;
use postino_store_backup::objects::is_intact;
use tokio::time::timeout;
use tonic::Status;

use crate::backup::nodes::channel;

/// The most objects in one check.
const PAGE: usize = 256;
/// The size of a part: below the smallest `grpc.max_message`.
const PART: usize = 512 << 10;
/// How long a store may be silent. It transfers a whole object to or from the bucket meanwhile.
const SILENCE: Duration = Duration::from_secs(600);

/// A store, as the way to its bucket.
#[derive(Clone)]
pub(super) struct Store {
    pub(super) endpoint: String,
    client: BackupObjectsClient<Channel>,
}

/// What a bucket lacks.
#[derive(Default)]
pub(super) struct Lacking {
    /// Empty if the store has no bucket, and has checked nothing.
    pub(super) url: String,
    /// Positions among the packs, with "missing" or "damaged".
    pub(super) problems: Vec<(usize, String)>,
}

impl Store {
    pub(super) fn new(channels: &Channels, endpoint: &str) -> Result<Self, Status> {
        let client = BackupObjectsClient::new(channel(channels, endpoint)?)
            .max_decoding_message_size(channels.max_message())
            .max_encoding_message_size(channels.max_message());
        let endpoint = endpoint.to_owned();
        Ok(Self { endpoint, client })
    }

    /// Compares the sizes of objects. Without any, it only asks for the URL.
    #[postino_boxed::boxed]
    pub(super) async fn check(&self, packs: &[Pack]) -> Result<Lacking, Status> {
        let (mut lacking, mut client) = (Lacking::default(), self.client.clone());
        for start in (0..packs.len().max(1)).step_by(PAGE) {
            let page = &packs[start..packs.len().min(start + PAGE)];
            let request = CheckObjectsRequest {
                packs: page.to_vec(),
            };
            let answer = timeout(SILENCE, client.check_objects(request)).await;
            let answer = answer.map_err(|_| silent())??.into_inner();
            if answer.url.is_empty() {
                return Ok(Lacking::default());
            }
            lacking.url = answer.url;
            for problem in answer.problems {
                let position = problem.position as usize;
                if position >= page.len() {
                    return Err(Status::internal("the answer names an unknown object"));
                }
                lacking.problems.push((start + position, problem.state));
            }
        }
        Ok(lacking)
    }

    /// An intact object. DATA_LOSS has the object's state as its message.
    #[postino_boxed::boxed]
    pub(super) async fn read(&self, pack: &Pack) -> Result<Bytes, Status> {
        let (mut client, request) = (self.client.clone(), Some(pack.clone()));
        let parts = client.read_object(ReadObjectRequest { pack: request });
        let parts = timeout(SILENCE, parts).await.map_err(|_| silent())?;
        let (mut parts, mut content) = (parts?.into_inner(), BytesMut::new());
        while let Some(part) = timeout(SILENCE, parts.message())
            .await
            .map_err(|_| silent())??
        {
            content.extend_from_slice(&part.content);
        }
        match is_intact(pack, &content) {
            true => Ok(content.freeze()),
            false => Err(Status::aborted("the transfer was interrupted")),
        }
    }

    #[postino_boxed::boxed(local)]
    pub(super) async fn write(&self, pack: &Pack, mut content: Bytes) -> Result<(), Status> {
        let (mut parts, mut pack) = (Vec::new(), Some(pack.clone()));
        while !content.is_empty() {
            parts.push(ObjectPart {
                pack: pack.take(),
                content: content.split_to(PART.min(content.len())),
            });
        }
        let mut client = self.client.clone();
        let written = timeout(SILENCE, client.write_object(stream::iter(parts))).await;
        written.map_err(|_| silent())?.map(drop)
    }
}

fn silent() -> Status {
    Status::unavailable("the store does not answer")
}
