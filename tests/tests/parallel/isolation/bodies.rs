//! Stopped readers of a large message delay nobody else, and can finish later.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::jmap::{self, Jmap, basic, text};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::load::cost::get;
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// More than the socket buffers and a stream window hold.
const SIZE: usize = 8_000_000;
/// The connection window holds eight unread streams.
const READERS: usize = 12;

type Client = BufReader<TcpStream>;

/// Waits until the stores have had calls of this method, and none is open.
async fn until_no_call_is_open(cluster: &Cluster, method: &str) -> Result<()> {
    let label = format!(r#"method="{method}""#);
    let mut addresses = Vec::new();
    for node in cluster.nodes()?.iter().filter(|node| node.is_store()) {
        addresses.push(cluster.address(&node.name, "http")?);
    }
    let is_idle = async || {
        let mut idle = Vec::new();
        for address in &addresses {
            let (_, page) = get(*address, "/metrics").await.ok()?;
            for line in page.lines() {
                if line.starts_with("postino_grpc_requests_in_flight{") && line.contains(&label) {
                    idle.push(line.ends_with(" 0"));
                }
            }
        }
        (idle.contains(&true) && !idle.contains(&false)).then_some(())
    };
    until(&format!("no {method} is open"), seconds(60), is_idle).await
}

/// Sends each command, and reads up to the line that contains the text beside it.
async fn converse(server: SocketAddr, steps: &[(&str, &str)]) -> Result<Client> {
    let mut client = BufReader::new(TcpStream::connect(server).await?);
    client.read_line(&mut String::new()).await?;
    for &(command, expected) in steps {
        let sent = format!("{command}\r\n");
        client.write_all(sent.as_bytes()).await?;
        let mut lines = String::new();
        while !lines.contains(expected) {
            let read = timeout(seconds(60), client.read_line(&mut lines)).await;
            ensure!(matches!(read, Ok(Ok(1..))), "{command}: {lines}");
        }
    }
    Ok(client)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_downloads_delay_nobody_and_survive_a_move() -> Result<()> {
    let cluster = Cluster::builder()
        .set("store.shards", 1)
        .set("listen.web", "127.0.0.1:0")
        .start()
        .await?;
    let large = letter(&fresh_id(), BOB, ALICE, SIZE);
    let other = letter(&fresh_id(), ALICE, BOB, 600_000);
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    let appended = alice.append("INBOX", &large).await?;
    ensure!(appended.tagged.starts_with("OK"), "{}", appended.tagged);

    let web = cluster.address("access-1", "web")?;
    let session = Jmap::connect(web, basic(ALICE, PASSWORD)).await?;
    let found = session.call("Email/query", json!({})).await?;
    let request = json!({"ids": found["ids"], "properties": ["blobId"]});
    let emails = session.call("Email/get", request).await?;
    let blob = text(&emails["list"][0]["blobId"])?;
    let path = format!("/jmap/download/{}/{blob}/file", session.account);
    let headers = [("Authorization", session.authorization.as_str())];
    let mut by_http = Vec::new();
    for _ in 0..4 {
        let (reply, client) = jmap::open(web, "GET", &path, &headers, b"").await?;
        assert_eq!(reply.status, 200);
        by_http.push(client);
    }

    let login = format!("a LOGIN {ALICE} {PASSWORD}");
    let fetch = [
        (login.as_str(), "a OK"),
        ("b EXAMINE INBOX", "b OK"),
        ("c FETCH 1 BODY.PEEK[]", "BODY[] {"),
    ];
    let mut by_imap = Vec::new();
    for _ in 0..READERS {
        by_imap.push(converse(cluster.imap()?, &fetch).await?);
    }
    let (user, pass) = (format!("USER {ALICE}"), format!("PASS {PASSWORD}"));
    let retrieve = [user.as_str(), pass.as_str(), "RETR 1"].map(|command| (command, "+OK"));
    let mut by_pop3 = converse(cluster.address("access-1", "pop3")?, &retrieve).await?;

    until_no_call_is_open(&cluster, "ReadMessage").await?;
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    bob.append("INBOX", &other).await?;
    ensure!(bob.messages("INBOX").await? == [other]);

    alice.ok("CREATE Elsewhere").await?;
    alice.ok("SELECT INBOX").await?;
    alice.ok("MOVE 1 Elsewhere").await?;
    for (protocol, client) in [
        ("HTTP", &mut by_http[0]),
        ("IMAP", &mut by_imap[0]),
        ("POP3", &mut by_pop3),
    ] {
        let expected = match protocol {
            "POP3" => smtp::dot_stuffed(&large),
            _ => large.clone(),
        };
        let mut received = vec![0; expected.len()];
        let read = timeout(seconds(60), client.read_exact(&mut received)).await?;
        read.context(protocol)?;
        ensure!(received == expected, "{protocol}: the message differs");
    }
    drop((by_http, by_imap, by_pop3, alice, bob));
    cluster.down().await
}

/// Relays one connection to `hop`. Stops reading from the client within the message, until `resume`.
async fn relay(
    listener: TcpListener,
    hop: SocketAddr,
    stopped: Arc<AtomicUsize>,
    resume: Arc<Notify>,
) -> Result<()> {
    let (mut from_client, mut to_client) = listener.accept().await?.0.into_split();
    let (mut from_hop, mut to_hop) = TcpStream::connect(hop).await?.into_split();
    let message = async {
        let mut start = (&mut from_client).take(10_000);
        tokio::io::copy(&mut start, &mut to_hop).await?;
        stopped.fetch_add(1, Ordering::Relaxed);
        resume.notified().await;
        tokio::io::copy(&mut from_client, &mut to_hop).await
    };
    tokio::try_join!(message, tokio::io::copy(&mut from_hop, &mut to_client))?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_remote_servers_cost_no_lease_and_delay_no_other_mail() -> Result<()> {
    let slow = NextHop::start(Mode::Accept).await?;
    let fast = NextHop::start(Mode::Accept).await?;
    let (stopped, resume) = (Arc::new(AtomicUsize::new(0)), Arc::new(Notify::new()));
    let route = |domain: &str, to: SocketAddr| ["--route".to_owned(), format!("{domain}={to}")];
    let mut builder = Cluster::builder()
        .set("store.shards", 1)
        .set("queue.remote.site_initial", 20)
        .arguments(route("fast.test", fast.address()));
    let (mut relays, mut recipients) = (JoinSet::new(), Vec::new());
    for number in 0..READERS {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let domain = format!("slow{number}.test");
        builder = builder.arguments(route(&domain, listener.local_addr()?));
        recipients.push(format!("x@{domain}"));
        let (stopped, resume) = (Arc::clone(&stopped), Arc::clone(&resume));
        relays.spawn(relay(listener, slow.address(), stopped, resume));
    }
    let cluster = builder.start().await?;
    let submission = cluster.address("ingress-1", "submission")?;
    let recipients: Vec<&str> = recipients.iter().map(String::as_str).collect();
    let large = letter(&fresh_id(), ALICE, recipients[0], SIZE);
    smtp::submit(submission, ALICE, PASSWORD, &recipients, &large).await?;
    let all_stopped = async || (stopped.load(Ordering::Relaxed) == READERS).then_some(());
    until("all servers stop reading", seconds(60), all_stopped).await?;

    until_no_call_is_open(&cluster, "ReadBody").await?;
    let other = letter(&fresh_id(), BOB, "x@fast.test", 600_000);
    smtp::submit(submission, BOB, PASSWORD, &["x@fast.test"], &other).await?;
    fast.until_accepted(1).await?;

    // A relay takes only one connection, so this is the first transfer.
    resume.notify_one();
    slow.until_accepted(1).await?;
    let log = cluster.log("queue-1");
    ensure!(!log.contains("lease lost"), "{log}");
    relays.shutdown().await;
    cluster.down().await
}
