//! Message tracking: log lines, searches, the event stream and the webhook.

mod daily;
mod events;
mod search;
mod webhook;

use std::net::SocketAddr;

use anyhow::Result;
use postino_tests::letter::letter;
use postino_tests::smtp::{self, Smtp};
use serde_json::Value;

const SENDER: &str = "sender@remote.test";

/// Sends a message with the Message-ID `<id>`, and returns its queue id.
async fn send(address: SocketAddr, id: &str, to: &str) -> Result<String> {
    smtp::send(address, SENDER, &[to], &letter(id, SENDER, to, 600)).await
}

/// Has an unknown recipient refused.
async fn refuse(address: SocketAddr, to: &str) -> Result<()> {
    let mut client = Smtp::greet(address).await?;
    client.expect(&format!("MAIL FROM:<{SENDER}>"), 250).await?;
    client.expect(&format!("RCPT TO:<{to}>"), 550).await?;
    Ok(())
}

/// The lines of a text that are JSON.
fn json_lines(text: &str) -> Vec<Value> {
    let lines = text.lines().map(serde_json::from_str);
    lines.filter_map(Result::ok).collect()
}

/// One key of each event.
fn values<'a>(events: impl IntoIterator<Item = &'a Value>, key: &str) -> Vec<&'a str> {
    let value = |event: &'a Value| event[key].as_str().unwrap_or_default();
    events.into_iter().map(value).collect()
}
