//! The files of readpst and Cyrus, and messages that have passed through several programs.

use super::*;

/// A message as readpst 0.6.76 writes it.
fn converted(subject: &str, fields: &str) -> Vec<u8> {
    let boundary = "--boundary-LibPST-iamunique-1_-_-";
    let mime =
        format!("MIME-Version: 1.0\nContent-Type: multipart/mixed;\n\tboundary=\"{boundary}\"");
    let body = format!("\n--{boundary}\n\ntext\n--{boundary}--\n");
    format!("Subject: {subject}\n{fields}{mime}\n\n{body}\n").into()
}

fn in_mbox(message: Vec<u8>) -> Vec<u8> {
    [
        b"From \"a@x.test\" Tue Nov 14 22:13:20 2023\n".into(),
        message,
    ]
    .concat()
}

#[test]
fn every_layout_of_readpst_gives_the_folders_and_flags() {
    let inbox = converted("a", "X-Status: D\nStatus: RO\n");
    let (work, sent) = (converted("b", ""), converted("c", "Status: RO\n"));
    let layouts = [
        [
            "Data/Posteingang/mbox",
            "Data/Posteingang/R&-D/mbox",
            "Data/Sent Items/mbox",
        ],
        ["Inbox/mbox", "Inbox/R&-D/mbox", "Sent Items/mbox"],
        [
            ".Data.directory/.Inbox.directory/Inbox.mbox",
            ".Data.directory/.Inbox.directory/.R&-D.directory/R&-D.mbox",
            ".Data.directory/.Sent Items.directory/Sent Items.mbox",
        ],
        ["Data/Inbox/1", "Data/Inbox/R&-D/1", "Data/Sent Items/1"],
        [
            "Data/Inbox/1.eml",
            "Data/Inbox/R&-D/1.eml",
            "Data/Sent Items/1.eml",
        ],
    ];
    for names in layouts {
        let file = |(name, message): (&'static str, &Vec<u8>)| match name.ends_with("mbox") {
            true => (name, in_mbox(message.clone())),
            false => (name, message.clone()),
        };
        let mut files: Vec<_> = names
            .into_iter()
            .zip([&inbox, &work, &sent])
            .map(file)
            .collect();
        files.push((
            "Data/Calendar/calendar",
            b"BEGIN:VCALENDAR\nVERSION:2.0\n".into(),
        ));
        files.push(("Data/Calendar/.type", b"8\n".into()));
        for mut seen in [read(tree(&files).path()), read_file(zip(&files))] {
            seen.messages.sort();
            let expected = ["INBOX a \\Seen", "INBOX/R&-D b", "Sent Items c \\Seen"];
            assert_eq!(seen.messages, expected, "{names:?}");
            assert_lines(&seen.left_behind, &[]);
            assert_lines(&seen.notes, &["calendar: contacts or calendar"]);
        }
    }
}

#[test]
fn several_stores_and_folders_of_one_name_stay_apart() {
    for (names, expected) in [
        (
            ["2019/Inbox/mbox", "2020/Inbox/mbox"],
            ["2019/Inbox a", "2020/Inbox a"],
        ),
        (["Work.mbox", "Work.mbox00000001"], ["Work a", "Work (2) a"]),
    ] {
        let files = names.map(|name| (name, in_mbox(converted("a", ""))));
        assert_eq!(read(tree(&files).path()).messages, expected);
    }
}

#[test]
fn detached_attachments_and_msg_files_are_reported() {
    let files = [
        ("Inbox/1", converted("a", "")),
        ("Inbox/1-report.pdf", b"%PDF".into()),
        ("Inbox/2.eml", converted("b", "")),
        ("Inbox/2.msg", vec![0xd0, 0xcf]),
        ("Inbox/3.msg", vec![0xd0, 0xcf]),
    ];
    let seen = read(tree(&files).path());
    assert_lines(
        &seen.left_behind,
        &["1-report.pdf: an attachment", "3.msg: Outlook's"],
    );
    assert_lines(&seen.notes, &["2.msg: a copy"]);
}

#[test]
fn a_cyrus_spool_is_named_once() {
    let files = [
        ("uuid/a/b/ab12/cyrus.header", vec![0xa1]),
        ("uuid/a/b/ab12/1.", eml("a")),
        ("a/user/ann/cyrus.index", vec![0]),
        ("a/user/ann/1.", eml("b")),
    ];
    let seen = read(tree(&files).path());
    assert_lines(&seen.messages, &[]);
    assert_lines(&seen.left_behind, &["postino migrate imap"]);
}

#[test]
fn a_quoted_separator_is_not_part_of_the_message() {
    let quoted = ">From - Tue Nov 14 22:13:20 2023\n";
    let header = format!("{quoted}X-Mozilla-Status: 0001\nSubject: a");
    let files = [
        ("A", mbox(&[&header, &format!(">{quoted}{header}")])),
        ("B/a.eml", format!("{header}\n\nbody\n").into()),
        ("C", format!("From - \n{header}\n\nbody\n").into()),
    ];
    let seen = read(tree(&files).path());
    assert_eq!(
        seen.messages,
        ["A a \\Seen", "A a \\Seen", "B a \\Seen", "C a \\Seen"]
    );
    assert_eq!(seen.contents, ["Subject: a\r\n\r\nbody\r\n"; 4]);
    assert_eq!(seen.times[3], 1_700_000_000_000);
}

#[test]
fn an_empty_file_is_reported() {
    assert_lines(&read_file(Vec::new()).notes, &["an empty file"]);
}

#[test]
fn a_subscription_file_may_have_been_saved_on_windows() {
    let list = "\u{feff}V\t2\r\n\r\nA\tB\r\n";
    let files = [("cur/1.a.h", eml("a")), ("subscriptions", list.into())];
    assert_eq!(read(tree(&files).path()).subscribed, ["A/B"]);
}
