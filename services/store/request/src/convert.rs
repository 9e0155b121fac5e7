//! Rows of the store as its API shows them, and requests checked.

use std::str::FromStr;

use bytes::Bytes;
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::UidRange;
use postino_store_db::DbError;
use postino_types::{AddressError, Flag, FlagSet, MailboxName, QueueId};
use prost::Message;
use tonic::Status;

/// A queue-id of a request.
pub fn queue_id(text: &str) -> Result<QueueId, Status> {
    let id = text.parse::<QueueId>();
    id.map_err(|error| Status::invalid_argument(error.to_string()))
}

/// A domain or an address of a request.
pub fn parsed<T: FromStr<Err = AddressError>>(text: &str) -> Result<T, Status> {
    let parsed = text.parse::<T>();
    parsed.map_err(|error| Status::invalid_argument(format!("{text:?}: {error}")))
}

/// A mailbox name of a request, in its one spelling.
pub fn mailbox_name(text: &str) -> Result<String, Status> {
    let name = text.parse::<MailboxName>();
    let name = name.map_err(|error| Status::invalid_argument(error.to_string()))?;
    Ok(name.as_str().to_owned())
}

/// Keywords of a request, each once: they compare without case.
pub fn keywords(names: &[String]) -> Result<Vec<String>, Status> {
    let mut keywords = FlagSet::new();
    for name in names {
        match name.parse::<Flag>() {
            Ok(keyword @ Flag::Keyword(_)) => keywords.insert(keyword),
            _ => {
                return Err(Status::invalid_argument(format!(
                    "{name:?} is not a keyword"
                )));
            }
        };
    }
    Ok(keywords.iter().map(Flag::to_string).collect())
}

/// An id that becomes part of a key.
pub fn upload_id(id: &str) -> Result<(), Status> {
    match (1..=200).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic()) {
        true => Ok(()),
        false => Err(Status::invalid_argument("the upload id is not valid")),
    }
}

/// UIDs in rising order, without overlaps; empty ranges are dropped.
pub fn uid_ranges(mut ranges: Vec<UidRange>) -> Vec<UidRange> {
    for range in &mut ranges {
        range.first = range.first.max(1);
    }
    ranges.retain(|range| range.first <= range.last);
    ranges.sort_by_key(|range| range.first);
    let mut sorted: Vec<UidRange> = Vec::with_capacity(ranges.len());
    for range in ranges {
        match sorted.last_mut() {
            Some(before) if range.first <= before.last.saturating_add(1) => {
                before.last = before.last.max(range.last);
            }
            _ => sorted.push(range),
        }
    }
    sorted
}

/// The part of sorted ranges from a UID on.
pub fn from_uid(ranges: &[UidRange], uid: u32) -> Vec<UidRange> {
    let rest = ranges.iter().filter(|range| range.last >= uid);
    rest.map(|range| UidRange {
        first: range.first.max(uid),
        last: range.last,
    })
    .collect()
}

/// An email's content as it was put in; empty is none.
pub fn email_content(bytes: &Bytes) -> Result<Option<EmailContent>, DbError> {
    match bytes.is_empty() {
        true => Ok(None),
        false => EmailContent::decode(bytes.clone())
            .map(|content| Some(content.with_delivery_fields_placed()))
            .map_err(DbError::corrupt),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ranges(pairs: &[(u32, u32)]) -> Vec<UidRange> {
        let range = |(first, last): &(u32, u32)| UidRange {
            first: *first,
            last: *last,
        };
        pairs.iter().map(range).collect()
    }

    #[test]
    fn ranges_become_sorted_and_disjoint() {
        let given = ranges(&[
            (5, 9),
            (0, 2),
            (3, 3),
            (8, 12),
            (7, 6),
            (20, u32::MAX),
            (30, 40),
        ]);
        let expected = ranges(&[(1, 3), (5, 12), (20, u32::MAX)]);
        assert_eq!(uid_ranges(given), expected);
        assert_eq!(from_uid(&expected, 6), ranges(&[(6, 12), (20, u32::MAX)]));
        assert_eq!(from_uid(&expected, 15), ranges(&[(20, u32::MAX)]));
    }

    #[test]
    fn a_keyword_counts_once_however_it_is_spelled() {
        let given = ["$Forwarded".to_owned(), "$FORWARDED".into(), "x".into()];
        assert_eq!(keywords(&given).unwrap(), ["$Forwarded", "x"]);
        assert!(keywords(&["\\Seen".into()]).is_err());
    }
}
