//! Forwarding of accounts, domain aliases, relay domains, LMTP and the relay listener.

mod directory;
mod lmtp;
mod relay_domains;
mod relay_listener;
mod sending;

use std::net::SocketAddr;

use anyhow::Result;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::smtp::{self, Smtp};

const SENDER: &str = "ann@outside.test";
const FAR: &str = "far@remote.test";

/// The reply code for one recipient.
async fn rcpt(server: SocketAddr, recipient: &str) -> Result<u16> {
    let mut client = Smtp::greet(server).await?;
    client.expect(&format!("MAIL FROM:<{SENDER}>"), 250).await?;
    Ok(client
        .command(&format!("RCPT TO:<{recipient}>"))
        .await?
        .code)
}

/// Sends a message from outside.
async fn send(server: SocketAddr, to: &[&str]) -> Result<String> {
    smtp::send(server, SENDER, to, &letter(&fresh_id(), SENDER, to[0], 500)).await
}

fn text(message: &[u8]) -> String {
    String::from_utf8_lossy(message).into_owned()
}
