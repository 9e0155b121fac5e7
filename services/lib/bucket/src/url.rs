//! `s3://BUCKET/PREFIX`.

use std::fmt;
use std::str::FromStr;

use crate::BucketError;

/// A bucket, and a prefix in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketUrl {
    bucket: String,
    /// Without a slash at either end.
    prefix: String,
}

impl BucketUrl {
    /// The bucket's name.
    pub fn bucket(&self) -> &str {
        &self.bucket
    }

    /// The prefix, without a slash at either end. It may be empty.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// The URL of a name below this one.
    #[must_use]
    pub fn join(&self, name: &str) -> Self {
        let path = format!("{}/{name}", self.prefix);
        Self {
            bucket: self.bucket.clone(),
            prefix: path.trim_matches('/').to_owned(),
        }
    }

    /// The URL above this one, and the last part of the prefix; `None` without a prefix.
    pub fn split(&self) -> Option<(Self, &str)> {
        let (above, name) = self.prefix.rsplit_once('/').unwrap_or(("", &self.prefix));
        let above = Self {
            bucket: self.bucket.clone(),
            prefix: above.to_owned(),
        };
        (!name.is_empty()).then_some((above, name))
    }
}

impl FromStr for BucketUrl {
    type Err = BucketError;

    fn from_str(text: &str) -> Result<Self, BucketError> {
        let refused = |why: &str| BucketError::Settings(format!("{text:?} {why}"));
        let path = text.strip_prefix("s3://");
        let path = path.ok_or_else(|| refused("is not of the form s3://BUCKET/PREFIX"))?;
        let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
        let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
        if !bucket.starts_with(char::is_alphanumeric) || !bucket.chars().all(is_allowed) {
            return Err(refused(
                "needs a bucket name of letters, digits, dots and hyphens; the server's address \
                 is a separate setting",
            ));
        }
        let prefix = prefix.trim_matches('/');
        let is_bad =
            |part: &str| ["", ".", ".."].contains(&part) || part.contains(char::is_control);
        if !prefix.is_empty() && prefix.split('/').any(is_bad) {
            return Err(refused("has an empty, relative or unprintable part"));
        }
        Ok(Self {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
        })
    }
}

impl fmt::Display for BucketUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.prefix.is_empty() { "" } else { "/" };
        write!(f, "s3://{}{slash}{}", self.bucket, self.prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slashes_at_the_ends_do_not_matter() {
        let url: BucketUrl = "s3://mail/a/März/".parse().unwrap();
        assert_eq!((url.bucket(), url.prefix()), ("mail", "a/März"));
        let (above, name) = url.split().unwrap();
        assert_eq!(above.join(name), url);
        let top: BucketUrl = "s3://mail/".parse().unwrap();
        assert_eq!((top.to_string().as_str(), top.split()), ("s3://mail", None));
        assert_eq!(top.join("x").to_string(), "s3://mail/x");
    }

    #[test]
    fn other_urls_are_refused() {
        for text in [
            "mail",
            "https://example.org/mail",
            "s3://",
            "s3://example.org:9000/mail",
            "s3://mail/a//b",
            "s3://mail/../b",
            "s3://mail/a\n",
        ] {
            assert!(text.parse::<BucketUrl>().is_err(), "{text}");
        }
    }
}
