//! Where the server is, and the credentials for it.

use std::path::PathBuf;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use postino_types::Secret;

use crate::BucketError;

/// Sets of variables that each give credentials, in the order of the AWS command line.
const CREDENTIALS: [[(&str, AmazonS3ConfigKey); 2]; 3] = [
    [
        ("AWS_ACCESS_KEY_ID", AmazonS3ConfigKey::AccessKeyId),
        ("AWS_SECRET_ACCESS_KEY", AmazonS3ConfigKey::SecretAccessKey),
    ],
    [
        (
            "AWS_WEB_IDENTITY_TOKEN_FILE",
            AmazonS3ConfigKey::WebIdentityTokenFile,
        ),
        ("AWS_ROLE_ARN", AmazonS3ConfigKey::RoleArn),
    ],
    [
        (
            "AWS_CONTAINER_CREDENTIALS_FULL_URI",
            AmazonS3ConfigKey::ContainerCredentialsFullUri,
        ),
        (
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
            AmazonS3ConfigKey::ContainerAuthorizationTokenFile,
        ),
    ],
];

/// An access key.
#[derive(Debug)]
#[non_exhaustive]
pub struct Keys {
    id: String,
    secret: Secret,
}

impl Keys {
    /// The key with this id and secret.
    pub fn new(id: String, secret: Secret) -> Self {
        Self { id, secret }
    }
}

/// How to reach a bucket.
#[derive(Debug)]
#[non_exhaustive]
pub struct Access {
    /// `https://HOST[:PORT]` or `http://…`; `None`: Amazon S3.
    pub endpoint: Option<String>,
    /// `None`: `us-east-1`.
    pub region: Option<String>,
    /// `None`: the credentials in the environment. The instance metadata service is never asked.
    pub keys: Option<Keys>,
    /// CA certificates to trust beside the system's.
    pub ca_file: Option<PathBuf>,
    /// How long the server may be silent. An upload gets more time for its size.
    pub timeout: Duration,
    /// How long after its first attempt a request is still retried.
    pub retry_for: Duration,
}

impl Access {
    /// The settings in the variables that the AWS command line reads, with timeouts for batch jobs.
    pub fn from_environment() -> Self {
        Self {
            endpoint: variable("AWS_ENDPOINT_URL_S3").or_else(|| variable("AWS_ENDPOINT_URL")),
            region: variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION")),
            keys: None,
            ca_file: variable("AWS_CA_BUNDLE").map(PathBuf::from),
            timeout: Duration::from_secs(20),
            retry_for: Duration::from_secs(60),
        }
    }

    /// Fails unless `endpoint` is the URL of a server.
    pub fn check_endpoint(endpoint: &str) -> Result<(), BucketError> {
        let uri = endpoint.parse::<http::Uri>().ok().filter(|uri| {
            matches!(uri.scheme_str(), Some("http" | "https"))
                && uri.host().is_some_and(|host| !host.is_empty())
                && uri.query().is_none()
                && !endpoint.contains(['@', '#'])
        });
        let why = "the bucket's endpoint must be https://HOST[:PORT] or http://HOST[:PORT]";
        uri.map(drop)
            .ok_or_else(|| BucketError::Settings(why.to_owned()))
    }

    pub(crate) fn configure(
        &self,
        mut builder: AmazonS3Builder,
    ) -> Result<AmazonS3Builder, BucketError> {
        if let Some(endpoint) = &self.endpoint {
            Self::check_endpoint(endpoint)?;
            builder = builder.with_endpoint(endpoint);
        }
        if let Some(region) = &self.region {
            builder = builder.with_region(header_safe("region", region)?);
        }
        if let Some(keys) = &self.keys {
            let builder = builder.with_access_key_id(header_safe("access key id", &keys.id)?);
            return Ok(builder.with_secret_access_key(keys.secret.expose()));
        }
        for [(first, first_key), (second, second_key)] in CREDENTIALS {
            if let (Some(one), Some(other)) = (variable(first), variable(second)) {
                if let Some(token) = variable("AWS_SESSION_TOKEN") {
                    builder = builder.with_token(header_safe("session token", &token)?);
                }
                let builder = builder.with_config(first_key, header_safe(first, &one)?);
                return Ok(builder.with_config(second_key, other));
            }
        }
        Err(BucketError::Settings(
            "the bucket needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
                .to_owned(),
        ))
    }
}

/// Kubernetes Secrets often end with a newline.
fn variable(name: &str) -> Option<String> {
    let value = std::env::var(name).ok()?.trim().to_owned();
    (!value.is_empty()).then_some(value)
}

/// object_store panics on a value that cannot be in a header.
fn header_safe<'a>(what: &str, value: &'a str) -> Result<&'a str, BucketError> {
    match value.bytes().all(|it| it.is_ascii_graphic()) {
        true => Ok(value),
        false => Err(BucketError::Settings(format!(
            "the bucket's {what} contains a space, or a character that is not printable ASCII"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_a_server_without_credentials() {
        for good in ["https://s3.example.org", "http://127.0.0.1:8333/"] {
            assert_eq!(Access::check_endpoint(good), Ok(()));
        }
        for bad in ["s3.example.org", "s3://mail", "https://a:b@example.org", ""] {
            assert!(Access::check_endpoint(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_key_id_with_a_line_break_is_refused() {
        let mut access = Access::from_environment();
        access.keys = Some(Keys::new("a\nb".to_owned(), Secret::new("c")));
        let refused = access.configure(AmazonS3Builder::new()).unwrap_err();
        assert!(refused.to_string().contains("access key id"), "{refused}");
    }
}
