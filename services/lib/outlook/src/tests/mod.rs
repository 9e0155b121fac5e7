//! The readers on files that the tests write.

mod damage;
mod writer;

use std::fs::File;
use std::io::Cursor;

use postino_mapi::{Item, Key, MAX_DEPTH, Value};
use tempfile::NamedTempFile;

use crate::{Parsed, Pst, Role, Visibility, read_msg};
use writer::pst::{ANSI, ROOT, TOP, UNICODE, Writer, entry};
use writer::{contact, mail, meeting, msg, tags, text, with_file, with_item};

fn written(width: usize, fill: impl FnOnce(&mut Writer)) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    let mut writer = Writer::create(file.path(), width).unwrap();
    fill(&mut writer);
    writer.finish().unwrap();
    file
}

fn open(file: &NamedTempFile) -> Pst {
    Pst::open(File::open(file).unwrap(), None).unwrap()
}

/// The item as each of the three formats returns it.
fn through_all_formats(item: &Item) -> [Parsed; 3] {
    let [unicode, ansi] = [UNICODE, ANSI].map(|width| {
        let pst = open(&written(width, |it| _ = it.add(TOP, item).unwrap()));
        assert_eq!(pst.damage, [""; 0]);
        let mut parsed = pst.item(pst.folders[0].items[0]).unwrap();
        strip_row_ids(&mut parsed.item);
        parsed
    });
    [
        unicode,
        ansi,
        read_msg(Cursor::new(msg::write(item).unwrap())).unwrap(),
    ]
}

fn strip_row_ids(item: &mut Item) {
    for recipient in &mut item.recipients {
        recipient.retain(|key, _| !matches!(key, Key::Tag(0x67f2 | 0x67f3)));
    }
    item.attachments
        .iter_mut()
        .flat_map(|it| &mut it.item)
        .for_each(strip_row_ids);
}

fn is_same(a: &Item, b: &Item) -> bool {
    a.properties == b.properties
        && a.recipients == b.recipients
        && a.attachments.len() == b.attachments.len()
        && a.attachments.iter().zip(&b.attachments).all(|(a, b)| {
            a.properties == b.properties
                && a.item.is_some() == b.item.is_some()
                && a.item.iter().zip(&b.item).all(|(a, b)| is_same(a, b))
        })
}

fn assert_survives(item: &Item) {
    for (format, parsed) in through_all_formats(item).iter().enumerate() {
        assert_eq!(parsed.omissions, [""; 0], "format {format}");
        assert!(is_same(&parsed.item, item), "format {format}");
    }
}

#[test]
fn every_type_of_value_and_name_is_read() {
    let mut item = with_item(
        meeting("Größe 大 🙂"),
        with_file(contact("Ann"), b"abc".to_vec()),
    );
    item.properties.insert(
        Key::Name([7; 16], "Keywords".to_owned()),
        Value::List(vec![text("a"), text("bc")]),
    );
    item.properties.extend(tags([
        (0x6001, Value::Integer(-2)),
        (0x6002, Value::Integer(1 << 40)),
        (0x6003, Value::Float(0.5)),
        (0x6004, Value::Text8(b"\x82\xa0".to_vec())),
        (0x6005, text("")),
        (
            0x6006,
            Value::List(vec![Value::Integer(1), Value::Integer(2)]),
        ),
        (
            0x6007,
            Value::List(vec![Value::Binary(vec![1]), Value::Binary(Vec::new())]),
        ),
    ]));
    assert_survives(&item);
}

#[test]
fn structures_of_several_blocks_and_levels_are_read() {
    // More than 2,043 blocks need two levels of a data tree in both formats.
    let bytes = (0..251).collect::<Vec<u8>>().repeat(67_000);
    let mut item = with_file(mail("large"), bytes);
    for number in 0..500 {
        item.recipients.push(tags([(
            0x3001,
            text(&format!("Recipient number {number}")),
        )]));
        item.properties
            .insert(Key::Tag(0x6000 + number), text("a value in the heap"));
    }
    // More than 340 subnodes need two levels.
    assert_survives(&(0..345).fold(item, |item, number| with_file(item, vec![number as u8])));
}

#[test]
fn nesting_is_bounded() {
    let item = (0..MAX_DEPTH + 3).fold(mail("inner"), |inner, _| with_item(mail("outer"), inner));
    for parsed in through_all_formats(&item) {
        let levels =
            std::iter::successors(Some(&parsed.item), |it| it.attachments[0].item.as_ref());
        assert_eq!(levels.count(), MAX_DEPTH + 1);
    }
}

