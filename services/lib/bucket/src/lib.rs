//! A client of S3-compatible object storage; the only user of the object_store crate.
//!
//! A [`Bucket`] is a bucket and a prefix. Object names are relative to that prefix, with `/` between their
//! parts. Requests are retried after a 5xx response, a timeout or a broken connection.

mod access;
mod transport;
mod url;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::stream::{BoxStream, StreamExt as _, TryStreamExt as _};
use object_store::aws::AmazonS3Builder;
use object_store::path::Path;
use object_store::{
    BackoffConfig, GetOptions, ObjectStore, ObjectStoreExt as _, PutMode, RetryConfig,
};

pub use access::{Access, Keys};
use transport::Refusal;
pub use url::BucketUrl;

/// Why a request to the bucket failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BucketError {
    /// The URL, the endpoint or the credentials are unusable.
    #[error("{0}")]
    Settings(String),
    /// The object, or the bucket, does not exist.
    #[error("{0} does not exist")]
    NotFound(String),
    /// [`Bucket::create`] found an object of that name.
    #[error("{0} exists already")]
    Exists(String),
    /// The server rejected the credentials, or they do not permit the request.
    #[error("access to {0} is denied; check the credentials, the region and the bucket's policy")]
    Denied(String),
    /// The object is in a storage class that cannot be read until the provider restores it.
    #[error("{0} is archived (InvalidObjectState); restore it from its storage class first")]
    Archived(String),
    /// The requested range starts beyond the end of the object.
    #[error("{0} ends before the requested range")]
    OutOfRange(String),
    /// Anything else. It may be temporary.
    #[error("{object}: {reason}")]
    Failed {
        /// The object's URL.
        object: String,
        /// What the server or the connection reported.
        reason: String,
    },
}

impl BucketError {
    /// Whether this one object is archived. The bucket itself is available.
    pub fn is_archived(&self) -> bool {
        matches!(self, Self::Archived(_))
    }

    /// Whether the credentials, the bucket's policy or a lock on the object forbid the request.
    pub fn is_denied(&self) -> bool {
        matches!(self, Self::Denied(_))
    }
}

/// An object in a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    /// Its name, relative to the [`Bucket`].
    pub name: String,
    /// Its size in bytes.
    pub size: u64,
}

/// The bytes of an object as they arrive.
pub type Download = BoxStream<'static, Result<Bytes, BucketError>>;

/// A prefix in a bucket. Clones share their connections.
#[derive(Debug, Clone)]
pub struct Bucket {
    url: BucketUrl,
    store: Arc<dyn ObjectStore>,
}

impl Bucket {
    /// Checks the settings, and sends no request.
    pub fn open(url: &BucketUrl, access: &Access) -> Result<Self, BucketError> {
        let retry = RetryConfig {
            backoff: BackoffConfig {
                init_backoff: Duration::from_millis(50),
                max_backoff: (access.retry_for / 8).max(Duration::from_millis(100)),
                base: 3.0,
            },
            max_retries: 100,
            retry_timeout: access.retry_for,
        };
        let builder = AmazonS3Builder::new()
            .with_bucket_name(url.bucket())
            .with_http_connector(transport::Transport::new(access)?)
            // Not every server has DeleteObjects.
            .with_disable_bulk_delete(true)
            .with_retry(retry);
        let store = access.configure(builder)?.build();
        let store = store.map_err(|error| BucketError::Settings(format!("{url}: {error}")))?;
        Ok(Self {
            url: url.clone(),
            store: Arc::new(store),
        })
    }

    /// The bucket and the prefix.
    pub fn url(&self) -> &BucketUrl {
        &self.url
    }

    /// Writes an object, all of it or nothing. Replaces one of that name.
    #[postino_boxed::boxed]
    pub async fn put(&self, name: &str, content: Bytes) -> Result<(), BucketError> {
        let put = self.store.put(&self.path(name)?, content.into()).await;
        put.map(drop).map_err(|error| self.failed(name, error))
    }

    /// As [`Self::put`], but fails if the object exists. Servers without conditional writes replace it.
    #[postino_boxed::boxed]
    pub async fn create(&self, name: &str, content: Bytes) -> Result<(), BucketError> {
        let (path, mode) = (self.path(name)?, PutMode::Create.into());
        let put = self.store.put_opts(&path, content.into(), mode).await;
        put.map(drop).map_err(|error| self.failed(name, error))
    }

