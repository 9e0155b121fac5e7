//! Requests, their limits, and push (RFC 8620).

use anyhow::{Context, Result};
use postino_tests::wait::seconds;
use postino_tests::{ALICE, BOB, smtp};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::jmap::account::{Account, message};
use crate::jmap::client::{Jmap, http, open, start};

#[tokio::test]
async fn requests_are_checked_and_references_resolved() -> Result<()> {
    let postino = start().await?;
    let (alice, bob) = (
        Jmap::login(&postino, ALICE).await?,
        Jmap::login(&postino, BOB).await?,
    );
    assert_eq!(
        alice.session["apiUrl"],
        format!("http://{}/jmap/api", alice.server)
    );

    let ids = json!({"resultOf": "a", "name": "Core/echo", "path": "/list/*/id"});
    let responses = alice
        .request(json!([
            ["Core/echo", {"list": [{"id": "singleton"}, {"id": "x"}]}, "a"],
            ["VacationResponse/get", {"#ids": ids, "properties": ["isEnabled"]}, "b"],
        ]))
        .await?;
    assert_eq!(
        responses[1][1]["list"],
        json!([{"id": "singleton", "isEnabled": false}])
    );
    assert_eq!(responses[1][1]["notFound"], json!(["x"]));

    for (method, arguments, expected) in [
        ("Calendar/get", json!({}), "unknownMethod"),
        (
            "Quota/get",
            json!({"accountId": bob.account}),
            "accountNotFound",
        ),
        ("Quota/get", json!({"ids": 1}), "invalidArguments"),
        ("Quota/get", json!({"colour": "red"}), "invalidArguments"),
        ("Quota/get", json!({"#ids": ids}), "invalidResultReference"),
    ] {
        assert_eq!(alice.error(method, arguments).await?, expected, "{method}");
    }

    let deep = "[".repeat(10_000);
    let refused = alice
        .post("/jmap/api", "application/json", deep.as_bytes())
        .await?;
    assert_eq!(
        (refused.status, &refused.json()["limit"]),
        (400, &json!("maxDepthRequest"))
    );
    let refused = alice.post("/jmap/api", "text/plain", b"{}").await?;
    assert_eq!(refused.json()["type"], "urn:ietf:params:jmap:error:notJSON");
    // The refusal does not wait for the body.
    let headers = [
        ("Authorization", alice.authorization.as_str()),
        ("Content-Type", "application/json"),
        ("Content-Length", "10000001"),
    ];
    let refused = http(alice.server, "POST", "/jmap/api", &headers, b"").await?;
    assert_eq!(refused.json()["limit"], "maxSizeRequest");
    Ok(())
}

/// The id and the data of the next event.
async fn event(stream: &mut BufReader<TcpStream>) -> Result<(String, Value)> {
    let (mut lines, mut id) = (stream.lines(), String::new());
    loop {
        let line = timeout(seconds(20), lines.next_line()).await??;
        match line.context("the stream ended")?.split_once(": ") {
            Some(("id", text)) => text.clone_into(&mut id),
            Some(("data", data)) => return Ok((id, serde_json::from_str(data)?)),
            _ => {}
        }
    }
}

#[tokio::test]
async fn a_delivery_is_pushed_also_after_a_reconnect() -> Result<()> {
    let postino = start().await?;
    let alice = Jmap::login(&postino, ALICE).await?;
    let path = "/jmap/events?types=Email,EmailDelivery&closeafter=state&ping=0";
    let authorization = ("Authorization", alice.authorization.as_str());
    let deliver = || {
        smtp::send(
            postino.smtp(),
            "a@far.test",
            &[ALICE],
            b"Subject: x\r\n\r\nx\r\n",
        )
    };
    let state =
        async || anyhow::Ok(alice.call("Email/get", json!({"ids": []})).await?["state"].take());

    let (reply, mut stream) = open(alice.server, "GET", path, &[authorization], b"").await?;
    assert_eq!(reply.header("content-type"), "text/event-stream");
    deliver().await?;
    let (id, first) = event(&mut stream).await?;
    let changed = &first["changed"][&alice.account];
    assert_eq!(changed["Email"], state().await?);
    assert!(
        changed["EmailDelivery"].is_string() && changed["Mailbox"].is_null(),
        "{first}"
    );
    assert!(
        event(&mut stream).await.is_err(),
        "closeafter=state ends the stream"
    );

    deliver().await?;
    let headers = [authorization, ("Last-Event-ID", id.as_str())];
    let (_, mut stream) = open(alice.server, "GET", path, &headers, b"").await?;
    let (_, missed) = event(&mut stream).await?;
    assert_eq!(missed["changed"][&alice.account]["Email"], state().await?);
    Ok(())
}

/// Reads events up to the account's present state. Returns whether one of them had EmailDelivery.
async fn has_delivery(account: &Account, stream: &mut BufReader<TcpStream>) -> Result<bool> {
    let (state, mut is_found) = (account.state().await?, false);
    loop {
        let (_, data) = event(stream).await?;
        let changed = &data["changed"][&account.jmap.account];
        is_found |= changed["EmailDelivery"].is_string();
        if changed["Email"] == state {
            return Ok(is_found);
        }
    }
}

/// RFC 8621 section 1.5.
#[tokio::test]
async fn email_delivery_is_pushed_only_for_a_new_email() -> Result<()> {
    let postino = start().await?;
    let mut alice = Account::login(&postino, ALICE).await?;
    let jmap = alice.jmap.clone();
    let path = "/jmap/events?types=Email,EmailDelivery&closeafter=no&ping=0";
    let headers = [("Authorization", jmap.authorization.as_str())];
    let (_, mut stream) = open(jmap.server, "GET", path, &headers, b"").await?;
    let content = message(&["Subject: x"], "x");
    for day in 1..=2 {
        let id = alice.append("INBOX", day, &content).await?;
        assert!(has_delivery(&alice, &mut stream).await?, "added");
        let seen = json!({"keywords/$seen": true});
        assert_eq!(alice.update("Email", &id, seen).await?, "");
        assert!(!has_delivery(&alice, &mut stream).await?, "updated");
        jmap.call("Email/set", json!({"destroy": [id]})).await?;
        assert!(!has_delivery(&alice, &mut stream).await?, "destroyed");
    }
    Ok(())
}
