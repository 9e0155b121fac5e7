//! Changes to a message.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use postino_message::fields;

/// One change. A number counts the [`fields`] of the header as the client sent it, from 0, so the
/// edits of different checks do not disturb each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Edit {
    /// Adds a field above our `Received` field.
    Prepend(NewField),
    /// Adds a field before the numbered one, or at the end if there are not that many.
    Insert(usize, NewField),
    /// Adds a field at the end.
    Append(NewField),
    /// Removes the numbered field. With `Insert`, this replaces it.
    Remove(usize),
    /// Replaces the body. The last such edit wins.
    ReplaceBody(Bytes),
}

/// Exactly one header field, with its final CRLF.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NewField(Vec<u8>);

impl NewField {
    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Builds `name: value`, or `None` if the name is invalid (RFC 5322 section 3.6.8). Line breaks
    /// in the value become folds and NUL is dropped, so a value cannot start another field.
    pub(crate) fn new(name: &str, value: impl AsRef<[u8]>) -> Option<Self> {
        let valid = |byte: u8| byte.is_ascii_graphic() && byte != b':';
        if name.is_empty() || !name.bytes().all(valid) {
            return None;
        }
        let mut value = value.as_ref().to_vec();
        value.retain(|byte| *byte != 0);
        let lines = value.split(|byte| matches!(byte, b'\r' | b'\n'));
        let mut field = format!("{name}:").into_bytes();
        for (number, line) in lines.filter(|l| !l.trim_ascii().is_empty()).enumerate() {
            if number > 0 {
                field.extend_from_slice(b"\r\n");
            }
            if !matches!(line.first(), Some(b' ' | b'\t')) {
                field.push(b' ');
            }
            field.extend_from_slice(line);
        }
        field.extend_from_slice(b"\r\n");
        Some(Self(field))
    }
}

/// A header after its edits.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Edited {
    /// The fields above our `Received` field.
    pub(crate) top: Vec<u8>,
    /// The client's header, or `None` if it is unchanged.
    pub(crate) header: Option<Vec<u8>>,
}

/// Applies edits to a header block of whole lines. Untouched lines keep every byte.
pub(crate) fn edited(header: &[u8], edits: &[Edit]) -> Edited {
    let mut top = Vec::new();
    let mut removed = HashSet::new();
    let mut inserted: HashMap<usize, Vec<u8>> = HashMap::new();
    let mut appended = Vec::new();
    let mut count = None;
    for edit in edits {
        match edit {
            Edit::Prepend(field) => top.extend_from_slice(&field.0),
            Edit::Insert(at, field)
                if *at < *count.get_or_insert_with(|| fields(header).count()) =>
            {
                inserted.entry(*at).or_default().extend(&field.0);
            }
            Edit::Insert(_, field) | Edit::Append(field) => appended.extend_from_slice(&field.0),
            Edit::Remove(at) => {
                removed.insert(*at);
            }
            Edit::ReplaceBody(_) => {}
        }
    }
    if removed.is_empty() && inserted.is_empty() && appended.is_empty() {
        return Edited { top, header: None };
    }
    let mut result = Vec::with_capacity(header.len() + appended.len());
    let mut copied = 0;
    for (number, field) in fields(header).enumerate() {
        let (start, end) = (field.range.start as usize, field.range.end as usize);
        result.extend_from_slice(&header[copied..start]);
        result.extend(inserted.remove(&number).unwrap_or_default());
        copied = if removed.contains(&number) {
            end
        } else {
            start
        };
    }
    result.extend_from_slice(&header[copied..]);
    result.extend(appended);
    Edited {
        top,
        header: Some(result),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(name: &str, value: &str) -> NewField {
        NewField::new(name, value).expect("a valid name")
    }

    #[test]
    fn a_value_cannot_start_a_field_or_end_the_header() {
        for (value, expected) in [
            ("a", "X: a\r\n"),
            ("", "X:\r\n"),
            ("a\r\n\tb", "X: a\r\n\tb\r\n"),
            ("a\nBcc: b\r\n\r\nc\r\0\n", "X: a\r\n Bcc: b\r\n c\r\n"),
        ] {
            assert_eq!(field("X", value).0, expected.as_bytes(), "{value:?}");
        }
        for name in ["", "A B", "A:", "A\r\nB", "Ä"] {
            assert_eq!(NewField::new(name, "a"), None, "{name:?}");
        }
    }

    #[test]
    fn numbers_refer_to_the_original_header() {
        let header = b"A: 1\r\n folded\r\nno field\r\nB : 2\r\nC: 3\r\n";
        let edits = [
            Edit::Remove(0),
            Edit::Append(field("Z", "z")),
            Edit::Remove(2),
            Edit::Insert(2, field("C", "new")),
            Edit::Insert(9, field("Y", "y")),
            Edit::Remove(9),
            Edit::Prepend(field("T", "t")),
        ];
        let result = edited(header, &edits);
        assert_eq!(result.top, b"T: t\r\n");
        let expected = b"no field\r\nB : 2\r\nC: new\r\nZ: z\r\nY: y\r\n";
        assert_eq!(result.header.as_deref(), Some(&expected[..]));
        assert_eq!(edited(header, &edits[6..]).header, None);
    }
}
