//! The limit on an account's scheduled messages.

use anyhow::{Context, Result};
use postino_proto::store::v1::{
    DocumentKind, DocumentWrite, GetDocumentsRequest, WriteDocumentsRequest,
};
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, basic, text};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, store};
use serde_json::{Value, json};

/// Submits Alice's only email with a delay. Returns the submission, or the error.
async fn send(jmap: &Jmap, name: &str, seconds: u32) -> Result<Value> {
    let identities = jmap.call("Identity/get", json!({})).await?;
    let emails = jmap.call("Email/query", json!({})).await?;
    let submission = json!({
        "identityId": identities["list"][0]["id"],
        "emailId": emails["ids"][0],
        "envelope": {
            "mailFrom": {"email": ALICE, "parameters": {"HOLDFOR": seconds.to_string()}},
            "rcptTo": [{"email": BOB}],
        },
    });
    let arguments = json!({"create": {name: submission}});
    let set = jmap.call("EmailSubmission/set", arguments).await?;
    let created = set["created"].get(name);
    Ok(created.unwrap_or(&set["notCreated"][name]).clone())
}

/// Makes each of Alice's scheduled messages count as 1 GiB.
async fn inflate(cluster: &Cluster) -> Result<()> {
    let (client, account) = store::connect(cluster, ALICE).await?;
    let request = GetDocumentsRequest {
        account: Some(account),
        kind: DocumentKind::Receipt.into(),
        ids: vec!["scheduled".to_owned()],
        all: false,
    };
    let mut found = client.get_documents(request).await?;
    let document = found.documents.pop().context("the list")?;
    let mut list: Value = serde_json::from_slice(&document.value)?;
    for entry in list.as_object_mut().context("an object")?.values_mut() {
        assert_eq!(entry[1], draft().len());
        entry[1] = json!(1_u64 << 30);
    }
    let write = DocumentWrite {
        kind: DocumentKind::Receipt.into(),
        id: "scheduled".to_owned(),
        value: serde_json::to_vec(&list)?.into(),
        expires_ms: document.expires_ms,
        ..DocumentWrite::default()
    };
    let request = WriteDocumentsRequest {
        account: Some(account),
        writes: vec![write],
        sequence: None,
    };
    assert!(client.write_documents(request).await?.written);
    Ok(())
}

fn draft() -> String {
    format!("From: {ALICE}\r\nTo: {BOB}\r\nSubject: later\r\n\r\ntext\r\n")
}

#[tokio::test]
async fn scheduled_mail_is_limited_but_undo_send_is_not() -> Result<()> {
    let builder = Cluster::builder().stores(1).set("store.shards", 2);
    let cluster = builder.set("listen.web", "127.0.0.1:0").start().await?;
    let mut imap = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    imap.append("Drafts", draft().as_bytes()).await?;
    let web = cluster.address("access-1", "web")?;
    let jmap = Jmap::connect(web, basic(ALICE, PASSWORD)).await?;

    let first = text(&send(&jmap, "first", 3600).await?["id"])?;
    inflate(&cluster).await?;
    let refusal = send(&jmap, "second", 3600).await?;
    assert_eq!(refusal["type"], "forbiddenToSend", "{refusal}");
    assert!(text(&refusal["description"])?.contains("1000 scheduled messages, of 1 GiB"));
    assert_eq!(send(&jmap, "first", 3600).await?["id"], first);
    assert_eq!(send(&jmap, "undo", 300).await?["undoStatus"], "pending");

    // A cancel frees the message's share.
    let cancel = json!({"update": {&first: {"undoStatus": "canceled"}}});
    jmap.call("EmailSubmission/set", cancel).await?;
    let second = text(&send(&jmap, "second", 3600).await?["id"])?;

    // The message of a destroyed submission still waits, so it still counts.
    inflate(&cluster).await?;
    let destroy = json!({"destroy": [second]});
    let set = jmap.call("EmailSubmission/set", destroy).await?;
    assert_eq!(set["destroyed"], json!([second]));
    assert_eq!(send(&jmap, "third", 3600).await?["type"], "forbiddenToSend");
    Ok(())
}
