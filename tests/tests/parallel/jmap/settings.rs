//! SieveScript, VacationResponse and Quota.

use anyhow::Result;
use postino_tests::imap::{Imap, inbox};
use postino_tests::{ALICE, BOB, PASSWORD, smtp};
use serde_json::json;

use crate::jmap::client::{Jmap, start, text};

#[tokio::test]
async fn a_script_is_checked_activated_and_run() -> Result<()> {
    let postino = start().await?;
    let (alice, bob) = (
        Jmap::login(&postino, ALICE).await?,
        Jmap::login(&postino, BOB).await?,
    );
    let source = "require [\"fileinto\", \"mailbox\"];\nfileinto :create \"Lists\";\n";
    let good = alice.upload("application/sieve", source.as_bytes()).await?;
    let bad = alice
        .upload("application/sieve", b"keep;\nfileinto \"x\";")
        .await?;
    let checked = alice
        .call("SieveScript/validate", json!({"blobId": bad}))
        .await?;
    assert_eq!(checked["error"]["type"], "invalidSieve");
    assert_eq!(checked["error"]["line"], 2);

    let create = |blob| json!({"create": {"k": {"name": "rules", "blobId": blob}}, "onSuccessActivateScript": "#k"});
    let refused = alice.call("SieveScript/set", create(&bad)).await?;
    assert_eq!(refused["notCreated"]["k"]["type"], "invalidSieve");
    let created = &alice.call("SieveScript/set", create(&good)).await?["created"]["k"];
    assert_eq!(created["isActive"], true);
    let (id, blob) = (text(&created["id"])?, text(&created["blobId"])?);
    assert_eq!(alice.download(&blob).await?.text(), source);
    assert_eq!(bob.download(&blob).await?.status, 404);
    let again = alice.call("SieveScript/set", create(&good)).await?;
    assert_eq!(again["notCreated"]["k"]["existingId"], id);
    let active = alice
        .call("SieveScript/query", json!({"filter": {"isActive": true}}))
        .await?;
    assert_eq!(active["ids"], json!([id]));

    smtp::send(
        postino.smtp(),
        "a@far.test",
        &[ALICE],
        b"Subject: x\r\n\r\nx\r\n",
    )
    .await?;
    postino
        .until_queue_is_empty(postino_tests::wait::seconds(20))
        .await?;
    let mut imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    assert_eq!(imap.count("Lists").await?, 1);

    let kept = alice
        .call("SieveScript/set", json!({"destroy": [id]}))
        .await?;
    assert_eq!(kept["notDestroyed"][&id]["type"], "sieveIsActive");
    let off = alice
        .call(
            "SieveScript/set",
            json!({"onSuccessDeactivateScript": true}),
        )
        .await?;
    assert_eq!(off["updated"][&id]["isActive"], false);
    let stale = json!({"destroy": [id], "ifInState": kept["newState"]});
    assert_eq!(
        alice.error("SieveScript/set", stale).await?,
        "stateMismatch"
    );
    let gone = alice
        .call("SieveScript/set", json!({"destroy": [id]}))
        .await?;
    assert_eq!(gone["destroyed"], json!([id]));
    Ok(())
}

#[tokio::test]
async fn a_vacation_response_answers_and_quotas_count() -> Result<()> {
    let postino = start().await?;
    let alice = Jmap::login(&postino, ALICE).await?;
    let update = |patch| json!({"update": {"singleton": patch}});
    let backwards = json!({"fromDate": "2030-01-02T00:00:00Z", "toDate": "2030-01-01T00:00:00Z"});
    let refused = alice
        .call("VacationResponse/set", update(backwards))
        .await?;
    assert_eq!(
        refused["notUpdated"]["singleton"]["properties"],
        json!(["toDate"])
    );
    let on = json!({"isEnabled": true, "subject": "Away", "textBody": "Back on Monday."});
    alice.call("VacationResponse/set", update(on)).await?;

    let before = alice.call("Quota/get", json!({})).await?;
    assert_eq!(before["list"], json!([]));
    postino
        .done(&["account", "quota", ALICE, "none", "--messages", "10"])
        .await?;
    let message = format!("From: {BOB}\r\nTo: {ALICE}\r\nSubject: x\r\n\r\nx\r\n");
    smtp::submit(
        postino.address("submission"),
        BOB,
        PASSWORD,
        &[ALICE],
        message.as_bytes(),
    )
    .await?;
    let replies = inbox(postino.imap(), BOB, PASSWORD, 1).await?;
    assert!(String::from_utf8_lossy(&replies[0]).contains("Subject: Away"));

    let quota = &alice.call("Quota/get", json!({"ids": ["count"]})).await?["list"][0];
    assert_eq!(
        (&quota["used"], &quota["hardLimit"]),
        (&json!(1), &json!(10))
    );
    let changes = alice
        .call("Quota/changes", json!({"sinceState": before["state"]}))
        .await?;
    assert_eq!(changes["created"], json!(["count"]));
    Ok(())
}
