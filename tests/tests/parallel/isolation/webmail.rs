//! Web mail's requests cost what they show, whatever the length of a thread or the number of folders.

use anyhow::{Context, Result};
use postino_tests::jmap::{Jmap, text};
use postino_tests::{ALICE, Postino};
use serde_json::{Map, Value, json};

async fn start() -> Result<(Postino, Jmap)> {
    let builder = Postino::builder().arguments(["--web", "127.0.0.1:0"]);
    let postino = builder.start().await?;
    postino.until_risen().await?;
    let jmap = Jmap::login(&postino, ALICE).await?;
    Ok((postino, jmap))
}

async fn mailbox(jmap: &Jmap, role: &str) -> Result<String> {
    let query = json!({"filter": {"role": role}});
    text(&jmap.call("Mailbox/query", query).await?["ids"][0])
}

/// Creates an email of the one thread, and returns its id.
async fn alert(jmap: &Jmap, minute: usize, mailbox: &str, keywords: Value) -> Result<String> {
    let email = json!({
        "mailboxIds": {mailbox: true},
        "keywords": keywords,
        "subject": "Alert",
        "references": ["alert@remote.test"],
        "receivedAt": format!("2020-01-01T00:{minute:02}:00Z"),
    });
    let create = json!({"create": {"e": email}});
    text(&jmap.call("Email/set", create).await?["created"]["e"]["id"])
}

#[tokio::test]
async fn a_long_thread_is_listed_by_a_sample() -> Result<()> {
    let (_postino, jmap) = start().await?;
    let inbox = mailbox(&jmap, "inbox").await?;
    let trash = mailbox(&jmap, "trash").await?;
    let mut ids = Vec::new();
    for minute in 0..30 {
        let (place, keywords) = match minute {
            2 | 3 => (&inbox, json!({})),
            4 => (&inbox, json!({"$seen": true, "$flagged": true})),
            5..=7 => (&trash, json!({"$seen": true})),
            _ => (&inbox, json!({"$seen": true})),
        };
        ids.push(alert(&jmap, minute, place, keywords).await?);
    }
    let first = json!({"ids": [ids[0]], "properties": ["threadId"]});
    let thread = text(&jmap.call("Email/get", first).await?["list"][0]["threadId"])?;

    let sampled = json!({"ids": [thread], "sampleSize": 7, "sampleIncludes": [ids[10]]});
    let found = jmap.call("Thread/get", sampled).await?;
    let chosen = [0, 3, 4, 7, 10, 28, 29].map(|at| ids[at].as_str());
    assert_eq!(found["list"][0]["emailIds"], json!(chosen));
    let omitted = [(3, 1), (7, 2), (29, 20)].map(|(at, count)| (ids[at].clone(), json!(count)));
    let omitted = Value::Object(Map::from_iter(omitted));
    assert_eq!(found["list"][0]["omitted"], omitted);

    // The size is a bound, also with more groups than fit.
    let smallest = json!({"ids": [thread], "sampleSize": 1});
    let found = jmap.call("Thread/get", smallest).await?;
    assert_eq!(found["list"][0]["emailIds"], json!([ids[29]]));
    assert_eq!(found["list"][0]["omitted"][&ids[29]], 29);
    let empty = json!({"ids": [thread], "sampleSize": 0});
    assert_eq!(jmap.error("Thread/get", empty).await?, "invalidArguments");

    for size in [json!(null), json!(30)] {
        let whole = json!({"ids": [thread], "sampleSize": size});
        let found = jmap.call("Thread/get", whole).await?;
        assert_eq!(found["list"], json!([{"id": thread, "emailIds": ids}]));
    }
    let unseen = json!({"ids": [thread], "properties": ["unseenEmailIds"]});
    let found = jmap.call("Thread/get", unseen).await?;
    let expected = json!([{"id": thread, "unseenEmailIds": [ids[2], ids[3]]}]);
    assert_eq!(found["list"], expected);

    let preloaded = jmap.get("/jmap/start").await?.json();
    let summaries = &preloaded["exchanges"][1]["methodResponses"][3][1];
    let list = summaries["list"].as_array().context("a list of emails")?;
    let of_thread = list.iter().filter(|email| email["threadId"] == thread);
    assert_eq!(of_thread.count(), 20);
    Ok(())
}

#[tokio::test]
async fn a_thread_in_many_folders_keeps_its_marks_and_counts() -> Result<()> {
    let (_postino, jmap) = start().await?;
    let inbox = mailbox(&jmap, "inbox").await?;
    let trash = mailbox(&jmap, "trash").await?;
    let seen = json!({"$seen": true});
    let starred = json!({"$seen": true, "$flagged": true});
    let mut ids = vec![
        alert(&jmap, 0, &inbox, seen.clone()).await?,
        alert(&jmap, 1, &inbox, json!({})).await?,
        alert(&jmap, 2, &inbox, starred).await?,
        alert(&jmap, 3, &trash, json!({})).await?,
        alert(&jmap, 4, &trash, seen.clone()).await?,
    ];
    for minute in 5..30 {
        let create = json!({"create": {"m": {"name": format!("Case {minute}")}}});
        let folder = text(&jmap.call("Mailbox/set", create).await?["created"]["m"]["id"])?;
        ids.push(alert(&jmap, minute, &folder, seen.clone()).await?);
    }
    ids.push(alert(&jmap, 30, &trash, seen).await?);
    let first = json!({"ids": [ids[0]], "properties": ["threadId"]});
    let thread = text(&jmap.call("Email/get", first).await?["list"][0]["threadId"])?;

    let sampled = json!({"ids": [thread], "sampleSize": 20});
    let found = jmap.call("Thread/get", sampled).await?;
    let chosen: Vec<&String> = ids[..4].iter().chain(&ids[15..]).collect();
    assert_eq!(found["list"][0]["emailIds"], json!(chosen));
    // The folders that do not fit are not counted with the newest email, which is in Trash.
    let omitted = &found["list"][0]["omitted"];
    assert_eq!(omitted[&ids[29]], 10);
    assert_eq!(omitted[&ids[30]], 1);
    Ok(())
}

#[tokio::test]
async fn a_new_email_changes_only_the_counts_of_its_mailbox() -> Result<()> {
    let (_postino, jmap) = start().await?;
    let inbox = mailbox(&jmap, "inbox").await?;
    let all = jmap.call("Mailbox/get", json!({})).await?;
    alert(&jmap, 0, &inbox, json!({})).await?;
    let changed = |path: &str| json!({"resultOf": "0", "name": "Mailbox/changes", "path": path});
    let get = json!({"#ids": changed("/updated"), "#properties": changed("/updatedProperties")});
    let calls = json!([
        ["Mailbox/changes", {"sinceState": all["state"]}, "0"],
        ["Mailbox/get", get, "1"],
    ]);
    let responses = jmap.request(calls).await?;
    let counts = json!({
        "id": inbox,
        "totalEmails": 1,
        "unreadEmails": 1,
        "totalThreads": 1,
        "unreadThreads": 1,
    });
    assert_eq!(responses[1][1]["list"], json!([counts]));
    Ok(())
}
