//! The webhook, from a cluster with two queue processes and mutual TLS.

use std::collections::{BTreeSet, HashMap};

use anyhow::{Context, Result};
use aws_lc_rs::hmac;
use postino_tests::ALICE;
use postino_tests::cluster::Cluster;
use postino_tests::wait::seconds;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::tracking::{refuse, send, values};

const SECRET: &str = "a shared secret";

/// The next request, with its signature checked: its connection and its events.
async fn request(listener: &TcpListener) -> Result<(TcpStream, Vec<Value>)> {
    let accepted = tokio::time::timeout(seconds(40), listener.accept()).await;
    let mut stream = BufReader::new(accepted.context("no request")??.0);
    let (mut fields, mut line) = (HashMap::new(), String::new());
    stream.read_line(&mut line).await?;
    assert_eq!(line, "POST /hook HTTP/1.1\r\n");
    loop {
        line.clear();
        stream.read_line(&mut line).await?;
        let Some((name, value)) = line.trim_end().split_once(": ") else {
            break;
        };
        fields.insert(name.to_lowercase(), value.to_owned());
    }
    let mut body = vec![0; fields["content-length"].parse()?];
    stream.read_exact(&mut body).await?;
    let signed = [fields["postino-timestamp"].as_bytes(), b".", &body].concat();
    let tag = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes()),
        &signed,
    );
    let digits = data_encoding::HEXLOWER.encode(tag.as_ref());
    assert_eq!(fields["postino-signature"], format!("v1={digits}"));
    let body: Value = serde_json::from_slice(&body)?;
    let events = body["events"].as_array().context("events")?;
    Ok((stream.into_inner(), events.clone()))
}

async fn answer(mut stream: TcpStream, status: u16) -> Result<()> {
    let response = format!("HTTP/1.1 {status} X\r\nContent-Length: 0\r\n\r\n");
    stream.write_all(response.as_bytes()).await?;
    // The sender closes the connection once it has read the status.
    stream.read_to_end(&mut Vec::new()).await?;
    Ok(())
}

#[tokio::test]
async fn events_are_signed_retried_and_sent_by_one_process() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let folder = tempfile::tempdir()?;
    let secret = folder.path().join("secret");
    std::fs::write(&secret, format!("{SECRET}\n"))?;
    let cluster = Cluster::builder()
        .stores(1)
        .queues(2)
        // Enough for both queue processes to have some.
        .set("store.shards", 16)
        .tls()
        .set(
            "queue.webhook.url",
            format!("http://{}/hook", listener.local_addr()?),
        )
        .set("queue.webhook.secret_file", secret.display())
        .set("queue.webhook.events", r#"["accepted","refused"]"#);
    let cluster = cluster.start().await?;

    send(cluster.smtp()?, "one@id.test", ALICE).await?;
    let (stalled, first) = request(&listener).await?;
    assert_eq!(values(&first, "message_id"), ["<one@id.test>"]);
    // Mail flows while the endpoint does not answer.
    send(cluster.smtp()?, "two@id.test", ALICE).await?;
    cluster.until_queue_is_empty(seconds(30)).await?;
    answer(stalled, 503).await?;
    let mut taken = Vec::new();
    while taken.len() < 2 {
        let (stream, events) = request(&listener).await?;
        answer(stream, 204).await?;
        taken.extend(events);
    }
    assert_eq!(
        values(&taken, "message_id"),
        ["<one@id.test>", "<two@id.test>"]
    );

    // The cursor is in the store: a new process goes on after it.
    cluster.stop("queue-1").await?;
    cluster.stop("queue-2").await?;
    refuse(cluster.smtp()?, "nobody@example.org").await?;
    cluster.start("queue-2").await?;
    let (stream, events) = request(&listener).await?;
    answer(stream, 503).await?;
    assert_eq!(values(&events, "event"), ["refused"]);
    let found = cluster
        .command(&["trace", "--to", "nobody@example.org"])
        .await?;
    assert!(found.success()?.contains("refused at rcpt"));

    // Events gather while the endpoint fails. Then it takes one at a time, and never the large one.
    send(cluster.smtp()?, "large@id.test", ALICE).await?;
    send(cluster.smtp()?, "small@id.test", ALICE).await?;
    let (mut has_gathered, mut taken) = (false, BTreeSet::new());
    while taken.len() < 3 {
        let (stream, events) = request(&listener).await?;
        let ids = values(&events, "message_id");
        has_gathered |= ids.len() > 1;
        if !has_gathered {
            answer(stream, 503).await?;
        } else if ids.len() > 1 || ids == ["<large@id.test>"] {
            answer(stream, 413).await?;
        } else {
            answer(stream, 204).await?;
            taken.insert(values(&events, "event").concat() + &ids.concat());
        }
    }
    // The request without events stands for the large one.
    let expected = ["", "accepted<small@id.test>", "refused"];
    assert_eq!(Vec::from_iter(taken), expected);
    Ok(())
}
