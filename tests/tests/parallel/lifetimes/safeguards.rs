//! Users cannot evade a retention rule or a legal hold, and line breaks hide nothing from discovery.

use postino_tests::jmap::Jmap;
use postino_tests::wait::seconds;
use postino_tests::{ALICE, BOB, Postino, smtp};
use serde_json::json;

use super::*;

#[tokio::test]
async fn rules_and_holds_cannot_be_evaded() -> Result<()> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    a_ruled_mailbox_keeps_its_role(&postino).await?;

    run(&postino, &format!("hold add {ALICE} --reason case-7")).await?;
    run(&postino, &format!("group add secret@example.org {BOB}")).await?;
    run(&postino, &format!("share add {ALICE} {BOB} --send-as")).await?;
    let message = format!(
        "From: {ALICE}\r\nTo: list@a.test\r\nSubject: Plan\r\n\r\n\
         On project\r\nfalcon and the  merger:\r\n> sell\r\n> everything\r\n"
    );
    let (server, to) = (postino.address("submission"), ["secret@example.org"]);
    smtp::submit(server, BOB, PASSWORD, &to, message.as_bytes()).await?;
    postino.until_queue_is_empty(seconds(60)).await?;
    assert_eq!(search(&postino, "--to", "secret@").await?, ["sent"]);
    for phrase in ["project falcon", "the merger", "sell everything"] {
        let found = search(&postino, "--text", phrase).await?;
        assert_eq!(found, ["present", "sent"], "{phrase}");
    }
    assert!(
        search(&postino, "--text", "project merger")
            .await?
            .is_empty()
    );
    Ok(())
}

async fn a_ruled_mailbox_keeps_its_role(postino: &Postino) -> Result<()> {
    run(postino, "retention set example.org trash 30d").await?;
    let jmap = Jmap::login(postino, ALICE).await?;
    let mailboxes = jmap.call("Mailbox/get", json!({})).await?;
    let id = |role: &str| {
        let found = list(&mailboxes, "list")
            .iter()
            .find(|it| it["role"] == role)
            .cloned();
        found.and_then(|it| it["id"].as_str().map(str::to_owned))
    };
    let (trash, junk) = (id("trash").context("Trash")?, id("junk").context("Junk")?);
    let set = async |arguments| jmap.call("Mailbox/set", arguments).await;
    let done = set(json!({"update": {&junk: {"role": null}, &trash: {"name": "Bin"}}})).await?;
    assert!(done["notUpdated"].is_null(), "{done}");
    for role in [Value::Null, json!("junk")] {
        let done = set(json!({"update": {&trash: {"role": role}}})).await?;
        assert_eq!(done["notUpdated"][&trash]["type"], "forbidden", "{done}");
    }
    let done = set(json!({"destroy": [&trash]})).await?;
    assert_eq!(done["notDestroyed"][&trash]["type"], "forbidden", "{done}");
    let mut imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    for command in ["DELETE Bin", "SETMETADATA Bin (/private/specialuse NIL)"] {
        let tagged = imap.command(command).await?.tagged;
        assert!(tagged.contains("NO ["), "{command}: {tagged}");
    }

    // An import may still replace an unused Trash.
    let maildir = tempfile::tempdir()?;
    for folder in ["cur", ".Deleted Items/cur"] {
        let folder = maildir.path().join(folder);
        std::fs::create_dir_all(&folder)?;
        std::fs::write(folder.join("1.1.host:2,S"), "Subject: old\n\ntext\n")?;
    }
    run(
        postino,
        &format!("import {BOB} {}", maildir.path().display()),
    )
    .await?;
    let mut bob = Imap::login(postino.imap(), BOB, PASSWORD).await?;
    let listed = bob.ok("LIST (SPECIAL-USE) \"\" *").await?;
    let line = listed.find("\\Trash").context("Trash")?;
    assert!(line.text.contains("Deleted Items"), "{}", line.text);

    run(postino, "retention remove example.org trash").await?;
    imap.ok("DELETE Bin").await.map(drop)
}

async fn run(postino: &Postino, command: &str) -> Result<String> {
    postino.done(&Vec::from_iter(command.split(' '))).await
}

/// The states of the held messages that meet a condition.
async fn search(postino: &Postino, flag: &str, text: &str) -> Result<Vec<String>> {
    let query = ["discovery", "search", "--held", flag, text, "--json"];
    let found: Vec<Value> = serde_json::from_str(&postino.done(&query).await?)?;
    let states = found.iter().filter_map(|it| it["state"].as_str());
    let mut states = Vec::from_iter(states.map(str::to_owned));
    states.sort();
    Ok(states)
}
