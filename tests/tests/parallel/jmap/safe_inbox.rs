//! Deleted mail and sender rules through JMAP, on three stores and two access processes, with mutual TLS.

use anyhow::{Context, Result};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};
use serde_json::{Map, Value, json};

use crate::jmap::account::{Account, message, strings};
use crate::jmap::client::{Jmap, basic, text};
use crate::jmap::pods::{move_alice, start};

const LIST: &str = "DeletedEmail/list";
const RESTORE: &str = "DeletedEmail/restore";

#[tokio::test]
async fn users_restore_deleted_mail_and_keep_sender_rules() -> Result<()> {
    let (cluster, mut alice, other) = start(Cluster::builder().without_quota_warnings()).await?;
    let bob = Jmap::connect(other.server, basic(BOB, PASSWORD)).await?;
    let emails = delete_three(&mut alice).await?;
    assert_invisible(&alice, &emails).await?;
    let ids = list_in_pages(&other).await?;
    bad_requests_restore_nothing(&other, &bob, &ids).await?;
    let rule = create_rules(&alice.jmap).await?;
    assert_eq!(
        bob.call("SenderRule/get", json!({})).await?["list"],
        json!([])
    );

    // Ids stay valid on another shard.
    move_alice(&cluster).await?;
    restore(&cluster, &mut alice, &other, &ids).await?;
    rules_decide_the_mailbox(&cluster, &alice, &other, &rule).await?;
    full_lists_refuse_only_additions(&other).await
}

/// One property of each object in a response's `list`.
fn column(response: &Value, name: &str) -> Vec<String> {
    let list = response["list"].as_array().into_iter().flatten();
    list.filter_map(|object| text(&object[name]).ok()).collect()
}

/// Deletes by JMAP, by EXPUNGE and with a mailbox. Returns the former email ids.
async fn delete_three(alice: &mut Account) -> Result<Vec<String>> {
    alice.imap.ok("CREATE Work").await?;
    let mut emails = Vec::new();
    for (place, subject, lines) in [
        (
            "INBOX (\\Flagged urgent)",
            "Subject: =?utf-8?q?Caf=C3=A9?=",
            1,
        ),
        ("INBOX", "Subject: large", 2000),
        ("Work", "Subject: filed", 1),
    ] {
        let content = message(
            &["From: Ann <ann@far.test>", subject],
            &"secret\r\n".repeat(lines),
        );
        let id = alice.append(place, 5, &content).await?;
        // Also fills the caches that must forget the email.
        assert_eq!(content_statuses(&alice.jmap, &id).await?, [200; 2]);
        emails.push(id);
    }
    alice
        .jmap
        .call("Email/set", json!({"destroy": [emails[0]]}))
        .await?;
    for command in [
        "SELECT INBOX",
        "STORE 1 +FLAGS (\\Deleted)",
        "CLOSE",
        "DELETE Work",
    ] {
        alice.imap.ok(command).await?;
    }
    let listed = async || {
        let page = alice.jmap.call(LIST, json!({})).await.ok()?;
        (column(&page, "id").len() == 3).then_some(())
    };
    until(
        "the deleted mailbox's message is listed",
        seconds(120),
        listed,
    )
    .await?;
    Ok(emails)
}

/// The statuses of an email's download and view.
async fn content_statuses(jmap: &Jmap, id: &str) -> Result<[u16; 2]> {
    let download = jmap.download(&id.replace('E', "B")).await?;
    Ok([
        download.status,
        jmap.get(&format!("/jmap/view/{id}")).await?.status,
    ])
}

