//! A principal's URL as a calendar user address (RFC 6638 section 2.4.1).

use percent_encoding::percent_decode_str;

/// The path under which the DAV server lists principals by their address.
const PRINCIPALS: &str = "/dav/principals/";

/// The address in a principal's path or absolute URL, in lower case.
pub(super) fn address(url: &str) -> Option<String> {
    let path = match url.split_once("://") {
        Some((_, rest)) => &rest[rest.find('/')?..],
        None => url,
    };
    let segment = path.strip_prefix(PRINCIPALS)?.trim_end_matches('/');
    let address = percent_decode_str(segment).decode_utf8().ok()?;
    let (_, domain) = address.rsplit_once('@')?;
    let is_valid =
        !segment.contains('/') && !domain.contains('%') && !address.contains(char::is_control);
    is_valid.then(|| address.to_lowercase())
}

#[cfg(test)]
mod tests {
    use crate::Property;

    #[test]
    fn a_principal_stands_for_its_address() {
        for (value, address) in [
            ("/dav/principals/Al@example.org/", Some("al@example.org")),
            (
                "https://a.test:8443/dav/principals/a%2Bb%40a.test",
                Some("a+b@a.test"),
            ),
            ("/dav/principals/user/al@example.org/", None),
            ("/dav/calendars/al@example.org/", None),
            ("/dav/principals/a%0A@example.org/", None),
            ("/dav/principals/al@example.org%4", None),
            ("/dav/principals/", None),
        ] {
            let found = Property::new("ORGANIZER", value).address();
            assert_eq!(found.as_deref(), address, "{value}");
        }
    }
}
