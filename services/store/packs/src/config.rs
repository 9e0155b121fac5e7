//! Section `[object_storage]`.

use std::path::{Path, PathBuf};

use postino_bucket::{Access, Bucket, BucketError, BucketUrl, Keys};
use postino_config::{ByteSize, Duration, SettingError};
use postino_types::Secret;
use serde::{Deserialize, Serialize};

/// How long the bucket may be silent.
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);
/// How long a request is retried. A mail client waits meanwhile.
const RETRY_FOR: std::time::Duration = std::time::Duration::from_millis(2500);

/// Moves old message bodies to an S3-compatible bucket. Use the same values on all stores.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[serde(default, deny_unknown_fields)]
pub struct ObjectStorageConfig {
    /// The bucket, as `s3://BUCKET` or `s3://BUCKET/PREFIX`. Empty: all bodies stay on disk.
    pub url: String,
    /// The server, as `https://HOST[:PORT]`. Empty: `AWS_ENDPOINT_URL`, or else Amazon S3.
    pub endpoint: String,
    /// The bucket's region. Empty: `AWS_REGION`, or else `us-east-1`.
    pub region: String,
    /// A file with the access key id. Empty: the credentials in the `AWS_…` environment variables.
    pub access_key_id_file: PathBuf,
    /// A file with the secret access key.
    pub secret_access_key_file: PathBuf,
    /// A PEM file with CA certificates to trust beside the system's.
    pub ca_file: PathBuf,
    /// A body moves once its message was received this long ago.
    pub age: Duration,
    /// A deleted body leaves the bucket within this time, unless a backup needs it. A shorter time
    /// rewrites more objects.
    pub delete_within: Duration,
    /// Memory for data that was recently read from the bucket.
    pub cache_size: ByteSize,
}

impl Default for ObjectStorageConfig {
    fn default() -> Self {
        Self {
            url: String::new(),
            endpoint: String::new(),
            region: String::new(),
            access_key_id_file: PathBuf::new(),
            secret_access_key_file: PathBuf::new(),
            ca_file: PathBuf::new(),
            age: Duration::days(30),
            delete_within: Duration::days(30),
            cache_size: ByteSize::mib(128),
        }
    }
}

impl ObjectStorageConfig {
    /// Fails for a value that is malformed or out of range.
    pub fn check(&self) -> Result<(), SettingError> {
        let rules = [
            (
                self.url.is_empty() || self.url.parse::<BucketUrl>().is_ok(),
                "url must be s3://BUCKET or s3://BUCKET/PREFIX; the server is object_storage.endpoint",
            ),
            (
                self.endpoint.is_empty() || Access::check_endpoint(&self.endpoint).is_ok(),
                "endpoint must be https://HOST[:PORT] or http://HOST[:PORT]",
            ),
            (
                self.endpoint.is_empty() || !self.url.is_empty(),
                "endpoint needs object_storage.url",
            ),
            (
                given(&self.access_key_id_file).is_some()
                    == given(&self.secret_access_key_file).is_some(),
                "access_key_id_file and secret_access_key_file must be set together",
            ),
            (self.age >= Duration::secs(1), "age must be at least 1s"),
            (
                self.delete_within >= Duration::secs(4),
                "delete_within must be at least 4s",
            ),
            (
                self.cache_size >= ByteSize::mib(16),
                "cache_size must be at least 16MiB",
            ),
        ];
        postino_config::check("object_storage", &rules)
    }

    /// The files that the settings name.
    pub fn files(&self) -> Vec<&Path> {
        let (id, secret) = (&self.access_key_id_file, &self.secret_access_key_file);
        let files = [id, secret, &self.ca_file].into_iter();
        files.filter_map(|path| given(path)).collect()
    }

    /// Reads the credentials, and sends no request; `None` without `url`.
    pub fn open(&self) -> Result<Option<Bucket>, BucketError> {
        if self.url.is_empty() {
            return Ok(None);
        }
        let text = |value: &String| Some(value.clone()).filter(|value| !value.is_empty());
        let mut access = Access::from_environment();
        access.endpoint = text(&self.endpoint).or(access.endpoint);
        access.region = text(&self.region).or(access.region);
        access.ca_file = given(&self.ca_file).map(PathBuf::from).or(access.ca_file);
        (access.timeout, access.retry_for) = (TIMEOUT, RETRY_FOR);
        if let Some(id) = given(&self.access_key_id_file) {
            let (id, secret) = (line(id)?, line(&self.secret_access_key_file)?);
            access.keys = Some(Keys::new(id, Secret::new(secret)));
        }
        Bucket::open(&self.url.parse()?, &access).map(Some)
    }
}

fn given(path: &Path) -> Option<&Path> {
    Some(path).filter(|path| !path.as_os_str().is_empty())
}

/// The only line of a file, without a byte order mark or surrounding space.
fn line(path: &Path) -> Result<String, BucketError> {
    let refused =
        |why: &dyn std::fmt::Display| BucketError::Settings(format!("{}: {why}", path.display()));
    let text = std::fs::read_to_string(path).map_err(|error| refused(&error))?;
    match text.trim_start_matches('\u{feff}').trim() {
        "" => Err(refused(&"the file is empty")),
        text if text.contains(char::is_control) => {
            Err(refused(&"the file must be one line of UTF-8"))
        }
        text => Ok(text.to_owned()),
    }
}
