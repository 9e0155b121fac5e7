//! `postino import` of PST and MSG files, on three stores.

#[path = "../../../../services/lib/outlook/src/tests/writer/mod.rs"]
mod writer;

use std::fs;
use std::path::Path;

use anyhow::Result;
use postino_mapi::{Guid, Item, Key, Value};
use postino_tests::imap::Imap;
use postino_tests::status::{list, until_status};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};

use crate::migration::roles::roles;
use writer::pst::{ANSI, TOP, UNICODE, Writer, entry};
use writer::{contact, mail, meeting, msg, tags, text, with_file, with_item};

/// Returns the offset of an attachment's data.
fn write_pst(path: &Path, width: usize) -> Result<usize> {
    let mut pst = Writer::create(path, width)?;
    let [inbox, sent, other] =
        ["Eingang", "Ausgang", "2019/20"].map(|it| pst.folder(TOP, it, "IPF.Note"));
    let [team, calendar] = ["Team", "Termine"].map(|it| pst.folder(TOP, it, "IPF.Appointment"));
    let contacts = pst.folder(TOP, "Leute", "IPF.Contact");
    pst.inbox = inbox;
    pst.store.extend(tags([(0x35e4, entry(sent))]));
    let holder = pst.folders.entry(inbox).or_default();
    holder.1.extend(tags([(0x36d0, entry(calendar))]));

    let mut unread = with_item(mail("Forwarded"), mail("Attached"));
    unread
        .properties
        .insert(Key::Tag(0x0e07), Value::Integer(0));
    for (folder, item) in [
        (inbox, mail("Twin")),
        (inbox, mail("Twin")),
        (TOP, mail("Twin")),
        (sent, unread),
        (calendar, meeting("Review")),
        (team, meeting("Outing")),
        (contacts, contact("Ann Lee")),
    ] {
        pst.add(folder, &item)?;
    }
    let offset = pst.add(other, &with_file(mail("Report"), vec![7; 300_000]))?;
    pst.finish()?;
    Ok(usize::try_from(offset)?)
}

/// An occurrence in March 2020, without its series.
fn occurrence(day: u8) -> Item {
    const MEETING: Guid = *b"\x90\xda\xd8\x6e\x0b\x45\x1b\x10\x98\xda\x00\xaa\x00\x3f\x13\x05";
    let id = [&[4; 16][..], &[7, 0xe4, 3, day], &[0; 20], &[1]].concat();
    let mut item = meeting("Weekly");
    item.properties
        .insert(Key::Id(MEETING, 3), Value::Binary(id));
    item
}

/// The exit code and the summary.
async fn import(
    cluster: &Cluster,
    address: &str,
    path: &Path,
    options: &[&str],
) -> Result<(i32, serde_json::Value)> {
    let path = path.display().to_string();
    let command = [&["import", address, path.as_str(), "--json"][..], options].concat();
    let output = cluster.command(&command).await?;
    Ok((output.code, serde_json::from_slice(&output.stdout)?))
}

/// New messages, known messages, and new objects.
fn counts(summary: &serde_json::Value) -> [Option<u64>; 3] {
    let added = list(summary, "collections")
        .iter()
        .map(|it| it["added"].as_u64())
        .sum();
    [
        summary["messages"].as_u64(),
        summary["known"].as_u64(),
        added,
    ]
}

