//! Uploaded blobs: every call goes to the shard of its account.

use postino_proto::store::v1::blobs_client::BlobsClient;
use postino_proto::store::v1::{
    ReadBlobRequest, ReadBlobResponse, WriteBlobRequest, WriteBlobResponse,
};

use super::{Place, StoreClient, leader_call, timed, unary};
use crate::CallError;
use crate::lane::Lane;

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
        let client = self.on(Lane::of_upload(size as u64));
        let place = Place::Account(|r: &mut WriteBlobRequest| &mut r.account);
        leader_call!(
            &client,
            BlobsClient::write_blob,
            quick,
            timed,
            request,
            place
        )
        .map(|(_, response)| tonic::Response::into_inner(response))
    }
}
