//! Compares the cluster with the model, through IMAP, POP3, JMAP and the commands.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::jmap::text;
use postino_tests::status;
use postino_tests::wait::seconds;
use serde_json::{Value, json};

use super::Drill;
use super::model::{Person, message_id, number_of};

/// The UIDs of the selected mailbox, with the numbers of their messages.
pub(super) async fn list(imap: &mut Imap) -> Result<Vec<(usize, usize)>> {
    let fetched = imap.ok("UID FETCH 1:* (UID RFC822.SIZE)").await?;
    let lines = fetched.untagged.iter().map(|line| &line.text);
    let listed = |line: &String| Ok((after(line, "UID ")?, number_of(after(line, "SIZE ")?)));
    lines
        .filter(|it| it.contains(" FETCH "))
        .map(listed)
        .collect()
}

fn after(line: &str, name: &str) -> Result<usize> {
    let (_, rest) = line.split_once(name).with_context(|| line.to_owned())?;
    let digits = rest.split(|c: char| !c.is_ascii_digit()).next();
    Ok(digits.unwrap_or_default().parse()?)
}

/// The two columns of a POP3 listing.
fn columns(response: &[u8]) -> BTreeMap<String, String> {
    let response = String::from_utf8_lossy(response);
    let lines = response.lines().skip(1).filter_map(|it| it.split_once(' '));
    lines.map(|(n, it)| (n.to_owned(), it.to_owned())).collect()
}

