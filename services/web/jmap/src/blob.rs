//! Blobs (RFC 8620 section 6). The first letter of a blob id says where the content is.

pub(crate) mod copy;
pub(crate) mod download;
pub(crate) mod message;
pub(crate) mod upload;

use bytes::{Bytes, BytesMut};
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use postino_client::CallError;
use postino_jmap::{MethodError, SetError, id};

use crate::call::Call;
use crate::contacts::{blobs, transfer};
use crate::failure::{failed, of_object, refused};

type Chunks = BoxStream<'static, Result<Bytes, CallError>>;

/// The content of a blob.
pub(crate) struct Content {
    /// In bytes; `None` if it is known only after decoding.
    pub(crate) size: Option<u64>,
    pub(crate) chunks: Chunks,
}

impl From<Bytes> for Content {
    fn from(bytes: Bytes) -> Self {
        Self {
            size: Some(bytes.len() as u64),
            chunks: stream::iter([Ok(bytes)]).boxed(),
        }
    }
}

/// A blob that the caller may read; `None` if there is none.
pub(crate) async fn open(call: &Call, blob: &str) -> Result<Option<Content>, MethodError> {
    if blob.starts_with(blobs::MEDIA.0) {
        return blobs::open(call, blob).await;
    }
    if blob.starts_with(transfer::EXPORT) {
        return transfer::export(call, blob).await;
    }
    // Sieve scripts are never shared.
    if call.shared.is_some() || !blob.starts_with(id::SCRIPT.0) {
        return message::open(call, blob).await;
    }
    let script = crate::sieve::content(call, blob).await.map_err(failed)?;
    Ok(script.map(Content::from))
}

/// The bytes of the largest stored email: delivery adds header fields.
pub(crate) fn largest(call: &Call) -> u64 {
    call.server.message_size.saturating_add(1 << 20)
}

/// `blobNotFound`. If an upload is missing, it names the limits that may have deleted it.
pub(crate) fn not_found(blobs: Vec<&str>) -> SetError {
    const LIMITS: &str = "An account keeps its newest 1,000 uploads, up to 512 MiB in total, \
                          for at most 24 hours. Upload the file again.";
    let error = match blobs.iter().any(|blob| blob.starts_with(upload::ID.0)) {
        true => SetError::described("blobNotFound", LIMITS),
        false => SetError::new("blobNotFound"),
    };
    error.with("notFound", blobs)
}

/// The whole content of a blob of at most `limit` bytes.
pub(crate) async fn read(call: &Call, blob: &str, limit: u64) -> Result<Bytes, SetError> {
    let missing = || not_found(vec![blob]);
    let too_large = || SetError::described("tooLarge", format!("The blob exceeds {limit} bytes."));
    let content = open(call, blob).await.map_err(of_object)?;
    let mut content = content.ok_or_else(missing)?;
    let size = content.size.unwrap_or_default();
    if size > limit {
        return Err(too_large());
    }
    let mut whole = BytesMut::with_capacity(usize::try_from(size).unwrap_or_default());
    while let Some(chunk) = content.chunks.try_next().await.map_err(refused)? {
        if (whole.len() + chunk.len()) as u64 > limit {
            return Err(too_large());
        }
        whole.extend_from_slice(&chunk);
    }
    Ok(whole.freeze())
}
