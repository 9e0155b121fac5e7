//! Writes PST and MSG files for tests, from MS-PST and MS-OXMSG. The end-to-end tests include it too.

mod database;
mod heap;
pub(crate) mod msg;
pub(crate) mod pst;

use postino_mapi::{Attachment, Guid, Item, Key, Properties, Value};

/// 2020-03-02 10:00:00 UTC as a FILETIME.
pub(crate) const TIME: i64 = (1_583_143_200 + 11_644_473_600) * 10_000_000;
const APPOINTMENT: Guid = *b"\x02\x20\x06\0\0\0\0\0\xc0\0\0\0\0\0\0\x46";

pub(crate) fn text(text: &str) -> Value {
    Value::Text(text.to_owned())
}

pub(crate) fn tags<const N: usize>(values: [(u16, Value); N]) -> Properties {
    values
        .into_iter()
        .map(|(id, value)| (Key::Tag(id), value))
        .collect()
}

/// A message that was read.
pub(crate) fn mail(subject: &str) -> Item {
    Item {
        properties: tags([
            (0x001a, text("IPM.Note")),
            (0x0037, text(subject)),
            (0x0039, Value::Time(TIME)),
            (0x0064, text("SMTP")),
            (0x0065, text("alice@example.org")),
            (0x0e06, Value::Time(TIME)),
            (0x0e07, Value::Integer(1)),
            (0x1000, text("The text.")),
        ]),
        recipients: vec![tags([
            (0x0c15, Value::Integer(1)),
            (0x3001, text("Bob")),
            (0x3002, text("SMTP")),
            (0x3003, text("bob@example.org")),
        ])],
        attachments: Vec::new(),
    }
}

/// A meeting of one hour, to which Alice has invited Bob.
pub(crate) fn meeting(subject: &str) -> Item {
    let mut item = mail(subject);
    item.properties.extend([
        (Key::Tag(0x001a), text("IPM.Appointment")),
        (Key::Id(APPOINTMENT, 0x820d), Value::Time(TIME)),
        (
            Key::Id(APPOINTMENT, 0x820e),
            Value::Time(TIME + 36_000_000_000),
        ),
        (Key::Id(APPOINTMENT, 0x8217), Value::Integer(1)),
    ]);
    item
}

pub(crate) fn contact(name: &str) -> Item {
    Item {
        properties: tags([
            (0x001a, text("IPM.Contact")),
            (0x0037, text(name)),
            (0x3001, text(name)),
        ]),
        ..Item::default()
    }
}

pub(crate) fn with_file(mut item: Item, bytes: Vec<u8>) -> Item {
    let properties = tags([
        (0x3701, Value::Binary(bytes)),
        (0x3705, Value::Integer(1)),
        (0x3707, text("data.bin")),
    ]);
    item.attachments.push(Attachment {
        properties,
        item: None,
    });
    item
}

pub(crate) fn with_item(mut item: Item, attached: Item) -> Item {
    item.attachments.push(Attachment {
        properties: tags([(0x3705, Value::Integer(5))]),
        item: Some(attached),
    });
    item
}

/// A value's type and bytes. A list has those of its elements.
fn encode(value: &Value) -> (u16, Vec<Vec<u8>>) {
    let (kind, bytes) = match value {
        Value::Integer(it) => match i32::try_from(*it) {
            Ok(it) => (0x0003, it.to_le_bytes().to_vec()),
            Err(_) => (0x0014, it.to_le_bytes().to_vec()),
        },
        Value::Float(it) => (0x0005, it.to_le_bytes().to_vec()),
        Value::Time(it) => (0x0040, it.to_le_bytes().to_vec()),
        Value::Text(it) => (0x001f, utf16(it)),
        Value::Text8(it) => (0x001e, it.clone()),
        Value::Binary(it) => (0x0102, it.clone()),
        Value::List(all) => {
            let parts = all.iter().flat_map(|it| encode(it).1).collect();
            return (encode(&all[0]).0 | 0x1000, parts);
        }
    };
    (kind, vec![bytes])
}

fn is_variable(kind: u16) -> bool {
    matches!(kind & 0xfff, 0x001e | 0x001f | 0x0102)
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Little-endian integers, each with its width.
fn pack(fields: &[(u64, usize)]) -> Vec<u8> {
    fields
        .iter()
        .flat_map(|(value, width)| value.to_le_bytes().into_iter().take(*width))
        .collect()
}

/// Gives ids to named properties in the order of their first use.
#[derive(Default)]
struct Names(Vec<Key>);

impl Names {
    fn id(&mut self, key: &Key) -> u16 {
        if let Key::Tag(id) = key {
            return *id;
        }
        let index = self.0.iter().position(|it| it == key).unwrap_or_else(|| {
            self.0.push(key.clone());
            self.0.len() - 1
        });
        0x8000 + index as u16
    }

    /// The streams of GUIDs, entries and strings.
    fn streams(&self) -> [Vec<u8>; 3] {
        let [mut guids, mut entries, mut strings] = [const { Vec::new() }; 3];
        for (index, key) in (0..).zip(&self.0) {
            let (guid, name, is_string) = match key {
                Key::Id(guid, id) => (guid, u64::from(*id), 0),
                Key::Name(guid, name) => {
                    let (offset, name) = (strings.len(), utf16(name));
                    strings.extend(pack(&[(name.len() as u64, 4)]));
                    strings.extend(name);
                    strings.resize(strings.len().next_multiple_of(4), 0);
                    (guid, offset as u64, 1)
                }
                Key::Tag(_) => continue,
            };
            guids.extend(guid);
            entries.extend(pack(&[
                (name, 4),
                ((index + 3) << 1 | is_string, 2),
                (index, 2),
            ]));
        }
        [guids, entries, strings]
    }
}
