//! Large JMAP requests share `access.message_memory`.

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use postino_tests::jmap::{Jmap, open, text};
use postino_tests::load::cost::{get, metric};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Postino};
use serde_json::{Value, json};

const MIB: usize = 1 << 20;
const LINE: &str = "2024-01-02 03:04:05 the nightly job has processed one more row\r\n";

/// The smallest budget: requests get 28 MiB, and one account 14.
async fn start() -> Result<Postino> {
    let builder = Postino::builder().arguments(["--web", "127.0.0.1:0"]);
    let builder = builder.set("access.message_memory", "32MiB");
    let postino = builder.start().await?;
    postino.until_risen().await?;
    Ok(postino)
}

async fn waiting(postino: &Postino) -> Option<u64> {
    let (_, page) = get(postino.address("http"), "/metrics").await.ok()?;
    metric(&page, "postino_access_web_requests_waiting").map(|count| count as u64)
}

/// A user who has one email of plain text.
struct User {
    jmap: Jmap,
    mailbox: String,
    email: String,
    /// The upload that the email was imported from.
    blob: String,
    lines: usize,
}

impl User {
    async fn with_log(postino: &Postino, address: &str, size: usize) -> Result<Self> {
        let jmap = Jmap::login(postino, address).await?;
        let mailboxes = jmap.call("Mailbox/get", json!({})).await?;
        let mailbox = text(&mailboxes["list"][0]["id"])?;
        let lines = size / LINE.len();
        let message = format!("Subject: log\r\n\r\n{}", LINE.repeat(lines));
        let blob = jmap.upload("message/rfc822", message.as_bytes()).await?;
        let import = json!({"emails": {"a": {"blobId": blob, "mailboxIds": {&mailbox: true}}}});
        let imported = jmap.call("Email/import", import).await?;
        let email = text(&imported["created"]["a"]["id"])?;
        Ok(Self {
            jmap,
            mailbox,
            email,
            blob,
            lines,
        })
    }

    fn get_arguments(&self) -> Value {
        json!({
            "accountId": self.jmap.account,
            "ids": [self.email],
            "properties": ["bodyValues"],
            "fetchTextBodyValues": true,
        })
    }

    /// The result of a method; `None` for the temporary error.
    async fn try_call(&self, method: &str, arguments: Value) -> Result<Option<Value>> {
        let mut responses = self.jmap.request(json!([[method, arguments, "0"]])).await?;
        let mut response = responses.remove(0);
        if response[0] == method {
            return Ok(Some(response[1].take()));
        }
        ensure!(response[1]["type"] == "serverUnavailable", "{response}");
        Ok(None)
    }

    fn check_text(&self, email: &Value) -> Result<()> {
        let values = email["bodyValues"].as_object().context("bodyValues")?;
        let value = values.values().next().context("a body value")?;
        let length = value["value"].as_str().context("a text")?.len();
        // Each CRLF has become an LF.
        ensure!(length == self.lines * (LINE.len() - 1), "{length} bytes");
        Ok(())
    }

    /// Whether the call succeeded.
    async fn read(&self) -> Result<bool> {
        let Some(result) = self.try_call("Email/get", self.get_arguments()).await? else {
            return Ok(false);
        };
        self.check_text(&result["list"][0]).map(|()| true)
    }

    /// Whether the call succeeded.
    async fn parse(&self) -> Result<bool> {
        let arguments = json!({
            "blobIds": [self.blob],
            "properties": ["bodyValues"],
            "fetchTextBodyValues": true,
        });
        let Some(result) = self.try_call("Email/parse", arguments).await? else {
            return Ok(false);
        };
        let parsed = &result["parsed"][self.blob.as_str()];
        self.check_text(parsed).map(|()| true)
    }

    /// Saves a draft with these attachments. Returns its id; `None` for the temporary error.
    async fn save(&self, blobs: &[&str]) -> Result<Option<String>> {
        let part = |blob: &&str| json!({"blobId": blob, "type": "application/octet-stream"});
        let attachments: Vec<Value> = blobs.iter().map(part).collect();
        let draft = json!({"mailboxIds": {&self.mailbox: true}, "attachments": attachments});
        let create = json!({"create": {"a": draft}});
        let set = self.jmap.call("Email/set", create).await?;
        if set["notCreated"]["a"]["type"] == "serverUnavailable" {
            return Ok(None);
        }
        let id = text(&set["created"]["a"]["id"]).with_context(|| set.to_string())?;
        Ok(Some(id))
    }

