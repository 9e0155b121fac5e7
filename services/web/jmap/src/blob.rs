//! Blobs (RFC 8620 section 6). The first letter of a blob id says where the content is.

pub(crate) mod copy;
pub(crate) mod download;
pub(crate) mod message;
pub(crate) mod upload;

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use postino_client::CallError;
use postino_jmap::{MethodError, SetError, id};
use postino_jmap_email::Selection;

use crate::call::Call;
use crate::contacts::{blobs, transfer};
use crate::failure::{failed, of_object, refused};

/// The bytes of one chunk of a blob that is in memory.
const CHUNK: usize = 256 << 10;

type Chunks = BoxStream<'static, Result<Bytes, CallError>>;

/// The content of a blob.
pub(crate) struct Content {
    /// In bytes; `None` if it is known only after decoding.
    pub(crate) size: Option<u64>,
    /// The most bytes that it can have.
    pub(crate) most: u64,
    pub(crate) chunks: Chunks,
}

impl Content {
    fn sized(size: u64, chunks: Chunks) -> Self {
        Self {
            size: Some(size),
            most: size,
            chunks,
        }
    }

    /// Content of which only an upper bound is known.
    pub(crate) fn up_to(most: u64, chunks: Chunks) -> Self {
        Self {
            size: None,
            most,
            chunks,
        }
    }
}

impl From<Bytes> for Content {
    fn from(bytes: Bytes) -> Self {
        let chunks: Vec<Bytes> = bytes.chunks(CHUNK).map(|it| bytes.slice_ref(it)).collect();
        Self::sized(bytes.len() as u64, stream::iter(chunks).map(Ok).boxed())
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

/// The memory that the use of a whole blob takes.
#[derive(Clone, Copy)]
pub(crate) enum Cost<'a> {
    /// This multiple of its size.
    Copies(u64),
    /// It is a message, and is rendered.
    Rendered(&'a Selection),
}

/// The whole content of a blob of at most `limit` bytes, with memory for parsing it.
pub(crate) async fn read(call: &Call, blob: &str, limit: u64) -> Result<Bytes, SetError> {
    read_for(call, blob, limit, Cost::Copies(4)).await
}

/// The same with a given cost, which counts for as long as the content exists.
pub(crate) async fn read_for(
    call: &Call,
    blob: &str,
    limit: u64,
    cost: Cost<'_>,
) -> Result<Bytes, SetError> {
    let content = require(call, blob, limit).await?;
    collect(call, content, limit, cost).await
}

/// The same for a blob that is open.
pub(crate) async fn collect(
    call: &Call,
    mut content: Content,
    limit: u64,
    cost: Cost<'_>,
) -> Result<Bytes, SetError> {
    let most = content.most.min(limit);
    let bytes = match cost {
        Cost::Copies(copies) => most.saturating_mul(copies),
        Cost::Rendered(selection) => selection.footprint_of_whole(most).peak(),
    };
    let held = call.reserve(bytes).await.map_err(of_object)?;
    let mut whole = Vec::with_capacity(usize::try_from(most).unwrap_or_default());
    while let Some(chunk) = content.chunks.try_next().await.map_err(refused)? {
        if (whole.len() + chunk.len()) as u64 > limit {
            return Err(too_large(limit));
        }
        whole.extend_from_slice(&chunk);
    }
    Ok(held.attach(whole))
}

/// The bytes of a blob that has at most `limit`. An encoded part is decoded to count them.
pub(crate) async fn size(mut content: Content, limit: u64) -> Result<u64, SetError> {
    if let Some(size) = content.size {
        return Ok(size);
    }
    let mut size = 0;
    while let Some(chunk) = content.chunks.try_next().await.map_err(refused)? {
        size += chunk.len() as u64;
        if size > limit {
            return Err(too_large(limit));
        }
    }
    Ok(size)
}

/// Opens a blob; an error if there is none, or if it is known to exceed `limit` bytes.
pub(crate) async fn require(call: &Call, blob: &str, limit: u64) -> Result<Content, SetError> {
    let content = open(call, blob).await.map_err(of_object)?;
    let content = content.ok_or_else(|| not_found(vec![blob]))?;
    match content.size.unwrap_or_default() > limit {
        true => Err(too_large(limit)),
        false => Ok(content),
    }
}

fn too_large(limit: u64) -> SetError {
    SetError::described("tooLarge", format!("The blob exceeds {limit} bytes."))
}
