//! Adds keys to the server's listings. SeaweedFS keeps keys as files, and so cannot hold `a/` or `a//b`.

use anyhow::{Context, Result};

/// A page of ListObjectsV2 with those of `keys` that the request for `target` covers.
pub(super) fn with_keys(page: &str, target: &str, keys: &[String]) -> Result<String> {
    let parameter = |name: &str| {
        let mut parameters = target.split(['?', '&']);
        let value = parameters.find_map(|it| it.strip_prefix(name));
        value.unwrap_or_default().replace("%2F", "/")
    };
    let (prefix, is_delimited) = (parameter("prefix="), parameter("delimiter=") == "/");
    let entry = |key: &String| {
        let entry = match key.strip_prefix(&prefix)?.split_once('/') {
            Some((name, _)) if is_delimited => {
                format!("<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>")
            }
            _ => format!(
                "<Contents><Key>{key}</Key><Size>0</Size>\
                 <LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            ),
        };
        Some(entry).filter(|entry| !page.contains(entry))
    };
    let added: String = keys.iter().filter_map(entry).collect();
    let end = page.rfind("</ListBucketResult>").context("a listing")?;
    Ok(format!("{}{added}{}", &page[..end], &page[end..]))
}
