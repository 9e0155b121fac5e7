//! A cluster with a client for each path, and the Postfix of remote.test.

use std::net::SocketAddr;

use anyhow::{Context, Result, bail};
use postino_tests::dav::{Site, event};
use postino_tests::dns::Dns;
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, text};
use postino_tests::port::Port;
use postino_tests::postfix::Postfix;
use postino_tests::process::binary;
use postino_tests::program::run_with;
use postino_tests::smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::json;
use tokio::sync::Mutex;

use crate::dkim::VERIFY;

pub(super) const OUTSIDER: &str = "ann@remote.test";
pub(super) const FAR: &str = "far@remote.test";
pub(super) const ARCHIVE: &str = "archive@remote.test";
/// It forwards to [`FAR`], and keeps no copy.
pub(super) const FORWARDS: &str = "forwards@example.org";
/// Its script redirects to Bob and [`FAR`].
pub(super) const REDIRECTS: &str = "redirects@example.org";
pub(super) const CAROL: &str = "carol@other.test";

pub(super) struct World {
    pub(super) site: Site,
    /// Alice's.
    pub(super) jmap: Jmap,
    identity: String,
    drafts: String,
    sessions: Mutex<Vec<(&'static str, Imap)>>,
    postfix: Postfix,
    dns: Dns,
    pub(super) relay: Port,
}

/// All delivered messages with LF line ends, each with its recipient.
pub(super) struct Mail(Vec<(String, String)>);

impl Mail {
    /// A recipient's messages with this text in the subject.
    pub(super) fn of(&self, recipient: &str, title: &str) -> Vec<&str> {
        let own = self.0.iter().filter(|(to, _)| to == recipient);
        let messages = own.map(|(_, message)| message.as_str());
        messages.filter(|it| subject(it).contains(title)).collect()
    }
}

fn field<'a>(message: &'a str, name: &str) -> &'a str {
    let mut values = message.lines().filter_map(|line| line.strip_prefix(name));
    values.next().unwrap_or_default().trim()
}

pub(super) fn subject(message: &str) -> &str {
    field(message, "Subject:")
}

pub(super) fn message(from: &str, to: &str, title: &str) -> String {
    format!("From: {from}\r\nTo: {to}\r\nSubject: {title}\r\n\r\nHello.\r\n")
}

impl World {
    pub(super) async fn start() -> Result<Self> {
        let (postfix, dns) = (Postfix::start("remote.test").await?, Dns::start(&[]).await?);
        let relay = Port::reserve()?;
        let builder = Cluster::builder()
            .tls()
            .set("routing.dns", dns.address())
            .arguments(["--route", &format!("remote.test={}", postfix.address())])
            .set("listen.relay", relay.address())
            .set("ingress.relay.networks", "127.0.0.0/8")
            .set("ingress.relay.sender_domains", "@hosted");
        let site = Site::start_with(builder).await?;
        let file = |name: &str, content: String| {
            let path = site.cluster.path().join(name);
            std::fs::write(&path, content).map(|()| path.display().to_string())
        };
        let accounts = [FORWARDS, REDIRECTS, CAROL].map(|it| format!("{it}:{{PLAIN}}{PASSWORD}\n"));
        let accounts = file("passwd", accounts.concat())?;
        let script = file(
            "main.sieve",
            format!("redirect \"{BOB}\"; redirect \"{FAR}\";"),
        )?;
        let spool = site.cluster.path().join("sendmail-spool");
        std::fs::create_dir(&spool)?;
        let (server, aliases) = (relay.address(), file("aliases", String::new())?);
        let settings = format!(
            "servers = ['{server}']\ndomain = 'example.org'\naliases = '{aliases}'\nspool = '{}'\n",
            spool.display()
        );
        file("sendmail.toml", settings)?;
        for command in [
            &["domain", "add", "other.test"][..],
            &["domain", "add", "example.com"],
            &["domain", "alias", "add", "example.com", "example.org"],
            &["account", "import", &accounts],
            &["account", "forward", "set", FORWARDS, FAR, "--no-copy"],
            &["sieve", "put", REDIRECTS, &script, "--activate"],
            &["group", "add", "staff@example.org", BOB, FAR],
        ] {
            site.run(command).await?;
        }
        let mut zone = String::new();
        for domain in ["example.org", "example.com", "other.test"] {
            zone += &site.run(&["domain", "dns", domain]).await?;
        }
        let is_key = |line: &&str| line.contains("._domainkey.") && !line.starts_with(';');
        dns.publish(&Vec::from_iter(zone.lines().filter(is_key)))?;

        let mut sessions = Vec::new();
        for user in [ALICE, BOB, CAROL, FORWARDS, REDIRECTS] {
            sessions.push((
                user,
                Imap::login(site.cluster.imap()?, user, PASSWORD).await?,
            ));
        }
        let jmap = site.jmap(ALICE).await?;
        let identities = jmap.call("Identity/get", json!({})).await?;
        let mut all = identities["list"].as_array().into_iter().flatten();
        let own = all.find(|it| it["email"] == ALICE).context("an identity")?;
        let drafts = jmap
            .call("Mailbox/query", json!({"filter": {"role": "drafts"}}))
            .await?;
        Ok(Self {
            identity: text(&own["id"])?,
            drafts: text(&drafts["ids"][0])?,
            sessions: Mutex::new(sessions),
            site,
            jmap,
            postfix,
            dns,
            relay,
        })
    }