#[tokio::test]
async fn outlook_files_are_imported_once_and_damage_is_listed() -> Result<()> {
    let cluster = Cluster::builder().stores(3).start().await?;
    until_status(&cluster, "store-1", "feature level 10", |status| {
        let shards = list(status, "shards");
        !shards.is_empty() && shards.iter().all(|it| it["level"].as_u64() >= Some(10))
    })
    .await?;
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("no extension");
    write_pst(&file, UNICODE)?;
    for (options, expected) in [
        (&["--dry-run"][..], [5, 0, 3]),
        (&[][..], [5, 0, 3]),
        (&[][..], [0, 5, 0]),
    ] {
        let (code, summary) = import(&cluster, ALICE, &file, options).await?;
        assert_eq!(
            (code, counts(&summary)),
            (0, expected.map(Some)),
            "{summary}"
        );
    }
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    let expected = "2019_20, Archive \\Archive, Ausgang \\Sent, Drafts \\Drafts, INBOX, Junk \\Junk, Trash \\Trash";
    assert_eq!(roles(&mut alice).await?, expected);
    for (mailbox, count, is_seen) in [("INBOX", 3, true), ("Ausgang", 1, false)] {
        assert_eq!(alice.count(mailbox).await?, count);
        alice.ok(&format!("EXAMINE {mailbox}")).await?;
        let fetched = alice.ok("FETCH 1 (FLAGS INTERNALDATE)").await?;
        assert_eq!(fetched.find("\\Seen").is_some(), is_seen, "{mailbox}");
        assert!(fetched.find("2-Mar-2020 10:00:00 +0000").is_some());
    }
    let forwarded = String::from_utf8(alice.messages("Ausgang").await?.concat())?;
    assert!(forwarded.contains("Subject: Attached"), "{forwarded}");
    for (kind, name, file, line) in [
        ("calendar", "default", "a.ics", "SUMMARY:Review"),
        ("calendar", "Team", "b.ics", "SUMMARY:Outing"),
        ("contacts", "default", "c.vcf", "FN:Ann Lee"),
    ] {
        let path = directory.path().join(file).display().to_string();
        cluster
            .command(&[kind, "export", ALICE, &path, "--from", name])
            .await?
            .success()?;
        let exported = fs::read_to_string(path)?.replace("\r\n ", "");
        assert!(exported.contains(line), "{exported}");
        assert_eq!(exported.contains(BOB), kind == "calendar");
    }

    // Bob is an attendee of both meetings. He gets a damaged file, and no invitation.
    let offset = write_pst(&file, ANSI)?;
    let mut bytes = fs::read(&file)?;
    bytes[offset] ^= 1;
    fs::write(&file, bytes)?;
    let (code, summary) = import(&cluster, BOB, &file, &["--mailbox", "Old"]).await?;
    assert_eq!(
        (code, counts(&summary)),
        (1, [5, 0, 3].map(Some)),
        "{summary}"
    );
    let skipped = summary["skipped"].to_string();
    for part in ["2019/20", "(Report)", "attachment 1: damaged"] {
        assert!(skipped.contains(part), "{skipped}");
    }
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    for (mailbox, count) in [("INBOX", 0), ("Old", 3), ("Old/2019_20", 1)] {
        assert_eq!(bob.count(mailbox).await?, count, "{mailbox}");
    }

    // The repaired file's message replaces the partial one and keeps its flags. It never goes back.
    let damaged = directory.path().join("damaged");
    fs::rename(&file, &damaged)?;
    write_pst(&file, ANSI)?;
    bob.ok("SELECT Old/2019_20").await?;
    bob.ok("STORE 1 +FLAGS (\\Flagged)").await?;
    bob.ok("EXAMINE INBOX").await?;
    for (path, expected, warning) in [
        (&file, [1, 4, 0], "replaces"),
        (&damaged, [0, 5, 0], "was kept"),
    ] {
        let (_, summary) = import(&cluster, BOB, path, &["--mailbox", "Old"]).await?;
        assert_eq!(counts(&summary), expected.map(Some), "{summary}");
        assert!(
            summary["warnings"].to_string().contains(warning),
            "{summary}"
        );
    }
    let repaired = bob.messages("Old/2019_20").await?;
    assert!(matches!(&repaired[..], [only] if only.len() > 300_000));
    bob.ok("EXAMINE Old/2019_20").await?;
    assert!(bob.ok("FETCH 1 FLAGS").await?.find("\\Flagged").is_some());

    // A later export knows the address of a recipient, and has another occurrence of a meeting.
    let (mut sent, mut known) = (mail("To Exchange"), mail("From Exchange"));
    sent.recipients[0].extend(tags([(0x3003, text("/o=Org/cn=cy"))]));
    known.properties.extend(tags([
        (0x0065, text("/o=Org/cn=cy")),
        (0x5d02, text("cy@example.org")),
    ]));
    for (items, expected, warning) in [
        (
            vec![sent.clone(), occurrence(2), occurrence(9)],
            [1, 0, 1],
            "unknown.invalid",
        ),
        (vec![known, sent, occurrence(16)], [1, 1, 0], "was kept"),
    ] {
        let mut pst = Writer::create(&file, UNICODE)?;
        let calendar = pst.folder(TOP, "Calendar", "IPF.Appointment");
        for item in &items {
            let is_mail = item.properties[&Key::Tag(0x001a)] == text("IPM.Note");
            pst.add(if is_mail { TOP } else { calendar }, item)?;
        }
        pst.finish()?;
        let (code, summary) = import(&cluster, BOB, &file, &[]).await?;
        assert_eq!(
            (code, counts(&summary)),
            (0, expected.map(Some)),
            "{summary}"
        );
        assert!(
            summary["warnings"].to_string().contains(warning),
            "{summary}"
        );
    }
    let path = directory.path().join("d.ics").display().to_string();
    let export = ["calendar", "export", BOB, &path, "--from", "default"];
    cluster.command(&export).await?.success()?;
    assert_eq!(
        fs::read_to_string(path)?.matches("\nRECURRENCE-ID").count(),
        3
    );

    // A damaged contact replaces no whole one. A message that still has its attachment is not dropped.
    let mut card = contact("Di");
    card.properties.extend(tags([
        (0x300b, Value::Binary(vec![1])),
        (0x1000, text(&"note ".repeat(2000))),
    ]));
    for (message, is_damaged) in [
        (mail("Stripped"), false),
        (with_file(mail("Stripped"), vec![7; 9000]), true),
    ] {
        let mut pst = Writer::create(&file, UNICODE)?;
        let contacts = pst.folder(TOP, "Contacts", "IPF.Contact");
        pst.add(TOP, &message)?;
        // The block after that of the empty recipient table is in the note.
        let offset = usize::try_from(pst.add(contacts, &card)?)? + 4000;
        pst.finish()?;
        let mut bytes = fs::read(&file)?;
        bytes[offset] ^= u8::from(is_damaged);
        fs::write(&file, bytes)?;
        let (code, summary) = import(&cluster, ALICE, &file, &[]).await?;
        let expected = [1, 0, u64::from(!is_damaged)].map(Some);
        assert_eq!(
            (code, counts(&summary)),
            (i32::from(is_damaged), expected),
            "{summary}"
        );
        assert_eq!(
            summary["collections"][0]["unchanged"],
            u64::from(is_damaged),
            "{summary}"
        );
    }

    let saved = directory.path().join("saved");
    fs::create_dir_all(saved.join("Project"))?;
    let mut note = mail("Saved");
    note.properties.insert(Key::Tag(0x1000), text("Größe"));
    for (name, item) in [
        ("Project/courier.msg", &note),
        ("Project/b", &note),
        ("c.MSG", &contact("Cy")),
    ] {
        fs::write(saved.join(name), msg::write(item)?)?;
    }
    fs::write(saved.join("Project/d.eml"), "Subject: d\r\n\r\n")?;
    for expected in [[3, 0, 1], [0, 3, 0]] {
        let (code, summary) = import(&cluster, BOB, &saved, &[]).await?;
        assert_eq!(
            (code, counts(&summary)),
            (0, expected.map(Some)),
            "{summary}"
        );
    }
    assert_eq!(bob.count("Project").await?, 3);

    // An export resolves a sender who has only an X.500 address, in both kinds of file.
    let mut internal = mail("Internal");
    internal.properties.extend(tags([
        (0x0064, text("EX")),
        (0x0065, text("/O=ORG/CN=EVE")),
    ]));
    let (single, export) = (
        directory.path().join("e.msg"),
        directory.path().join("mailboxes.csv"),
    );
    fs::write(&single, msg::write(&internal)?)?;
    let mut pst = Writer::create(&file, UNICODE)?;
    internal
        .properties
        .extend(tags([(0x0037, text("Another"))]));
    pst.add(TOP, &internal)?;
    pst.finish()?;
    fs::write(
        &export,
        "PrimarySmtpAddress,LegacyExchangeDN\r\neve@example.org,/o=Org/cn=eve\r\n",
    )?;
    let export = export.display().to_string();
    for (path, mailbox) in [(&single, "Msg"), (&file, "Pst")] {
        let options = ["--mailbox", mailbox, "--addresses", export.as_str()];
        let (code, summary) = import(&cluster, BOB, path, &options).await?;
        assert_eq!(code, 0, "{summary}");
        let stored = String::from_utf8(bob.messages(mailbox).await?.concat())?;
        assert!(stored.contains("eve@example.org"), "{stored}");
    }
    Ok(())
}
