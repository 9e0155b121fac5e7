//! `postino import` of a tree that mixes formats: the dry run, the summary and the exit code.

use std::fs;

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::{BOB, PASSWORD, Postino};
use serde_json::{Value, json};

const FROM: &str = "From a@example.net Mon Mar  2 10:00:00 2020\n";

/// Every new message was compared with every stored one of its size and date.
#[tokio::test]
async fn messages_of_one_size_and_date_are_told_apart() -> Result<()> {
    // Each run has its own file, so only the content can match.
    let postino = Postino::start().await?;
    let directory = tempfile::tempdir()?;
    let shuffled = (500..1500).rev().chain([500]).collect();
    let runs: [(Vec<u32>, _); 2] = [((0..1000).collect(), [1000, 0]), (shuffled, [501, 500])];
    for (run, (numbers, expected)) in runs.into_iter().enumerate() {
        let message = |number| format!("{FROM}Subject: {number:04}\n\ntext\n\n");
        let path = directory.path().join(run.to_string());
        fs::write(&path, numbers.into_iter().map(message).collect::<String>())?;
        let arguments = ["import", BOB, &path.to_string_lossy(), "--json"];
        let summary: Value = serde_json::from_str(&postino.done(&arguments).await?)?;
        assert_eq!(
            json!([summary["messages"], summary["known"]]),
            json!(expected)
        );
    }
    Ok(())
}

#[tokio::test]
async fn a_mixed_tree_is_imported_and_what_is_left_behind_is_reported() -> Result<()> {
    let postino = Postino::start().await?;
    let directory = tempfile::tempdir()?;
    let takeout = format!(
        "{FROM}X-Gmail-Labels: Sent,Work,Starred\nSubject: a\n\nFrom 10:00 on\n\n\
         {FROM}X-Gmail-Labels: Work,Unread\nSubject: b\n\ntext\n"
    );
    for (name, content) in [
        ("cur/1.a.host:2,S", "CRYPTED\x03\x07\x02"),
        (".100% done/cur/1.a.host:2,S", "Subject: c\n\ntext\n"),
        ("subscriptions", "V\t2\n\n100% done\n"),
        ("All mail.mbox", &takeout),
    ] {
        let path = directory.path().join(name);
        fs::create_dir_all(path.with_file_name(""))?;
        fs::write(path, content)?;
    }
    let path = directory.path().to_string_lossy();
    // If the dry run stored anything, the second run would count it as known.
    for (option, messages, known) in [(Some("--dry-run"), 4, 0), (None, 4, 0), (None, 0, 4)] {
        let mut arguments = vec!["import", BOB, &path, "--json"];
        arguments.extend(option);
        let output = postino.command(&arguments).await?;
        assert_eq!(output.code, 1, "{output:?}");
        let summary: Value = serde_json::from_slice(&output.stdout)?;
        let counts = ["mailboxes", "messages", "known", "left_behind"].map(|key| &summary[key]);
        assert_eq!(json!(counts), json!([4, messages, known, 1]), "{summary}");
        assert_eq!(summary["folders"][3]["mailbox"], "Work");
        assert_eq!(summary["folders"][3]["messages"], messages / 2);
        let reason = summary["skipped"][0]["reason"].to_string();
        assert!(reason.contains("mail_crypt"), "{summary}");
    }

    let mut imap = Imap::login(postino.imap(), BOB, PASSWORD).await?;
    let subscribed = imap.ok("LSUB \"\" *").await?;
    assert!(subscribed.find("100% done").is_some());
    assert!(subscribed.find("Work").is_none());
    imap.ok("EXAMINE Work").await?;
    let fetched = imap
        .ok("FETCH 1:* (FLAGS INTERNALDATE BODY.PEEK[TEXT])")
        .await?;
    for part in ["\\Seen", "\\Flagged", "2-Mar-2020 10:00:00"] {
        assert!(fetched.untagged[0].text.contains(part), "{part}");
    }
    assert!(!fetched.untagged[1].text.contains("\\Seen"));
    assert_eq!(fetched.literals(), [&b"From 10:00 on\r\n"[..], b"text\r\n"]);

    fs::remove_file(directory.path().join("cur/1.a.host:2,S"))?;
    let text = postino.done(&["import", BOB, &path]).await?;
    assert!(
        text.contains("imported 0 messages into 4 mailboxes; 4 imported earlier"),
        "{text}"
    );
    Ok(())
}
