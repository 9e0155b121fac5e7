use super::*;
use crate::tests::get;

fn stream(attributes: &[(u16, &[u8])]) -> Vec<u8> {
    let mut out = b"\x78\x9f\x3e\x22\x01\x00".to_vec();
    for (id, data) in attributes {
        let length = u32::try_from(data.len()).unwrap().to_le_bytes();
        out.extend([&[1][..], &id.to_le_bytes(), &[6, 0], &length, data, &[0, 0]].concat());
    }
    out
}

/// Properties of variable size, by type and id. A named list of two numbers precedes them.
fn properties(all: &[(u16, u16, &[u8])]) -> Vec<u8> {
    let number = |n: usize| u32::try_from(n).unwrap().to_le_bytes();
    let mut out = [&number(all.len() + 1)[..], b"\x03\x10\x01\x80", &[7; 16]].concat();
    out.extend([number(1), number(2), *b"n\0\0\0", number(2), [9; 4], [9; 4]].concat());
    for (kind, id, value) in all {
        out.extend([kind.to_le_bytes(), id.to_le_bytes()].concat());
        out.extend([&number(1)[..], &number(value.len()), value].concat());
        out.resize(out.len().next_multiple_of(4), 0);
    }
    out
}

fn sample() -> Vec<u8> {
    let name = "Größe 計.pdf\0".encode_utf16().flat_map(u16::to_le_bytes);
    let item = [&[0; 16][..], &stream(&[(SUBJECT, b"Inner\0")])].concat();
    stream(&[
        (CODE_PAGE, &1251_u64.to_le_bytes()),
        (SUBJECT, b"\xcf\xeb\xe0\xed\0"),
        (
            MESSAGE_PROPERTIES,
            &properties(&[(0x102, TAG_HTML, b"<p>Hello")]),
        ),
        (FILE_START, &[0; 14]),
        (FILE_TITLE, b"GROSSE~1.PDF\0"),
        (FILE_DATA, b"%PDF-"),
        (
            FILE_PROPERTIES,
            &properties(&[(0x1f, TAG_LONG_NAME, &name.collect::<Vec<_>>())]),
        ),
        (FILE_START, &[0; 14]),
        (FILE_TITLE, b"\xc0\r\n\0"),
        (FILE_PROPERTIES, &properties(&[(0xd, TAG_DATA, &item)])),
    ])
}

#[test]
fn the_body_and_the_files_become_parts() {
    let message = to_message(&[&sample()[..], b"\r\n"].concat()).unwrap();
    let arguments = json!({"bodyProperties": ["name", "type", "size"]});
    assert_eq!(
        get(&message, &["subject", "preview", "attachments"], arguments),
        json!({"subject": "План", "preview": "Hello", "attachments": [
            {"name": "Größe 計.pdf", "type": "application/octet-stream", "size": 5},
            {"name": "А", "type": "application/ms-tnef", "size": 23},
        ]})
    );
}

#[test]
fn damaged_streams_are_refused_without_a_panic() {
    let whole = sample();
    assert!(to_message(b"From: a").is_none());
    assert!(to_message(&whole[..whole.len() - 10]).is_none());
    assert!(to_message(&stream(&[(FILE_START, &[][..]); MAX_FILES])).is_some());
    assert!(to_message(&stream(&[(FILE_START, &[][..]); MAX_FILES + 1])).is_none());
    for at in 0..whole.len() {
        let mut changed = whole.clone();
        changed[at] = 0xff;
        to_message(&changed);
        to_message(&whole[..at]);
    }
}

#[test]
fn rtf_is_decompressed() {
    // Six bytes of the dictionary, two literals, a reference that overlaps itself, a literal, the end.
    let data = b"\0\0\0\0\0\0\0\0LZFu\0\0\0\0\x29\x00\x04 a\x0d\x61}\x0d\xb0";
    assert_eq!(rtf::decompress(data).unwrap(), b"{\\rtf1 aaaa}");
    assert_eq!(rtf::decompress(&data[..data.len() - 1]), None);
}