#[test]
fn a_subject_loses_its_marker() {
    let pst = open(&written(UNICODE, |it| {
        _ = it.add(TOP, &mail("\u{1}\u{5}RE: a")).unwrap()
    }));
    let item = pst.item(pst.folders[0].items[0]).unwrap().item;
    assert_eq!(item.properties[&Key::Tag(0x0037)], text("RE: a"));
}

#[test]
fn roles_come_from_entry_ids_and_not_from_names() {
    let pst = open(&written(UNICODE, |pst| {
        let [inbox, trash, calendar, junk, decoy, hidden] =
            ["a", "b", "c", "d", "Inbox", "f"].map(|name| pst.folder(TOP, name, ""));
        pst.folder(hidden, "g", "");
        pst.folder(ROOT, "h", "");
        pst.inbox = inbox;
        pst.store.extend(tags([(0x35e3, entry(trash))]));
        let mut others = vec![entry(decoy); 4];
        others.push(entry(junk));
        let entries = tags([(0x36d0, entry(calendar)), (0x36d8, Value::List(others))]);
        pst.folders.get_mut(&inbox).unwrap().1.extend(entries);
        pst.folders
            .get_mut(&hidden)
            .unwrap()
            .1
            .extend(tags([(0x10f4, Value::Integer(1))]));
    }));
    let (shown, hidden): (Vec<_>, Vec<_>) = pst.folders[1..]
        .iter()
        .partition(|it| it.visibility == Visibility::Shown);
    let expected = [
        ("a", Some(Role::Inbox)),
        ("b", Some(Role::Trash)),
        ("c", Some(Role::Calendar)),
        ("d", Some(Role::Junk)),
        ("Inbox", None),
    ];
    assert_eq!(
        Vec::from_iter(shown.iter().map(|it| (it.name.as_str(), it.role))),
        expected
    );
    assert_eq!(
        Vec::from_iter(hidden.iter().map(|it| it.name.as_str())),
        ["f", "g", "", "h"]
    );
}

#[test]
fn folder_names_have_the_code_page_of_the_items() {
    let file = written(ANSI, |pst| {
        let folder = pst.folder(TOP, "", "");
        pst.folders.get_mut(&folder).unwrap().1 =
            tags([(0x3001, Value::Text8(b"\xcf\xee\xf7\xf2\xe0".to_vec()))]);
        let mut item = mail("a");
        item.properties
            .insert(Key::Tag(0x3fde), Value::Integer(20866));
        pst.add(folder, &item).unwrap();
    });
    assert_eq!(open(&file).folders[1].name, "Почта");
    let pst = Pst::open(File::open(&file).unwrap(), Some(1252)).unwrap();
    assert_eq!(pst.folders[1].name, "Ïî÷òà");
}

#[test]
fn a_long_header_resolves_its_author_in_other_items() {
    let (mut first, mut second) = (mail("first"), mail("second"));
    let header = format!(
        "Received: {}\r\nFrom: ann@example.org\r\n",
        "x".repeat(5000)
    );
    let author = text("/o=Org/cn=ann");
    first
        .properties
        .extend(tags([(0x0065, author.clone()), (0x007d, text(&header))]));
    second.properties.extend(tags([(0x0065, author)]));
    let pst = open(&written(UNICODE, |it| _ = it.add(TOP, &first).unwrap()));
    assert_eq!(
        postino_mapi::convert(&second, &pst.context).warnings,
        [""; 0]
    );
    let without = postino_mapi::convert(&second, &postino_mapi::Context::default());
    assert!(without.warnings[0].contains("unknown.invalid"));
}

/// Leaves a file for measurements, and for other readers.
#[test]
#[ignore = "writes $POSTINO_PST_ITEMS messages of 50 kB to $POSTINO_PST"]
fn write_a_large_file() {
    let [path, count] = ["POSTINO_PST", "POSTINO_PST_ITEMS"].map(|it| std::env::var(it).unwrap());
    let mut pst = Writer::create(path.as_ref(), UNICODE).unwrap();
    let folders = ["Inbox", "Work", "Old"].map(|name| pst.folder(TOP, name, "IPF.Note"));
    for number in 0..count.parse().unwrap() {
        let mut item = with_file(
            mail(&format!("Message {number}")),
            vec![number as u8; 50_000],
        );
        item.properties.insert(
            Key::Tag(0x0e06),
            Value::Time(writer::TIME + number as i64 * 10_000_000),
        );
        // pffexport refuses a file without named properties.
        item.properties
            .insert(Key::Name([7; 16], "a".to_owned()), text("b"));
        pst.add(folders[number % 3_usize], &item).unwrap();
    }
    pst.finish().unwrap();
}
