//! A server on which the tests of delivery set scripts and read mailboxes.

use anyhow::{Result, ensure};
use postino_proto::admin::v1::ChangeAccountScriptsRequest;
use postino_proto::admin::v1::sieve_client::SieveClient;
use postino_proto::store::v1::script_change::Change;
use postino_proto::store::v1::{PutScript, ScriptKey};
use postino_tests::imap::Imap;
use postino_tests::single::Builder;
use postino_tests::smtp;
use postino_tests::wait::seconds;
use postino_tests::{PASSWORD, Postino};
use tonic::transport::Channel;

pub(crate) const SENDER: &str = "ann@remote.test";

pub(crate) struct Server {
    pub(crate) postino: Postino,
    pub(crate) sieve: SieveClient<Channel>,
}

impl Server {
    pub(crate) async fn start(builder: Builder) -> Result<Self> {
        let postino = builder.start().await?;
        postino.until_risen().await?;
        let sieve = SieveClient::connect(format!("http://{}", postino.address("admin"))).await?;
        Ok(Self { postino, sieve })
    }

    pub(crate) async fn change(&self, user: &str, changes: Vec<Change>) -> Result<()> {
        let request = ChangeAccountScriptsRequest {
            address: user.to_owned(),
            changes: changes.into_iter().map(Into::into).collect(),
            if_version: None,
        };
        let answer = self.sieve.clone().change_account_scripts(request).await?;
        let refusal = answer.into_inner().refusal;
        ensure!(refusal.is_none(), "{refusal:?}");
        Ok(())
    }

    /// Makes `source` the active script, "main".
    pub(crate) async fn activate(&self, user: &str, source: &str) -> Result<()> {
        let activate = Change::Activate(ScriptKey::named("main"));
        self.change(user, vec![put("main", source), activate]).await
    }

    /// Sends a message from [`SENDER`], and returns its queue id.
    pub(crate) async fn send(&self, to: &[&str], subject: &str, rest: &str) -> Result<String> {
        let message = message(to[0], subject, rest);
        smtp::send(self.postino.smtp(), SENDER, to, message.as_bytes()).await
    }

    /// The messages in a mailbox, once the queue is empty.
    pub(crate) async fn messages(&self, user: &str, mailbox: &str) -> Result<Vec<String>> {
        self.postino.until_queue_is_empty(seconds(30)).await?;
        let mut imap = Imap::login(self.postino.imap(), user, PASSWORD).await?;
        Ok(texts(imap.messages(mailbox).await?))
    }

    pub(crate) async fn subjects(&self, user: &str, mailbox: &str) -> Result<Vec<String>> {
        let messages = self.messages(user, mailbox).await?;
        Ok(messages
            .iter()
            .map(|it| field(it, "Subject").to_owned())
            .collect())
    }

    pub(crate) async fn assert_traced(&self, queue_id: &str, expected: &str) -> Result<()> {
        let trace = self.postino.done(&["trace", queue_id]).await?;
        ensure!(trace.contains(expected), "no {expected:?} in {trace}");
        Ok(())
    }
}

pub(crate) fn put(name: &str, source: &str) -> Change {
    Change::Put(PutScript {
        script: Some(ScriptKey::named(name)),
        source: source.to_owned().into(),
        create_only: false,
    })
}

/// `rest` follows the header fields, and has the empty line.
pub(crate) fn message(to: &str, subject: &str, rest: &str) -> String {
    format!("From: {SENDER}\r\nTo: {to}\r\nSubject: {subject}\r\n{rest}")
}

pub(crate) fn texts(messages: Vec<Vec<u8>>) -> Vec<String> {
    let text = |message: Vec<u8>| String::from_utf8_lossy(&message).into_owned();
    messages.into_iter().map(text).collect()
}

/// The first line of the first field with this name; empty if there is none.
pub(crate) fn field<'a>(message: &'a str, name: &str) -> &'a str {
    let mut values = message
        .lines()
        .filter_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    values.next().unwrap_or_default().trim()
}
