//! Uploaded blobs: every call goes to the shard of its account.

use postino_proto::store::v1::blobs_client::BlobsClient;
use postino_proto::store::v1::{
    ReadBlobRequest, ReadBlobResponse, WriteBlobRequest, WriteBlobResponse,
};

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { BlobsClient, quick:
    /// Appends a chunk to a blob.
    write_blob(WriteBlobRequest) -> WriteBlobResponse, Place::Account(|r| &mut r.account);
    /// One chunk of a blob.
    read_blob(ReadBlobRequest) -> ReadBlobResponse, Place::Account(|r| &mut r.account);
}
