//! Large JMAP requests share `access.message_memory`.

use anyhow::{Context, Result, bail, ensure};
use futures::future::try_join_all;
use postino_tests::jmap::{Jmap, open, text};
use postino_tests::load::cost::{get, metric};
use postino_tests::{ALICE, BOB, Postino};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, BufReader};
use tokio::net::TcpStream;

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

    /// The result of a method, which is repeated after the temporary error.
    async fn call(&self, method: &str, arguments: Value) -> Result<Value> {
        for _ in 0..10 {
            let mut responses = self.jmap.request(json!([[method, arguments, "0"]])).await?;
            let mut response = responses.remove(0);
            if response[0] != method {
                ensure!(response[1]["type"] == "serverUnavailable", "{response}");
            } else if response[1]["notCreated"]["a"]["type"] != "serverUnavailable" {
                return Ok(response[1].take());
            }
        }
        bail!("{method} gets no memory")
    }

    fn check_text(&self, email: &Value) -> Result<()> {
        let values = email["bodyValues"].as_object().context("bodyValues")?;
        let value = values.values().next().context("a body value")?;
        let length = value["value"].as_str().context("a text")?.len();
        // Each CRLF has become an LF.
        ensure!(length == self.lines * (LINE.len() - 1), "{length} bytes");
        Ok(())
    }

    async fn read(&self) -> Result<()> {
        let result = self.call("Email/get", self.get_arguments()).await?;
        self.check_text(&result["list"][0])
    }

    /// Requests the text, and reads only the header. Returns the body's length and its stream.
    async fn stall(&self) -> Result<(usize, BufReader<TcpStream>)> {
        let request = json!({
            "using": ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail"],
            "methodCalls": [["Email/get", self.get_arguments(), "0"]],
        });
        let headers = [
            ("Authorization", self.jmap.authorization.as_str()),
            ("Content-Type", "application/json"),
        ];
        let (server, body) = (self.jmap.server, request.to_string());
        let (reply, stream) = open(server, "POST", "/jmap/api", &headers, body.as_bytes()).await?;
        let length: usize = reply.header("content-length").parse()?;
        ensure!(length > self.lines * (LINE.len() - 1), "{length} bytes");
        Ok((length, stream))
    }

    async fn parse(&self) -> Result<()> {
        let arguments = json!({
            "blobIds": [self.blob],
            "properties": ["bodyValues"],
            "fetchTextBodyValues": true,
        });
        let result = self.call("Email/parse", arguments).await?;
        self.check_text(&result["parsed"][self.blob.as_str()])
    }

    /// Saves a draft with these attachments, and returns its id.
    async fn save(&self, blobs: &[&str]) -> Result<String> {
        let part = |blob: &&str| json!({"blobId": blob, "type": "application/octet-stream"});
        let attachments: Vec<Value> = blobs.iter().map(part).collect();
        let draft = json!({"mailboxIds": {&self.mailbox: true}, "attachments": attachments});
        let create = json!({"create": {"a": draft}});
        let set = self.call("Email/set", create).await?;
        text(&set["created"]["a"]["id"]).with_context(|| set.to_string())
    }

    /// The blob ids of an email's attachments.
    async fn attachments(&self, id: &str) -> Result<Vec<String>> {
        let arguments = json!({"ids": [id], "properties": ["attachments"]});
        let found = self.jmap.call("Email/get", arguments).await?;
        let parts = found["list"][0]["attachments"].as_array();
        let parts = parts.context("attachments")?;
        parts.iter().map(|part| text(&part["blobId"])).collect()
    }
}

/// The bytes that arrive until the connection ends, also by an error.
async fn drain(mut stream: BufReader<TcpStream>) -> usize {
    let mut body = Vec::new();
    let _ = stream.read_to_end(&mut body).await;
    body.len()
}

#[tokio::test]
async fn concurrent_large_requests_all_finish() -> Result<()> {
    let postino = start().await?;
    let alice = User::with_log(&postino, ALICE, 3 * MIB).await?;
    let bob = User::with_log(&postino, BOB, 3 * MIB).await?;
    // Together they reserve 130 MiB.
    let users = [&alice, &bob, &alice, &bob, &alice, &bob];
    let (alices, bobs) = ([alice.blob.as_str()], [bob.blob.as_str()]);
    let saves = (0..3).flat_map(|_| [alice.save(&alices), bob.save(&bobs)]);
    tokio::try_join!(
        try_join_all(users.map(User::read)),
        try_join_all(users.map(User::parse)),
        try_join_all(saves),
    )?;
    assert_eq!(waiting(&postino).await, Some(0));
    Ok(())
}

#[tokio::test]
async fn a_stalled_response_is_aborted_only_for_a_request_that_needs_its_memory() -> Result<()> {
    let postino = start().await?;
    // The response is larger than the sockets' buffers.
    let alice = User::with_log(&postino, ALICE, 10 * MIB).await?;
    let bob = User::with_log(&postino, BOB, MIB).await?;

    // A request that had to wait would succeed only after the abort.
    let (length, stalled) = alice.stall().await?;
    for user in [&bob, &alice] {
        let small = json!({"ids": [user.email], "properties": ["subject", "preview"]});
        let found = user.jmap.call("Email/get", small).await?;
        assert_eq!(found["list"][0]["subject"], "log");
    }
    bob.read().await?;
    assert_eq!(drain(stalled).await, length);

    // Two large requests exceed the account's share.
    let (length, stalled) = alice.stall().await?;
    alice.read().await?;
    assert!(drain(stalled).await < length);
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
        blobs = alice.attachments(&saved).await?;
        assert_eq!(blobs.len(), files.len());
        for (blob, file) in blobs.iter().zip(&files) {
            let is_intact = alice.jmap.download(blob).await?.body == *file;
            assert!(is_intact, "{blob}");
        }
    }
    Ok(())
}
