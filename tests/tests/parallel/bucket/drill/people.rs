//! The everyday steps: those of users, of an operator, and of an identity provider.

use std::cell::Cell;

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::jmap::{Reply, http, text};
use postino_tests::{ALICE, PASSWORD, smtp};
use serde_json::{Value, json};

use super::super::site::PREFIX;
use super::Drill;
use super::model::{Message, Person};

const MOVED: &str = "postino_store_bucket_moved_bytes_total";

impl Drill<'_> {
    async fn scim(&self, method: &str, path: &str, body: Option<Value>) -> Result<Reply> {
        let server = self.site.cluster.address("access-1", "web")?;
        let authorization = format!("Bearer {}", self.token);
        let headers = [
            ("Authorization", authorization.as_str()),
            ("Content-Type", "application/scim+json"),
        ];
        let (path, body) = (format!("/scim/v2/{path}"), body.map(|it| it.to_string()));
        let body = body.unwrap_or_default();
        http(server, method, &path, &headers, body.as_bytes()).await
    }

    /// The position of a random person who meets a condition.
    fn anyone(&mut self, holds: impl Fn(&Person) -> bool) -> Option<usize> {
        let people = self.world.people.iter().enumerate();
        let fitting: Vec<_> = people.filter(|(_, it)| holds(it)).collect();
        self.random.choice(fitting).map(|(at, _)| at)
    }

    fn compose(&mut self) -> Result<(usize, Message)> {
        let at = self.anyone(|_| true).context("a person")?;
        let message = Message::new(self.ledger.messages, &self.world.people[at].address);
        self.ledger.messages += 1;
        Ok((at, message))
    }

    /// The operator adds an account, and the provider matches it and stores its id.
    pub(super) async fn hire(&mut self) -> Result<()> {
        let (address, number) = (self.world.next_address(), self.ledger.scim_ids.len());
        let accounts = self.directory.path().join("account.csv");
        std::fs::write(&accounts, format!("{address}:{{PLAIN}}{PASSWORD}\n"))?;
        let import = ["account", "import", &accounts.to_string_lossy()];
        self.site.done(&import).await?;
        let filter = format!("Users?filter=userName+eq+%22{address}%22");
        let found = self.scim("GET", &filter, None).await?.json();
        let scim_id = text(&found["Resources"][0]["id"]).with_context(|| found.to_string())?;
        let meaning = format!("person {number}");
        self.ledger.note(format!("SCIM id {scim_id}"), meaning);
        self.ledger.scim_ids.push(scim_id.clone());
        self.world.people.push(Person {
            number,
            address,
            scim_id,
            is_held: false,
            inbox: Vec::new(),
            kept: Vec::new(),
        });
        Ok(())
    }

    pub(super) async fn deliver(&mut self) -> Result<()> {
        let (at, message) = self.compose()?;
        let (person, server) = (&mut self.world.people[at], self.site.cluster.smtp()?);
        smtp::send(server, ALICE, &[&person.address], &message.content).await?;
        person.inbox.push(message);
        Ok(())
    }

    /// Appends an old message, and waits until it is in an object.
    pub(super) async fn archive(&mut self) -> Result<()> {
        let (at, mut message) = self.compose()?;
        let (site, person) = (&self.site, &mut self.world.people[at]);
        let (before, length) = (site.objects().await?, message.content.len() as u64);
        let moved = Cell::new(0.0);
        let read = |sum| {
            moved.set(sum);
            true
        };
        site.until_metric(MOVED, read).await?;
        site.append_old(&person.address, "INBOX", &[&message.content])
            .await?;
        let has_moved = |sum| sum >= moved.get() + length as f64;
        site.until_metric(MOVED, has_moved).await?;
        // The text is base64, which compresses to three quarters. A message that was restored may move beside it.
        let mut objects = site.s3.list(PREFIX).await?;
        objects.retain(|it| !before.contains(&it.name));
        if let [object] = &objects[..]
            && (length * 3 / 4 - 500..length * 3 / 4 + 1500).contains(&object.size)
        {
            self.ledger.objects.insert(message.number, object.size);
            message.is_in_bucket = true;
        }
        person.inbox.push(message);
        Ok(())
    }

    pub(super) async fn delete(&mut self) -> Result<()> {
        let Some(at) = self.anyone(|it| !it.inbox.is_empty()) else {
            return Ok(());
        };
        let person = &mut self.world.people[at];
        let message = person.inbox.remove(self.random.usize(..person.inbox.len()));
        let mut imap = self.site.imap(&person.address).await?;
        imap.ok("SELECT INBOX").await?;
        let uid = uid_of(&mut imap, &message).await?;
        imap.ok(&format!("UID STORE {uid} +FLAGS (\\Deleted)"))
            .await?;
        imap.ok("EXPUNGE").await?;
        self.world.deleted.insert(message.number);
        if person.is_held {
            person.kept.push(message);
        }
        Ok(())
    }

    pub(super) async fn rename(&mut self) -> Result<()> {
        let at = self.anyone(|_| true).context("a person")?;
        let address = self.world.next_address();
        let change =
            json!({"Operations": [{"op": "replace", "path": "userName", "value": address}]});
        let path = format!("Users/{}", self.world.people[at].scim_id);
        let mut reply = self.scim("PATCH", &path, Some(change.clone())).await?;
        // The provider's first change adopts the account, which needs consent if that is held or restored.
        let old = &self.world.people[at].address;
        let consent = ["account", "adoption", old, "--allow"];
        if reply.status == 409 && reply.text().contains(&consent.join(" ")) {
            self.site.done(&consent).await?;
            reply = self.scim("PATCH", &path, Some(change)).await?;
        }
        ensure!(reply.status == 200, "{}", reply.text());
        self.world.people[at].address = address;
        Ok(())
    }

    pub(super) async fn hold(&mut self) -> Result<()> {
        let Some(at) = self.anyone(|it| !it.is_held) else {
            return Ok(());
        };
        let person = &mut self.world.people[at];
        let add = ["hold", "add", &person.address, "--reason", "drill"];
        self.site.done(&add).await?;
        person.is_held = true;
        Ok(())
    }

    /// The provider deletes everyone who is not in this history by the stored id, and one person who is.
    pub(super) async fn dismiss(&mut self) -> Result<()> {
        for (number, id) in self.ledger.scim_ids.clone().into_iter().enumerate() {
            if self.world.people.iter().any(|it| it.number == number) {
                continue;
            }
            let status = self
                .scim("DELETE", &format!("Users/{id}"), None)
                .await?
                .status;
            let fault = format!("DELETE of person {number}, who has no account, gave {status}");
            self.ledger.expect(status == 404, fault);
            let is_gone = |it: &mut Person| status == 204 && it.scim_id == id;
            self.world.people.retain_mut(|it| !is_gone(it));
        }
        let leaver = self.anyone(|it| !it.is_held);
        let Some(at) = leaver.filter(|_| self.world.people.len() > 2) else {
            return Ok(());
        };
        let person = self.world.people.remove(at);
        let path = format!("Users/{}", person.scim_id);
        let reply = self.scim("DELETE", &path, None).await?;
        ensure!(reply.status == 204, "{}", reply.text());
        let mail = person.inbox.iter().map(|it| it.number);
        self.world.deleted.extend(mail);
        Ok(())
    }
}

async fn uid_of(imap: &mut Imap, message: &Message) -> Result<usize> {
    let listed = super::checks::list(imap).await?;
    let found = listed.iter().find(|(_, number)| *number == message.number);
    Ok(found.context("the message is in INBOX")?.0)
}
