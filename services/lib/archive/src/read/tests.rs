//! Whole trees and archives, from the search to the events.

use std::io::{Read, Seek, Write};
use std::os::unix::fs::symlink;

use flate2::Compression;
use flate2::write::GzEncoder;

use super::*;

mod foreign;

const FROM: &str = "From a@x.test Tue Nov 14 22:13:20 2023\n";

type Files<'a> = &'a [(&'a str, Vec<u8>)];

fn eml(subject: &str) -> Vec<u8> {
    format!("Subject: {subject}\nDate: 14 Nov 2023 22:13:20 +0000\n\nbody\n").into()
}

/// An mbox file of messages with these headers.
fn mbox(headers: &[&str]) -> Vec<u8> {
    let message = |header: &&str| format!("{FROM}{header}\n\nbody\n\n");
    headers.iter().map(message).collect::<String>().into()
}

fn gzip(octets: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(octets).unwrap();
    encoder.finish().unwrap()
}

fn tree(files: Files<'_>) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (name, content) in files {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    directory
}

/// Writes the name unchecked, and a member without content as a link to `target`.
fn tar_member(
    builder: &mut tar::Builder<Vec<u8>>,
    name: &str,
    content: &[u8],
    link: Option<(tar::EntryType, &str)>,
) {
    let mut header = tar::Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.set_size(content.len() as u64);
    header.set_mtime(1_700_000_000);
    if let Some((kind, target)) = link {
        header.set_entry_type(kind);
        header.set_link_name(target).unwrap();
    }
    header.set_cksum();
    builder.append(&header, content).unwrap();
}

fn tar(files: Files<'_>) -> tar::Builder<Vec<u8>> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in files {
        tar_member(&mut builder, &format!("home/mail/{name}"), content, None);
    }
    builder
}

fn zip(files: Files<'_>) -> Vec<u8> {
    let mut writer = zip::ZipWriter::new(io::Cursor::new(Vec::new()));
    for (name, content) in files {
        let options = zip::write::SimpleFileOptions::default();
        writer.start_file(*name, options).unwrap();
        writer.write_all(content).unwrap();
    }
    writer.finish().unwrap().into_inner()
}

#[derive(Default)]
struct Seen {
    /// For each message: its mailbox, subject, UID, UIDL and flags.
    messages: Vec<String>,
    contents: Vec<String>,
    times: Vec<i64>,
    opened: Vec<(String, Option<UidBase>)>,
    left_behind: Vec<String>,
    notes: Vec<String>,
    subscribed: Vec<String>,
}

fn read(path: &Path) -> Seen {
    let plan = Plan::new(path, &MailboxName::inbox()).unwrap();
    let mut seen = Seen::default();
    let subscribed = plan.subscriptions().into_iter().flatten();
    seen.subscribed = subscribed.map(MailboxName::to_string).collect();
    let prefix = format!("{}/", path.display());
    let mut emit = |event| {
        match event {
            Event::Open(mailbox, uids) => seen.opened.push((mailbox.to_string(), uids)),
            Event::Message(mut message) => {
                let mut content = String::new();
                message.content.rewind()?;
                message.content.read_to_string(&mut content)?;
                assert_eq!(content.len() as u64, message.size);
                let subject = content
                    .lines()
                    .find_map(|line| line.strip_prefix("Subject: "));
                let mut words = vec![
                    message.mailbox.to_string(),
                    subject.unwrap_or("").to_owned(),
                ];
                words.extend(message.uid.map(|uid| uid.to_string()));
                words.extend(message.pop3_uidl.take());
                words.extend(message.attributes.flags.iter().map(ToString::to_string));
                seen.messages.push(words.join(" "));
                seen.contents.push(content);
                seen.times.push(message.attributes.arrived_ms);
            }
            Event::Close => {}
            Event::Skipped(skip) => {
                let list = if skip.is_mail {
                    &mut seen.left_behind
                } else {
                    &mut seen.notes
                };
                list.push(format!(
                    "{}: {}",
                    skip.path.replace(&prefix, ""),
                    skip.reason
                ));
            }
            Event::Warning { text, .. } => seen.notes.push(text),
        }
        Ok(())
    };
    plan.read(&UidlFormat::default(), &AtomicU64::new(0), &mut emit)
        .unwrap();
    seen
}

fn read_file(content: Vec<u8>) -> Seen {
    read(&tree(&[("file", content)]).path().join("file"))
}

#[track_caller]
fn assert_lines(lines: &[String], parts: &[&str]) {
    let is_matched = |part: &&str| lines.iter().any(|line| line.contains(part));
    assert!(
        lines.len() == parts.len() && parts.iter().all(is_matched),
        "{lines:#?}"
    );
}

#[test]
fn a_mixed_tree_reads_the_same_in_every_container() {
    let emlx = |subject: &str| {
        let plist = "<plist><key>flags</key>\n<integer>8589934609</integer></plist>";
        [
            format!("{}  \n", eml(subject).len()).into(),
            eml(subject),
            plist.into(),
        ]
        .concat()
    };
    let files = [
        ("cur/1.b.host:2,Sa", gzip(&eml("second"))),
        ("cur/2.a.host:2,", eml("first")),
        ("new/0.c.host", eml("unlisted")),
        ("tmp/3.d.host", eml("unfinished")),
        (
            "dovecot-uidlist",
            b"3 V255 N20\n4 Pold :2.a.host\n6 :gone\n10 :1.b.host\n".into(),
        ),
        ("dovecot-keywords", b"0 work\n".into()),
        ("dovecot.index", vec![7, 3, 0, 0]),
        ("subscriptions", b"V\t2\n\nEntw&APw-rfe\t100%\n".into()),
        (".Entw&APw-rfe.100%/cur/1.x.host:2,D", eml("draft")),
        ("Lists/v1.2/new/1.x.host", eml("fs")),
        ("Apple.mbox/mbox", mbox(&["Subject: exported"])),
        ("Apple.mbox/table_of_contents", vec![0, 13]),
        ("Live.mbox/0F/Data/Messages/1.emlx", emlx("emlx")),
        ("Old.MBOX.gz", gzip(&mbox(&["Subject: old"]))),
        (
            "Saved/a.eml",
            [crate::metadata::BOM, FROM.as_bytes(), &eml("eml")].concat(),
        ),
        ("dovecot", mbox(&["Subject: list"])),
        ("index.html", b"<html>".into()),
        ("notes", b"some text\n".into()),
    ];
    let tgz = gzip(&tar(&files).into_inner().unwrap());
    for mut seen in [
        read(tree(&files).path()),
        read_file(tgz),
        read_file(zip(&files)),
    ] {
        let inbox = [
            "INBOX first 4 old",
            "INBOX second 10 0000000a000000ff \\Seen work",
            "INBOX unlisted",
        ];
        assert_eq!(seen.messages[..3], inbox);
        seen.messages[3..].sort();
        let others = [
            "Apple exported",
            "Entwürfe/100% draft \\Draft",
            "Lists/v1.2 fs",
            "Live emlx \\Seen \\Flagged",
            "Old old",
            "Saved eml",
            "dovecot list",
        ];
        assert_eq!(seen.messages[3..], others);
        assert!(
            seen.contents
                .iter()
                .all(|text| text.starts_with("Subject: ") && text.ends_with("\r\n\r\nbody\r\n"))
        );
        let uids = UidBase {
            validity: 255,
            next: 20,
        };
        assert_eq!(seen.opened[0], ("INBOX".to_owned(), Some(uids)));
        assert_eq!(seen.subscribed, ["Entwürfe/100%"]);
        assert_lines(&seen.left_behind, &["notes: not recognised"]);
        assert_lines(&seen.notes, &["index.html: not mail"]);
    }
}

#[test]
#[cfg_attr(not(full_suite), ignore = "needs xz")]
fn every_compression_of_dovecot_is_read_and_its_damage_is_reported() {
    let message = [eml("big"), b"a line of text\n".repeat(6000)].concat();
    let mut bzip2 = Vec::new();
    let mut encoder = bzip2::read::BzEncoder::new(&message[..], bzip2::Compression::fast());
    encoder.read_to_end(&mut bzip2).unwrap();
    let mut lz4 = b"Dovecot-LZ4\x0d\x2a\x9b\xc5\0\x01\0\0".to_vec();
    let mut zstd = Vec::new();
    for chunk in message.chunks(64 << 10) {
        let block = lz4_flex::block::compress(chunk);
        lz4.extend((block.len() as u32).to_be_bytes());
        lz4.extend(block);
        zstd.extend(zstd_frame(chunk));
    }
    // The decoder's crate is built without its encoder.
    let mut xz = std::process::Command::new("xz");
    let plain = tree(&[("m", message.clone())]);
    let xz = xz
        .arg("-1c")
        .arg(plain.path().join("m"))
        .output()
        .unwrap()
        .stdout;
    let expected = String::from_utf8(message.clone())
        .unwrap()
        .replace('\n', "\r\n");
    for compressed in [gzip(&message), bzip2, lz4, zstd, xz] {
        let cut = compressed[..compressed.len() - 5].to_vec();
        let seen = read(tree(&[("cur/1.a.h", compressed), ("cur/2.a.h", cut)]).path());
        assert!(
            seen.contents == [expected.as_str()],
            "{:?}",
            seen.left_behind
        );
        assert_lines(&seen.left_behind, &["cur/2.a.h: cannot decompress"]);
    }
}

fn zstd_frame(content: &[u8]) -> Vec<u8> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
    encoder.include_checksum(true).unwrap();
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn zstd_needs_its_checksum_and_a_window_of_at_most_128_mib() {
    let budget = compression::Budget::new(0);
    let opens = |frame: &[u8]| compression::Opened::new(frame, &budget).is_ok();
    let mut frame = zstd_frame(b"text");
    // RFC 8878 section 3.1.1.1.2: the window descriptor, for 144 MiB and for 128 MiB.
    frame[5] = 0x89;
    assert!(!opens(&frame));
    frame[5] = 0x88;
    assert!(opens(&frame));
    *frame.last_mut().unwrap() ^= 1;
    assert!(!opens(&frame));
}

#[test]
fn unreadable_formats_are_refused_with_advice() {
    let files = [
        ("cur/1.a.h:2,S", b"CRYPTED\x03\x07\x02\0\0".into()),
        ("cur/2.a.h:2,S", vec![0xed, 0x01, 0x02]),
        ("box/mailboxes/INBOX/dbox-Mails/u.1", b"2 M1e C5f\n".into()),
        ("m.1", b"2 M1e C5f\n".into()),
        ("mac", FROM.replace('\n', "\rSubject: a\r\r").into()),
        ("old.pst", b"!BDN\0".into()),
        ("more.zip", zip(&[("a.eml", eml("a"))])),
        (
            "A.mbox/Messages/1.partial.emlx",
            [b"9\n".into(), eml("a")].concat(),
        ),
        (
            "A.mbox/Messages/2.emlx",
            [b"999\n".into(), eml("a")].concat(),
        ),
    ];
    let seen = read(tree(&files).path());
    assert_lines(&seen.messages, &[]);
    let reasons = [
        "mail_crypt_save_version=0",
        "2.a.h:2,S: not a message",
        "box: Dovecot's sdbox",
        "m.1: Dovecot's sdbox",
        "CR alone",
        "readpst",
        "import it separately",
        "Export Mailbox",
        "2.emlx: the length",
    ];
    assert_lines(&seen.left_behind, &reasons);
}

#[test]
fn a_maildir_file_gets_crlf_unless_it_was_exported_as_it_is() {
    let odd = "a: b\n\none\r\ntwo\n";
    let mended = "a: b\r\n\r\none\r\ntwo\r\n";
    for (name, expected) in [
        ("cur/1.x.host:2,S", mended),
        ("cur/1.x.host,S=15,W=18:2,S", mended),
        ("cur/1.x.postino,S=15,W=15:2,S", odd),
    ] {
        assert_eq!(
            read(tree(&[(name, odd.into())]).path()).contents,
            [expected]
        );
    }
}

#[test]
fn a_thunderbird_profile_keeps_flags_and_drops_deleted_messages() {
    let inbox = mbox(&[
        "X-Account-Key: a\nX-Mozilla-Status: 1007\nX-Mozilla-Keys: $label1  \nSubject: a",
        "X-Mozilla-Status: 0009\nSubject: deleted",
        "Subject: forged\nX-Mozilla-Status: 0009",
    ]);
    let mut files = vec![
        ("prefs.js", Vec::new()),
        ("key4.db", vec![1]),
        ("Mail/Local Folders/Trash", Vec::new()),
        ("Mail/pop.test/Inbox", inbox),
        ("Mail/pop.test/Inbox.msf", b"// mork".into()),
        ("Mail/pop.test/Work", Vec::new()),
        (
            "Mail/pop.test/Work.sbd/2020/cur/1.eml",
            [b"X-Mozilla-Status: 0001\n".into(), eml("b")].concat(),
        ),
    ];
    let seen = read(tree(&files).path());
    let first = "INBOX a \\Seen \\Answered \\Flagged $Forwarded $label1";
    assert_eq!(seen.messages, [first, "INBOX forged", "Work/2020 b \\Seen"]);
    assert_eq!(
        seen.contents[0],
        "X-Account-Key: a\r\nSubject: a\r\n\r\nbody\r\n"
    );
    assert_eq!(seen.times, [1_700_000_000_000; 3]);
    assert_lines(&seen.notes, &["1 message deleted in Thunderbird"]);
    assert_lines(&seen.left_behind, &[]);

    files.push(("ImapMail/imap.test/INBOX", mbox(&["Subject: c"])));
    let seen = read(tree(&files).path());
    assert_eq!(seen.messages[0], "imap.test/INBOX c");
    assert_eq!(seen.messages[3], "pop.test/Work/2020 b \\Seen");
}

#[test]
fn a_takeout_message_goes_to_each_label_once() {
    let both = "X-GM-THRID: 1\nX-Gmail-Labels: Inbox,Unread,\n =?UTF-8?Q?B=C3=BCro?=\nSubject: a";
    let files = [
        (
            "Takeout/Mail/Inbox.mbox",
            mbox(&[both, "X-Gmail-Labels: Archived\nSubject: b"]),
        ),
        ("Takeout/Mail/Büro.mbox", mbox(&[both])),
    ];
    let seen = read_file(zip(&files));
    assert_eq!(seen.messages, ["INBOX a", "Büro a", "Archive b \\Seen"]);
    assert_eq!(seen.opened.len(), 3);
}

#[test]
fn dovecots_placeholder_gives_the_uids_and_is_skipped() {
    let placeholder =
        "Subject: DON'T DELETE THIS MESSAGE -- FOLDER INTERNAL DATA\nX-IMAP: 255 0000000007";
    let seen = read_file(mbox(&[placeholder, "Subject: a\nX-UID: 2\nStatus: "]));
    assert_eq!(seen.messages, ["INBOX a 2 00000002000000ff"]);
    assert_eq!(seen.contents, ["Subject: a\r\n\r\nbody\r\n"]);
    assert_eq!(
        seen.opened[0].1,
        Some(UidBase {
            validity: 255,
            next: 8
        })
    );
    assert_lines(&seen.notes, &["placeholder"]);
}

#[test]
fn only_the_first_message_can_be_a_placeholder() {
    let seen = read_file(mbox(&[
        "Subject: a",
        "Subject: FOLDER INTERNAL DATA\nX-IMAP: 255 7",
    ]));
    assert_eq!(seen.messages, ["INBOX a", "INBOX FOLDER INTERNAL DATA"]);
    assert_lines(&seen.notes, &[]);
}

#[test]
fn dropped_keywords_count_as_left_behind() {
    let directory = tree(&[
        ("cur/1.a.h:2,a", eml("a")),
        ("dovecot-keywords", b"0 a(b\n".into()),
        ("courierimapkeywords/:list", Vec::new()),
    ]);
    let seen = read(directory.path());
    assert_eq!(seen.messages, ["INBOX a"]);
    assert_lines(
        &seen.left_behind,
        &["Courier's keywords", "not valid in IMAP"],
    );
}

#[test]
fn a_uid_list_outside_the_directory_is_not_read() {
    let list = b"3 V255 N9\n7 :1.a.h\n".to_vec();
    let directory = tree(&[("list", list), ("mail/cur/1.a.h", eml("a"))]);
    let mail = directory.path().join("mail");
    symlink("../list", mail.join("dovecot-uidlist")).unwrap();
    let seen = read(&mail);
    assert_eq!(seen.messages, ["INBOX a"]);
    assert_eq!(seen.opened[0].1, None);
    let is_told = |note: &String| note.contains("UIDs are not kept");
    assert!(seen.notes.iter().any(is_told), "{:?}", seen.notes);
}

#[test]
fn links_do_not_lead_out_of_the_directory() {
    let directory = tree(&[("secret", eml("secret")), ("mail/cur/1.a.h", eml("a"))]);
    let mail = directory.path().join("mail");
    for (target, link) in [
        ("../../secret", "cur/2.a.h"),
        ("1.a.h", "cur/3.a.h"),
        ("..", "up"),
        ("..", "new"),
        (".", "loop"),
    ] {
        symlink(target, mail.join(link)).unwrap();
    }
    let seen = read(&mail);
    assert_eq!(seen.messages, ["INBOX a", "INBOX a"]);
    assert_lines(
        &seen.left_behind,
        &["2.a.h: a symbolic", "up: a symbolic", "new: a symbolic"],
    );
}

#[test]
fn members_stay_inside_the_archive() {
    let mut builder = tar(&[("cur/1.a.h", eml("a"))]);
    let (hard, symbolic) = (tar::EntryType::Link, tar::EntryType::Symlink);
    tar_member(
        &mut builder,
        "home/mail/.Copy/cur/1.a.h",
        b"",
        Some((hard, "home/mail/cur/1.a.h")),
    );
    tar_member(
        &mut builder,
        "home/mail/cur/2.a.h",
        b"",
        Some((hard, "../secret")),
    );
    tar_member(
        &mut builder,
        "home/mail/up",
        b"",
        Some((symbolic, "../../..")),
    );
    tar_member(&mut builder, "../escaped.eml", &eml("b"), None);
    let seen = read_file(builder.into_inner().unwrap());
    assert_eq!(seen.messages, ["INBOX a", "Copy a"]);
    assert_eq!(seen.times, [1_700_000_000_000; 2]);
    assert_lines(
        &seen.left_behind,
        &["2.a.h: its path", "up: a symbolic", "escaped.eml: its path"],
    );
}

#[test]
fn a_truncated_archive_yields_only_whole_messages() {
    let long = format!("Subject: long\n\n{}", "text\n".repeat(20_000));
    let mut archive = tar(&[("A", mbox(&["Subject: a", &long]))])
        .into_inner()
        .unwrap();
    archive.truncate(90_000);
    let seen = read_file(archive);
    assert_eq!(seen.messages, ["A a"]);
    assert_lines(
        &seen.left_behind,
        &["cannot read the whole archive", "stopped at message 2"],
    );
}

#[test]
fn decompression_stops_at_the_budget() {
    let budget = compression::Budget::new(0);
    budget.spend((128 << 20) - 100_000).unwrap();
    let bomb = gzip(&[b'x'; 200_000]);
    let opened = compression::Opened::new(&bomb[..], &budget).unwrap();
    let error = io::copy(&mut opened.buffered(), &mut io::sink()).unwrap_err();
    assert!(error.to_string().contains("expands to more"), "{error}");
}

#[test]
fn the_status_of_a_single_message_marks_it_as_read() {
    for (status, expected) in [
        ("Status: RO\nX-Status: D\n", "INBOX a \\Seen"),
        ("Status: O\n", "INBOX a"),
        ("Status: Resolved\n", "INBOX a"),
        ("X-Mozilla-Status: 0000\nStatus: RO\n", "INBOX a"),
    ] {
        let seen = read(tree(&[("1.eml", [status.into(), eml("a")].concat())]).path());
        assert_eq!(seen.messages, [expected], "{status}");
    }
}

#[test]
fn blank_lines_may_precede_the_first_message() {
    for content in [mbox(&["Subject: a"]), eml("a")] {
        let clean = read_file(content.clone());
        let seen = read_file([b" \t\n\r\n  \r\n".into(), content].concat());
        assert_eq!(seen.messages.len(), 1);
        assert_eq!(seen.contents, clean.contents);
    }
}

#[test]
fn the_mail_directory_of_a_home_is_the_top() {
    let mailboxes =
        |plan: &Plan| Vec::from_iter(plan.mailboxes().map(MailboxName::as_str)).join(" ");
    let plan = |names: &[&str]| {
        let content = |name: &str| match name {
            _ if name.contains("cur/") => eml("a"),
            _ if name.ends_with("subscriptions") => b"Sent\n".to_vec(),
            _ if name.ends_with(".sieve") => b"keep;".to_vec(),
            _ => mbox(&["Subject: a"]),
        };
        let directory = tree(&Vec::from_iter(
            names.iter().map(|name| (*name, content(name))),
        ));
        (
            Plan::new(directory.path(), &MailboxName::inbox()).unwrap(),
            directory,
        )
    };
    let home = [
        "Maildir/cur/1",
        "Maildir/.Sent/cur/1",
        "Maildir/subscriptions",
        "sieve/a.sieve",
    ];
    for (names, expected) in [
        (&home[..], "INBOX Sent"),
        (&["mail/cur/1", "mail/.mail/cur/1"][..], "INBOX mail"),
        (&["mail/inbox", "mail/Sent"][..], "INBOX Sent"),
        (&["cur/1", "Maildir/cur/1"][..], "INBOX Maildir"),
        (&["Inbox", "mail/Sent"][..], "INBOX mail/Sent"),
    ] {
        assert_eq!(mailboxes(&plan(names).0), expected, "{names:?}");
    }
    assert_eq!(plan(&home).0.subscriptions().map(BTreeSet::len), Some(1));

    for (names, name, uid_next, expected) in [
        (&home[..], "Maildir", 2, "Maildir Maildir/Sent"),
        (&home[..], "Maildir/Sent", 2, "Maildir Maildir/Sent"),
        (&home[..], "Maildir", 1, "INBOX Sent"),
        (
            &["mail/cur/1", "mail/.mail/cur/1"][..],
            "mail",
            2,
            "INBOX mail",
        ),
    ] {
        let (mut plan, _directory) = plan(names);
        let existing = Existing {
            name,
            uid_validity: 1,
            uid_next,
        };
        plan.resume_home(&[existing]).unwrap();
        assert_eq!(mailboxes(&plan), expected, "{name}");
    }
}
