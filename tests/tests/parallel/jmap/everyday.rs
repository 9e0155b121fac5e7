//! Threads, search and errors on the mail and requests that users really have.

use anyhow::Result;
use postino_tests::ALICE;
use serde_json::{Value, json};

use crate::jmap::account::{Account, message};
use crate::jmap::client::start;

#[tokio::test]
async fn languages_split_no_thread_and_hide_no_match() -> Result<()> {
    let postino = start().await?;
    let mut alice = Account::login(&postino, ALICE).await?;
    let first = message(&["Subject: Offerta 77", "Message-ID: <0@far.test>"], "x");
    alice.append("INBOX", 1, &first).await?;
    for prefix in ["AW:", "R:", "SV: Re:", "=?utf-8?b?5Zue5aSN77ya?="] {
        let subject = format!("Subject: {prefix} Offerta 77");
        let reply = message(&[&subject, "In-Reply-To: <0@far.test>"], "x");
        alice.append("INBOX", 2, &reply).await?;
    }
    assert_eq!(alice.mailbox("INBOX").await?["totalThreads"], 1);

    let header = [
        "Subject: =?utf-8?q?Caf=C3=A9_in_Z=C3=BCrich?=",
        "Content-Type: text/plain; charset=utf-8; name*=utf-8''r%C3%A9sum%C3%A9.txt",
    ];
    let id = alice
        .append("INBOX", 3, &message(&header, "José Müller, Łódź"))
        .await?;
    // The second round has enough messages for the index.
    for fillers in [0, 260] {
        for _ in 0..fillers {
            alice
                .imap
                .append("INBOX", message(&["Subject: x"], "x").as_bytes())
                .await?;
        }
        for (filter, is_hit) in [
            (json!({"text": "Zurich"}), true),
            (json!({"subject": "café zürich"}), true),
            (json!({"body": "\"jose muller\" lodz"}), true),
            (json!({"attachmentName": "resume.txt"}), true),
            (json!({"attachmentName": "zurich"}), false),
            (json!({"emailIds": [&id, "unknown"]}), true),
            (json!({"emailIds": []}), false),
        ] {
            let found = alice.query(json!({"filter": filter})).await?;
            assert_eq!(
                found,
                Vec::from_iter(is_hit.then(|| id.clone())),
                "{filter}"
            );
        }
        alice.imap.ok("SELECT INBOX").await?;
        assert_eq!(alice.lines("SEARCH TEXT Zurich").await?.trim(), "* SEARCH");
        assert_eq!(alice.lines("SEARCH TEXT rich").await?.trim(), "* SEARCH 6");
    }
    Ok(())
}

#[tokio::test]
async fn errors_name_every_invalid_property() -> Result<()> {
    let postino = start().await?;
    let mut alice = Account::login(&postino, ALICE).await?;
    let email = alice
        .append("INBOX", 1, &message(&["Subject: x"], "x"))
        .await?;
    let bad_filing = json!({"mailboxIds": {}, "keywords": 1, "receivedAt": "soon"});
    let with = |mut object: Value, name: &str| {
        object[name] = json!(7);
        object
    };
    let vacation = json!({"isEnabled": 1, "fromDate": "x", "subject": 2});
    for (method, place, id, object) in [
        (
            "Email/import",
            "emails",
            "k",
            with(bad_filing.clone(), "blobId"),
        ),
        (
            "Email/set",
            "create",
            "k",
            with(with(bad_filing, "to"), "subject"),
        ),
        (
            "Email/set",
            "update",
            email.as_str(),
            json!({"size": 1, "keywords": 1, "to": []}),
        ),
        (
            "Mailbox/set",
            "create",
            "k",
            json!({"name": "", "role": "x", "sortOrder": -1, "x": 1}),
        ),
        (
            "Identity/set",
            "create",
            "k",
            json!({"email": "x", "bcc": 1, "id": "i", "x": 1}),
        ),
        ("VacationResponse/set", "update", "singleton", vacation),
        (
            "SieveScript/set",
            "create",
            "k",
            json!({"name": 1, "blobId": 2, "x": 3}),
        ),
        (
            "EmailSubmission/set",
            "create",
            "k",
            json!({"emailId": "x", "identityId": "y"}),
        ),
        (
            "PushSubscription/set",
            "create",
            "k",
            json!({"deviceClientId": 1, "url": "x", "keys": {}}),
        ),
        (
            "Snooze/set",
            "create",
            "k",
            json!({"emailId": "x", "mailboxId": "y", "until": "z"}),
        ),
    ] {
        let response = alice
            .jmap
            .call(method, json!({place: {id: object}}))
            .await?;
        let errors = if place == "update" {
            "notUpdated"
        } else {
            "notCreated"
        };
        let mut expected = Vec::from_iter(object.as_object().into_iter().flat_map(|it| it.keys()));
        expected.sort();
        assert_eq!(
            response[errors][id]["properties"],
            json!(expected),
            "{method}: {response}"
        );
    }

    let since = json!({"sinceState": alice.state().await?});
    alice
        .jmap
        .call("Mailbox/set", json!({"create": {"k": {"name": "New"}}}))
        .await?;
    let changes = alice.jmap.call("Mailbox/changes", since).await?;
    assert_eq!(
        changes.get("updatedProperties"),
        Some(&Value::Null),
        "{changes}"
    );
    Ok(())
}
