//! An account that a test uses through JMAP and IMAP.

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::{PASSWORD, Postino};
use serde_json::{Value, json};

use crate::jmap::client::{Jmap, text};

pub(crate) struct Account {
    pub(crate) jmap: Jmap,
    pub(crate) imap: Imap,
}

/// A message with these header lines.
pub(crate) fn message(header: &[&str], body: &str) -> String {
    format!("{}\r\n\r\n{body}\r\n", header.join("\r\n"))
}

/// A JSON array of strings; null is empty.
pub(crate) fn strings(list: &Value) -> Vec<String> {
    let items = list.as_array().into_iter().flatten();
    items.filter_map(|item| text(item).ok()).collect()
}

impl Account {
    pub(crate) async fn login(postino: &Postino, user: &str) -> Result<Self> {
        Ok(Self {
            jmap: Jmap::login(postino, user).await?,
            imap: Imap::login(postino.imap(), user, PASSWORD).await?,
        })
    }

    /// Appends by IMAP, with an arrival on this day of January 2024, and returns the email's id.
    pub(crate) async fn append(
        &mut self,
        mailbox: &str,
        day: u32,
        message: &str,
    ) -> Result<String> {
        let before = self.state().await?;
        let place = format!("{mailbox} \"{day:02}-Jan-2024 12:00:00 +0000\"");
        let response = self.imap.append(&place, message.as_bytes()).await?;
        ensure!(response.tagged.starts_with("OK"), "{}", response.tagged);
        let changes = self
            .jmap
            .call("Email/changes", json!({"sinceState": before}));
        text(&changes.await?["created"][0])
    }

    /// The untagged responses to an IMAP command.
    pub(crate) async fn lines(&mut self, command: &str) -> Result<String> {
        let lines = self.imap.ok(command).await?.untagged.into_iter();
        Ok(lines.map(|line| line.text + "\n").collect())
    }

    pub(crate) async fn state(&self) -> Result<String> {
        text(&self.jmap.call("Thread/get", json!({"ids": []})).await?["state"])
    }

    pub(crate) async fn mailbox(&self, name: &str) -> Result<Value> {
        let all = self.jmap.call("Mailbox/get", json!({})).await?;
        let mut list = all["list"].as_array().into_iter().flatten();
        let found = list.find(|mailbox| mailbox["name"] == name);
        found
            .cloned()
            .with_context(|| format!("no {name} in {all}"))
    }

    pub(crate) async fn mailbox_id(&self, name: &str) -> Result<String> {
        text(&self.mailbox(name).await?["id"])
    }

    /// The ids of an Email/query.
    pub(crate) async fn query(&self, arguments: Value) -> Result<Vec<String>> {
        Ok(strings(
            &self.jmap.call("Email/query", arguments).await?["ids"],
        ))
    }

    /// Patches one object of a type. Returns the error's type, or "".
    pub(crate) async fn update(&self, kind: &str, id: &str, patch: Value) -> Result<String> {
        let method = format!("{kind}/set");
        let response = self
            .jmap
            .call(&method, json!({"update": {id: patch}}))
            .await?;
        match response["updated"].get(id) {
            Some(_) => Ok(String::new()),
            None => text(&response["notUpdated"][id]["type"]),
        }
    }
}
