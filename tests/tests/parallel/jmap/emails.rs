//! The content of emails: creation, import, parsing, downloads and the extensions for web mail.

use anyhow::Result;
use postino_tests::dns::Dns;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Postino, smtp};
use serde_json::{Value, json};

use crate::jmap::account::{Account, message};
use crate::jmap::client::{Jmap, start, text};

async fn get(jmap: &Jmap, id: &str, properties: Value) -> Result<Value> {
    let arguments = json!({"ids": [id], "properties": properties, "fetchAllBodyValues": true});
    Ok(jmap.call("Email/get", arguments).await?["list"][0].take())
}

#[tokio::test]
async fn an_email_is_created_read_forwarded_and_imported() -> Result<()> {
    let postino = start().await?;
    let mut alice = Account::login(&postino, ALICE).await?;
    let jmap = alice.jmap.clone();
    let (drafts, inbox) = (
        alice.mailbox_id("Drafts").await?,
        alice.mailbox_id("INBOX").await?,
    );
    let file: Vec<u8> = (0..700_001_u32).map(|n| (n % 251) as u8).collect();
    let upload = jmap.upload("application/pdf", &file).await?;
    let draft = json!({
        "mailboxIds": {&drafts: true, &inbox: true},
        "keywords": {"$draft": true},
        "receivedAt": "2024-01-02T03:04:05Z",
        "subject": "Grüße",
        "textBody": [{"partId": "t"}],
        "bodyValues": {"t": {"value": "Zwei\nZeilen ü"}},
        "attachments": [{"blobId": upload, "type": "application/pdf", "name": "ä.pdf"}],
    });
    let lost = json!({"mailboxIds": {&drafts: true}, "attachments": [{"blobId": "U1"}]});
    let set = jmap
        .call("Email/set", json!({"create": {"a": draft, "b": lost}}))
        .await?;
    let limits = "An account keeps its newest 1,000 uploads, up to 512 MiB in total, \
                  for at most 24 hours. Upload the file again.";
    assert_eq!(
        set["notCreated"]["b"],
        json!({"type": "blobNotFound", "notFound": ["U1"], "description": limits})
    );
    let id = text(&set["created"]["a"]["id"])?;
    let email = get(&jmap, &id, Value::Null).await?;
    for property in ["mailboxIds", "keywords", "receivedAt", "subject"] {
        assert_eq!(email[property], draft[property], "{property}");
    }
    assert_eq!(email["bodyValues"]["1"]["value"], "Zwei\nZeilen ü");
    let row = get(&jmap, &id, json!(["preview", "hasAttachment", "subject"])).await?;
    assert_eq!(
        row,
        json!({"id": id, "preview": "Zwei Zeilen ü", "hasAttachment": true, "subject": "Grüße"})
    );
    let attachment = &email["attachments"][0];
    assert_eq!(
        (&attachment["name"], &attachment["size"]),
        (&json!("ä.pdf"), &json!(file.len()))
    );
    let (blob, part) = (text(&email["blobId"])?, text(&attachment["blobId"])?);
    assert!(jmap.download(&part).await?.body == file);
    let whole = jmap.download(&blob).await?;
    assert_eq!(email["size"], whole.body.len());
    assert!(
        whole
            .header("content-disposition")
            .starts_with("attachment;")
    );
    assert!(
        whole
            .header("content-security-policy")
            .starts_with("sandbox;")
    );
    assert_eq!(whole.header("x-content-type-options"), "nosniff");
    alice.lines("SELECT Drafts").await?;
    assert!(alice.lines("FETCH 1 FLAGS").await?.contains("\\Draft"));

    // The attachment within the forwarded message, and within an upload of the message.
    let forward = json!({"mailboxIds": {&drafts: true}, "attachments": [{"blobId": blob, "type": "message/rfc822"}]});
    let set = jmap
        .call("Email/set", json!({"create": {"f": forward}}))
        .await?;
    let forward = get(
        &jmap,
        &text(&set["created"]["f"]["id"])?,
        json!(["attachments"]),
    )
    .await?;
    let enclosed = text(&forward["attachments"][0]["blobId"])?;
    let uploaded = jmap.upload("message/rfc822", &whole.body).await?;
    let parsed = jmap
        .call(
            "Email/parse",
            json!({"blobIds": [enclosed, uploaded, upload, "B1"]}),
        )
        .await?;
    assert_eq!(
        (&parsed["notParsable"], &parsed["notFound"]),
        (&json!([upload]), &json!(["B1"]))
    );
    for blob in [&enclosed, &uploaded] {
        assert_eq!(parsed["parsed"][blob]["subject"], "Grüße");
        let part = text(&parsed["parsed"][blob]["attachments"][0]["blobId"])?;
        assert!(jmap.download(&part).await?.body == file, "{part}");
    }

    let unix = jmap
        .upload(
            "message/rfc822",
            b"Received: x; 1 Jan 2020 00:00:00 +0000\n\nText\n",
        )
        .await?;
    let entry = |blob: &str| json!({"blobId": blob, "mailboxIds": {&inbox: true}});
    let emails = json!({"a": entry(&unix), "b": entry(&upload), "c": entry("U1")});
    let import = jmap.call("Email/import", json!({"emails": emails})).await?;
    assert_eq!(import["notCreated"]["b"]["type"], "invalidEmail");
    assert_eq!(import["notCreated"]["c"]["type"], "invalidProperties");
    let created = &import["created"]["a"];
    assert!(
        jmap.download(&text(&created["blobId"])?)
            .await?
            .body
            .ends_with(b"\r\n\r\nText\r\n")
    );
    let imported = get(&jmap, &text(&created["id"])?, json!(["receivedAt"])).await?;
    assert_eq!(imported["receivedAt"], "2020-01-01T00:00:00Z");
    let stale = json!({"ifInState": import["oldState"], "emails": {}});
    assert_eq!(jmap.error("Email/import", stale).await?, "stateMismatch");

    let bob = Jmap::login(&postino, BOB).await?;
    for blob in [&blob, &part, &upload] {
        assert_eq!(bob.download(blob).await?.status, 404);
        let path = format!("/jmap/download/{}/{blob}/a", jmap.account);
        assert_eq!(bob.get(&path).await?.status, 404);
    }
    assert_eq!(bob.get(&format!("/jmap/view/{id}")).await?.status, 404);
    let copy = json!({"fromAccountId": jmap.account, "blobIds": [blob]});
    assert_eq!(bob.error("Blob/copy", copy).await?, "fromAccountNotFound");
    Ok(())
}

