//! A JMAP, a DAV and a POP3 client. Each creates, lists and deletes objects in an account of its own,
//! and keeps a [`ledger`](super::ledger).

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout, timeout_at};

use super::PASSWORD;
use super::ledger::Entry;
use super::probe::import;
use crate::dav::{Dav, event};
use crate::imap::Imap;
use crate::jmap::{Jmap, basic, text};
use crate::letter::{fresh_id, named_letter, names};
use crate::load::journal::Fate;
use crate::status::list;
use crate::wait::{seconds, until};
use crate::{BOB, Cluster};

/// The process that they use. The main load is on the other one.
const ACCESS: &str = "access-2";
/// The pause between two rounds.
const PAUSE: Duration = Duration::from_secs(1);
/// The timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(15);
/// Objects beyond this number are deleted.
const KEPT: usize = 3;

/// The requests of each client, by protocol.
pub type Ledgers = BTreeMap<String, Vec<Entry>>;

/// The name of an object, and the protocol's id for it.
type Object = (String, String);

#[derive(Debug, Clone, Copy)]
enum Protocol {
    Jmap,
    Dav,
    Pop3,
}

struct Client<'a> {
    cluster: &'a Cluster,
    protocol: Protocol,
    address: String,
    ledger: Vec<Entry>,
}

/// The three clients.
pub(super) struct Clients<'a>([Client<'a>; 3]);

impl<'a> Clients<'a> {
    /// Creates the accounts, and a first object in each.
    pub(super) async fn prepare(cluster: &'a Cluster) -> Result<Self> {
        let mut clients = [Protocol::Jmap, Protocol::Dav, Protocol::Pop3].map(|protocol| Client {
            cluster,
            protocol,
            address: format!("{protocol:?}@example.org").to_lowercase(),
            ledger: Vec::new(),
        });
        import(cluster, &clients.each_ref().map(|it| it.address.clone())).await?;
        for client in &mut clients {
            // The shards of a new cluster need a moment to reach the newest feature level.
            let mut last = String::new();
            let created = async || {
                client
                    .create()
                    .await
                    .map_err(|it| last = format!("{it:#}"))
                    .ok()
            };
            let created = until("a first object is created", seconds(60), created).await;
            created.with_context(|| format!("{:?}: {last}", client.protocol))?;
        }
        Ok(Self(clients))
    }

    pub(super) async fn work(&mut self, stop: Instant) {
        let working = self.0.iter_mut().map(async |client| {
            loop {
                // A fault may end a round at any point.
                let _ = timeout(TIMEOUT, client.round()).await;
                sleep(PAUSE).await;
            }
        });
        let _ = timeout_at(stop.into(), futures::future::join_all(working)).await;
    }

    /// Lists everything once more, after the faults.
    pub(super) async fn list(&mut self) -> Result<()> {
        for client in &mut self.0 {
            let mut last = String::new();
            let listed = async || {
                client
                    .list()
                    .await
                    .map_err(|it| last = format!("{it:#}"))
                    .ok()
            };
            let listed = until("the objects are listed", seconds(60), listed).await;
            listed.with_context(|| format!("{:?}: {last}", client.protocol))?;
        }
        Ok(())
    }

    pub(super) fn into_ledgers(self) -> Ledgers {
        let named = |client: Client| (format!("{:?}", client.protocol), client.ledger);
        self.0.map(named).into()
    }
}

impl Client<'_> {
    async fn round(&mut self) -> Result<()> {
        // A failure to create must not keep the client from reading.
        let _ = self.create().await;
        for object in self.list().await?.iter().skip(KEPT) {
            self.delete(object).await?;
        }
        Ok(())
    }

    /// Marks the last change as acknowledged. It was noted before it was sent, in case of a timeout.
    fn acknowledge(&mut self) {
        if let Some(Entry::Create(_, fate) | Entry::Delete(_, fate)) = self.ledger.last_mut() {
            *fate = Fate::Acknowledged;
        }
    }

    async fn create(&mut self) -> Result<()> {
        let (id, message) = named_letter(BOB, &self.address, 2000);
        let name = match self.protocol {
            Protocol::Pop3 => id,
            Protocol::Jmap | Protocol::Dav => fresh_id().replace('@', "."),
        };
        self.ledger.push(Entry::Create(name.clone(), Fate::Unknown));
        match self.protocol {
            Protocol::Jmap => create_email(&self.jmap().await?, &name).await?,
            Protocol::Dav => {
                let event = event(&name, &format!("DTSTART:20270101T090000Z\nSUMMARY:{name}"));
                let dav = self.dav()?;
                let path = dav.calendar(&format!("default/{name}.ics"));
                dav.put(&path, &event).await?;
            }
            Protocol::Pop3 => {
                let mut imap = Imap::login(self.at("imap")?, &self.address, PASSWORD).await?;
                let tagged = imap.append("INBOX", &message).await?.tagged;
                ensure!(tagged.starts_with("OK"), "APPEND: {tagged}");
            }
        }
        self.acknowledge();
        Ok(())
    }

    async fn list(&mut self) -> Result<Vec<Object>> {
        let objects = match self.protocol {
            Protocol::Jmap => emails(&self.jmap().await?).await?,
            Protocol::Dav => events(&self.dav()?).await?,
            Protocol::Pop3 => self.pop3().await?.messages().await?,
        };
        let names = objects.iter().map(|(name, _)| name.clone());
        self.ledger.push(Entry::List(names.collect()));
        Ok(objects)
    }

    async fn delete(&mut self, (name, id): &Object) -> Result<()> {
        self.ledger.push(Entry::Delete(name.clone(), Fate::Unknown));
        match self.protocol {
            Protocol::Jmap => {
                let jmap = self.jmap().await?;
                let set = jmap.call("Email/set", json!({"destroy": [id]})).await?;
                ensure!(set["destroyed"] == json!([id]), "{set}");
            }
            Protocol::Dav => self.dav()?.delete(id).await?,
            Protocol::Pop3 => self.pop3().await?.delete(id).await?,
        }
        self.acknowledge();
        Ok(())
    }

    fn at(&self, listener: &str) -> Result<SocketAddr> {
        self.cluster.address(ACCESS, listener)
    }

    async fn jmap(&self) -> Result<Jmap> {
        Jmap::connect(self.at("web")?, basic(&self.address, PASSWORD)).await
    }

    fn dav(&self) -> Result<Dav> {
        Ok(Dav::new(self.at("web")?, &self.address, PASSWORD))
    }

    async fn pop3(&self) -> Result<Pop3> {
        let mut pop3 = Pop3(BufReader::new(TcpStream::connect(self.at("pop3")?).await?));
        pop3.line().await?;
        pop3.ok(&format!("USER {}", self.address)).await?;
        pop3.ok(&format!("PASS {PASSWORD}")).await?;
        Ok(pop3)
    }
}

