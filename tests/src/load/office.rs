//! Mail as offices send it: some text and an attachment, over a connection for each message.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use fastrand::Rng;

use crate::seed;
use crate::smtp::{Reply, Smtp};

const SENDER: &str = "bench@sender.test";
/// Bytes of the text part.
const TEXT: usize = 4 << 10;
const WORDS: &str = "the of and to in for we you please find attached report meeting budget quarter \
    customer order invoice schedule review draft contract thanks regards next week project team \
    update figures agreed question delivery offer Monday Friday before after with about our your";
/// RFC 2045 section 6.8: a line has 76 characters, which encode 57 bytes.
const LINE: usize = 76;
const LINE_DECODED: usize = 57;
/// How often one message may be deferred.
const MAX_DEFERRALS: usize = 100;

/// What to send.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The SMTP server.
    pub server: SocketAddr,
    /// Concurrent connections.
    pub connections: usize,
    /// The number of messages.
    pub messages: usize,
    /// Bytes per message, header and encoding included.
    pub size: usize,
    /// The recipients of each message. The list starts over at its end.
    pub recipients: Vec<Vec<String>>,
}

/// The result of a run in which every message was accepted.
#[derive(Debug)]
pub struct Outcome {
    /// Attempts that got a 4xx reply and were repeated.
    pub deferred: usize,
    /// From the first connection to the last reply.
    pub elapsed: Duration,
}

/// Sends all messages. Fails on a permanent refusal or a broken connection.
pub async fn send(plan: Plan) -> Result<Outcome> {
    ensure!(!plan.recipients.is_empty(), "no recipients");
    ensure!(plan.connections > 0, "no connections");
    let (plan, next) = (Arc::new(plan), Arc::new(AtomicUsize::new(0)));
    let start = Instant::now();
    let clients = (0..plan.connections).map(|_| {
        let task = tokio::spawn(client(Arc::clone(&plan), Arc::clone(&next)));
        async move { task.await? }
    });
    let deferrals: Vec<usize> = futures::future::try_join_all(clients).await?;
    Ok(Outcome {
        deferred: deferrals.iter().sum(),
        elapsed: start.elapsed(),
    })
}

/// Sends one message after another. Returns the number of deferrals.
async fn client(plan: Arc<Plan>, next: Arc<AtomicUsize>) -> Result<usize> {
    let words: Vec<&str> = WORDS.split(' ').collect();
    let mut random = seed::fork();
    let mut data = Vec::new();
    let mut deferred = 0;
    loop {
        let number = next.fetch_add(1, Ordering::Relaxed);
        if number >= plan.messages {
            return Ok(deferred);
        }
        let to = &plan.recipients[number % plan.recipients.len()];
        compose(&mut data, to, plan.size, &words, &mut random);
        data.extend_from_slice(b".\r\n");
        let limit = deferred + MAX_DEFERRALS;
        loop {
            let reply = attempt(plan.server, to, &data).await?;
            if reply.code == 250 {
                break;
            }
            let is_repeated = reply.code < 500 && deferred < limit;
            ensure!(is_repeated, "refused: {} {}", reply.code, reply.text());
            deferred += 1;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

/// One connection with one pipelined transaction. Returns the first refusal, or the final reply.
async fn attempt(server: SocketAddr, to: &[String], data: &[u8]) -> Result<Reply> {
    let mut smtp = Smtp::greet(server).await?;
    let mut commands = format!("MAIL FROM:<{SENDER}>\r\n");
    for recipient in to {
        commands.push_str("RCPT TO:<");
        commands.push_str(recipient);
        commands.push_str(">\r\n");
    }
    commands.push_str("DATA\r\n");
    smtp.send(commands.as_bytes()).await?;
    for _ in 0..to.len() + 2 {
        let reply = smtp.reply().await?;
        if reply.code >= 400 {
            return Ok(reply);
        }
    }
    smtp.send(data).await?;
    let reply = smtp.reply().await?;
    if reply.code == 250 {
        smtp.expect("QUIT", 221).await?;
    }
    Ok(reply)
}

/// Replaces `message` with a new one of about `size` bytes. No line needs dot-stuffing.
fn compose(message: &mut Vec<u8>, to: &[String], size: usize, words: &[&str], random: &mut Rng) {
    let id = format!("{:016x}", random.u64(..));
    let to = to.join(",\r\n ");
    let head = format!(
        "From: <{SENDER}>\r\nTo: {to}\r\nSubject: Report {id}\r\n\
         Date: Tue, 24 Nov 2026 12:00:00 +0000\r\nMessage-ID: <{id}@sender.test>\r\n\
         MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=\"=_{id}\"\r\n\r\n\
         --=_{id}\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n"
    );
    let attachment = format!(
        "--=_{id}\r\nContent-Type: application/octet-stream\r\n\
         Content-Disposition: attachment; filename=\"{id}.bin\"\r\n\
         Content-Transfer-Encoding: base64\r\n\r\n"
    );
    let tail = format!("--=_{id}--\r\n");
    message.clear();
    message.reserve(size + LINE);
    message.extend_from_slice(head.as_bytes());
    while message.len() < head.len() + TEXT {
        for _ in 0..10 {
            message.extend_from_slice(words[random.usize(..words.len())].as_bytes());
            message.push(b' ');
        }
        message.pop();
        message.extend_from_slice(b".\r\n");
    }
    message.extend_from_slice(attachment.as_bytes());
    let (mut bytes, mut line) = ([0_u8; LINE_DECODED], [0_u8; LINE]);
    while message.len() + tail.len() < size {
        random.fill(&mut bytes);
        STANDARD
            .encode_slice(bytes, &mut line)
            .expect("57 bytes fill one line");
        message.extend_from_slice(&line);
        message.extend_from_slice(b"\r\n");
    }
    message.extend_from_slice(tail.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_have_their_size_and_attachments_of_their_own() -> Result<()> {
        let words: Vec<&str> = WORDS.split(' ').collect();
        let (mut message, mut random) = (Vec::new(), seed::fork());
        let to = ["a@b.test".to_owned()];
        let mut attachments = Vec::new();
        for _ in 0..2 {
            compose(&mut message, &to, 10_000, &words, &mut random);
            assert!((10_000..10_002 + LINE).contains(&message.len()));
            let text = std::str::from_utf8(&message)?;
            assert!(!text.contains("\n."));
            let (_, rest) = text.split_once("base64\r\n\r\n").expect("an attachment");
            let (encoded, _) = rest.split_once("--").expect("a last boundary");
            attachments.push(STANDARD.decode(encoded.replace("\r\n", ""))?);
        }
        assert_ne!(attachments[0][..LINE], attachments[1][..LINE]);
        Ok(())
    }
}
