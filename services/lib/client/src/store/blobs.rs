//! Uploaded blobs: every call goes to the shard of its account.

use postino_proto::store::v1::blobs_client::BlobsClient;
use postino_proto::store::v1::{
    ReadBlobRequest, ReadBlobResponse, WriteBlobRequest, WriteBlobResponse,
};

use super::{Place, StoreClient, timed, unary};
use crate::lane::Lane;
use crate::{CallError, Channel};

unary! { BlobsClient, quick:
    /// One chunk of a blob.
    read_blob(ReadBlobRequest) -> ReadBlobResponse, Place::Account(|r| &mut r.account);
}

impl StoreClient {
    /// Appends a chunk to a blob.
    #[postino_boxed::boxed]
    pub async fn write_blob(
        &self,
        request: WriteBlobRequest,
    ) -> Result<WriteBlobResponse, CallError> {
        let size = request.chunk.as_ref().map_or(0, |chunk| chunk.data.len());
        let client = &self.on(Lane::of_upload(size as u64));
        let (max, repeat) = (self.max_message(), BlobsClient::CALLS.write_blob.repeat);
        let place = Place::Account(|r: &mut WriteBlobRequest| &mut r.account);
        self.placed(request, place, |request, shard| async move {
            let attempt = |channel: Channel, limit| {
                let request = timed(request.clone(), limit);
                async move {
                    let mut stub = BlobsClient::new(channel)
                        .max_decoding_message_size(max)
                        .max_encoding_message_size(max);
                    stub.write_blob(request)
                        .await
                        .map(tonic::Response::into_inner)
                }
            };
            client.call(shard, repeat, client.quick(), attempt).await
        })
        .await
    }
}