/// The name of an object whose content must repeat it.
fn named(name: &str, content: &str) -> String {
    match name == content {
        true => name.to_owned(),
        false => format!("{name} with the content {content}"),
    }
}

async fn create_email(jmap: &Jmap, name: &str) -> Result<()> {
    let drafts = json!({"filter": {"role": "drafts"}});
    let drafts = text(&jmap.call("Mailbox/query", drafts).await?["ids"][0])?;
    let email = json!({
        "mailboxIds": {drafts: true},
        "subject": name,
        "textBody": [{"partId": "1", "type": "text/plain"}],
        "bodyValues": {"1": {"value": name}},
    });
    let set = json!({"create": {"e": email}});
    let set = jmap.call("Email/set", set).await?;
    ensure!(set["created"]["e"].is_object(), "{set}");
    Ok(())
}

async fn emails(jmap: &Jmap) -> Result<Vec<Object>> {
    let found = jmap.call("Email/query", json!({})).await?;
    let properties = ["subject", "textBody", "bodyValues"];
    let get = json!({"ids": found["ids"], "properties": properties, "fetchTextBodyValues": true});
    let object = |email: &Value| {
        let part = text(&email["textBody"][0]["partId"])?;
        let body = text(&email["bodyValues"][part]["value"])?;
        let name = named(&text(&email["subject"])?, body.trim_end());
        Ok((name, text(&email["id"])?))
    };
    let emails = jmap.call("Email/get", get).await?;
    list(&emails, "list").iter().map(object).collect()
}

async fn events(dav: &Dav) -> Result<Vec<Object>> {
    let mut objects = Vec::new();
    for path in dav.list(&dav.calendar("default/")).await? {
        let event = dav.get(&path).await?;
        let summary = event.lines().find_map(|line| line.strip_prefix("SUMMARY:"));
        let name = path.rsplit('/').next().unwrap_or_default();
        let name = named(name.trim_end_matches(".ics"), summary.unwrap_or_default());
        objects.push((name, path));
    }
    Ok(objects)
}

struct Pop3(BufReader<TcpStream>);

impl Pop3 {
    async fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        self.0.read_line(&mut line).await?;
        ensure!(line.ends_with("\r\n"), "the server closed the connection");
        Ok(line)
    }

    async fn ok(&mut self, command: &str) -> Result<()> {
        self.0
            .write_all(format!("{command}\r\n").as_bytes())
            .await?;
        let response = self.line().await?;
        ensure!(response.starts_with("+OK"), "{command}: {response}");
        Ok(())
    }

    /// A multi-line response (RFC 1939 section 3).
    async fn text(&mut self, command: &str) -> Result<String> {
        self.ok(command).await?;
        let mut text = String::new();
        loop {
            match self.line().await?.as_str() {
                ".\r\n" => return Ok(text),
                line => text += line.strip_prefix('.').unwrap_or(line),
            }
        }
    }

    async fn messages(mut self) -> Result<Vec<Object>> {
        let mut objects = Vec::new();
        for line in self.text("UIDL").await?.lines() {
            let (number, id) = line.split_once(' ').context("no unique id")?;
            let message = self.text(&format!("RETR {number}")).await?;
            let (name, content) = names(message.as_bytes()).unwrap_or_default();
            objects.push((named(&name, &content), id.to_owned()));
        }
        self.ok("QUIT").await?;
        Ok(objects)
    }

    async fn delete(mut self, id: &str) -> Result<()> {
        let ids = self.text("UIDL").await?;
        let suffix = format!(" {id}");
        let number = ids.lines().find_map(|line| line.strip_suffix(&suffix));
        self.ok(&format!("DELE {}", number.context("it is gone")?))
            .await?;
        self.ok("QUIT").await
    }
}
