//! The preconditions of a change (RFC 9110 section 13.1, RFC 6638 section 8).

use postino_proto::store::v1::CollectionObject;

use crate::Error;

/// The conditions and options of a change. By default there are none.
#[derive(Debug, Clone, Default)]
pub struct Conditions {
    /// If-Match.
    pub if_match: Option<Tags>,
    /// If-None-Match.
    pub if_none_match: Option<Tags>,
    /// If-Schedule-Tag-Match.
    pub schedule_tag: Option<u64>,
    /// `Schedule-Reply: F`: sends no reply. An organiser's messages are still sent.
    pub silent: bool,
    /// A move may replace its target.
    pub overwrite: bool,
}

/// The ETags of a condition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tags {
    /// Any object.
    Any,
    /// One of these, without quotes.
    Of(Vec<String>),
}

impl Conditions {
    /// Only if there is no object.
    pub fn absent() -> Self {
        Self {
            if_none_match: Some(Tags::Any),
            ..Self::default()
        }
    }

    /// Only if the object has this ETag.
    pub fn etag(etag: &str) -> Self {
        Self {
            if_match: Some(Tags::Of(vec![etag.to_owned()])),
            ..Self::default()
        }
    }

    pub(crate) fn check(&self, object: Option<&CollectionObject>) -> Result<(), Error> {
        let matches = |tags: &Tags| match tags {
            Tags::Any => object.is_some(),
            Tags::Of(tags) => object.is_some_and(|it| tags.contains(&it.etag)),
        };
        let hold = self.if_match.as_ref().is_none_or(matches)
            && !self.if_none_match.as_ref().is_some_and(matches)
            && self
                .schedule_tag
                .is_none_or(|tag| object.is_some_and(|it| it.schedule_tag == tag));
        if hold {
            Ok(())
        } else {
            Err(Error::Precondition)
        }
    }
}
