//! Removes the keys that cannot be an object's name from a listing.
//!
//! object_store reports the folder object `a/` as `a`, and fails a whole listing for one key like `a//b`.

use bytes::Bytes;
use object_store::path::Path;
use quick_xml::Reader;
use quick_xml::events::Event;

use crate::refusal::element;

/// A page of ListObjectsV2 without those keys. A malformed one stays as it is, for object_store to refuse.
pub(crate) fn without_odd_keys(page: Bytes) -> Bytes {
    let filtered = std::str::from_utf8(&page).ok().and_then(filter);
    filtered.map_or(page, Bytes::from)
}

fn filter(page: &str) -> Option<String> {
    // The reader's positions do not count a byte order mark.
    let page = page.trim_start_matches('\u{feff}');
    let mut reader = Reader::from_str(page);
    let mut kept = String::with_capacity(page.len());
    loop {
        let start = usize::try_from(reader.buffer_position()).ok()?;
        let is_kept = match reader.read_event().ok()? {
            Event::Start(tag) if tag.local_name().as_ref() == "Contents" => {
                let key = element(&reader.read_text(tag.name()).ok()?, "Key")?;
                is_name(&key)
            }
            Event::Start(tag) if tag.local_name().as_ref() == "CommonPrefixes" => {
                let prefix = element(&reader.read_text(tag.name()).ok()?, "Prefix")?;
                is_name(prefix.strip_suffix('/').unwrap_or(&prefix))
            }
            Event::Eof => return Some(kept),
            _ => true,
        };
        if is_kept {
            kept.push_str(page.get(start..usize::try_from(reader.buffer_position()).ok()?)?);
        }
    }
}

fn is_name(key: &str) -> bool {
    !key.is_empty() && Path::parse(key).is_ok_and(|path| path.as_ref() == key)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(keys: &[&str], prefixes: &[&str]) -> Bytes {
        let mut page = "<?xml version=\"1.0\"?>\n<ListBucketResult><Prefix>b/</Prefix>".to_owned();
        for key in keys {
            page += &format!("<Contents><Key>{key}</Key><Size>0</Size></Contents>");
        }
        for prefix in prefixes {
            page += &format!("<CommonPrefixes><Prefix>{prefix}</Prefix></CommonPrefixes>");
        }
        page += "<NextContinuationToken>b//x&amp;</NextContinuationToken>\n</ListBucketResult>";
        page.into()
    }

    #[test]
    fn only_odd_keys_are_removed() {
        let keys = [
            "b/",
            "b/a",
            "b//x",
            "/b",
            "b/../c",
            "b/&#x1;",
            "b/\t.",
            "b/ä &lt;",
        ];
        let filtered = without_odd_keys(page(&keys, &["b//", "b/c/", "/", "b/./"]));
        assert_eq!(filtered, page(&["b/a", "b/ä &lt;"], &["b/c/"]));
    }

    #[test]
    fn a_malformed_page_does_not_become_a_shorter_one() {
        for text in [
            "<ListBucketResult><Contents><Key>a</Key>",
            "<ListBucketResult><Contents><Size>1</Size></Contents></ListBucketResult>",
        ] {
            assert_eq!(without_odd_keys(text.into()), text);
        }
    }
}
