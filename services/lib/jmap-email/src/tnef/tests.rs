use super::*;
use crate::tests::get;

const MAX_FILES: usize = 500;
const SUBJECT: u16 = 0x8004;
const FILE_DATA: u16 = 0x800f;
const FILE_TITLE: u16 = 0x8010;
const FILE_START: u16 = 0x9002;
const MESSAGE_PROPERTIES: u16 = 0x9003;
const FILE_PROPERTIES: u16 = 0x9005;
const CODE_PAGE: u16 = 0x9007;
const TAG_RTF: u16 = 0x1009;
const TAG_HTML: u16 = 0x1013;
const TAG_DATA: u16 = 0x3701;
const TAG_LONG_NAME: u16 = 0x3707;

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
fn an_rtf_body_is_shown_as_the_body() {
    let shown = |rtf: &[u8]| {
        let stored = [b"\0\0\0\0\0\0\0\0MELA\0\0\0\0", rtf].concat();
        let list = properties(&[(0x102, TAG_RTF, &stored)]);
        let message = to_message(&stream(&[(MESSAGE_PROPERTIES, &list)])).unwrap();
        let wanted = ["preview", "htmlBody", "attachments"];
        let email = get(
            &message,
            &wanted,
            json!({"bodyProperties": ["name", "type"]}),
        );
        json!([
            email["preview"],
            email["htmlBody"][0]["type"],
            email["attachments"][0]["name"]
        ])
    };
    assert_eq!(
        shown(br"{\rtf1\ansi Gr\'fc\'df {\b dich}}"),
        json!(["Grüß dich", "text/plain", "message.rtf"])
    );
    assert_eq!(
        shown(br"{\rtf1\fromhtml1{\*\htmltag <p>}Hello}"),
        json!(["Hello", "text/html", null])
    );
}
