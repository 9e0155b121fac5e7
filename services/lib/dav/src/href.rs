//! Paths in URLs.

use std::fmt::Display;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b'@');

/// A name as one segment of a path.
pub fn encode(name: &str) -> impl Display {
    utf8_percent_encode(name, ENCODED)
}

/// The decoded segments of a path or an absolute URL. `None` if one is not UTF-8, has a control
/// character, or is a dot segment.
pub fn segments(url: &str) -> Option<Vec<String>> {
    let path = match url.split_once("://") {
        Some((_, rest)) if !url.starts_with('/') => rest.split_once('/')?.1,
        _ => url,
    };
    let decode = |segment| {
        let name = percent_decode_str(segment).decode_utf8().ok()?;
        let is_valid = !matches!(&*name, "." | "..") && !name.contains(char::is_control);
        is_valid.then(|| name.into_owned())
    };
    path.split('/')
        .filter(|it| !it.is_empty())
        .map(decode)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_is_one_segment() {
        let name = "a/b c+%41?#ü@x.ics";
        let url = format!("https://a.test/dav//{}", encode(name));
        assert_eq!(segments(&url).unwrap(), ["dav", name]);
        for bad in ["/a/../b", "/%2e", "/%ff", "/a%0d%0a"] {
            assert_eq!(segments(bad), None, "{bad}");
        }
    }
}
