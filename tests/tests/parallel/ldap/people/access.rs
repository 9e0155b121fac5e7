//! The end of access: passwords, sessions, tokens, open connections and scheduled mail.

use std::time::Instant;

use anyhow::{Context, Result};
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, basic, http, text};
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::Company;
use super::model::Person;

const JMAP: &str = "/.well-known/jmap";
const JSON: (&str, &str) = ("Content-Type", "application/json");
/// The delay of a scheduled message, in seconds.
const DELAY: u64 = 4;

/// What a person has open.
pub(super) struct Access {
    person: Person,
    cookie: String,
    token: String,
    imap: Imap,
    submission: Smtp,
}

/// A scheduled message.
pub(super) struct Scheduled {
    /// It is not sent before this time.
    due: Instant,
    /// The number of scheduled messages that were sent earlier.
    sent: usize,
}

impl Company {
    /// The reply to `STAT`, if POP3 accepts the password.
    pub(super) async fn pop3(&self, address: &str, password: &str) -> Result<Option<String>> {
        let stream = TcpStream::connect(self.site.0.address("access-1", "pop3")?).await?;
        let mut stream = BufReader::new(stream);
        let commands = format!("USER {address}\r\nPASS {password}\r\nSTAT\r\nQUIT\r\n");
        stream.write_all(commands.as_bytes()).await?;
        let (mut lines, mut replies) = (stream.lines(), Vec::new());
        while let Some(line) = tokio::time::timeout(seconds(60), lines.next_line()).await?? {
            replies.push(line);
        }
        Ok(replies
            .into_iter()
            .nth(3)
            .filter(|it| it.starts_with("+OK")))
    }

    pub(super) async fn submission(&self, address: &str, password: &str) -> Result<Option<Smtp>> {
        let mut smtp = Smtp::greet(self.site.0.address("ingress-1", "submission")?).await?;
        let reply = smtp.authenticate(address, password).await?;
        Ok((reply.code == 235).then_some(smtp))
    }

    async fn opens(&self, path: &str, header: (&str, &str)) -> Result<bool> {
        Ok(http(self.web, "GET", path, &[header], b"").await?.status != 401)
    }

    pub(super) async fn open_access(&self, person: &Person) -> Result<Access> {
        let (address, password) = (&person.address, &person.password);
        let body = json!({"address": address, "password": password}).to_string();
        let login = http(self.web, "POST", "/api/session", &[JSON], body.as_bytes()).await?;
        let cookie = login.header("set-cookie").split(';').next();
        let cookie = cookie.context("a cookie")?.to_owned();
        let body = json!({"password": password, "name": "script", "scope": "mail"}).to_string();
        let (path, headers) = ("/api/account/tokens", [JSON, ("Cookie", &cookie)]);
        let made = http(self.web, "POST", path, &headers, body.as_bytes()).await?;
        let token = text(&made.json()["token"]).with_context(|| made.text())?;
        let submission = self.submission(address, password).await?;
        Ok(Access {
            person: person.clone(),
            cookie,
            token: format!("Bearer {token}"),
            imap: self.site.login(address, password).await?,
            submission: submission.context("a login")?,
        })
    }

    /// The names of all that still works.
    async fn still_open(&self, access: &mut Access) -> Result<Vec<&'static str>> {
        let listed = access.imap.command("STATUS INBOX (MESSAGES)").await;
        let mail = format!("MAIL FROM:<{}>", access.person.address);
        let mail = access.submission.command(&mail).await;
        let reset = access.submission.command("RSET").await;
        let open = [
            (
                "a session",
                self.opens(JMAP, ("Cookie", &access.cookie)).await?,
            ),
            (
                "a token",
                self.opens(JMAP, ("Authorization", &access.token)).await?,
            ),
            ("IMAP", listed.is_ok_and(|it| it.tagged.starts_with("OK"))),
            ("submission", reset.and(mail).is_ok_and(|it| it.code == 250)),
        ];
        Ok(open.iter().filter(|it| it.1).map(|it| it.0).collect())
    }

    pub(super) async fn check_ended(&mut self, mut access: Access) -> Result<()> {
        let mut open = vec!["nothing answers"];
        let ended = until("access ends", seconds(45), async || {
            open = self.still_open(&mut access).await.ok()?;
            open.is_empty().then_some(())
        });
        let (has_ended, person) = (ended.await.is_ok(), &access.person);
        self.expect(has_ended, || {
            format!("{} keeps {}", person.address, open.join(", "))
        });
        self.check_refused(person, &person.address).await
    }

    /// Checks that the person's password opens this address in no protocol.
    pub(super) async fn check_refused(&mut self, person: &Person, address: &str) -> Result<()> {
        let password = &person.password;
        let authorization = basic(address, password);
        let header = ("Authorization", authorization.as_str());
        let calendars = format!("/dav/calendars/{address}/");
        let (imap, pop3, submission, jmap, dav) = tokio::join!(
            self.site.login(address, password),
            self.pop3(address, password),
            self.submission(address, password),
            self.opens(JMAP, header),
            self.opens(&calendars, header),
        );
        let open = [
            imap.is_ok(),
            pop3?.is_some(),
            submission?.is_some(),
            jmap?,
            dav?,
        ];
        self.expect(open == [false; 5], || {
            format!("an old password opens {address} by IMAP, POP3, SMTP, JMAP, DAV: {open:?}")
        });
        Ok(())
    }

    /// Schedules a message from an address of a colleague that the person may use, or else from their own.
    pub(super) async fn schedule(&self, person: &Person) -> Result<Scheduled> {
        let mut owners = self.world.owners(person.number, |it| &it.senders);
        let from = owners.pop_first().unwrap_or_else(|| person.address.clone());
        let mut imap = self.site.login(&person.address, &person.password).await?;
        let draft = format!("From: {from}\r\nTo: pat@later.test\r\nSubject: Later\r\n\r\nText\r\n");
        imap.append("Drafts", draft.as_bytes()).await?;
        let jmap = Jmap::connect(self.web, basic(&person.address, &person.password)).await?;
        let drafts = json!({"filter": {"to": "pat@later.test"}});
        let email = jmap.call("Email/query", drafts).await?["ids"][0].take();
        let identities = jmap.call("Identity/get", json!({})).await?;
        let mut identities = identities["list"].as_array().context("a list")?.iter();
        let identity = identities.find(|it| it["email"] == from.as_str());
        let new = json!({
            "identityId": identity.with_context(|| format!("the identity {from}"))?["id"],
            "emailId": email,
            "envelope": {
                "mailFrom": {"email": from, "parameters": {"HOLDFOR": DELAY.to_string()}},
                "rcptTo": [{"email": "pat@later.test"}],
            },
        });
        // The server may round the time down.
        let (due, sent) = (Instant::now() + seconds(DELAY - 1), self.later.accepted());
        let create = json!({"create": {format!("s{}", self.world.step): new}});
        let set = jmap.call("EmailSubmission/set", create).await?;
        set["created"]
            .as_object()
            .with_context(|| set.to_string())?;
        Ok(Scheduled { due, sent })
    }

    /// Checks that the message of a person who has just left is not sent, unless it was due before.
    pub(super) async fn check_unsent(&mut self, scheduled: Scheduled) -> Result<()> {
        let was_due = Instant::now() >= scheduled.due;
        self.site.0.until_queue_is_empty(seconds(60)).await?;
        let (sent, now) = (self.later.accepted(), self.now.clone());
        self.expect(was_due || sent == scheduled.sent, || {
            format!("a leaver's scheduled message was sent in {now}")
        });
        Ok(())
    }
}