    /// The blob ids of an email's attachments.
    async fn attachments(&self, id: Option<String>) -> Result<Vec<String>> {
        let arguments = json!({"ids": [id.context("a draft")?], "properties": ["attachments"]});
        let found = self.jmap.call("Email/get", arguments).await?;
        let parts = found["list"][0]["attachments"].as_array();
        let parts = parts.context("attachments")?;
        parts.iter().map(|part| text(&part["blobId"])).collect()
    }
}

#[tokio::test]
async fn concurrent_large_requests_succeed_or_fail_temporarily() -> Result<()> {
    let postino = start().await?;
    let alice = User::with_log(&postino, ALICE, 3 * MIB).await?;
    let bob = User::with_log(&postino, BOB, 3 * MIB).await?;
    // Together they reserve 130 MiB.
    let users = [&alice, &bob, &alice, &bob, &alice, &bob];
    let (alices, bobs) = ([alice.blob.as_str()], [bob.blob.as_str()]);
    let saves = (0..3).flat_map(|_| [alice.save(&alices), bob.save(&bobs)]);
    let (read, parsed, saved) = tokio::try_join!(
        try_join_all(users.map(User::read)),
        try_join_all(users.map(User::parse)),
        try_join_all(saves),
    )?;
    assert!(read.contains(&true) && parsed.contains(&true));
    assert!(saved.iter().any(Option::is_some));
    assert_eq!(waiting(&postino).await, Some(0));
    Ok(())
}

#[tokio::test]
async fn an_account_at_its_share_of_memory_delays_only_itself() -> Result<()> {
    let postino = start().await?;
    // The response is larger than the sockets' buffers.
    let alice = User::with_log(&postino, ALICE, 10 * MIB).await?;
    let bob = User::with_log(&postino, BOB, MIB).await?;
    let request = json!({
        "using": ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail"],
        "methodCalls": [["Email/get", alice.get_arguments(), "0"]],
    });
    let headers = [
        ("Authorization", alice.jmap.authorization.as_str()),
        ("Content-Type", "application/json"),
    ];
    let (server, body) = (alice.jmap.server, request.to_string());
    let (reply, stalled) = open(server, "POST", "/jmap/api", &headers, body.as_bytes()).await?;
    assert!(reply.header("content-length").parse::<usize>()? > 9 * MIB);
    let meanwhile = async {
        let waits = async || (waiting(&postino).await? == 1).then_some(());
        until("the second request waits", seconds(15), waits).await?;
        for user in [&bob, &alice] {
            let small = json!({"ids": [user.email], "properties": ["subject", "preview"]});
            let found = user.jmap.call("Email/get", small).await?;
            assert_eq!(found["list"][0]["subject"], "log");
        }
        assert!(bob.read().await?);
        assert_eq!(waiting(&postino).await, Some(1));
        drop(stalled);
        anyhow::Ok(())
    };
    let (has_read, ()) = tokio::try_join!(alice.read(), meanwhile)?;
    assert!(has_read);
    Ok(())
}

#[tokio::test]
async fn streamed_attachments_survive_repeated_saves() -> Result<()> {
    let postino = start().await?;
    let alice = User::with_log(&postino, ALICE, LINE.len()).await?;
    let files = [700_001, 100, 300_000].map(|size| Vec::from_iter((0..=250_u8).cycle().take(size)));
    let mut blobs = Vec::new();
    for file in &files {
        blobs.push(alice.jmap.upload("application/pdf", file).await?);
    }
    // The second version takes its attachments from the first, in which they are encoded.
    for _ in 0..2 {
        let ids: Vec<&str> = blobs.iter().map(String::as_str).collect();
        let saved = alice.save(&ids).await?;
        blobs = alice.attachments(saved).await?;
        assert_eq!(blobs.len(), files.len());
        for (blob, file) in blobs.iter().zip(&files) {
            let is_intact = alice.jmap.download(blob).await?.body == *file;
            assert!(is_intact, "{blob}");
        }
    }
    Ok(())
}
