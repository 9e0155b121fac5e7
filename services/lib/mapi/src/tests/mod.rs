//! Conversions of items that the tests make.

mod calendar;
mod contact;
mod mail;

use postino_calendar::{Component, parse_utc};

use crate::source::EPOCH;
use crate::*;

fn text(text: &str) -> Value {
    Value::Text(text.to_owned())
}

fn binary(bytes: &[u8]) -> Value {
    Value::Binary(bytes.to_vec())
}

fn rtf(document: &str) -> Value {
    binary(format!("\0\0\0\0\0\0\0\0MELA\0\0\0\0{document}").as_bytes())
}

/// From `20260302T090000`.
fn seconds(time: &str) -> i64 {
    parse_utc(&format!("{time}Z")).unwrap()
}

fn time(time: &str) -> Value {
    Value::Time((seconds(time) - EPOCH) * 10_000_000)
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn item<const N: usize>(class: &str, properties: [(Key, Value); N]) -> Item {
    let mut item = Item::default();
    item.properties.insert(keys::CLASS, text(class));
    item.properties.extend(properties);
    item
}

fn recipient(kind: i64, name: &str, address: &str) -> Properties {
    Properties::from([
        (keys::RECIPIENT_TYPE, Value::Integer(kind)),
        (keys::DISPLAY_NAME, text(name)),
        (Key::Tag(0x3003), text(address)),
    ])
}

fn file(name: &str, data: &[u8]) -> Attachment {
    Attachment {
        properties: [(keys::LONG_NAME, text(name)), (keys::DATA, binary(data))].into(),
        item: None,
    }
}

fn one_off(name: &str, address: &str) -> Vec<u8> {
    let strings = utf16(&format!("{name}\0SMTP\0{address}\0"));
    [&[0; 4], party::ONE_OFF, &[0, 0, 1, 0x80], &strings].concat()
}

/// The text of a conversion, and its omissions.
fn converted(item: &Item, context: &Context) -> (String, Vec<String>) {
    let converted = convert(item, context);
    let text = match converted.object {
        Object::Mail(mail) => String::from_utf8_lossy(&mail.bytes).into_owned(),
        Object::Event(it) | Object::Task(it) | Object::Card(it) => it.text,
        Object::Unsupported(reason) => reason,
    };
    (text, converted.omissions)
}

/// The text of a conversion that omits nothing.
fn whole(item: &Item) -> String {
    let (text, omissions) = converted(item, &Context::default());
    assert_eq!(omissions, [""; 0]);
    text
}

#[track_caller]
fn assert_lines(text: &str, lines: &[&str]) {
    let unfolded = text.replace("\r\n ", "");
    for line in lines {
        assert!(
            unfolded.lines().any(|it| it == *line),
            "no {line} in\n{text}"
        );
    }
}

fn mutate(item: &mut Item, random: &mut fastrand::Rng) {
    let attached = item.attachments.iter_mut().map(|it| &mut it.properties);
    let all = attached
        .chain(&mut item.recipients)
        .chain([&mut item.properties]);
    for value in all.flat_map(|it| it.values_mut()) {
        let value = match value {
            Value::List(values) => &mut values[0],
            other => other,
        };
        match value {
            Value::Binary(bytes) if random.u8(..8) == 0 => {
                bytes.truncate(random.usize(..bytes.len()))
            }
            Value::Binary(bytes) if random.bool() => {
                let at = random.usize(..bytes.len());
                bytes[at] = [0, 0xff, random.u8(..)][random.usize(..3)];
            }
            _ if random.u8(..4) > 0 => {}
            Value::Integer(it) | Value::Time(it) => *it = random.i64(..) >> random.u8(..64),
            Value::Text(text) => {
                text.insert_str(0, ["\r\nX: y", "é", "\0", "<\""][random.usize(..4)])
            }
            _ => {}
        }
    }
}

#[test]
fn damaged_items_convert_without_a_panic() {
    let mut random = fastrand::Rng::with_seed(57);
    for sample in [mail::sample(), calendar::sample(), contact::sample_group()] {
        for _ in 0..300 {
            let mut item = sample.clone();
            mutate(&mut item, &mut random);
            match convert(&item, &Context::default()).object {
                Object::Event(it) | Object::Card(it) => {
                    let parsed = Component::parse(it.text.as_bytes()).unwrap();
                    assert!(parsed.is("VCALENDAR") || parsed.is("VCARD"));
                }
                Object::Mail(it) => assert!(postino_message::first_field(&it.bytes, "X").is_none()),
                _ => {}
            }
        }
    }
}
