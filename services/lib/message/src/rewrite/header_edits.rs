//! Subject tags and header fields.

use std::collections::BTreeMap;

use postino_types::QueueId;

use super::field::{self, MAX_LINE, one_line};
use super::patch::{self, Header, Patch};
use crate::{AddressItem, ByteRange, Field, Segment, addresses, fields};

const MAX_NAME: usize = 76;
/// Characters of prefixes such as `Re:` before a tag that still counts. A mail client may cut off a
/// tag that stands further back.
const MAX_PREFIXES: usize = 32;

/// The changes to a message's header.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HeaderEdits {
    /// Put before the subject, in this order, unless it has them.
    pub tags: Vec<String>,
    /// Names and values. Each replaces all fields of its name.
    pub set: Vec<(String, String)>,
    /// Names and values that only go on top.
    pub added: Vec<(String, String)>,
    /// The names of fields that are removed, unless they are set. Our own `Received` fields stay.
    pub removed: Vec<String>,
    /// Replaces the address in `From`, which keeps its display name.
    pub author: Option<String>,
}

/// Whether a rule may set this field. The MIME fields describe the body, and delivery sets `Return-Path`.
pub fn is_settable(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    (1..=MAX_NAME).contains(&name.len())
        && name.bytes().all(|it| it.is_ascii_graphic() && it != b':')
        && !lower.starts_with("content-")
        && !matches!(lower.as_str(), "mime-version" | "return-path")
}

impl HeaderEdits {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The edited form of a message of `size` bytes; `None` if nothing changes.
    pub fn apply(&self, header: &[u8], size: u64) -> Option<Vec<Segment>> {
        patch::spliced(self.patches(header), header, size)
    }

    /// The same for a local copy, which loses its `Return-Path` fields. It may start with a range, and
    /// has a literal exactly if an edit changes it.
    pub fn apply_for_delivery(&self, header: &[u8], size: u64) -> Vec<Segment> {
        let mut scanner = super::scanner();
        scanner.feed(header);
        let mut patches = self.patches(header);
        let is_edited = !patches.is_empty();
        let return_paths = scanner.finish().return_paths;
        patches.extend(return_paths.into_iter().map(Patch::remove));
        if is_edited {
            let top = Header {
                start: 0,
                bytes: header,
            };
            patches = top.bounded(patches);
        }
        let mut segments = patch::segments(patches, size);
        if is_edited && !segments.iter().any(|it| matches!(it, Segment::Literal(_))) {
            patch::start_with_literal(&mut segments, header);
        }
        segments
    }

    pub(super) fn patches(&self, header: &[u8]) -> Vec<Patch> {
        let mut has_subject = false;
        let mut write = |name: &str, value: &str| match name.eq_ignore_ascii_case("Subject") {
            true => {
                has_subject = true;
                field::write(name, &format!("{} {value}", self.missing_tags(value)))
            }
            false => field::write(name, value),
        };
        // By name. A field takes the place of the first one that it replaces, or else goes on top.
        let mut set: BTreeMap<Vec<u8>, String> = BTreeMap::new();
        for (name, value) in self.set.iter().filter(|entry| is_settable(&entry.0)) {
            set.insert(name.to_ascii_lowercase().into_bytes(), write(name, value));
        }
        if let Some(address) = &self.author {
            set.insert(b"from".to_vec(), from_field(header, address));
        }
        let mut top = String::new();
        for (name, value) in self.added.iter().filter(|entry| is_settable(&entry.0)) {
            top += &write(name, value);
        }
        let mut patches = Vec::new();
        for old in fields(header) {
            if let Some(new) = set.get_mut(&old.name.to_ascii_lowercase()) {
                let (range, text) = (old.range, std::mem::take(new).into_bytes());
                patches.push(Patch { range, text });
            } else if self.removed.iter().any(|name| old.is(name)) && !is_own_trace(&old) {
                patches.push(Patch::remove(old.range));
            } else if old.is("Subject") && !self.tags.is_empty() {
                // Clients disagree on which of several subjects they show.
                has_subject = true;
                patches.extend(tagged(header, &old, &self.missing_tags(&old.decoded())));
            }
        }
        top.extend(set.into_values());
        let tags = self.missing_tags("");
        if !has_subject && !tags.is_empty() {
            top += &field::write("Subject", &tags);
        }
        if !top.is_empty() {
            patches.push(Patch::insert(0, top));
        }
        patches
    }

    /// The tags that a subject lacks, as one text.
    fn missing_tags(&self, subject: &str) -> String {
        let normal = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        let mut tags: Vec<String> = Vec::new();
        for tag in self.tags.iter().map(|tag| normal(&one_line(tag))) {
            if !tag.is_empty() && !tags.contains(&tag) {
                tags.push(tag);
            }
        }
        let subject = normal(subject);
        let missing = tags.iter().filter(|tag| !has_tag(&subject, tag, &tags));
        missing.map(String::as_str).collect::<Vec<_>>().join(" ")
    }
}

/// Whether it is a `Received` field with one of our queue ids. Loop detection counts these.
fn is_own_trace(field: &Field<'_>) -> bool {
    let value = String::from_utf8_lossy(field.raw);
    let words = Vec::from_iter(value.split_ascii_whitespace());
    let is_id = |word: &str| word.trim_end_matches(';').parse::<QueueId>().is_ok();
    field.is("Received") && words.windows(2).any(|it| it[0] == "id" && is_id(it[1]))
}