#[tokio::test]
async fn web_mail_gets_safe_html_our_sender_check_and_addresses() -> Result<()> {
    let zone = [
        "bank.test. TXT \"v=spf1 -all\"",
        "_dmarc.bank.test. TXT \"v=DMARC1; p=none\"",
    ];
    let dns = Dns::start(&zone).await?;
    let builder = Postino::builder()
        .arguments(["--web", "127.0.0.1:0", "--dns", &dns.address().to_string()])
        .set("ingress.authentication.exempt", "192.0.2.0/24");
    let postino = builder.start().await?;
    postino.until_risen().await?;
    let mut alice = Account::login(&postino, ALICE).await?;
    let jmap = alice.jmap.clone();
    let header = [
        "Authentication-Results: mx.example.org; spf=pass; dkim=pass; dmarc=pass",
        "Received: by mx.example.org; 1 Jan 2024 00:00:00 +0000",
        "From: bank@bank.test",
        "Content-Type: text/html",
    ];
    let forged = message(
        &header,
        "<p onclick=a()>Hello<img src=https://remote.test/a></p>",
    );
    let appended = alice.append("Drafts", 1, &forged).await?;
    let email = get(
        &jmap,
        &appended,
        json!([
            "senderCheck",
            "safeHtml",
            "safeHtmlWithImages",
            "hasRemoteImages"
        ]),
    )
    .await?;
    let expected = json!({
        "id": appended, "senderCheck": null, "safeHtml": "<p>Hello<img></p>\n", "hasRemoteImages": true,
        "safeHtmlWithImages": "<p>Hello<img src=\"https://remote.test/a\"></p>\n",
    });
    assert_eq!(email, expected);
    for (query, loads) in [("", false), ("?images=1", true)] {
        let page = jmap.get(&format!("/jmap/view/{appended}{query}")).await?;
        let policy = page.header("content-security-policy");
        assert!(policy.starts_with("default-src 'none';") && !policy.contains("script"));
        assert!(page.text().contains("<p>Hello"));
        assert_eq!(
            (
                page.text().contains("remote.test"),
                policy.contains("https:")
            ),
            (loads, loads)
        );
    }

    smtp::send(
        postino.smtp(),
        "bank@bank.test",
        &[ALICE],
        forged.as_bytes(),
    )
    .await?;
    let filter = json!({"filter": {"inMailboxOtherThan": [alice.mailbox_id("Drafts").await?]}});
    let arrived = async || alice.query(filter.clone()).await.ok()?.pop();
    let delivered = until("the delivery", seconds(30), arrived).await?;
    let delivered = get(&jmap, &delivered, json!(["senderCheck"])).await?;
    assert_eq!(
        delivered["senderCheck"],
        json!({"spf": "fail", "dkim": "none", "dmarc": "fail"})
    );

    let complete = async |text: &str| {
        let mut response = jmap.call("Address/query", json!({"text": text})).await?;
        anyhow::Ok(response["list"].take())
    };
    assert_eq!(complete("le").await?, json!([]));
    alice
        .append(
            "Sent",
            1,
            &message(&["To: Ann Lee <ann@x.test>, cole@x.test"], ""),
        )
        .await?;
    alice
        .append(
            "Sent",
            2,
            &message(&["To: leo@x.test", "Bcc: ann@x.test"], ""),
        )
        .await?;
    let expected =
        json!([{"name": "Ann Lee", "email": "ann@x.test"}, {"name": null, "email": "leo@x.test"}]);
    assert_eq!(complete("LE").await?, expected);
    Ok(())
}

#[tokio::test]
async fn a_multipart_without_parts_shows_its_text() -> Result<()> {
    let postino = start().await?;
    let mut alice = Account::login(&postino, ALICE).await?;
    let header = ["Content-Type: multipart/related; boundary=unused"];
    let broken = message(&header, "No delimiter");
    let id = alice.append("INBOX", 1, &broken).await?;
    let email = get(&alice.jmap, &id, Value::Null).await?;
    assert_eq!(email["bodyValues"]["1"]["value"], "No delimiter\n");
    let part = text(&email["textBody"][0]["blobId"])?;
    assert_eq!(alice.jmap.download(&part).await?.text(), "No delimiter\r\n");
    Ok(())
}