    /// Adds a rule of example.org for the messages that have its name in the subject.
    pub(super) async fn add_rule(&self, name: &str, flags: &[&str]) -> Result<()> {
        let header = format!("Subject: {name}");
        let add = [
            "rule",
            "add",
            name,
            "--domain",
            "example.org",
            "--header",
            &header,
        ];
        let directions = ["--direction", "incoming,internal,outgoing"];
        self.site
            .run(&[&add[..], &directions, flags].concat())
            .await
            .map(drop)
    }

    pub(super) fn submission(&self) -> Result<SocketAddr> {
        self.site.cluster.address("ingress-1", "submission")
    }

    pub(super) async fn receive(&self, to: &[&str], message: &str) -> Result<()> {
        let port = self.site.cluster.smtp()?;
        smtp::send(port, OUTSIDER, to, message.as_bytes())
            .await
            .map(drop)
    }

    /// Submits a message as Alice, with this author.
    pub(super) async fn submit(&self, from: &str, to: &[&str], title: &str) -> Result<()> {
        let message = message(from, &to.join(", "), title);
        let sent = smtp::submit(self.submission()?, ALICE, PASSWORD, to, message.as_bytes());
        sent.await.map(drop)
    }

    /// Returns the submission's id.
    pub(super) async fn send_by_jmap(&self, to: &[&str], title: &str) -> Result<String> {
        let message = message(ALICE, &to.join(", "), title);
        let blob = self
            .jmap
            .upload("message/rfc822", message.as_bytes())
            .await?;
        let email = json!({"blobId": blob, "mailboxIds": {&self.drafts: true}});
        let imported = self
            .jmap
            .call("Email/import", json!({"emails": {"e": email}}))
            .await?;
        let submission =
            json!({"identityId": self.identity, "emailId": imported["created"]["e"]["id"]});
        let set = self
            .jmap
            .call("EmailSubmission/set", json!({"create": {"s": submission}}))
            .await?;
        text(&set["created"]["s"]["id"]).with_context(|| set.to_string())
    }

    pub(super) async fn sendmail(&self, to: &[&str], title: &str) -> Result<()> {
        let settings = self.site.cluster.path().join("sendmail.toml");
        let settings = settings.display().to_string();
        let arguments = [&["sendmail", "-C", &settings, "-f", ALICE][..], to].concat();
        let (binary, message) = (
            binary()?.display().to_string(),
            message(ALICE, &to.join(", "), title),
        );
        let output = run_with(&binary, &arguments, message.as_bytes()).await?;
        if output.code != 0 {
            bail!("sendmail: {}", output.stderr);
        }
        Ok(())
    }

    /// Adds a meeting to Alice's calendar, in January of this year.
    pub(super) async fn invite(&self, attendees: &[&str], title: &str, year: u32) -> Result<()> {
        let mut lines = format!(
            "DTSTART:{year}0101T100000Z\nDURATION:PT1H\nSUMMARY:{title}\nORGANIZER:mailto:{ALICE}"
        );
        for attendee in attendees {
            lines += &format!("\nATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{attendee}");
        }
        let dav = self.site.dav(ALICE);
        let path = dav.calendar(&format!("default/{title}.ics"));
        dav.put(&path, &event(title, &lines)).await.map(drop)
    }

    async fn mail(&self) -> Result<Mail> {
        let readable = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).replace("\r\n", "\n");
        let remote = self.postfix.letters().into_iter().map(readable);
        let mut all = Vec::from_iter(remote.map(|it| (field(&it, "Delivered-To:").to_owned(), it)));
        for (user, imap) in self.sessions.lock().await.iter_mut() {
            let messages = imap.messages("INBOX").await?.into_iter();
            all.extend(messages.map(|it| ((*user).to_owned(), readable(it))));
        }
        Ok(Mail(all))
    }

    /// Waits until the queue is empty and the delivered mail passes `check`.
    pub(super) async fn settled(&self, check: impl Fn(&Mail) -> Result<()>) -> Result<Mail> {
        let mut failure = None;
        let passes = async || {
            self.site
                .cluster
                .until_queue_is_empty(seconds(120))
                .await
                .ok()?;
            let mail = self
                .mail()
                .await
                .and_then(|mail| check(&mail).map(|()| mail));
            mail.map_err(|error| failure = Some(error)).ok()
        };
        let mail = until("all mail has arrived", seconds(120), passes).await;
        mail.with_context(|| format!("{failure:?}{}", self.site.cluster.logs()))
    }

    /// Waits for a recipient's only message with this text in the subject.
    pub(super) async fn arrived(&self, recipient: &str, title: &str) -> Result<String> {
        let mail = self.settled(|mail| match mail.of(recipient, title).len() {
            1 => Ok(()),
            count => bail!("{recipient} has {title} {count} times"),
        });
        Ok(mail.await?.of(recipient, title)[0].to_owned())
    }

    /// Checks with dkimpy that the message has one signature, which is valid and of this domain.
    pub(super) async fn assert_signed(&self, message: &str, domain: &str) -> Result<()> {
        let port = self.dns.address().port().to_string();
        let results = run_with(
            "/usr/bin/python3",
            &["-c", VERIFY, &port],
            message.as_bytes(),
        )
        .await?;
        let results = results.success()?;
        let words: Vec<&str> = results.split_whitespace().collect();
        assert!(
            matches!(words[..], [signer, _, "pass"] if signer == domain),
            "{results}{message}"
        );
        Ok(())
    }
}