async fn assert_invisible(alice: &Account, emails: &[String]) -> Result<()> {
    let jmap = &alice.jmap;
    for filter in [Value::Null, json!({"text": "secret"})] {
        assert_eq!(alice.query(json!({"filter": filter})).await?, [""; 0]);
    }
    let inbox = alice.mailbox_id("INBOX").await?;
    let deleted = column(&jmap.call(LIST, json!({})).await?, "id");
    for id in emails.iter().chain(&deleted) {
        assert_eq!(content_statuses(jmap, id).await?, [404; 2], "{id}");
        let blob = id.replace('E', "B");
        for (method, arguments) in [
            ("Email/get", json!({"ids": [id]})),
            ("Thread/get", json!({"ids": [id.replace('E', "T")]})),
            ("Email/parse", json!({"blobIds": [blob]})),
            (
                "SearchSnippet/get",
                json!({"emailIds": [id], "filter": {"text": "secret"}}),
            ),
        ] {
            let response = jmap.call(method, arguments).await?;
            assert_eq!(
                strings(&response["notFound"]).len(),
                1,
                "{method}: {response}"
            );
        }
        let import = json!({"emails": {"e": {"blobId": blob, "mailboxIds": {&inbox: true}}}});
        assert!(jmap.call("Email/import", import).await?["notCreated"]["e"].is_object());
        let patch = json!({"mailboxIds": {&inbox: true}});
        assert_eq!(alice.update("Email", id, patch).await?, "notFound");
    }
    let mailboxes = jmap.call("Mailbox/get", json!({})).await?;
    for mailbox in mailboxes["list"].as_array().context("a list")? {
        assert!(
            mailbox["role"].is_string() && mailbox["totalEmails"] == 0,
            "{mailbox}"
        );
    }
    Ok(())
}

/// Returns the ids, latest deletion first.
async fn list_in_pages(jmap: &Jmap) -> Result<Vec<String>> {
    let first = jmap.call(LIST, json!({"limit": 2})).await?;
    assert_eq!(column(&first, "subject"), ["filed", "large"]);
    assert_eq!(column(&first, "mailboxName"), ["Work", "INBOX"]);
    assert_eq!(first["recoveryPeriod"], 14 * 86_400);
    let last = jmap.call(LIST, json!({"cursor": first["next"]})).await?;
    assert_eq!(column(&last, "subject"), ["Café"]);
    assert_eq!(last["next"], Value::Null);
    let oldest = &last["list"][0];
    assert_eq!(
        oldest["from"],
        json!([{"name": "Ann", "email": "ann@far.test"}])
    );
    assert_eq!(oldest["receivedAt"], "2024-01-05T12:00:00Z");
    for (since, count) in [
        (&oldest["deletedAt"], 3),
        (&json!("2999-01-01T00:00:00Z"), 0),
    ] {
        let page = jmap.call(LIST, json!({"deletedSince": since})).await?;
        assert_eq!(column(&page, "id").len(), count, "{since}");
    }
    Ok([column(&first, "id"), column(&last, "id")].concat())
}

async fn bad_requests_restore_nothing(alice: &Jmap, bob: &Jmap, ids: &[String]) -> Result<()> {
    let many = Vec::from_iter((0..=1000).map(|n| n.to_string()));
    for (method, arguments, error) in [
        (LIST, json!({"limit": 0}), "invalidArguments"),
        (LIST, json!({"cursor": "x"}), "invalidArguments"),
        (LIST, json!({"deletedSince": "today"}), "invalidArguments"),
        (LIST, json!({"accountId": bob.account}), "accountNotFound"),
        (RESTORE, json!({}), "invalidArguments"),
        (
            RESTORE,
            json!({"ids": ids, "mailboxId": "x"}),
            "invalidArguments",
        ),
        (RESTORE, json!({"ids": many}), "requestTooLarge"),
    ] {
        assert_eq!(
            alice.error(method, arguments.clone()).await?,
            error,
            "{arguments}"
        );
    }
    for (user, ids) in [(alice, json!([])), (alice, json!(["x"])), (bob, json!(ids))] {
        assert_eq!(
            user.call(RESTORE, json!({"ids": ids})).await?["restored"],
            json!([])
        );
    }
    assert_eq!(bob.call(LIST, json!({})).await?["list"], json!([]));
    assert_eq!(column(&alice.call(LIST, json!({})).await?, "id"), ids);
    Ok(())
}