    /// Reads an object into memory.
    #[postino_boxed::boxed]
    pub async fn get(&self, name: &str) -> Result<Bytes, BucketError> {
        collect(self.download(name, None).await?, 0).await
    }

    /// Reads a range of an object into memory. The result is shorter if the object ends within it.
    #[postino_boxed::boxed]
    pub async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        let expected = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(0);
        collect(self.download(name, Some(range)).await?, expected).await
    }

    /// Streams an object, or a range of it, with one request unless that is interrupted.
    #[postino_boxed::boxed]
    pub async fn download(
        &self,
        name: &str,
        range: Option<Range<u64>>,
    ) -> Result<Download, BucketError> {
        let options = GetOptions {
            range: range.map(Into::into),
            ..GetOptions::default()
        };
        let response = self.store.get_opts(&self.path(name)?, options).await;
        let response = response.map_err(|error| self.failed(name, error))?;
        let (bucket, name) = (self.clone(), name.to_owned());
        let chunks = response.into_stream();
        Ok(chunks
            .map_err(move |error| bucket.failed(&name, error))
            .boxed())
    }

    /// The size of an object in bytes; `None` if it does not exist.
    #[postino_boxed::boxed]
    pub async fn size(&self, name: &str) -> Result<Option<u64>, BucketError> {
        match self.store.head(&self.path(name)?).await {
            Ok(object) => Ok(Some(object.size)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.failed(name, error)),
        }
    }

    /// Deletes an object. A missing one is no error.
    #[postino_boxed::boxed]
    pub async fn delete(&self, name: &str) -> Result<(), BucketError> {
        match self.store.delete(&self.path(name)?).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed(name, error)),
        }
    }

    /// The objects below a directory, at any depth and in any order. An empty name lists all.
    pub fn list(&self, directory: &str) -> BoxStream<'static, Result<Entry, BucketError>> {
        let path = match self.path(directory) {
            Ok(path) => path,
            Err(error) => return futures::stream::iter([Err(error)]).boxed(),
        };
        let (bucket, directory) = (self.clone(), directory.to_owned());
        let entries = self.store.list(Some(&path)).map(move |object| {
            let object = object.map_err(|error| bucket.failed(&directory, error))?;
            Ok(Entry {
                name: bucket.name(&object.location),
                size: object.size,
            })
        });
        entries.boxed()
    }

    /// The directories directly below one, relative to the [`Bucket`].
    #[postino_boxed::boxed]
    pub async fn directories(&self, directory: &str) -> Result<Vec<String>, BucketError> {
        let path = self.path(directory)?;
        let listed = self.store.list_with_delimiter(Some(&path)).await;
        let listed = listed.map_err(|error| self.failed(directory, error))?;
        let paths = listed.common_prefixes.iter();
        Ok(paths.map(|path| self.name(path)).collect())
    }

    fn path(&self, name: &str) -> Result<Path, BucketError> {
        let path = Path::parse(self.url.join(name).prefix());
        path.map_err(|error| BucketError::Settings(format!("{}: {error}", self.url)))
    }

    fn name(&self, path: &Path) -> String {
        let path: &str = path.as_ref();
        let name = path.strip_prefix(self.url.prefix()).unwrap_or(path);
        name.trim_start_matches('/').to_owned()
    }

    fn failed(&self, name: &str, error: object_store::Error) -> BucketError {
        use object_store::Error;
        let object = self.url.join(name).to_string();
        match error {
            Error::NotFound { .. } => BucketError::NotFound(object),
            Error::AlreadyExists { .. } | Error::Precondition { .. } => BucketError::Exists(object),
            Error::PermissionDenied { .. } | Error::Unauthenticated { .. } => {
                BucketError::Denied(object)
            }
            error => match Refusal::of(&error) {
                Some(Refusal::NoSuchBucket) => BucketError::NotFound(object),
                Some(Refusal::Denied) => BucketError::Denied(object),
                Some(Refusal::Archived) => BucketError::Archived(object),
                Some(Refusal::OutOfRange) => BucketError::OutOfRange(object),
                None => {
                    let reason = match error {
                        Error::Generic { source, .. } => source.to_string(),
                        error => error.to_string(),
                    };
                    let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
                    BucketError::Failed { object, reason }
                }
            },
        }
    }
}

async fn collect(mut chunks: Download, expected: usize) -> Result<Bytes, BucketError> {
    let mut content = BytesMut::with_capacity(expected);
    while let Some(chunk) = chunks.try_next().await? {
        content.extend_from_slice(&chunk);
    }
    Ok(content.freeze())
}