impl Drill<'_> {
    pub(super) async fn check(&mut self) -> Result<()> {
        self.site.cluster.until_queue_is_empty(seconds(90)).await?;
        for at in 0..self.world.people.len() {
            let person = self.world.people[at].clone();
            self.check_imap(&person).await?;
            self.check_pop3(at).await?;
            self.check_jmap(&person).await?;
        }
        self.check_holds().await?;
        self.check_losses().await
    }

    fn expect_inbox(&mut self, protocol: &str, person: &Person, mut found: Vec<usize>) {
        let mut expected: Vec<_> = person.inbox.iter().map(|it| it.number).collect();
        expected.sort_unstable();
        found.sort_unstable();
        let address = &person.address;
        let fault = format!("{protocol} gives {address} the messages {found:?}, not {expected:?}");
        self.ledger.expect(found == expected, fault);
    }

    async fn check_imap(&mut self, person: &Person) -> Result<()> {
        let mut imap = self.site.imap(&person.address).await?;
        let examined = imap.ok("EXAMINE INBOX").await?;
        let validity = examined.find("UIDVALIDITY").context("a UIDVALIDITY")?;
        let validity = after(&validity.text, "UIDVALIDITY ")?;
        let listed = list(&mut imap).await?;
        for (uid, number) in &listed {
            let id = format!("UID {validity}/{uid} of {}", person.address);
            self.ledger.note(id, format!("message {number}"));
        }
        self.expect_inbox("IMAP", person, listed.iter().map(|it| it.1).collect());
        let fetched = imap.command("UID FETCH 1:* (BODY.PEEK[])").await?;
        let (outcome, bodies) = (fetched.tagged.clone(), fetched.literals());
        for message in &person.inbox {
            let (number, is_lost) = (message.number, self.ledger.is_lost(message));
            let is_read = bodies.iter().any(|it| it.ends_with(&message.content));
            let fault = format!("message {number} is read: {is_read}; lost: {is_lost}; {outcome}");
            self.ledger.expect(is_read != is_lost, fault.clone());
            self.ledger
                .expect(!is_lost || outcome.starts_with("NO"), fault);
        }
        Ok(())
    }

    async fn check_pop3(&mut self, at: usize) -> Result<()> {
        let person = &mut self.world.people[at];
        let responses = self.site.pop3(&person.address, &["LIST", "UIDL"]).await?;
        let (sizes, mut found) = (columns(&responses[0]), Vec::new());
        for (position, uidl) in columns(&responses[1]) {
            let number = number_of(sizes[&position].parse()?);
            let id = format!("UIDL {uidl} of {}", person.address);
            self.ledger.note(id, format!("message {number}"));
            found.push(number);
            for message in person.inbox.iter_mut().filter(|it| it.number == number) {
                let known = message.uidl.replace(uidl.clone());
                let fault = format!("the UIDL of message {number} was {known:?}, and is {uidl}");
                self.ledger.expect(known.is_none_or(|it| it == uidl), fault);
            }
        }
        let person = person.clone();
        self.expect_inbox("POP3", &person, found);
        Ok(())
    }

    async fn check_jmap(&mut self, person: &Person) -> Result<()> {
        let jmap = self.site.jmap(&person.address).await?;
        let (account, owner) = (&jmap.account, format!("person {}", person.number));
        self.ledger.note(format!("JMAP account {account}"), owner);
        let ids = jmap.call("Email/query", json!({})).await?["ids"].take();
        let properties = ["blobId", "threadId", "size", "subject"];
        let get = json!({"ids": ids, "properties": properties});
        let emails = jmap.call("Email/get", get).await?;
        let mut found = Vec::new();
        for email in status::list(&emails, "list") {
            let number = number_of(email["size"].as_u64().context("a size")?.try_into()?);
            for kind in ["id", "blobId", "threadId"] {
                let id = format!("JMAP {kind} {} in {account}", text(&email[kind])?);
                self.ledger.note(id, format!("message {number}"));
            }
            found.push(number);
        }
        found.sort_unstable();
        let state = format!("JMAP state {} in {account}", text(&emails["state"])?);
        self.ledger.note(state, format!("messages {found:?}"));
        self.expect_inbox("JMAP", person, found);
        Ok(())
    }

    /// The holds are those of this history, and have kept what was deleted under them.
    async fn check_holds(&mut self) -> Result<()> {
        let holds = self.site.done(&["hold", "list", "--json"]).await?;
        let holds: Vec<Value> = serde_json::from_str(&holds)?;
        for person in &self.world.people {
            let address = &person.address;
            let is_held = holds.iter().any(|it| it["address"] == **address);
            let fault = format!("{address} is on hold: {is_held}");
            self.ledger.expect(is_held == person.is_held, fault);
            if person.kept.is_empty() {
                continue;
            }
            let search = ["discovery", "search", "--account", address, "--json"];
            let found = self.command(&search).await?.text();
            for message in person.kept.iter().map(|it| it.number) {
                let is_found = found.contains(&message_id(message));
                let fault = format!("the hold has not kept message {message}");
                self.ledger.expect(is_found, fault);
            }
        }
        Ok(())
    }

    /// `cluster verify` lists each lost message, and no intact one.
    async fn check_losses(&mut self) -> Result<()> {
        let verified = self.command(&["cluster", "verify", "--json"]).await?;
        let is_explained = verified.code == 0 || !self.ledger.destroyed.is_empty();
        ensure!(is_explained, "{}{}", verified.text(), verified.stderr);
        let report: Value = serde_json::from_slice(&verified.stdout)?;
        let fault = "cluster verify exits with 0 in spite of a lost message".to_owned();
        let has_lost = self.ledger.has_lost(&self.world);
        self.ledger.expect(!has_lost || verified.code == 1, fault);
        for person in &self.world.people {
            let mut listed = status::list(&report, "lost").to_vec();
            listed.retain(|it| it["account"] == *person.address);
            let size = |it: &Value| usize::try_from(it["size"].as_u64()?).ok();
            let listed: Vec<_> = listed.iter().filter_map(size).map(number_of).collect();
            for message in &person.inbox {
                let (number, is_lost) = (message.number, self.ledger.is_lost(message));
                let fault =
                    format!("cluster verify is wrong about message {number}; lost: {is_lost}");
                // A deleted copy of a restored message may be lost.
                let is_right = listed.contains(&number) == is_lost
                    || !is_lost && self.world.deleted.contains(&number);
                self.ledger.expect(is_right, fault);
            }
        }
        Ok(())
    }

    /// `backup verify` passes exactly the backups that have all their bodies.
    pub(super) async fn check_backups(&mut self) -> Result<()> {
        for (number, backup) in self.backups.iter().enumerate() {
            let verify = ["backup", "verify", &backup.path.to_string_lossy()];
            let verified = self.command(&verify).await?;
            let lacks = self.ledger.lacks(backup);
            let fault = format!(
                "backup {number} lacks an object: {lacks:?}; verify exits with {}: {}",
                verified.code,
                verified.stderr.lines().last().unwrap_or_default()
            );
            let is_right = lacks.is_none_or(|lacks| verified.code == i32::from(lacks));
            self.ledger.expect(is_right, fault);
        }
        Ok(())
    }
}