async fn restore(
    cluster: &Cluster,
    alice: &mut Account,
    other: &Jmap,
    ids: &[String],
) -> Result<()> {
    let set_quota = async |size| {
        cluster
            .command(&["account", "quota", ALICE, size])
            .await?
            .success()
    };
    set_quota("8KiB").await?;
    let (before, large) = (alice.state().await?, &ids[1]);
    let response = other.call(RESTORE, json!({"ids": ids})).await?;
    assert_eq!(response["restored"], json!([ids[2], ids[0]]));
    assert_eq!(response["notRestored"][large]["type"], "overQuota");

    let changes = alice
        .jmap
        .call("Email/changes", json!({"sinceState": before}))
        .await?;
    let emails = alice
        .jmap
        .call("Email/get", json!({"ids": changes["created"]}))
        .await?;
    assert_eq!(column(&emails, "subject"), ["Café", "filed"]);
    assert_eq!(column(&emails, "preview"), ["secret"; 2]);
    assert_eq!(column(&emails, "receivedAt"), ["2024-01-05T12:00:00Z"; 2]);
    assert_eq!(
        emails["list"][0]["keywords"],
        json!({"$flagged": true, "urgent": true})
    );

    set_quota("none").await?;
    let again = json!({"ids": ids, "mailboxId": alice.mailbox_id("Trash").await?});
    let response = other.call(RESTORE, again).await?;
    assert_eq!(response["restored"], json!([large]));
    assert_eq!(response["notRestored"][&ids[0]]["type"], "notFound");
    for name in ["INBOX", "Work", "Trash"] {
        assert_eq!(alice.imap.count(name).await?, 1, "{name}");
        assert_eq!(alice.mailbox(name).await?["totalEmails"], 1, "{name}");
    }
    assert_eq!(other.call(LIST, json!({})).await?["list"], json!([]));
    Ok(())
}

/// Returns the id of the one valid rule.
async fn create_rules(jmap: &Jmap) -> Result<String> {
    let create = json!({
        "good": {"sender": "@FAR.test", "action": "block"},
        "bad": {"sender": "a b", "action": "drop"},
    });
    let response = jmap
        .call("SenderRule/set", json!({"create": create}))
        .await?;
    assert_eq!(response["created"]["good"]["sender"], "far.test");
    assert_eq!(
        response["notCreated"]["bad"]["properties"],
        json!(["action", "sender"])
    );
    let stale = json!({"ifInState": response["oldState"]});
    assert_eq!(jmap.error("SenderRule/set", stale).await?, "stateMismatch");
    text(&response["created"]["good"]["id"])
}

async fn rules_decide_the_mailbox(
    cluster: &Cluster,
    alice: &Account,
    other: &Jmap,
    rule: &str,
) -> Result<()> {
    const VERDICTS: &str = "header:X-Postino-Spam:asText:all";
    let deliver = async |subject: &str| {
        let content = message(&["From: ann@far.test", &format!("Subject: {subject}")], "x");
        smtp::send(
            cluster.smtp()?,
            "ann@far.test",
            &[ALICE],
            content.as_bytes(),
        )
        .await?;
        cluster.until_queue_is_empty(seconds(60)).await?;
        let ids = alice.query(json!({"filter": {"subject": subject}})).await?;
        let get = json!({"ids": ids, "properties": ["mailboxIds", VERDICTS]});
        anyhow::Ok(other.call("Email/get", get).await?["list"][0].take())
    };
    let blocked = deliver("first").await?;
    assert_eq!(
        blocked["mailboxIds"],
        json!({alice.mailbox_id("Junk").await?: true})
    );
    assert_eq!(blocked[VERDICTS][0], "junk; reasons=blocked-sender");

    for (id, patch, error) in [
        ("x", json!({"action": "allow"}), "notFound"),
        (rule, json!({"sender": "near.test"}), "invalidProperties"),
        (rule, json!({"action": "allow"}), ""),
    ] {
        assert_eq!(alice.update("SenderRule", id, patch).await?, error);
    }
    let rules = other.call("SenderRule/get", json!({})).await?;
    assert_eq!(
        rules["list"],
        json!([{"id": rule, "sender": "far.test", "action": "allow"}])
    );
    let inbox = alice.mailbox_id("INBOX").await?;
    assert_eq!(deliver("second").await?["mailboxIds"], json!({inbox: true}));
    Ok(())
}

/// The account starts with one rule.
async fn full_lists_refuse_only_additions(jmap: &Jmap) -> Result<()> {
    let rule = |n: u32| json!({"sender": format!("s{n}@far.test"), "action": "block"});
    let create = Map::from_iter((1..1000).map(|n| (format!("r{n}"), rule(n))));
    let filled = jmap
        .call("SenderRule/set", json!({"create": create}))
        .await?;
    let destroy = json!([filled["created"]["r1"]["id"]]);
    let set = json!({"create": {"r": rule(0)}, "destroy": destroy});
    let response = jmap.call("SenderRule/set", set).await?;
    assert_eq!(response["notCreated"]["r"]["type"], "overQuota");
    assert_eq!(response["destroyed"], destroy);
    let rules = jmap.call("SenderRule/get", json!({})).await?;
    assert_eq!(column(&rules, "id").len(), 999);
    Ok(())
}
