//! The limits on mailboxes and keywords, and large parts that are fetched in pieces.

use std::fs;

use anyhow::{Context as _, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, text};
use postino_tests::load::cost::get;
use postino_tests::{ALICE, PASSWORD, Postino, seed};
use serde_json::{Value, json};

#[tokio::test]
async fn pieces_of_a_binary_part_equal_the_whole() -> Result<()> {
    let postino = Postino::start().await?;
    let mut rng = seed::fork();
    let content: Vec<u8> = (0..1_500_000).map(|_| rng.u8(..)).collect();
    let mut message = "Subject: a\r\nMIME-Version: 1.0\r\nContent-Type: application/pdf\r\n\
        Content-Transfer-Encoding: base64\r\n\r\n"
        .to_owned();
    for line in content.chunks(57) {
        message += &STANDARD.encode(line);
        message += "\r\n";
    }
    let mut imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    imap.ok("CREATE Files").await?;
    imap.append("Files", message.as_bytes()).await?;
    let size = format!("BINARY.SIZE[1] {}", content.len());
    for (length, has_size) in [(100_000, true), (100_000, false), (400_000, false)] {
        // This forgets the checkpoints.
        imap.ok("EXAMINE Files").await?;
        let mut pieces: Vec<(usize, &[u8])> = content.chunks(length).enumerate().collect();
        rng.shuffle(&mut pieces);
        for (index, piece) in pieces {
            let more = if has_size { " BINARY.SIZE[1]" } else { "" };
            let offset = index * length;
            let fetch = format!("FETCH 1 (BINARY.PEEK[1]<{offset}.{length}>{more})");
            let response = imap.ok(&fetch).await?;
            assert_eq!(response.find(&size).is_some(), has_size, "{fetch}");
            assert!(response.literals().concat() == piece, "{fetch}");
        }
    }
    many_parts_take_few_reads(&postino, &mut imap).await
}

async fn many_parts_take_few_reads(postino: &Postino, imap: &mut Imap) -> Result<()> {
    let part = |number: usize| format!("{}part {number}.", "some text\r\n".repeat(100));
    let mut message = "Content-Type: multipart/mixed; boundary=b\r\n\r\n".to_owned();
    for number in 1..=300 {
        message += &format!(
            "--b\r\nContent-Type: text/plain\r\n\r\n{}\r\n",
            part(number)
        );
    }
    imap.ok("CREATE Parts").await?;
    imap.append("Parts", (message + "--b--\r\n").as_bytes())
        .await?;
    imap.ok("EXAMINE Parts").await?;
    let before = store_reads(postino).await?;
    let jmap = Jmap::login(postino, ALICE).await?;
    for (phrase, is_found) in [("part 300.", true), ("part some", false)] {
        let found = imap.ok(&format!("SEARCH TEXT \"{phrase}\"")).await?;
        assert_eq!(found.find("SEARCH 1").is_some(), is_found, "{phrase}");
        let query = json!({"filter": {"body": format!("\"{phrase}\"")}});
        let found = jmap.call("Email/query", query).await?;
        assert_eq!(found["ids"][0].is_string(), is_found, "{phrase}");
    }
    for item in ["BODY", "BINARY"] {
        let items = Vec::from_iter((1..=300).map(|it| format!("{item}.PEEK[{it}]")));
        let fetched = imap.ok(&format!("FETCH 1 ({})", items.join(" "))).await?;
        let expected = (1..=300).map(|it| part(it).into_bytes());
        assert!(fetched.literals().into_iter().eq(expected), "{item}");
    }
    // Six commands read two windows each. A download repeats a read if its reader was slow.
    let reads = store_reads(postino).await? - before;
    assert!(reads <= 24, "{reads} reads");
    Ok(())
}

async fn store_reads(postino: &Postino) -> Result<u64> {
    let (_, page) = get(postino.address("http"), "/metrics").await?;
    let mut lines = page.lines();
    let found = lines.find_map(|it| it.split_once("method=\"ReadMessage\",code=\"OK\"} "));
    Ok(found.context("no such series")?.1.parse()?)
}

#[tokio::test]
async fn too_many_folders_are_refused_before_anything_is_imported() -> Result<()> {
    let postino = Postino::builder()
        .set("store.mailbox_limit", 10)
        .start()
        .await?;
    let mut imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    let existing = imap.ok("LIST \"\" *").await?.untagged.len();
    let directory = tempfile::tempdir()?;
    let mbox = "From a@example.org Thu Jan  2 03:04:05 2020\nSubject: a\n\ntext\n\n";
    for number in existing..11 {
        fs::write(directory.path().join(format!("f{number}")), mbox)?;
    }
    let path = directory.path().display().to_string();
    let import = ["import", ALICE, path.as_str(), "--dry-run"];
    let new = 11 - existing;
    let expected =
        format!("11 mailboxes ({new} new, {existing} existing) exceed store.mailbox_limit = 10");
    for arguments in [&import[..], &import[..3]] {
        let output = postino.command(arguments).await?;
        assert_ne!(output.code, 0);
        assert!(output.stderr.contains(&expected), "{}", output.stderr);
    }
    assert_eq!(imap.ok("LIST \"\" *").await?.untagged.len(), existing);
    fs::remove_file(directory.path().join("f10"))?;
    postino.done(&import[..3]).await?;
    assert_eq!(imap.count("f9").await?, 1);
    let refused = imap.command("CREATE more").await?.tagged;
    assert!(refused.starts_with("NO [LIMIT]"), "{refused}");
    assert!(refused.contains("store.mailbox_limit = 10"), "{refused}");
    Ok(())
}

