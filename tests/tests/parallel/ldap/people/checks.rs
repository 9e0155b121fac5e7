//! Who receives, reads and sends as what.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, basic};
use postino_tests::smtp::Smtp;
use postino_tests::wait::seconds;

use super::Company;
use super::model::{Person, Source, State};
use super::steps::GROUP;

/// A change by a directory or provider is in force on all processes within a second.
const IN_FORCE: Duration = Duration::from_millis(1100);

/// The subjects of the probes in a mailbox, sorted, and the number of all its messages.
async fn probes(imap: &mut Imap, mailbox: &str) -> Result<(Vec<String>, usize)> {
    imap.ok(&format!("EXAMINE \"{mailbox}\"")).await?;
    let fetch = "UID FETCH 1:* (BODY.PEEK[HEADER.FIELDS (Subject)])";
    let headers = imap.ok(fetch).await?.literals();
    let probe = |header: &Vec<u8>| {
        let header = String::from_utf8_lossy(header);
        Some(header.trim().strip_prefix("Subject: Probe ")?.to_owned())
    };
    let mut found = Vec::from_iter(headers.iter().filter_map(probe));
    found.sort();
    Ok((found, headers.len()))
}

/// What is in `left` more often than in `right`.
fn surplus(left: &[String], right: &[String]) -> Vec<String> {
    let mut rest = left.to_vec();
    for item in right {
        if let Some(at) = rest.iter().position(|it| it == item) {
            rest.remove(at);
        }
    }
    rest
}

/// The addresses that these probes were sent to.
fn addresses(probes: Vec<String>) -> BTreeSet<String> {
    let address = |probe: &String| Some(probe.split_once(' ')?.1.to_owned());
    probes.iter().filter_map(address).collect()
}

impl Company {
    pub(super) async fn check(&mut self) -> Result<()> {
        tokio::time::sleep(IN_FORCE).await;
        self.send_probes().await?;
        self.site.0.until_queue_is_empty(seconds(60)).await?;
        let (sent, expected) = (self.far.accepted(), self.world.redirected);
        self.expect(sent == expected, || {
            let more = if sent > expected { "more" } else { "less" };
            format!("private addresses got {more} mail than the active users redirect")
        });
        let changed = self.change_meetings().await?;
        self.site.0.until_queue_is_empty(seconds(60)).await?;
        // Scripts also redirect invitations.
        self.world.redirected = self.far.accepted();
        self.check_meetings(&changed).await?;
        for person in self.world.active() {
            self.check_reading(&person).await?;
            self.check_sending(&person).await?;
        }
        Ok(())
    }

    /// Sends a message from outside to each address that was ever used.
    async fn send_probes(&mut self) -> Result<()> {
        self.site.0.until_queue_is_empty(seconds(60)).await?;
        self.world.redirected = self.far.accepted();
        let mut smtp = Smtp::greet(self.site.0.smtp()?).await?;
        for address in Vec::from_iter(self.world.addresses.keys().cloned()) {
            smtp.expect("RSET", 250).await?;
            smtp.expect("MAIL FROM:<customer@far.test>", 250).await?;
            let reply = smtp.command(&format!("RCPT TO:<{address}>")).await?;
            let recipients = self.world.recipients(&address);
            let expected = if recipients.is_empty() { 550 } else { 250 };
            self.expect(reply.code == expected, || {
                format!("RCPT for {address} gave {reply:?}")
            });
            if reply.code != 250 {
                continue;
            }
            let probe = format!("{} {address}", self.world.step);
            let message =
                format!("From: customer@far.test\r\nSubject: Probe {probe}\r\n\r\nText\r\n");
            smtp.expect("DATA", 354).await?;
            let reply = smtp.data(message.as_bytes()).await?;
            ensure!(reply.code == 250, "{reply:?}");
            for recipient in recipients {
                let person = &mut self.world.people[recipient];
                person.inbox.push(probe.clone());
                let redirects = person.redirects && person.state == State::Active;
                self.world.redirected += usize::from(redirects);
            }
        }
        Ok(())
    }

