//! Entries as a server returns them. `ldap3`'s own parser panics on a malformed one.

use data_encoding::HEXLOWER;
use ldap3::asn1::StructureTag;

/// A search result (RFC 4511 section 4.5.2).
#[derive(Default)]
pub(super) struct Entry {
    pub(super) dn: String,
    pub(super) attributes: Vec<(String, Vec<Vec<u8>>)>,
}

fn pair(tag: StructureTag) -> Option<(String, Vec<StructureTag>)> {
    let [name, items] = <[_; 2]>::try_from(tag.expect_constructed()?).ok()?;
    let name = String::from_utf8(name.expect_primitive()?).ok()?;
    Some((name, items.expect_constructed()?))
}

impl Entry {
    pub(super) fn parse(tag: StructureTag) -> Option<Self> {
        let attribute = |tag| {
            let (name, values) = pair(tag)?;
            let values = values.into_iter().map(StructureTag::expect_primitive);
            Some((name.to_ascii_lowercase(), values.collect::<Option<_>>()?))
        };
        let (dn, attributes) = pair(tag)?;
        let attributes = attributes.into_iter().map(attribute);
        let attributes = attributes.collect::<Option<_>>()?;
        Some(Self { dn, attributes })
    }

    fn values(&self, attribute: &str) -> impl Iterator<Item = &Vec<u8>> {
        let named = self.attributes.iter().filter(move |(name, _)| {
            let name = name.split_once(";range=").map_or(&name[..], |it| it.0);
            name.eq_ignore_ascii_case(attribute)
        });
        named.flat_map(|(_, values)| values)
    }

    /// The values that are text.
    pub(super) fn texts(&self, attribute: &str) -> impl Iterator<Item = &str> {
        let values = self.values(attribute);
        values.filter_map(|value| std::str::from_utf8(value).ok())
    }

    /// The external id: the attribute's bytes in hexadecimal, because objectGUID is binary.
    pub(super) fn id(&self, attribute: &str) -> Option<String> {
        let value = self.values(attribute).find(|value| !value.is_empty())?;
        Some(HEXLOWER.encode(value))
    }

    /// The index of the first member that is missing: Active Directory returns 1,500 at a time.
    pub(super) fn next_member(&self) -> Option<u32> {
        self.attributes.iter().find_map(|(name, _)| {
            let (_, last) = name.strip_prefix("member;range=")?.split_once('-')?;
            last.parse::<u32>().ok()?.checked_add(1)
        })
    }

    /// Whether `accountExpires` has passed. It counts 100 ns since 1601, and 0 means never.
    pub(super) fn has_expired(&self, now_ms: u64) -> bool {
        const UNIX_EPOCH_MS: u64 = 11_644_473_600_000;
        let mut times = self.texts("accountExpires").flat_map(str::parse::<u64>);
        times.any(|time| time > 0 && time / 10_000 <= UNIX_EPOCH_MS + now_ms)
    }
}

/// A filter for the entry with an external id. Every byte is escaped (RFC 4515 section 3).
pub(super) fn id_filter(attribute: &str, id: &str) -> Option<String> {
    let bytes = HEXLOWER.decode(id.as_bytes()).ok()?;
    let escaped = String::from_iter(bytes.iter().map(|byte| format!("\\{byte:02x}")));
    Some(format!("({attribute}={escaped})"))
}

/// The form in which DNs are compared: lower case, with one form of escape, and without blanks around
/// separators (RFC 4514 section 3).
pub(super) fn normal_dn(dn: &str) -> String {
    let (mut rest, mut normal) = (dn.as_bytes(), Vec::new());
    while let [first, tail @ ..] = rest {
        rest = tail;
        match first {
            b'\\' => {
                let hex = tail.get(..2).map(<[u8]>::to_ascii_lowercase);
                let byte = hex.and_then(|hex| HEXLOWER.decode(&hex).ok());
                let length = if byte.is_some() { 2 } else { tail.len().min(1) };
                normal.extend(byte.as_deref().unwrap_or(&tail[..length]));
                rest = &tail[length..];
            }
            b',' | b'=' | b'+' => {
                normal.truncate(normal.trim_ascii_end().len());
                normal.extend([0, *first]);
                rest = tail.trim_ascii_start();
            }
            _ => normal.push(*first),
        }
    }
    String::from_utf8_lossy(&normal).to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(name: &str, value: &str) -> Entry {
        Entry {
            dn: String::new(),
            attributes: vec![(name.into(), vec![value.into()])],
        }
    }

    #[test]
    fn spellings_of_one_dn_are_equal() {
        let normal = normal_dn(r"cn=Öz\, Al,dc=org");
        assert_eq!(normal_dn(r"CN = \C3\96z\2C al , DC=org"), normal);
        assert_ne!(normal_dn(r"cn=a\,dc=org"), normal_dn("cn=a,dc=org"));
        assert_eq!(normal_dn("a\\"), "a");
    }

    #[test]
    fn a_range_of_members_names_the_next_one() {
        let first = entry("member;range=0-1499", "cn=a");
        assert_eq!(first.next_member(), Some(1500));
        assert_eq!(Vec::from_iter(first.texts("member")), ["cn=a"]);
        assert_eq!(entry("member;range=1500-*", "cn=b").next_member(), None);
    }

    #[test]
    fn an_id_cannot_change_its_filter() {
        let id = entry("uid", "*)(").id("UID").unwrap();
        assert_eq!(id_filter("uid", &id).unwrap(), r"(uid=\2a\29\28)");
    }

    #[test]
    fn both_forms_of_never_do_not_expire() {
        let times = ["0", "9223372036854775807", "116444736000000000"];
        let expired = times.map(|time| entry("accountexpires", time).has_expired(1));
        assert_eq!(expired, [false, false, true]);
    }
}
