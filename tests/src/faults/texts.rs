//! Whether letters have the text that was sent, octet by octet: each one's Message-ID was made of it
//! ([`crate::letter::named_letter`]).

use std::collections::BTreeMap;
use std::net::SocketAddr;

use anyhow::{Context, Result};

use super::PASSWORD;
use crate::imap::Imap;
use crate::letter::names;

/// Letters that are read at once.
const AT_ONCE: usize = 200;

/// By mailbox and Message-ID, the one that the text as it is found would give the letter.
pub type Texts = BTreeMap<String, BTreeMap<String, String>>;

/// Reads every letter in the INBOX of each of these.
pub async fn read(server: SocketAddr, addresses: impl Iterator<Item = &String>) -> Result<Texts> {
    read_with(server, PASSWORD, addresses).await
}

/// The same for accounts with another password.
pub async fn read_with(
    server: SocketAddr,
    password: &str,
    addresses: impl Iterator<Item = &String>,
) -> Result<Texts> {
    let mut texts = Texts::new();
    for address in addresses {
        let mut imap = Imap::login(server, address, password).await?;
        let count = imap.count("INBOX").await?;
        imap.ok("EXAMINE INBOX").await?;
        let there = texts.entry(address.clone()).or_default();
        for first in (1..=count).step_by(AT_ONCE) {
            let last = count.min(first + AT_ONCE - 1);
            let fetch = format!("FETCH {first}:{last} (BODY.PEEK[])");
            for letter in imap.ok(&fetch).await?.literals() {
                let (id, text) = names(&letter).context("a letter without a Message-ID")?;
                there.insert(id, text);
            }
        }
    }
    Ok(texts)
}
