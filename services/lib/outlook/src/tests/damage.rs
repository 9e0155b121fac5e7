//! Damaged files and other formats.

use std::fs;
use std::os::unix::fs::FileExt;

use super::*;
use crate::Error;

fn overwrite(file: &NamedTempFile, offset: u64, bytes: &[u8]) {
    file.as_file().write_all_at(bytes, offset).unwrap();
}

#[test]
fn a_damaged_attachment_or_item_affects_nothing_else() {
    let mut offsets = Vec::new();
    let file = written(UNICODE, |pst| {
        for item in [with_file(mail("a"), vec![1; 9000]), contact("b"), mail("c")] {
            offsets.push(pst.add(TOP, &item).unwrap());
        }
    });
    overwrite(&file, offsets[0], b"junk");
    // The last block of the second item lists its subnodes; the one before has its properties.
    overwrite(&file, offsets[2] - 64 - 32, &[0; 32]);
    let pst = open(&file);
    let (top, ids) = (&pst.folders[0], &pst.folders[0].items);
    let first = pst.item(ids[0]).unwrap();
    assert_eq!(
        first.omissions,
        ["attachment 1: damaged: block 0x4 has a wrong checksum"]
    );
    assert_eq!(
        (first.item.recipients.len(), first.item.attachments.len()),
        (1, 0)
    );
    assert!(matches!(pst.item(ids[1]), Err(Error::Damaged(_))));
    assert_eq!(
        pst.subjects(top, &ids[1..2]),
        [(ids[1], "b".to_owned())].into()
    );
    assert_eq!(pst.item(ids[2]).unwrap().omissions, [""; 0]);
}

#[test]
fn the_table_names_the_items_of_a_lost_index_page() {
    let file = written(UNICODE, |pst| {
        (0..60).for_each(|it| _ = pst.add(TOP, &mail(&it.to_string())).unwrap())
    });
    // The last page is the root of the node B-tree, and the one before it is the last leaf.
    overwrite(
        &file,
        file.as_file().metadata().unwrap().len() - 1024,
        &[0; 512],
    );
    let pst = open(&file);
    assert!(pst.damage[0].contains("is overwritten"), "{:?}", pst.damage);
    let (read, lost): (Vec<u32>, Vec<u32>) = pst.folders[0]
        .items
        .iter()
        .partition(|it| pst.item(**it).is_ok());
    assert_eq!((read.len(), lost.len()), (49, 11));
    assert_eq!(pst.subjects(&pst.folders[0], &lost)[&lost[10]], "59");
}

#[test]
fn folders_in_a_cycle_or_without_a_node_keep_their_items() {
    let pst = open(&written(UNICODE, |pst| {
        let one = pst.folder(TOP, "one", "");
        let other = pst.folder(one, "other", "");
        pst.folders.get_mut(&one).unwrap().0 = other;
        for folder in [other, 0x9002] {
            pst.add(folder, &mail("a")).unwrap();
        }
    }));
    let filled = pst
        .folders
        .iter()
        .filter(|it| it.items.len() == 1 && it.visibility == Visibility::Shown);
    assert_eq!(
        Vec::from_iter(filled.map(|it| it.name.as_str())),
        ["other", "Folder 0x9002"]
    );
}

#[test]
fn other_formats_are_refused_with_advice() {
    for (offset, bytes, advice) in [
        (0, &b"PK"[..], "not a PST file"),
        (8, b"SO", "an OST file"),
        (10, &[36], "readpst"),
        (10, &[99], "this version"),
        (513, &[0x10], "unsupported encryption"),
    ] {
        let file = written(UNICODE, |_| {});
        overwrite(&file, offset, bytes);
        let error = Pst::open(File::open(&file).unwrap(), None)
            .err()
            .unwrap()
            .to_string();
        assert!(error.contains(advice), "{error}");
    }
    let document = cfb::CompoundFile::create(Cursor::new(Vec::new())).unwrap();
    assert!(matches!(
        read_msg(document.into_inner()),
        Err(Error::Unsupported(_))
    ));
}

/// Each change gives the same items or a report, and never a panic.
#[test]
fn no_item_of_a_changed_pst_file_goes_missing_in_silence() {
    let item = with_item(with_file(meeting("a"), vec![1; 4000]), mail("b"));
    let mut random = fastrand::Rng::with_seed(0);
    for width in [UNICODE, ANSI] {
        let file = written(width, |pst| {
            (0..2).for_each(|_| _ = pst.add(TOP, &item).unwrap())
        });
        let whole = fs::read(&file).unwrap();
        for round in 0..300 {
            let (mut bytes, at) = (whole.clone(), random.usize(0x4800..whole.len()));
            match round % 10 {
                0 => bytes.truncate(at),
                _ => bytes[at] ^= random.u8(1..),
            }
            fs::write(&file, bytes).unwrap();
            let pst = open(&file);
            let mut accounted = 0;
            for id in pst.folders.iter().flat_map(|it| &it.items) {
                accounted += 1;
                if let Ok(mut parsed) = pst.item(*id) {
                    strip_row_ids(&mut parsed.item);
                    let is_reported = !parsed.omissions.is_empty() || !pst.damage.is_empty();
                    assert!(is_reported || is_same(&parsed.item, &item), "offset {at}");
                }
            }
            assert!(accounted == 2 || !pst.damage.is_empty(), "offset {at}");
        }
    }
}

#[test]
fn an_msg_file_without_an_attachments_data_keeps_the_rest() {
    let bytes = msg::write(&with_file(mail("a"), vec![1; 100])).unwrap();
    assert!(matches!(
        read_msg(Cursor::new(&bytes[..600])),
        Err(Error::Damaged(_))
    ));
    let mut file = cfb::CompoundFile::open(Cursor::new(bytes)).unwrap();
    file.remove_stream("/__attach_version1.0_#00000000/__substg1.0_37010102")
        .unwrap();
    let parsed = read_msg(file.into_inner()).unwrap();
    assert!(
        parsed.omissions[0].starts_with("attachment 1: damaged"),
        "{:?}",
        parsed.omissions
    );
    assert!(is_same(&parsed.item, &mail("a")));
}

#[test]
fn a_compressed_msg_file_gets_advice() {
    let error = read_msg(Cursor::new(b"\x1f\x8b\x08")).unwrap_err();
    assert!(error.to_string().ends_with("decompress it first"));
}