/// The `From` field with this address, and the display name of the header's first author.
fn from_field(header: &[u8], address: &str) -> String {
    let from = fields(header).find(|it| it.is("From"));
    let authors = from.map(|it| addresses(&it.unfolded())).unwrap_or_default();
    let name = authors.into_iter().find_map(|item| match item {
        AddressItem::Mailbox(mailbox) => Some(mailbox.name.unwrap_or_default()),
        _ => None,
    });
    let name = one_line(&String::from_utf8_lossy(&name.unwrap_or_default()));
    // Quotes would keep an encoded word from being decoded (RFC 2047 section 5).
    let needs_quotes = name.contains(|it: char| "()<>[]:;@\\,\"".contains(it))
        || (name.contains('.') && !name.contains("=?"));
    let name = match needs_quotes {
        true => format!("\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\"")),
        false => name,
    };
    let mut words = Vec::from_iter(name.split_ascii_whitespace().map(str::to_owned));
    words.push(match words.is_empty() {
        true => address.to_owned(),
        false => format!("<{address}>"),
    });
    field::fold("From", &words) + "\r\n"
}

/// Whether only other tags and prefixes stand before the tag.
fn has_tag(subject: &str, tag: &str, all: &[String]) -> bool {
    let Some((before, after)) = subject.split_once(tag) else {
        return false;
    };
    let is_in_word =
        tag.ends_with(char::is_alphanumeric) && after.starts_with(char::is_alphanumeric);
    let without = |text: String, other: &String| text.replacen(other.as_str(), "", 1);
    let before = all.iter().fold(before.to_owned(), without);
    let before = before.trim();
    let is_prefix = before.ends_with([':', '：', ']']) && before.chars().count() <= MAX_PREFIXES;
    !is_in_word && (before.is_empty() || is_prefix)
}

/// Replaces the field's name and the blanks after it. The subject itself keeps its bytes and charset.
fn tagged(header: &[u8], subject: &Field<'_>, tags: &str) -> Option<Patch> {
    if tags.is_empty() {
        return None;
    }
    let value = subject.raw.trim_ascii_start();
    let colon = memchr::memchr(b':', patch::clip(header, subject.range))?;
    let replaced = colon + 1 + subject.raw.len() - value.len();
    let encoded_end = if value.starts_with(b"=?") { " " } else { "" };
    let mut text = field::fold("Subject", &field::words(tags, encoded_end));
    let column = text.rsplit('\n').next().map_or(0, str::len);
    let first_line = memchr::memchr2(b'\r', b'\n', value).unwrap_or(value.len());
    text.push_str(match first_line {
        0 => "",
        length if column + 1 + length > MAX_LINE => "\r\n ",
        _ => " ",
    });
    Some(Patch {
        range: ByteRange::at(subject.range.start, replaced as u64),
        text: text.into(),
    })
}

#[cfg(test)]
mod tests {
    use postino_types::ShardId;

    use super::*;
    use crate::rewrite::assemble;

    fn edited(edits: &HeaderEdits, header: &str) -> String {
        let (header, size) = (header.as_bytes(), header.len() as u64);
        let local = edits.apply_for_delivery(header, size);
        assert!(local.iter().any(|it| matches!(it, Segment::Literal(_))));
        let remote = edits.apply(header, size).expect("a change");
        assert_eq!(assemble(&local, header), assemble(&remote, header));
        String::from_utf8(assemble(&remote, header)).expect("UTF-8")
    }

    #[test]
    fn all_fields_of_a_name_are_removed_but_not_our_trace() {
        let id = QueueId::mint(ShardId::new(1), 1_000, 7).expect("an id");
        let ours = format!("Received: by mx.test with ESMTP\r\n\tid {id};\r\n\tdate\r\n");
        let theirs = "Received: from pc\r\n\tby old.test (Postfix) id 4XkQ7T0Zb3z9sW; date\r\n";
        let header = format!("{ours}x-mailer: a\r\n b\r\n{theirs}To: c\r\nX-Mailer: d\r\n\r\n");
        let edits = HeaderEdits {
            removed: vec!["X-Mailer".into(), "received".into()],
            ..HeaderEdits::default()
        };
        assert_eq!(edited(&edits, &header), format!("{ours}To: c\r\n\r\n"));
        assert_eq!(edits.apply(ours.as_bytes(), 999), None);
    }

    #[test]
    fn a_new_author_keeps_the_display_name_and_is_the_only_one() {
        let edits = HeaderEdits {
            author: Some("n@a.test".into()),
            ..HeaderEdits::default()
        };
        for (old, new) in [
            ("From: root@host\r\n", "n@a.test"),
            ("", "n@a.test"),
            (
                "from: root@host (Cron Daemon)\r\n",
                "Cron Daemon <n@a.test>",
            ),
            (
                "From: =?utf-8?q?J=C3=B6?=\r\n <j@b>\r\n",
                "=?utf-8?q?J=C3=B6?= <n@a.test>",
            ),
            (
                "From: \"a\\\" <b@c>, d\" <j@b>\r\n",
                "\"a\\\" <b@c>, d\" <n@a.test>",
            ),
            ("From: A <a@b>, B <b@b>\r\nFrom: c@b\r\n", "A <n@a.test>"),
        ] {
            let header = format!("{old}To: c\r\n\r\n");
            assert_eq!(
                edited(&edits, &header),
                format!("From: {new}\r\nTo: c\r\n\r\n")
            );
        }
    }
}