/// Selects a new mailbox with one message, which has `count` keywords of its own.
async fn select_tagged(imap: &mut Imap, name: &str, count: usize) -> Result<()> {
    imap.ok(&format!("CREATE {name}")).await?;
    let message = format!("Subject: {name}\r\n\r\ntext\r\n");
    imap.append(name, message.as_bytes()).await?;
    imap.ok(&format!("SELECT {name}")).await?;
    let keywords: Vec<String> = (0..count).map(|it| format!("{name}{it}")).collect();
    imap.ok(&format!("STORE 1 +FLAGS ({})", keywords.join(" ")))
        .await?;
    Ok(())
}

#[tokio::test]
async fn a_move_to_trash_works_whatever_keywords_the_messages_have() -> Result<()> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    let mut imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    for (name, count, is_dropped) in [("a", 200, false), ("b", 200, false), ("c", 256, true)] {
        select_tagged(&mut imap, name, count).await?;
        imap.ok("STORE 1 +FLAGS ($Forwarded)").await?;
        let moved = imap.ok("MOVE 1:* Trash").await?;
        let warning = moved.find("NO [LIMIT] some keywords were dropped: the limit is 480");
        assert_eq!(warning.is_some(), is_dropped, "{name}");
    }
    select_tagged(&mut imap, "d", 256).await?;
    let refused = imap.command("STORE 1 +FLAGS (more)").await?.tagged;
    assert!(refused.contains("the limit is 256"), "{refused}");

    let jmap = Jmap::login(&postino, ALICE).await?;
    let query = json!({"filter": {"role": "trash"}});
    let trash = text(&jmap.call("Mailbox/query", query).await?["ids"][0])?;
    let query = json!({"filter": {"hasKeyword": "d0"}});
    let email = text(&jmap.call("Email/query", query).await?["ids"][0])?;
    let mark = json!({"update": {email.as_str(): {"keywords/$junk": true}}});
    let marked = jmap.call("Email/set", mark).await?;
    assert_eq!(marked["updated"], json!({email.as_str(): null}), "{marked}");
    let delete = json!({"update": {email.as_str(): {"mailboxIds": {trash.as_str(): true}}}});
    let deleted = jmap.call("Email/set", delete).await?;
    let changes = deleted["updated"].get(&email).context("not updated")?;
    assert_eq!(changes, &json!({"keywords": {"$junk": true}}));

    imap.ok("SELECT Trash").await?;
    for (key, found) in [
        ("b199", "2"),
        ("c0", "3"),
        ("$Forwarded", "1 2 3"),
        ("$Junk", "4"),
    ] {
        let response = imap.ok(&format!("SEARCH KEYWORD {key}")).await?;
        assert!(response.find(&format!("SEARCH {found}")).is_some(), "{key}");
    }
    Ok(())
}

#[tokio::test]
async fn an_mbox_with_300_keywords_is_imported_whole() -> Result<()> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    let mut mbox = String::new();
    for number in 0..300 {
        let more = if number == 299 { " $Forwarded" } else { "" };
        mbox += &format!(
            "From a@example.org Thu Jan  2 03:04:05 2020\nSubject: {number}\n\
             X-Keywords: k{number}{more}\n\ntext\n\n"
        );
    }
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("cases");
    fs::write(&file, mbox)?;
    let path = file.display().to_string();
    let import = [
        "import",
        ALICE,
        path.as_str(),
        "--mailbox",
        "Cases",
        "--json",
    ];
    for stored in [300, 0] {
        let output = postino.command(&import).await?;
        assert_eq!(output.code, 1, "{}", output.stderr);
        let summary: Value = serde_json::from_slice(&output.stdout)?;
        assert_eq!(summary["messages"], stored, "{summary}");
        let left_out = &summary["skipped"][0];
        assert_eq!(left_out["path"], "Cases", "{summary}");
        let start = "the limit is 256 keywords per mailbox; left out of 44 messages: k256 k257";
        assert!(text(&left_out["reason"])?.starts_with(start), "{summary}");
    }
    let mut imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    assert_eq!(imap.count("Cases").await?, 300);
    imap.ok("EXAMINE Cases").await?;
    for (key, found) in [("k255", "SEARCH 256"), ("$Forwarded", "SEARCH 300")] {
        let response = imap.ok(&format!("SEARCH KEYWORD {key}")).await?;
        assert!(response.find(found).is_some(), "{key}");
    }
    Ok(())
}