    async fn check_reading(&mut self, person: &Person) -> Result<()> {
        let (number, address, password) = (person.number, &person.address, &person.password);
        let mut imap = self.site.login(address, password).await?;
        let (found, messages) = probes(&mut imap, "INBOX").await?;
        self.check_inbox(number, found);
        let stat = self.pop3(address, password).await?.context("POP3")?;
        self.expect(stat.starts_with(&format!("+OK {messages} ")), || {
            format!("POP3 gives {address} {stat}, and IMAP {messages} messages")
        });

        let mut owners = BTreeSet::new();
        for line in imap.ok(r#"LIST "" "*/INBOX""#).await?.untagged {
            let mut levels = line.text.trim_end_matches('"').rsplit('/').skip(1);
            let owner = levels.next().context("an owner")?.to_owned();
            let holder = self.world.holder(&owner).context("a holder")?;
            let (holder, prefix) = match holder.state {
                State::Offboarded => (holder.number, "Shared"),
                _ => (holder.number, "Other Users"),
            };
            let found = probes(&mut imap, &format!("{prefix}/{owner}/INBOX")).await?;
            self.check_inbox(holder, found.0);
            owners.insert(owner);
        }
        let readable = self.world.owners(number, |it| &it.readers);
        self.expect(owners == readable, || {
            format!("IMAP shows {address} the mail of {owners:?}, not of {readable:?}")
        });

        let jmap = Jmap::connect(self.web, basic(address, password)).await?;
        let accounts = jmap.session["accounts"].as_object().context("accounts")?;
        let others = accounts.iter().filter(|(id, _)| **id != jmap.account);
        let owners =
            BTreeSet::from_iter(others.filter_map(|(_, it)| Some(it["name"].as_str()?.to_owned())));
        self.expect(owners == readable, || {
            format!("JMAP shows {address} the mail of {owners:?}, not of {readable:?}")
        });

        let dav = self.dav(person);
        let calendars = dav.list(&dav.calendar("")).await?;
        let shared = calendars.iter().filter(|it| it.contains("shared~")).count();
        let readable = self.world.owners(number, |it| &it.calendar_readers);
        self.expect(shared == readable.len(), || {
            format!("DAV shows {address} {calendars:?}, not the calendars of {readable:?}")
        });
        Ok(())
    }

    /// Compares an INBOX with the model, which then follows it, so that a fault counts once.
    fn check_inbox(&mut self, person: usize, found: Vec<String>) {
        let expected = &self.world.people[person].inbox;
        let extra = addresses(surplus(&found, expected));
        let missing = addresses(surplus(expected, &found));
        self.expect(extra.is_empty(), || {
            format!("person {person} got the mail of {extra:?}")
        });
        self.expect(missing.is_empty(), || {
            format!("person {person} misses the mail of {missing:?}")
        });
        self.world.people[person].inbox = found;
    }

    async fn check_sending(&mut self, person: &Person) -> Result<()> {
        let (address, password) = (&person.address, &person.password);
        let mut smtp = self.submission(address, password).await?.context("AUTH")?;
        for sender in Vec::from_iter(self.world.addresses.keys().cloned()) {
            let reply = smtp.command(&format!("MAIL FROM:<{sender}>")).await?;
            let expected = self.world.may_send(person.number, &sender);
            self.expect((reply.code == 250) == expected, || {
                format!("person {} as {sender} gets {reply:?}", person.number)
            });
            smtp.expect("RSET", 250).await?;
        }
        smtp.expect(&format!("MAIL FROM:<{address}>"), 250).await?;
        let reply = smtp.command(&format!("RCPT TO:<{GROUP}>")).await?;
        let is_internal = person.source != Source::Foreign;
        self.expect((reply.code == 250) == is_internal, || {
            format!("the internal group answers {address} with {}", reply.code)
        });
        Ok(())
    }
}
